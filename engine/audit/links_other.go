//go:build !linux

package audit

import "os"

// surelyLinked is a shortcut that only Linux has.
func surelyLinked(*os.File) bool { return false }
