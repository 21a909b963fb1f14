//go:build !unix

package child

import (
	"os"
	"syscall"
)

// ForwardedSignals returns the signals that a supervisor catches and passes to Attend.
func ForwardedSignals() []os.Signal { return []os.Signal{os.Interrupt} }

func sentByTerminal(sig os.Signal) bool { return sig == os.Interrupt }

func (*Process) otherGroup() (group int, left bool) { return 0, false }

func inForeground() bool { return false }

func newGroup() *syscall.SysProcAttr { return nil }

func signalGroup(int, os.Signal) bool { return false }

func groupRuns(int) bool { return false }
