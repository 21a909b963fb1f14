package filter

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
)

// maxPatternSize is the largest number of instructions of a regular expression.
const maxPatternSize = 500

// Condition is the test of one field. A list satisfies it if one element does, and a boolean field
// if it is true.
type Condition struct {
	Index    int // position in Filter.Conditions
	Field    Field
	Key      string // of MetaValue
	Operator string
	Value    string

	pattern     *regexp.Regexp
	patternSize int
	bounds      Range // relative to origin
	origin      origin
}

// MatchText tests the value of a text field or one element of a list.
func (c *Condition) MatchText(s string) bool {
	switch c.Operator {
	case Matches:
		return c.pattern.MatchString(s)
	case Contains:
		return strings.Contains(s, c.Value)
	}
	return s == c.Value
}

// Cost returns an upper bound for the steps of the regular expression in MatchText(s).
func (c *Condition) Cost(s string) int64 { return int64(c.patternSize) * int64(len(s)+1) }

// compile validates the value and reduces the condition to the forms that evaluation knows. It
// reports whether the result must be negated.
func (c *Condition) compile(fieldType string) (negated bool, err error) {
	switch {
	case c.Operator == Matches:
		return false, c.compilePattern()
	case fieldType == "list" && c.Operator == IsEmpty:
		c.Operator = Contains // every element contains ""
		return true, nil
	case fieldType == "list":
		c.Operator = Equal
	case c.Operator == Contains && c.Value == "":
		// Typically an unset variable of a script, which must not select every token.
		return false, errors.New("contains needs a text that is not empty")
	case c.Field == Parent || c.Field == Ancestor:
		if c.Operator == IsEmpty {
			c.Field = Orphan
		} else if c.Value == "" {
			return false, errors.New("want an accessor; orphan == true selects tokens without a parent")
		}
	case c.Field == Type && c.Value != "service" && c.Value != "batch":
		return false, errors.New("want service or batch")
	case fieldType == "boolean":
		if c.Value != "true" && c.Value != "false" {
			return false, errors.New("want true or false")
		}
		return c.Value == "false", nil
	case fieldType == "number":
		return false, c.compileUses()
	case fieldType == "duration":
		return false, c.compileTTL()
	case fieldType == "time":
		return false, c.compileTime()
	}
	return false, nil
}

func (c *Condition) compilePattern() error {
	tree, err := syntax.Parse(c.Value, syntax.Perl)
	if invalid, ok := errors.AsType[*syntax.Error](err); ok {
		return fmt.Errorf("want a regular expression: %s", invalid.Code)
	} else if err != nil {
		return err
	}
	if c.patternSize = patternSize(tree); c.patternSize > maxPatternSize {
		return fmt.Errorf("the regular expression has %d elements with its repetitions, at most %d are allowed", c.patternSize, maxPatternSize)
	}
	c.pattern, err = regexp.Compile(c.Value)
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
