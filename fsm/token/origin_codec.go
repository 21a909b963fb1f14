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
//	step   = kind "\t" ID "\t" time "\t" path "\t" owner "\t" mount "\t" digest "\t" latest
//
// Numbers have base 36. A zero is empty, and tabs at the end of a step are left out.
type Origin string

// MaxOrigin bounds the bytes of an Origin. A typical one has less than 300.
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
			text(s.Digest)
			number(uint64(s.Latest))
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

// Makers is Unpack for a credential that always has a maker, and so is too old if o is empty.
func (o Origin) Makers() Trail {
	if o == "" {
		return UnknownMakers()
	}
	return o.Unpack()
}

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
		Mount: text(), Digest: text(), Latest: Instant(number()),
	}
}

// stepJSON is a Step in audit records and responses.
type stepJSON struct {
	Kind   StepKind  `json:"kind"`
	ID     StepID    `json:"id,omitzero"`
	Time   time.Time `json:"time,omitzero"`
	Path   string    `json:"path,omitempty"`
	Owner  string    `json:"owner,omitempty"`
	Mount  string    `json:"mount,omitempty"`
	Digest string    `json:"digest,omitempty"`
	Latest time.Time `json:"latest,omitzero"`
}

func (s Step) MarshalJSON() ([]byte, error) {
	timeOf := func(i Instant) (t time.Time) {
		if i != 0 {
			t = i.Time().UTC()
		}
		return t
	}
	return json.Marshal(&stepJSON{s.Kind, s.ID, timeOf(s.At), s.Path, s.Owner, s.Mount, s.Digest, timeOf(s.Latest)})
}

func (s *Step) UnmarshalJSON(text []byte) error {
	instantOf := func(t time.Time) (i Instant) {
		if !t.IsZero() {
			i = InstantOf(t)
		}
		return i
	}
	var j stepJSON
	err := json.Unmarshal(text, &j)
	*s = Step{j.Kind, j.ID, instantOf(j.Time), j.Path, j.Owner, j.Mount, j.Digest, instantOf(j.Latest)}
	return err
}
