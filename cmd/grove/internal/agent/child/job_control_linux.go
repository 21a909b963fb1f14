package child

import (
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// groupPoll is the interval of the checks for what no signal announces: that the program has left the
// process group, or that a shell has moved the running job to the foreground.
const groupPoll = 100 * time.Millisecond

// job is the process group that a shell controls, as the supervisor sees it.
//
// A shell makes the first process of a job the leader of its group. A program such as timeout, which asks
// for a group of its own, therefore stays in the job if it runs alone. Below a supervisor it leaves the job,
// so the supervisor lends the terminal to the new group, and stops and continues both groups together.
type job struct {
	program  *Process
	terminal int
	group    int  // the supervisor's
	leads    bool // the supervisor is the leader of group
	piped    bool // the group may have further members, which need the terminal too
	lent     bool // the program's group has had the terminal since the supervisor's last had it
	stopping bool // Ctrl-Z has arrived, and the program has not stopped yet
}

// followJobControl returns when the program has ended. Without a terminal, it returns at once.
func (p *Process) followJobControl(notify func(...os.Signal) <-chan os.Signal) {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return
	}
	defer terminal.Close()
	j := &job{program: p, terminal: int(terminal.Fd()), group: syscall.Getpgrp()}
	j.leads, j.piped = j.group == os.Getpid(), isPipe(p.cmd.Stdout) || isPipe(p.cmd.Stderr)
	signals := notify(syscall.SIGCHLD, syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU)
	var polls <-chan time.Time
	if j.leads {
		polls = time.Tick(groupPoll)
	}
	for {
		j.lendTerminal()
		j.stopWithProgram()
		select {
		case sig := <-signals:
			j.handle(sig.(syscall.Signal))
		case <-polls:
		case <-p.done:
			j.finish()
			return
		}
	}
}

func isPipe(stream any) bool {
	file, ok := stream.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0
}

func (j *job) handle(sig syscall.Signal) {
	group, left := j.program.otherGroup()
	switch {
	case sig == syscall.SIGCHLD:
	case sig == syscall.SIGTSTP: // the program decides whether the job stops
		if j.stopping = true; left {
			signalGroup(group, sig)
		} else if j.foreground() != j.group {
			j.program.Signal(sig) // it may come from kill, and not from the terminal
		}
	case j.lent && j.foreground() == group: // another member of the pipeline needs the terminal
		j.setForeground(j.group)
		j.lent = false
		signalGroup(j.group, syscall.SIGCONT)
	case j.foreground() != j.group: // a member has used the terminal from the background
		if left {
			signalGroup(group, syscall.SIGTSTP)
		}
		j.stop(sig)
	}
}

// lendTerminal moves the program's own group to the foreground if the job is there. In a pipeline, it
// waits until that group needs the terminal.
func (j *job) lendTerminal() {
	group, left := j.program.otherGroup()
	if !j.leads || !left || j.stopping || j.foreground() != j.group || j.piped && !hasStoppedMember(group) {
		return
	}
	if j.lent = j.setForeground(group); j.lent {
		signalGroup(group, syscall.SIGCONT)
	}
}

// stopWithProgram stops the job if the program has stopped, because the shell sees only the supervisor.
// Below a script, it does so only for Ctrl-Z: no shell would continue the supervisor after another stop.
func (j *job) stopWithProgram() {
	sig, stopped := stopSignal(j.program.cmd.Process.Pid)
	if !stopped {
		return
	}
	group, left := j.program.otherGroup()
	needsTerminal := sig == syscall.SIGTTIN || sig == syscall.SIGTTOU
	switch foreground := j.foreground(); {
	case needsTerminal && !left: // the supervisor gets that signal too
	case needsTerminal && j.leads && (foreground == j.group || foreground == group):
		if j.lent = j.setForeground(group); j.lent {
			signalGroup(group, syscall.SIGCONT)
		}
	case j.stopping || j.leads:
		if j.lent && j.piped {
			withAction(syscall.SIGTSTP, ignoreAction, func() { signalGroup(j.group, syscall.SIGTSTP) })
		}
		if !needsTerminal {
			sig = syscall.SIGTSTP // unlike SIGSTOP, it has no effect if no shell could continue the job
		}
		j.stop(sig)
	}
}

// stop stops the supervisor. When the shell continues the job, it continues the program's own group.
func (j *job) stop(sig syscall.Signal) {
	raiseUncaught(sig)
	j.stopping = false
	j.lendTerminal()
	if group, left := j.program.otherGroup(); left {
		signalGroup(group, syscall.SIGCONT)
	}
}

// finish takes the terminal back, and passes Ctrl-C on to the members of a pipeline that have missed it.
func (j *job) finish() {
	if !j.lent || j.foreground() != j.program.cmd.Process.Pid {
		return
	}
	j.setForeground(j.group)
	if j.piped && j.program.ExitCode() == exitSignalBase+int(syscall.SIGINT) {
		signalGroup(j.group, syscall.SIGINT)
	}
}

func (j *job) foreground() int {
	group, _ := unix.IoctlGetUint32(j.terminal, unix.TIOCGPGRP)
	return int(group)
}

// setForeground ignores SIGTTOU, with which the terminal refuses that call from the background.
func (j *job) setForeground(group int) (ok bool) {
	withAction(syscall.SIGTTOU, ignoreAction, func() {
		ok = unix.IoctlSetPointerInt(j.terminal, unix.TIOCSPGRP, group) == nil
	})
	return ok
}
