package filter

import (
	"errors"
	"math"
	"slices"
	"strconv"

	"github.com/tokengrove/grove/fsm/token"
)

// A count is a field that a token's own requests change. Only lists may read one: a holder could
// move its token out of a lock or into a revocation, and usage lags behind the requests.

// NoCount is the value of a count that a token lacks. It satisfies only "is empty".
const NoCount = -1

// CountFields returns the fields that are counts.
func CountFields() []FieldInfo {
	return slices.DeleteFunc(Fields(), func(info FieldInfo) bool { return !info.field.IsCount() })
}

// Field returns the field that info describes.
func (info FieldInfo) Field() Field { return info.field }

// IsCount reports whether the field is a figure of a token's budgets or usage.
func (f Field) IsCount() bool { return BudgetLeft <= f && f <= RefusedMonth }

// CountOrder returns the number by which lists sort a count. A token without a budget has more
// requests left than any other.
func CountOrder(f Field, count int64) int64 {
	if f == BudgetLeft && count == NoCount {
		return math.MaxInt64
	}
	return count
}

func (c *Condition) compileBudget() error {
	if c.Budget = token.ParseBudgetID(c.Value); c.Budget == 0 {
		return errors.New("want the ID of a budget, which has 16 hexadecimal digits")
	}
	return nil
}

func (c *Condition) compileCount() error {
	if c.Operator == IsEmpty {
		c.bounds = Range{NoCount, NoCount}
		return nil
	}
	n, err := strconv.ParseUint(c.Value, 10, 62)
	switch {
	case c.Field == BudgetUsed && (err != nil || n > 100):
		return errors.New("want a percentage from 0 to 100, without the sign")
	case err != nil:
		return errors.New("want a whole number of requests")
	}
	c.bounds = newRange(c.Operator, int64(n), 1)
	c.bounds.Min = max(c.bounds.Min, 0)
	return nil
}
