package token

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"time"
)

// Origin is the stored form of the Trail of a credential's makers. It is valid UTF-8.
//
//	origin = line { "\f" line }
//	line   = { step "\n" }
//	step   = kind "\t" ID "\t" time "\t" path "\t" owner "\t" mount "\t" [ "lossy" ]
//
// Numbers have base 36. A zero is empty, and tabs at the end of a step are left out.
type Origin string

// MaxOrigin bounds the bytes of the Origin in a batch token. A typical one has less than 300.
const MaxOrigin = 16 << 10

// Pack returns the stored form.
func (t Trail) Pack() Origin {
	b := make([]byte, 0, 512)
	text := func(s string) { b = append(append(b, s...), '\t') }
	number := func(n uint64) {
		if n != 0 {
			b = strconv.AppendUint(b, n, 36)
		}
		b = append(b, '\t')
	}
	for i, l := range t {
		if i > 0 {
			b = append(b, '\f')
		}
		for _, s := range l {
			text(string(s.Kind))
			number(uint64(s.ID))
			number(uint64(s.At))
			text(s.Path)
			text(s.Owner)
			text(s.Mount)
			if s.Lossy {
				text("lossy")
			}
			b = append(bytes.TrimRight(b, "\t"), '\n')
		}
	}
	return Origin(b)
}

// Unpack is the inverse of Pack. The texts of the result share the memory of o.
func (o Origin) Unpack() (t Trail) {
	if o == "" {
		return nil
	}
	for line := range strings.SplitSeq(string(o), "\f") {
		l := make(Line, 0, strings.Count(line, "\n"))
		for step := range strings.Lines(line) {
			l = append(l, unpackStep(strings.TrimSuffix(step, "\n")))
		}
		t = append(t, l)
	}
	return t
}

// HasOneLine reports whether the origin has only the line of the creation: no other holder has
// rotated the credential or one of its makers.
func (o Origin) HasOneLine() bool { return !strings.Contains(string(o), "\f") }

func unpackStep(rest string) Step {
	text := func() (field string) {
		field, rest, _ = strings.Cut(rest, "\t")
		return field
	}
	number := func() (n uint64) {
		if field := text(); field != "" {
			n, _ = strconv.ParseUint(field, 36, 64) // only Pack writes the field
		}
		return n
	}
	return Step{
		Kind: StepKind(text()), ID: StepID(number()), At: Instant(number()), Path: text(), Owner: text(),
		Mount: text(), Lossy: text() != "",
	}
}

type stepJSON struct {
	Kind  StepKind  `json:"kind"`
	ID    StepID    `json:"id,omitzero"`
	Time  time.Time `json:"time,omitzero"`
	Path  string    `json:"path,omitempty"`
	Owner string    `json:"owner,omitempty"`
	Mount string    `json:"mount,omitempty"`
	Lossy bool      `json:"lossy,omitempty"`
}

// MarshalJSON returns a stepJSON, which is the form of a Step in audit records and responses.
func (s Step) MarshalJSON() ([]byte, error) { return s.AppendJSON(make([]byte, 0, 256)), nil }

// AppendJSON appends a stepJSON without reflection, because every audited request has several steps.
func (s Step) AppendJSON(b []byte) []byte {
	b = AppendJSONText(append(b, `{"kind":`...), string(s.Kind))
	if s.ID != 0 {
		b = append(s.ID.appendTo(append(b, `,"id":"`...)), '"')
	}
	if s.At != 0 {
		b = append(s.At.Time().UTC().AppendFormat(append(b, `,"time":"`...), time.RFC3339Nano), '"')
	}
	text := func(name, value string) {
		if value != "" {
			b = AppendJSONText(append(b, name...), value)
		}
	}
	text(`,"path":`, s.Path)
	text(`,"owner":`, s.Owner)
	text(`,"mount":`, s.Mount)
	if s.Lossy {
		b = append(b, `,"lossy":true`...)
	}
	return append(b, '}')
}

// plainInJSON marks the bytes that encoding/json never escapes.
var plainInJSON = func() (plain [256]bool) {
	for c := ' '; c <= '~'; c++ {
		plain[c] = !strings.ContainsRune(`"\<>&`, c)
	}
	return plain
}()

// AppendJSONText appends a text as encoding/json writes it.
func AppendJSONText(b []byte, text string) []byte {
	for _, c := range []byte(text) {
		if !plainInJSON[c] {
			quoted, _ := json.Marshal(text) // a text cannot fail
			return append(b, quoted...)
		}
	}
	return append(append(append(b, '"'), text...), '"')
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (s *Step) UnmarshalJSON(text []byte) error {
	var j stepJSON
	err := json.Unmarshal(text, &j)
	*s = Step{j.Kind, j.ID, 0, j.Path, j.Owner, j.Mount, j.Lossy}
	if !j.Time.IsZero() {
		s.At = InstantOf(j.Time)
	}
	return err
}
