package filter

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm/internal/unicode15"
)

// The limits of a regular expression. The original dialect has only the first one.
const (
	maxPatternSize    = 500  // instructions
	maxPatternLength  = 1024 // bytes
	maxUnicodeClasses = 4    // such as \pL
	maxFoldedRunes    = 4096 // in all ranges of a pattern that ignores letter case
)

// compilePattern compiles the value of a condition with the operator Matches.
func (c *Condition) compilePattern(maxSteps int) (err error) {
	if c.dialect == Original {
		return c.compileOriginalPattern()
	}
	flags := syntax.Perl
	switch {
	case c.Value == "":
		// Typically an unset variable of a script, which must not select every token.
		return errors.New("matches needs a pattern that is not empty")
	case c.Field == Policies:
		flags |= syntax.FoldCase
	case c.Field == Path || c.namesLogin:
		if c.folded, err = compileAutomaton(c.Value, flags|syntax.FoldCase, maxSteps); err != nil {
			return err
		}
	}
	c.exact, err = compileAutomaton(c.Value, flags, maxSteps)
	return err
}

// compileOriginalPattern falls back on package regexp for a pattern that has no small automaton.
func (c *Condition) compileOriginalPattern() error {
	parsed, err := parsePattern(c.Value, syntax.Perl)
	if err != nil {
		return err
	}
	c.patternSize = parsed.size
	if c.exact, err = newAutomaton(parsed.tree, maxBuildSteps); err != nil {
		c.fallback, err = regexp.Compile(parsed.text)
	}
	return err
}

func compileAutomaton(pattern string, flags syntax.Flags, maxSteps int) (*automaton, error) {
	if err := checkPatternText(pattern, flags); err != nil {
		return nil, err
	}
	parsed, err := parsePattern(pattern, flags)
	if err != nil {
		return nil, err
	}
	return newAutomaton(parsed.tree, maxSteps)
}

// parsedPattern is a regular expression with the classes and letter cases of Unicode 15.
type parsedPattern struct {
	text string
	tree *syntax.Regexp
	size int // of the pattern as its author wrote it
}

func parsePattern(pattern string, flags syntax.Flags) (*parsedPattern, error) {
	tree, err := syntax.Parse(pattern, flags)
	if err != nil {
		return nil, patternError(err)
	}
	size := patternSize(tree)
	if size > maxPatternSize {
		return nil, fmt.Errorf("the regular expression has %d elements with its repetitions, at most %d are allowed",
			size, maxPatternSize)
	}
	text, err := unicode15.Pattern(pattern, flags&syntax.FoldCase != 0)
	if err == nil && text != pattern {
		tree, err = syntax.Parse(text, flags)
	}
	if err != nil {
		return nil, patternError(err)
	}
	return &parsedPattern{text, tree, size}, nil
}

// patternError leaves the pattern out of a syntax error.
func patternError(err error) error {
	if invalid, ok := errors.AsType[*syntax.Error](err); ok {
		return fmt.Errorf("want a regular expression: %s", invalid.Code)
	}
	return err
}

// patternSize estimates the size of a program without the cost of compiling it.
func patternSize(re *syntax.Regexp) int {
	if re.Op == syntax.OpLiteral {
		return len(re.Rune)
	}
	size := 0
	for _, sub := range re.Sub {
		size += patternSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		size *= max(1, re.Min, re.Max)
	}
	return size + 1
}

var (
	foldFlag = regexp.MustCompile(`\(\?[a-zA-Z-]*i`)
	// patternCharacter matches one character of a pattern, or an escape.
	patternCharacter = regexp.MustCompile(`(?s)\\x\{[[:xdigit:]]+\}|\\x[[:xdigit:]]{2}|\\[0-7]{1,3}|\\.|.`)
)

// checkPatternText bounds the work of syntax.Parse, which visits every character of a range that
// ignores letter case, and copies a table for each Unicode class. It may count too much, because it
// takes every hyphen for a range.
func checkPatternText(pattern string, flags syntax.Flags) error {
	if len(pattern) > maxPatternLength {
		return fmt.Errorf("the regular expression has %d bytes, at most %d are allowed", len(pattern), maxPatternLength)
	}
	if strings.Count(pattern, `\p`)+strings.Count(pattern, `\P`) > maxUnicodeClasses {
		return fmt.Errorf(`the regular expression has more than %d Unicode classes, such as \pL`, maxUnicodeClasses)
	}
	if flags&syntax.FoldCase == 0 && !foldFlag.MatchString(pattern) {
		return nil
	}
	characters, folded := patternCharacter.FindAllString(pattern, -1), 0
	for i := 1; i+1 < len(characters); i++ {
		if characters[i] == "-" {
			folded += max(0, codePoint(characters[i+1])-codePoint(characters[i-1]))
		}
	}
	if folded > maxFoldedRunes {
		return fmt.Errorf(`the regular expression ignores letter case in ranges of %d characters, `+
			`at most %d are allowed: use a class such as \pL`, folded, maxFoldedRunes)
	}
	return nil
}

// codePoint returns the value of a match of patternCharacter, 0 for an escape that is no number.
func codePoint(character string) int {
	escape, escaped := strings.CutPrefix(character, `\`)
	if !escaped {
		r, _ := utf8.DecodeRuneInString(character)
		return int(r)
	}
	base := 8
	if digits, hex := strings.CutPrefix(escape, "x"); hex {
		escape, base = strings.Trim(digits, "{}"), 16
	}
	n, _ := strconv.ParseUint(escape, base, 21) // the largest value if it is out of range
	return int(n)
}
