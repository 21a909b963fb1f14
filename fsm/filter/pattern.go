package filter

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The limits of a regular expression. The original dialect has only the first one.
const (
	maxPatternSize    = 500  // instructions
	maxPatternLength  = 1024 // bytes
	maxUnicodeClasses = 4    // such as \pL
	maxFoldedRunes    = 4096 // in all ranges of a pattern that ignores letter case
)

// compilePattern compiles the value of a condition with the operator Matches.
func (c *Condition) compilePattern() (err error) {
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
		if c.folded, err = compileAutomaton(c.Value, flags|syntax.FoldCase); err != nil {
			return err
		}
	}
	c.exact, err = compileAutomaton(c.Value, flags)
	return err
}

// compileOriginalPattern falls back on package regexp for a pattern that has no small automaton.
func (c *Condition) compileOriginalPattern() error {
	tree, err := parsePattern(c.Value, syntax.Perl)
	if err != nil {
		return err
	}
	c.patternSize = patternSize(tree)
	if c.exact, err = newAutomaton(tree); err != nil {
		c.fallback, err = regexp.Compile(c.Value)
	}
	return err
}

func compileAutomaton(pattern string, flags syntax.Flags) (*automaton, error) {
	if err := checkPatternText(pattern, flags); err != nil {
		return nil, err
	}
	tree, err := parsePattern(pattern, flags)
	if err != nil {
		return nil, err
	}
	return newAutomaton(tree)
}

func parsePattern(pattern string, flags syntax.Flags) (*syntax.Regexp, error) {
	tree, err := syntax.Parse(pattern, flags)
	if invalid, ok := errors.AsType[*syntax.Error](err); ok {
		return nil, fmt.Errorf("want a regular expression: %s", invalid.Code)
	} else if err != nil {
		return nil, err
	}
	if size := patternSize(tree); size > maxPatternSize {
		return nil, fmt.Errorf("the regular expression has %d elements with its repetitions, at most %d are allowed",
			size, maxPatternSize)
	}
	return tree, nil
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
