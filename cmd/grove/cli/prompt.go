package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/tokengrove/grove/cmd/grove/output"
)

// promptIfMissing prompts for the secret fields[name] unless the field is already set.
func (s *session) promptIfMissing(fields map[string]any, name, prompt string) error {
	if _, ok := fields[name]; ok {
		return nil
	}
	if s.nonInteractive {
		return fmt.Errorf("%s=… is needed: -non-interactive disables the prompt", name)
	}
	fmt.Fprint(s.env.Stderr, prompt+": ")
	text, err := s.readSecret()
	if err != nil {
		return fmt.Errorf("reading the %s: %w", name, err)
	}
	fields[name] = strings.TrimSuffix(text, "\r")
	return nil
}

// readSecret reads a line from standard input, without echo on a terminal.
func (s *session) readSecret() (string, error) {
	f, ok := s.env.Stdin.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return readLine(s.env.Stdin)
	}
	before, err := term.GetState(int(f.Fd()))
	if err != nil {
		return "", err
	}
	// The first Ctrl-C cancels ctx but does not interrupt ReadPassword, and the second kills the
	// process. Restore the terminal at the first one.
	defer context.AfterFunc(s.ctx, func() { term.Restore(int(f.Fd()), before) })()
	text, err := term.ReadPassword(int(f.Fd()))
	fmt.Fprintln(s.env.Stderr) // the typed newline was not echoed
	return string(text), err
}

// readLine reads one line without reading ahead, because a terminal sends no EOF.
func readLine(r io.Reader) (string, error) {
	var line []byte
	one := make([]byte, 1)
	for len(line) < 1<<16 {
		_, err := io.ReadFull(r, one)
		if errors.Is(err, io.EOF) || err == nil && one[0] == '\n' {
			break
		}
		if err != nil {
			return "", err
		}
		line = append(line, one[0])
	}
	return string(line), nil
}

// canConfirm reports whether a person can answer a question.
func (s *session) canConfirm() bool {
	f, ok := s.env.Stdin.(*os.File)
	return ok && term.IsTerminal(int(f.Fd())) && !s.nonInteractive
}

// confirm asks a question and reports whether the answer is yes.
func (s *session) confirm(question string) bool {
	fmt.Fprint(s.env.Stderr, output.EscapeControls(question)+" [y/N] ")
	// Ctrl-C does not interrupt the read, so the goroutine may last until the process exits.
	yes := make(chan bool, 1)
	go func() {
		line, err := readLine(s.env.Stdin)
		line = strings.ToLower(strings.TrimSpace(line))
		yes <- err == nil && (line == "y" || line == "yes")
	}()
	select {
	case answer := <-yes:
		return answer
	case <-s.ctx.Done():
		fmt.Fprintln(s.env.Stderr)
		return false
	}
}
