package acl

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// MaxInlineRule is the length of the longest inline rule, in bytes.
const MaxInlineRule = 1024

// MaxInlineWildcards is the number of "+" segments that a new inline rule may have. With
// token.MaxRules, it bounds the cost of a check.
const MaxInlineWildcards = 16

// selfRules are part of every list of allowed paths. Without them a narrowed token could neither
// learn its limits nor end itself. Its policies must still grant them, and a deny takes them away.
var selfRules = []string{
	"read,update:auth/token/lookup-self",
	"update:auth/token/renew-self",
	"update:auth/token/revoke-self",
	"update:sys/capabilities-self",
	"read:sys/internal/ui/resultant-acl",
	"update:sys/grove/why",
}

// everyCapability is what the root policy grants, and what a set of inline rules without allowed
// paths permits.
const everyCapability = ^policy.Deny

// inlineRules is a compiled token.RuleSet. Unlike in a policy, no pattern has priority: the
// capabilities of all matching rules add up, and any matching deny wins.
type inlineRules struct {
	allow, deny []inlineRule
	allowsAll   bool
}

type inlineRule struct {
	pattern
	source string // as in token.RuleSet
	head   string // the literal prefix
	exact  bool
}

// ParseAllow parses an inline rule such as "read,list:secret/ci/*", and returns its canonical text.
func ParseAllow(text string) (string, error) {
	r, err := parseAllow(text)
	if err != nil {
		return "", err
	}
	return strings.Join((&permission{bits: r.Capabilities}).capabilities(), ",") + ":" + PatternText(&r), nil
}

// ParseDeny parses the pattern of an inline deny, and returns its canonical text.
func ParseDeny(text string) (string, error) {
	if _, err := parseAllow(text); err == nil || strings.HasPrefix(text, "deny:") {
		return "", errors.New("a deny has only a path, without capabilities")
	}
	if _, rest, _ := strings.Cut(text, ","); strings.Contains(rest, "/") {
		return "", errors.New("a comma does not separate paths: send each path as a rule of its own, " +
			"or write + for a segment with a comma")
	}
	r, err := parseInlinePattern(text)
	return PatternText(&r), err
}

func parseAllow(text string) (policy.Rule, error) {
	names, path, found := strings.Cut(text, ":")
	if !found {
		return policy.Rule{}, errors.New("want capabilities, a colon and a path, such as read,list:secret/data/ci/*")
	}
	var bits policy.Capability
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(capabilityNames, func(c capability) bool { return c.name == strings.TrimSpace(name) })
		if i < 0 || capabilityNames[i].bit == policy.Deny {
			return policy.Rule{}, fmt.Errorf("capability %.32q: want create, read, update, patch, delete, list or sudo",
				name)
		}
		bits |= capabilityNames[i].bit
	}
	r, err := parseInlinePattern(path)
	r.Capabilities = bits
	return r, err
}

// parseInlinePattern parses the pattern of an inline rule. It refuses the patterns for which a
// policy only gets a warning: nobody reviews a token's rules later, and a deny that matches nothing
// would leave its path open.
func parseInlinePattern(path string) (policy.Rule, error) {
	switch {
	case len(path) > MaxInlineRule:
		return policy.Rule{}, fmt.Errorf("the path has more than %d bytes", MaxInlineRule)
	case strings.Trim(path, "/") == "":
		return policy.Rule{}, errors.New("the path is empty")
	case !utf8.ValidString(path) || strings.ContainsFunc(path, unicode.IsControl):
		return policy.Rule{}, errors.New("the path has a control character or invalid UTF-8")
	case strings.Contains(path, "{{") || strings.Contains(path, "}}"):
		return policy.Rule{}, errors.New("inline rules have no templates: write the value into the path")
	case strings.HasPrefix(path, "//"):
		return policy.Rule{}, errors.New("the path never matches: it has an empty segment")
	}
	r, err := parsePattern(path)
	if err != nil {
		return policy.Rule{}, err
	}
	if r.Segments && len(newPattern(&r, nil).plusSegments) > MaxInlineWildcards {
		return policy.Rule{}, fmt.Errorf("the path has more than %d segments +: end it with * instead",
			MaxInlineWildcards)
	}
	if why := unreachableReason(r.Path); why != "" && !strings.HasPrefix(why, "matches only names with that percent") {
		return policy.Rule{}, errors.New("the path " + why)
	}
	return r, nil
}

// compileInline compiles rules that ParseAllow and ParseDeny have accepted. It reads them without
// the checks of new rules, which may become stricter. Text that it cannot read denies everything.
func compileInline(set token.RuleSet, anyCase int) *inlineRules {
	rules := &inlineRules{allowsAll: len(set.Allow) == 0}
	for _, text := range slices.Concat(set.Allow, selfRules) {
		names, path, _ := strings.Cut(text, ":")
		s := stanza{Capabilities: strings.Split(names, ",")}
		bits, err := s.capabilities()
		r, ok := newInlineRule(text, path, bits, anyCase)
		if !ok || err != nil {
			return new(inlineRules)
		}
		rules.allow = append(rules.allow, r)
	}
	for _, text := range set.Deny {
		r, ok := newInlineRule(text, text, policy.Deny, anyCase)
		if !ok {
			return new(inlineRules)
		}
		rules.deny = append(rules.deny, r)
	}
	return rules
}

func newInlineRule(source, path string, bits policy.Capability, anyCase int) (inlineRule, bool) {
	parsed, err := parsePattern(path)
	r, p := lowerPathFrom(&parsed, anyCase), &permission{bits: bits}
	if !r.Glob && !r.Segments {
		return inlineRule{
			pattern: pattern{text: r.Path, permission: p}, source: source, head: r.Path, exact: true,
		}, err == nil
	}
	wild := newPattern(r, p)
	return inlineRule{pattern: wild, source: source, head: wild.literalPrefix()}, err == nil
}

// covers reports whether the rule matches path. A listed folder matches with and without its slash.
func (r *inlineRule) covers(path string, list bool) bool {
	if bare, folder := strings.CutSuffix(path, "/"); folder && list && r.covers(bare, false) {
		return true
	}
	if r.exact {
		return path == r.text
	}
	return strings.HasPrefix(path, r.head) && r.matches(path)
}

func (s *inlineRules) denies(path string, list bool) bool {
	for i := range s.deny {
		if s.deny[i].covers(path, list) {
			return true
		}
	}
	return false
}

// bitsOn returns the capabilities that the rules leave on path.
func (s *inlineRules) bitsOn(path string, list bool) (bits policy.Capability) {
	path = strings.TrimLeft(path, "/")
	if s.denies(path, list) {
		return 0
	}
	if s.allowsAll {
		return everyCapability
	}
	for i := range s.allow {
		if s.allow[i].covers(path, list) {
			bits |= s.allow[i].bits
		}
	}
	return bits
}

func (s *inlineRules) allowed(r *Request) Decision {
	bits := s.bitsOn(r.Path, r.Op == List)
	return Decision{Allowed: bits&r.Op.bit() != 0, Sudo: bits&policy.Sudo != 0}
}

// grants is ACL.Grants for inline rules. The path of a list ends in a slash.
func (s *inlineRules) grants(c policy.Capability, path string) bool {
	if s.bitsOn(path, c == policy.List)&c == 0 {
		return false
	}
	if len(s.deny) == 0 || !strings.HasPrefix(path, ExternalPrefix) {
		return true
	}
	other, hasSlash := strings.CutSuffix(path, "/")
	if !hasSlash {
		other += "/"
	}
	return !slices.ContainsFunc(s.deny, func(r inlineRule) bool { return r.covers(other, false) })
}

// grantsBelow is ACL.GrantsBelow for inline rules.
func (s *inlineRules) grantsBelow(prefix string) bool {
	if slices.ContainsFunc(s.deny, func(r inlineRule) bool { return r.glob && r.covers(prefix, false) }) {
		return false
	}
	return s.allowsAll || slices.ContainsFunc(s.allow, func(r inlineRule) bool {
		if strings.HasPrefix(r.head, prefix) {
			return true
		}
		return !r.exact && (r.covers(prefix, false) || r.matchesBelow(r.head, prefix))
	})
}

func (s *inlineRules) hasUpperCase() bool {
	return slices.ContainsFunc(slices.Concat(s.allow, s.deny), func(r inlineRule) bool {
		return strings.ToLower(r.text) != r.text
	})
}

// InlineExplanation is the decision of one set of inline rules.
type InlineExplanation struct {
	Decision
	Deny string // the first pattern that denies the request, "" if none does
}

// ExplainInline decides r by one set of inline rules. For anyCase, see CompileCaseInsensitive. mounts may be nil.
func ExplainInline(set token.RuleSet, mounts Mounts, anyCase int, r Request) InlineExplanation {
	rules := compileInline(set, anyCase)
	name, _ := secretName(mounts, r.Path)
	for _, deny := range rules.deny {
		deniesName := name != "" && deny.covers(name, r.Op == List)
		if deniesName || deny.covers(strings.TrimLeft(r.Path, "/"), r.Op == List) {
			return InlineExplanation{Deny: deny.source}
		}
	}
	return InlineExplanation{Decision: rules.allowed(&r)}
}
