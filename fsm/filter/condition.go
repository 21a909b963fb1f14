package filter

import (
	"errors"
	"regexp"

	"github.com/tokengrove/grove/fsm/token"
)

// Condition is the test of one field. A list satisfies it if one element does, and a boolean field
// if it is true.
type Condition struct {
	Index    int // position in Filter.Conditions
	Field    Field
	Name     string // of the field, as in Fields
	Key      string // of MetaValue
	Operator string
	Value    string
	Budget   token.BudgetID // the Value of the field Budget

	dialect Dialect
	bounds  Range // relative to origin
	origin  origin
	// excludes is Filter.Negates.
	excludes bool

	// A pattern has exact, and folded if it may ignore letter case. In the original dialect it has
	// patternSize, and may have fallback instead of exact.
	exact, folded *automaton
	fallback      *regexp.Regexp
	patternSize   int

	// See prepareNames.
	lower, lowerUser string
	userAt           int
	namesLogin       bool

	// See Filter.Bounded.
	limit     int
	undecided bool

	// See ByNamespace.
	namespacePath string
	isName        bool // the result of comparesName
	ownNames      bool // "and" joins it to a condition on the namespace

	// See assignHomes.
	homes      *[]*expression // nil without any; a slice would keep programs from comparing conditions
	testsOwner bool           // the condition is part of the homes of a required name, and does not test the token
	neutral    bool           // its result for every token in that case
}

// ReadsRealEnd reports whether the condition compares the earliest deadline of a token and its
// ancestors.
func (c *Condition) ReadsRealEnd() bool { return c.Field == Expires && c.dialect != Original }

// compile validates the value and reduces the condition to the forms that evaluation knows. It
// reports whether the result must be negated.
func (c *Condition) compile(fieldType string, maxBuildSteps int) (negated bool, err error) {
	if c.dialect != Original {
		c.prepareNames()
	}
	switch c.isName = c.comparesName(); {
	case c.ReadsNamespace():
		return false, c.compileNamespace()
	case c.ReadsOwners():
		return c.compileOwner()
	case c.Field.IsCount():
		return false, c.compileCount()
	case c.Field == Budget:
		return false, c.compileBudget()
	case c.Operator == Matches:
		return false, c.compilePattern(maxBuildSteps)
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
