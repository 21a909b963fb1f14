// Package seal has the end-to-end tests of seals and of what they protect: data directories, backups,
// archives and standby sites.
package seal
