package token

import (
	"strconv"
	"strings"
)

// PackedLimits is the stored form of Limits, "" for none. Tokens with equal limits share one text,
// which also serves as the key of their compiled rules. The layout is on disk and on the wire:
//
//	limits   = rule sets, ceilings, generations, addresses (numbers) | creator (text) |
//	           { allow (list) | deny (list) } | { of creator (number) | policies (list) } |
//	           [ login policies (list) ]
//	list     = number | { text }
//	text     = length (number) | bytes
//	number   = decimal digits | ","
//
// Decimal numbers keep the result valid UTF-8, so CBOR holds it as a text.
type PackedLimits string

// Pack returns the stored form of l.
func (l Limits) Pack() PackedLimits {
	if len(l.Rules)+len(l.Ceilings)+len(l.LoginPolicies)+l.Generations == 0 && !l.Addresses {
		return ""
	}
	var w packer
	w.number(len(l.Rules))
	w.number(len(l.Ceilings))
	w.number(l.Generations)
	w.flag(l.Addresses)
	w.text(l.Creator)
	for _, s := range l.Rules {
		w.list(s.Allow)
		w.list(s.Deny)
	}
	for _, c := range l.Ceilings {
		w.flag(c.OfCreator)
		w.list(c.Policies)
	}
	if len(l.LoginPolicies) > 0 {
		w.list(l.LoginPolicies)
	}
	return PackedLimits(w.String())
}

// LimitsSummary is the part of PackedLimits that can be read in constant time.
type LimitsSummary struct {
	RuleSets, Ceilings, Generations int
	Addresses                       bool
	Creator                         string
}

// Summary reads the start of p. It does not allocate.
func (p PackedLimits) Summary() LimitsSummary {
	r := unpacker{rest: string(p)}
	return r.summary()
}

// Narrowed reports whether a creator has asked for inline rules, addresses or a depth.
func (p PackedLimits) Narrowed() bool {
	s := p.Summary()
	return s.RuleSets > 0 || s.Generations > 0 || s.Addresses
}

// Unpack decodes p. Its texts share the memory of p, and its lists are new. The result is
// meaningless unless p is Valid.
func (p PackedLimits) Unpack() Limits {
	r := unpacker{rest: string(p)}
	s := r.summary()
	l := Limits{Creator: s.Creator, Generations: s.Generations, Addresses: s.Addresses}
	for range min(s.RuleSets, len(r.rest)) {
		l.Rules = append(l.Rules, RuleSet{Allow: r.list(), Deny: r.list()})
	}
	for range min(s.Ceilings, len(r.rest)) {
		l.Ceilings = append(l.Ceilings, Ceiling{OfCreator: r.number() != 0, Policies: r.list()})
	}
	l.LoginPolicies = r.list()
	return l
}

// Valid reports whether p is a result of Pack.
func (p PackedLimits) Valid() bool { return p.Unpack().Pack() == p }

type packer struct{ strings.Builder }

func (w *packer) number(n int) {
	w.WriteString(strconv.Itoa(n))
	w.WriteByte(',')
}

func (w *packer) flag(set bool) {
	if set {
		w.number(1)
	} else {
		w.number(0)
	}
}

func (w *packer) text(s string) {
	w.number(len(s))
	w.WriteString(s)
}

func (w *packer) list(texts []string) {
	w.number(len(texts))
	for _, s := range texts {
		w.text(s)
	}
}

// unpacker reads the output of a packer. Other input yields some values, and never a panic.
type unpacker struct{ rest string }

// maxDigits keeps a number within 31 bits.
const maxDigits = 9

func (r *unpacker) number() (n int) {
	for i := 0; i <= maxDigits && i < len(r.rest); i++ {
		c := r.rest[i]
		if c == ',' {
			r.rest = r.rest[i+1:]
			return n
		}
		if c < '0' || c > '9' {
			break
		}
		n = n*10 + int(c-'0')
	}
	r.rest = ""
	return 0
}

func (r *unpacker) text() (s string) {
	n := r.number()
	n = min(n, len(r.rest))
	s, r.rest = r.rest[:n], r.rest[n:]
	return s
}

func (r *unpacker) list() []string {
	n := r.number()
	if n == 0 || n > len(r.rest) {
		return nil
	}
	texts := make([]string, n)
	for i := range texts {
		texts[i] = r.text()
	}
	return texts
}

func (r *unpacker) summary() LimitsSummary {
	return LimitsSummary{
		RuleSets: r.number(), Ceilings: r.number(), Generations: r.number(), Addresses: r.number() != 0,
		Creator: r.text(),
	}
}
