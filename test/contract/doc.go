// Package contract takes everything that is registered through each way back in time: the restore of a
// snapshot, the restore to a moment, a promotion and a recovery. It checks the declared outcome.
package contract
