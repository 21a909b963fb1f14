// Package compat tests the image grove-compat in containers, with the commands, variables and mounts
// that set-ups for Vault and OpenBao have. The tests need Docker, and the name of the image in
// GROVE_COMPAT_IMAGE. The containers of a pod share the host's loopback with PostgreSQL. No other
// container has a network.
package compat
