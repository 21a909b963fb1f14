//go:build unix

package child

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// ForwardedSignals returns the signals that a supervisor catches and passes to Attend.
func ForwardedSignals() []os.Signal {
	return []os.Signal{
		syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2,
		syscall.SIGWINCH, syscall.SIGALRM, syscall.SIGABRT,
	}
}

// sentByTerminal reports whether sig is a signal of terminals, and this process is in the foreground of
// one. Go does not reveal the real sender.
func sentByTerminal(sig os.Signal) bool {
	if sig != syscall.SIGINT && sig != syscall.SIGQUIT && sig != syscall.SIGWINCH {
		return false
	}
	return inForeground()
}

// inForeground reports whether this process is in the foreground of a terminal.
func inForeground() bool {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	defer terminal.Close()
	foreground, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && foreground == syscall.Getpgrp()
}

// otherGroup returns the process group of a program that has left the supervisor's, as timeout does.
func (p *Process) otherGroup() (group int, left bool) {
	group, err := syscall.Getpgid(p.cmd.Process.Pid)
	return group, err == nil && group != syscall.Getpgrp()
}

func newGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// signalGroup reports whether a process of the group has received the signal.
func signalGroup(group int, sig os.Signal) bool {
	number, ok := sig.(syscall.Signal)
	return ok && syscall.Kill(-group, number) == nil
}

// groupRuns reports whether a group whose leader has ended still has a process. The first process of a
// container inherits such orphans, and must collect them.
func groupRuns(group int) bool {
	_, _ = syscall.Wait4(-group, nil, syscall.WNOHANG, nil)
	return signalGroup(group, syscall.Signal(0))
}
