// Package password generates passwords from password policies. A policy is an HCL or JSON document
// that sets the length and the minimum number of characters from each character set.
//
// Parse accepts only policies that Generate can satisfy.
//
// Policies are stored as text in the storage of the token mount, which exists in every cluster and
// is otherwise unused. So they are replicated, restored and limited in size like any engine's data.
package password

import (
	"crypto/rand"
	"fmt"
	"io"
	"math/big"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
)

// Policy is a parsed password policy.
type Policy struct {
	Text   string
	length int
	rules  []rule
}

// rule requires at least minChars characters from charset.
type rule struct {
	charset  []rune
	minChars int
}

// Generate returns a random password. It draws the minimum of each rule from that rule's set, draws
// the rest from all sets, and shuffles the result. Unlike retrying until all rules hold, this
// always terminates.
func (p *Policy) Generate(r io.Reader) (string, error) {
	out := make([]rune, 0, p.length)
	draw := func(charset []rune, n int) error {
		for range n {
			i, err := randomIndex(r, len(charset))
			if err != nil {
				return err
			}
			out = append(out, charset[i])
		}
		return nil
	}
	for _, rule := range p.rules {
		if err := draw(rule.charset, rule.minChars); err != nil {
			return "", err
		}
	}
	if err := draw(p.charset(), p.length-len(out)); err != nil {
		return "", err
	}
	for i := len(out) - 1; i > 0; i-- {
		j, err := randomIndex(r, i+1)
		if err != nil {
			return "", err
		}
		out[i], out[j] = out[j], out[i]
	}
	return string(out), nil
}

// HasAny reports whether a generated password can contain any of chars.
func (p *Policy) HasAny(chars string) bool { return strings.ContainsAny(string(p.charset()), chars) }

// charset returns the characters of all rules.
func (p *Policy) charset() []rune {
	var all []rune
	for _, rule := range p.rules {
		all = append(all, rule.charset...)
	}
	return distinct(all)
}

// distinct sorts characters and drops repeated ones, so that none is more likely than another.
func distinct(chars []rune) []rune {
	slices.Sort(chars)
	return slices.Compact(chars)
}

// randomIndex returns a uniform random number in [0, n).
func randomIndex(r io.Reader, n int) (int, error) {
	i, err := rand.Int(r, big.NewInt(int64(n)))
	if err != nil {
		return 0, fmt.Errorf("generating a password: %w", err)
	}
	return int(i.Int64()), nil
}

// Mount is the path of the mount that stores the policies.
const Mount = "auth/token/"

// prefix starts the storage key of every policy.
const prefix = "password-policy/"

// Key returns the storage key of the named policy.
func Key(name string) string { return prefix + name }

// Policies are the password policies of a scope at one moment.
type Policies struct{ store storage.Store }

// Stored returns the policies of a scope. They stay valid after the view.
func Stored(v fsm.ScopeView) (ps Policies) {
	if mt, ok := v.MountTable().Get(Mount); ok {
		ps.store = v.MountTable().Storage(mt.UUID)
	}
	return ps
}

// Names returns the names of all policies, sorted.
func (ps Policies) Names() (names []string) {
	ps.store.Walk(prefix, func(key string, _ storage.Entry) bool {
		names = append(names, strings.TrimPrefix(key, prefix))
		return true
	})
	return names
}

// Load returns the named policy, or nil if it does not exist.
func (ps Policies) Load(name string) (*Policy, error) {
	e := ps.store.Find(Key(name))
	if e.Version == 0 {
		return nil, nil
	}
	p, err := Parse(string(e.Value))
	if err != nil {
		return nil, fmt.Errorf("stored password policy %q: %w", name, err)
	}
	return p, nil
}
