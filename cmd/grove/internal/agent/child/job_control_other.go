//go:build !linux

package child

import "os"

// followJobControl leaves Ctrl-Z to the system, which stops the supervisor with its process group.
func (*Process) followJobControl(func(...os.Signal) <-chan os.Signal) {}
