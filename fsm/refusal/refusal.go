// Package refusal lists the reasons for which the state machine refuses a command, with their texts.
//
// Contract: the replicated state holds a Refusal and not its text, so that replicas with different
// wording have the same state hash. The arguments are therefore names and numbers, never sentences.
package refusal

import (
	"fmt"
	"io"

	"github.com/tokengrove/grove/fsm/internal/unicode15"
	"github.com/tokengrove/grove/fsm/namespace"
)

// Refusal is a reason with its arguments. It is immutable. The CBOR keys are on disk: never renumber
// or reuse one.
type Refusal struct {
	Reason Reason   `cbor:"1,keyasint,omitempty"`
	Args   []string `cbor:"2,keyasint,omitempty"`
	// Cause is a reason without arguments, or 0. Its text is the last argument.
	Cause Reason `cbor:"3,keyasint,omitempty"`
}

// New returns a refusal. It stores the arguments as fmt.Sprint formats them.
func New(reason Reason, args ...any) *Refusal {
	r := &Refusal{Reason: reason}
	for _, a := range args {
		r.Args = append(r.Args, namespace.NameOf(fmt.Sprint(a))) // the client knows a key by its name
	}
	return r
}

// Size returns the total length of the arguments.
func (r *Refusal) Size() (n int) {
	for _, a := range r.Args {
		n += len(a)
	}
	return n
}

// Error returns the text of the refusal in the wording of this release.
func (r *Refusal) Error() string { return r.format(texts) }

// LegacyText returns the text that the releases before cluster version 4 store.
func (r *Refusal) LegacyText() string { return r.format(legacyTexts) }

func (r *Refusal) format(wording map[Reason]string) string {
	text, ok := wording[r.Reason]
	if !ok {
		if text, ok = texts[r.Reason]; !ok {
			return fmt.Sprintf("the request was refused for reason %d, which this release does not know", r.Reason)
		}
	}
	var args []any
	for _, a := range r.Args {
		args = append(args, argument(a))
	}
	if r.Cause != 0 {
		args = append(args, argument(New(r.Cause).format(wording)))
	}
	return fmt.Sprintf(text, args...)
}

// argument is a formatted value. The verb %q quotes it, and every other verb prints it as it is.
type argument string

// Format implements fmt.Formatter.
func (a argument) Format(f fmt.State, verb rune) {
	if verb == 'q' {
		io.WriteString(f, unicode15.EscapeAdded(fmt.Sprintf(fmt.FormatString(f, verb), string(a))))
		return
	}
	io.WriteString(f, string(a))
}
