package cli

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// newTerminal returns both ends of a pseudo-terminal.
func newTerminal(t *testing.T) (keyboard, program *os.File) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("NO TERMINALS: PASSWORD PROMPTS ARE NOT TESTED (%v)", err)
	}
	t.Cleanup(func() { keyboard.Close() })
	n, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		program, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { program.Close() })
	return keyboard, program
}

func echoEnabled(t *testing.T, terminal *os.File) bool {
	t.Helper()
	st, err := unix.IoctlGetTermios(int(terminal.Fd()), unix.TCGETS)
	if err != nil {
		t.Fatal(err)
	}
	return st.Lflag&unix.ECHO != 0
}

// TestPasswordIsNotShown checks that the prompt turns echo off and restores it afterwards.
func TestPasswordIsNotShown(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, `{"auth":{"client_token":"hvs.new"}}`))
	keyboard, program := newTerminal(t)
	var out, errOut bytes.Buffer
	vars := map[string]string{"VAULT_ADDR": f.URL, "HOME": t.TempDir()}
	env := &process.Env{Stdin: program, Stdout: &out, Stderr: &errOut, Getenv: func(k string) string { return vars[k] }}
	ended := make(chan int)
	go func() { ended <- Run(t.Context(), []string{"login", "-method=ldap", "-no-store", "username=amy"}, env) }()
	eventually(t, "the terminal hides the input", func() bool { return !echoEnabled(t, program) })
	if _, err := keyboard.WriteString("s3cret\n"); err != nil {
		t.Fatal(err)
	}
	if code := <-ended; code != 0 || !strings.Contains(errOut.String(), "Password: \n") {
		t.Errorf("code %d, %q", code, errOut.String())
	}
	if got, _ := f.requests(); strings.TrimSpace(got.body) != `{"password":"s3cret"}` {
		t.Errorf("asked %+v", got)
	}
	if !echoEnabled(t, program) {
		t.Error("the terminal does not show what is typed afterwards")
	}
}

// TestRevokeAsksOnATerminal checks that only a yes revokes, and only the number that was shown.
func TestRevokeAsksOnATerminal(t *testing.T) {
	t.Parallel()
	const preview, revocation = `{"dry_run":true,"filter":"role==f"}`, `{"expect":7,"filter":"role==f"}`
	for answer, want := range map[string]string{"y": revocation, "": preview, "no": preview} {
		f := newFakeServer(t, respondWith(200, `{"data":{"dry_run":true,"matched":2,"tokens":7},"warnings":["your own token"]}`))
		keyboard, program := newTerminal(t)
		if _, err := keyboard.WriteString(answer + "\n"); err != nil {
			t.Fatal(err)
		}
		var shown bytes.Buffer
		env := cmdtest.Env(map[string]string{"VAULT_ADDR": f.URL, "VAULT_TOKEN": "t"})
		env.Stdin, env.Stderr = program, &shown
		code := Run(t.Context(), []string{"token", "revoke", "-filter=role==f", "-format=json"}, env)
		if last, _ := f.requests(); last.body != want || (code == 0) != (want == revocation) {
			t.Errorf("answer %q: got code %d after %s, want %s", answer, code, last.body, want)
		}
		if !strings.Contains(shown.String(), "your own token\n\nRevoke 7 tokens?") {
			t.Errorf("got %q, want the warning and the question", &shown)
		}
	}
}
