package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// promptIfMissing reads a secret that was not given from standard input.
func (s *session) promptIfMissing(fields map[string]any, name, prompt string) error {
	if _, ok := fields[name]; ok {
		return nil
	}
	if s.nonInteractive {
		return fmt.Errorf("%s=… is needed: -non-interactive asks for nothing", name)
	}
	fmt.Fprint(s.env.Stderr, prompt+": ")
	text, err := s.readSecret()
	if err != nil {
		return fmt.Errorf("reading the %s: %w", name, err)
	}
	fields[name] = strings.TrimSuffix(text, "\r")
	return nil
}

// readSecret reads a line. A terminal does not show it.
func (s *session) readSecret() (string, error) {
	f, ok := s.env.Stdin.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return readLine(s.env.Stdin)
	}
	before, err := term.GetState(int(f.Fd()))
	if err != nil {
		return "", err
	}
	// The first Ctrl-C ends only what heeds it, the second kills: the terminal must be as it was by
	// then.
	defer context.AfterFunc(s.ctx, func() { term.Restore(int(f.Fd()), before) })()
	text, err := term.ReadPassword(int(f.Fd()))
	fmt.Fprintln(s.env.Stderr) // the one that was typed was not shown either
	return string(text), err
}

// readLine reads to the end of the line and not further: a terminal has no end.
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
