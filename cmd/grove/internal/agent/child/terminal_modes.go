package child

import (
	"io"
	"os"
	"syscall"

	"golang.org/x/term"
)

// terminalModes are the settings of a terminal, such as its echo.
type terminalModes struct {
	terminal int
	state    *term.State
}

// readModes returns nil unless stdin is a terminal that this process has in the foreground.
func readModes(stdin io.Reader) *terminalModes {
	file, ok := stdin.(*os.File)
	if !ok || !inForeground() {
		return nil
	}
	state, err := term.GetState(int(file.Fd()))
	if err != nil {
		return nil
	}
	return &terminalModes{int(file.Fd()), state}
}

// restoreModes repairs the terminal after a signal has ended the program. A shell does that itself, but
// it sees only the exit code of the supervisor. After SIGPIPE, a pager may still use the terminal.
func (p *Process) restoreModes() {
	killed := p.cmd.ProcessState != nil && !p.cmd.ProcessState.Exited()
	if killed && p.ExitCode() != exitSignalBase+int(syscall.SIGPIPE) && p.modes != nil && inForeground() {
		_ = term.Restore(p.modes.terminal, p.modes.state)
	}
}
