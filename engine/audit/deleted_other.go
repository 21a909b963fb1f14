//go:build !unix

package audit

import "os"

// isDeleted returns false, because Windows refuses to delete the open file.
func isDeleted(*os.File) bool { return false }
