package password

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hashicorp/hcl"
	"github.com/hashicorp/hcl/hcl/token"

	"github.com/tokengrove/grove/internal/configtext"
)

// Limits of a policy. The length limits are the same as in Vault.
const (
	minLength = 4
	maxLength = 100
	// maxText limits the size of a policy, and thereby its nesting and the parser's stack depth.
	maxText = 16 << 10
)

// document is the HCL or JSON form of a policy.
type document struct {
	Length  int           `hcl:"length"`
	Rules   []charsetRule `hcl:"rule"`
	Unknown unknownKeys   `hcl:",unusedKeyPositions"`
}

type charsetRule struct {
	Kind     string      `hcl:",key"`
	Charset  string      `hcl:"charset"`
	MinChars int         `hcl:"min-chars"`
	Unknown  unknownKeys `hcl:",unusedKeyPositions"`
}

// unknownKeys collects unrecognized keys. Ignoring a misspelled key could make passwords weaker
// than intended.
type unknownKeys map[string][]token.Pos

// check fails if there is an unknown key. allowed lists the valid keys for the error message.
func (k unknownKeys) check(allowed string) error {
	if len(k) == 0 {
		return nil
	}
	return fmt.Errorf("unknown key %q: want one of %s", slices.Sorted(maps.Keys(k))[0], allowed)
}

// ParseDraft parses a text that is about to be written, with any line ends. Parse accepts the result's Text.
func ParseDraft(text string) (*Policy, error) {
	if len(text) > maxText {
		return Parse(text) // refuses it unread
	}
	return configtext.Parse(text, Parse)
}

// Parse parses a stored policy. It rejects a policy that no password can satisfy.
func Parse(text string) (p *Policy, err error) {
	// The HCL 1 parser panics on some inputs.
	defer func() {
		if r := recover(); r != nil {
			p, err = nil, fmt.Errorf("not a password policy: %v", r)
		}
	}()
	if len(text) > maxText || !utf8.ValidString(text) {
		return nil, fmt.Errorf("the text has %d bytes, at most %d of valid UTF-8 are allowed", len(text), maxText)
	}
	var d document
	if err := hcl.Decode(&d, text); err != nil {
		return nil, fmt.Errorf("unable to decode: %w", err)
	}
	return d.policy(text)
}

// policy validates d, which was decoded from text, and converts it to a Policy.
func (d *document) policy(text string) (*Policy, error) {
	if err := d.Unknown.check("length and rule"); err != nil {
		return nil, err
	}
	p := &Policy{Text: text, length: d.Length}
	needed := 0
	for i := range d.Rules {
		r, err := d.Rules[i].check()
		if err != nil {
			return nil, fmt.Errorf("rule %d: %w", i+1, err)
		}
		p.rules = append(p.rules, r)
		needed += r.minChars
	}
	switch {
	case d.Length < minLength || d.Length > maxLength:
		return nil, fmt.Errorf("passwords must be between %d and %d characters, length is %d",
			minLength, maxLength, d.Length)
	case len(p.rules) == 0:
		return nil, errors.New(`no charset specified: a policy needs a rule "charset" { charset = "…" }`)
	case needed > d.Length:
		return nil, fmt.Errorf("specified rules require at least %d characters but %d is specified", needed, d.Length)
	}
	return p, nil
}

func (c *charsetRule) check() (rule, error) {
	if c.Kind != "charset" {
		return rule{}, fmt.Errorf("unknown type %q: charset is allowed", c.Kind)
	}
	if err := c.Unknown.check("charset and min-chars"); err != nil {
		return rule{}, err
	}
	switch {
	case c.Charset == "":
		return rule{}, errors.New("no charset specified")
	case strings.ContainsFunc(c.Charset, func(r rune) bool { return !unicode.IsPrint(r) }):
		return rule{}, errors.New("non-printable character in charset")
	case c.MinChars > maxLength:
		return rule{}, fmt.Errorf("min-chars is %d, at most %d is possible", c.MinChars, maxLength)
	}
	return rule{distinct([]rune(c.Charset)), max(0, c.MinChars)}, nil
}
