package filter

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/go-bexpr/grammar"
)

// The limits of one filter.
const (
	MaxLength     = 8192 // bytes
	MaxConditions = 64
	maxPatterns   = 8
	maxGroups     = 64      // pairs of parentheses
	maxSteps      = 100_000 // of the library's parser, in each group
)

// lexeme matches a quoted string, a comparison of order, a word, white space or any one character.
var lexeme = regexp.MustCompile(`(?s)^(?:"(?:[^"\\]|\\.)*"|` + "`[^`]*`" + `|[<>]=?\s*|[\w./:+-]+|\s+|.)`)

// parser passes the text to go-bexpr with placeholders, "#0" and so on, for these parts:
//   - Values. The library has no escaped quotes, and drops the slash of "/a".
//   - Comparisons of order, which it lacks: `ttl < "1h"` becomes `ttl == "#0"`.
//   - Parentheses. Each level of them would multiply its work by four.
type parser struct {
	filter           *Filter
	offset           int
	placeholders     map[string]placeholder
	groups, patterns int
	buildSteps       int  // the most for one pattern
	forList          bool // the fields of budgets and usage are allowed
}

// placeholder is a value, possibly with a comparison of order, or a parsed group.
type placeholder struct {
	value, operator string
	group           *expression
}

// Parse parses a filter of the current dialect. A blank text gives the empty filter.
func Parse(text string) (*Filter, error) { return Current.Parse(text) }

// Parse parses a filter of this dialect.
func (d Dialect) Parse(text string) (*Filter, error) { return d.parse(text, false, maxBuildSteps) }

// ParseCheap is Parse with a lower bound on the work for patterns. It is for a holder's filter, which Apply parses.
func ParseCheap(text string) (*Filter, error) { return Current.parse(text, false, maxCheapBuildSteps) }

// ParseForList is Parse for a filter that only shows tokens, and may therefore read budgets and usage.
func (d Dialect) ParseForList(text string) (*Filter, error) {
	return d.parse(text, true, maxBuildSteps)
}

func (d Dialect) parse(text string, forList bool, buildSteps int) (*Filter, error) {
	p := parser{filter: &Filter{text: text, dialect: d}, placeholders: map[string]placeholder{}, forList: forList}
	p.buildSteps = buildSteps
	var err error
	switch {
	case d > Current:
		err = fmt.Errorf("unknown dialect %d", d)
	case len(text) > MaxLength:
		err = fmt.Errorf("%d bytes, at most %d are allowed", len(text), MaxLength)
	case !utf8.ValidString(text):
		err = errors.New("the text is not UTF-8")
	case strings.TrimSpace(text) != "":
		p.filter.root, err = p.parseGroup(false)
	}
	if err != nil {
		return nil, fmt.Errorf("invalid filter: %w", err)
	}
	for _, c := range p.filter.conditions {
		c.excludes = p.filter.Negates(c)
	}
	p.filter.root.assignHomes()
	return p.filter, nil
}

// next consumes one lexeme. It returns "" at the end.
func (p *parser) next() string {
	s := lexeme.FindString(p.filter.text[p.offset:])
	p.offset += len(s)
	return s
}

// parseGroup parses up to the closing parenthesis if nested, and otherwise to the end of the text.
func (p *parser) parseGroup(nested bool) (*expression, error) {
	var source []byte
	var offsets []int // in the text, for each byte of source and for its end
	for {
		start := p.offset
		s := p.next()
		if s == "" || s == ")" {
			if nested != (s == ")") {
				return nil, errors.New("unmatched parenthesis")
			}
			offsets = append(offsets, start)
			break
		}
		s, err := p.rewrite(s)
		if err != nil {
			return nil, err
		}
		source = append(source, s...)
		offsets = append(offsets, slices.Repeat([]int{start}, len(s))...)
	}
	tree, err := grammar.Parse("", source, grammar.MaxExpressions(maxSteps))
	if err == nil {
		return p.compile(tree)
	}
	if strings.Contains(err.Error(), "max number of expres") {
		return nil, fmt.Errorf("too complex; at most %d conditions are allowed", MaxConditions)
	}
	// The library reports the position only as text. Without one, the group's start is reported.
	var line, column, offset int
	_, _ = fmt.Sscanf(err.Error(), "%d:%d (%d)", &line, &column, &offset)
	return nil, p.syntaxError(offsets[min(offset, len(source))])
}

func (p *parser) syntaxError(offset int) error {
	text, place := p.filter.text, "the end"
	if offset < len(text) {
		place = fmt.Sprintf("character %d (%.20q)", utf8.RuneCountInString(text[:offset])+1, text[offset:])
	}
	return fmt.Errorf(`syntax error at %s; write FIELD OPERATOR "VALUE" (==, !=, <, <=, >, >=, contains, matches), `+
		`"VALUE" in FIELD or FIELD is empty, and join conditions with and, or, not`, place)
}

// rewrite returns the library's form of the lexeme that was consumed last.
func (p *parser) rewrite(s string) (string, error) {
	switch name, key, _ := strings.Cut(s, "."); {
	case s == "(":
		if p.groups++; p.groups > maxGroups {
			return "", fmt.Errorf("at most %d pairs of parentheses are allowed", maxGroups)
		}
		group, err := p.parseGroup(true)
		return " group==" + p.addPlaceholder(placeholder{group: group}) + " ", err
	case s == "{":
		return "", errors.New(`any and all are not supported; use "VALUE" in FIELD or FIELD matches "PATTERN"`)
	case s[0] == '<' || s[0] == '>':
		value, err := p.unquote(p.next())
		return "==" + p.addPlaceholder(placeholder{value: value, operator: strings.TrimSpace(s)}), err
	case strings.ContainsAny(s[:1], "\"`-0123456789"):
		value, err := p.unquote(s)
		return p.addPlaceholder(placeholder{value: value}), err
	case key != "" && (name == "meta" || name == "metadata"):
		return "meta[" + p.addPlaceholder(placeholder{value: key}) + "]", nil
	}
	return s, nil
}

// unquote returns the value of the lexeme that was consumed last.
func (p *parser) unquote(s string) (string, error) {
	switch {
	case s == "":
		return "", p.syntaxError(p.offset)
	case s[0] != '"' && s[0] != '`':
		return s, nil
	case len(s) == 1:
		return "", fmt.Errorf("the string %.20q has no closing quote", p.filter.text[p.offset:])
	}
	value, err := strconv.Unquote(s)
	if err != nil {
		return "", fmt.Errorf("the string %.40q has a line break or an invalid escape; "+
			"double the backslash or use backquotes", s[1:len(s)-1])
	}
	return value, nil
}

// addPlaceholder returns the quoted name of a new placeholder.
func (p *parser) addPlaceholder(h placeholder) string {
	name := "#" + strconv.Itoa(len(p.placeholders))
	p.placeholders[name] = h
	return `"` + name + `"`
}

// resolve returns the placeholder with that name. Any other word stands for itself.
func (p *parser) resolve(word string) placeholder {
	if h, ok := p.placeholders[word]; ok {
		return h
	}
	return placeholder{value: word}
}

// compile converts the library's syntax tree.
func (p *parser) compile(tree any) (*expression, error) {
	switch tree := tree.(type) {
	case *grammar.MatchExpression:
		return p.compileMatch(tree)
	case *grammar.UnaryExpression:
		operand, err := p.compile(tree.Operand)
		if err != nil {
			return nil, err
		}
		return not(operand), nil
	case *grammar.BinaryExpression:
		left, err := p.compile(tree.Left)
		if err != nil {
			return nil, err
		}
		right, err := p.compile(tree.Right)
		if err != nil {
			return nil, err
		}
		if tree.Operator == grammar.BinaryOpOr {
			return not(&expression{left: not(left), right: not(right), isOr: true}), nil
		}
		left.joinNamespace(right)
		right.joinNamespace(left)
		return &expression{left: left, right: right}, nil
	}
	return nil, p.syntaxError(0)
}

// operators maps the library's operators to those of a Condition.
var operators = map[grammar.MatchOperator]struct {
	name    string
	negated bool
}{
	grammar.MatchEqual: {Equal, false}, grammar.MatchNotEqual: {Equal, true},
	grammar.MatchIn: {Contains, false}, grammar.MatchNotIn: {Contains, true},
	grammar.MatchContains: {Contains, false}, grammar.MatchNotContains: {Contains, true},
	grammar.MatchMatches: {Matches, false}, grammar.MatchNotMatches: {Matches, true},
	grammar.MatchIsEmpty: {IsEmpty, false}, grammar.MatchIsNotEmpty: {IsEmpty, true},
	grammar.MatchIsNil: {IsEmpty, false}, grammar.MatchIsNotNil: {IsEmpty, true},
}

func (p *parser) compileMatch(m *grammar.MatchExpression) (*expression, error) {
	var operand placeholder
	if m.Value != nil {
		if strings.Index(m.Value.Raw, "#") > 0 {
			return nil, errors.New("a field cannot be compared with another field; put the value in double quotes")
		}
		operand = p.resolve(m.Value.Raw)
	}
	if operand.group != nil {
		return operand.group, nil
	}
	var selector []string
	for _, word := range m.Selector.Path {
		selector = append(selector, p.resolve(word).value)
	}
	info, err := findField(selector)
	if err != nil {
		return nil, err
	}
	if (info.field.IsCount() || info.field == Budget) && !p.forList {
		return nil, fmt.Errorf("the field %s works only in lists: list the tokens, and name them by their accessors",
			info.Name)
	}
	operator := operators[m.Operator]
	c := &Condition{
		Field: info.field, Name: info.Name, Key: strings.Join(selector[1:], "."),
		Operator: cmp.Or(operand.operator, operator.name),
		Value:    operand.value, dialect: p.filter.dialect, limit: math.MaxInt,
	}
	if !slices.Contains(info.Operators, c.Operator) {
		return nil, fmt.Errorf("the field %s allows only these operators: %s (%s)",
			info.Name, strings.Join(info.Operators, ", "), info.Help)
	}
	if err := p.addCondition(c); err != nil {
		return nil, err
	}
	negated, err := c.compile(info.Type, p.buildSteps)
	if err != nil {
		return nil, fmt.Errorf("value %.60q of the field %s: %w", c.Value, info.Name, err)
	}
	p.filter.fields |= 1 << c.Field
	return &expression{condition: c, negated: negated != operator.negated}, nil
}

func (p *parser) addCondition(c *Condition) error {
	if c.Operator == Matches {
		p.patterns++
	}
	if c.Index = len(p.filter.conditions); c.Index == MaxConditions || p.patterns > maxPatterns {
		return fmt.Errorf("at most %d conditions are allowed, %d of them with regular expressions",
			MaxConditions, maxPatterns)
	}
	p.filter.conditions = append(p.filter.conditions, c)
	return nil
}
