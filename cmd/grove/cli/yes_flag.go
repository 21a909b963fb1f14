package cli

import (
	"errors"

	"github.com/spf13/cobra"
)

// yesFlag belongs to the commands that ask a person once, and a script never.
type yesFlag bool

func (f *yesFlag) register(c *cobra.Command) {
	c.Flags().BoolVar((*bool)(f), "yes", false, "do not ask for confirmation at a terminal")
}

// asks reports whether the command must ask.
func (f yesFlag) asks(s *session) bool { return !bool(f) && s.canConfirm() && !s.client.PrintsOnly() }

// confirm is mustConfirm if the command must ask.
func (f yesFlag) confirm(s *session, question, refusal string) error {
	if !f.asks(s) {
		return nil
	}
	return s.mustConfirm(question, refusal)
}

// mustConfirm returns an error with the text refusal unless the answer is yes.
func (s *session) mustConfirm(question, refusal string) error {
	if !s.confirm(question) {
		return errors.New(refusal)
	}
	return nil
}
