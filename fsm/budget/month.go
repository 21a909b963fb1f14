package budget

import (
	"cmp"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// KeptMonths is the number of closed months that stay readable.
const KeptMonths = 24

// Month counts the months of the UTC calendar since January of the year 0.
type Month uint32

// MonthOf returns the month that contains t.
func MonthOf(t time.Time) Month {
	year, month, _ := t.UTC().Date()
	return Month(year*12 + int(month) - 1)
}

// Start returns the first instant of the month.
func (m Month) Start() time.Time { return time.Date(0, time.Month(m+1), 1, 0, 0, 0, 0, time.UTC) }

// End returns the first instant of the next month.
func (m Month) End() token.Date { return token.DateOf((m + 1).Start()) }

// MonthLayout is the form of a Month for package time.
const MonthLayout = "2006-01"

// String returns the month in MonthLayout.
func (m Month) String() string { return m.Start().Format(MonthLayout) }

// Usage is the consumption of a customer in one month. The CBOR keys are on disk: never renumber or
// reuse one.
type Usage struct {
	Month    Month  `cbor:"1,keyasint"`
	Plan     string `cbor:"2,keyasint"` // the last one of the month
	Requests uint64 `cbor:"3,keyasint,omitempty"`
}

// mergeUsage returns the months of both lists in order, each with the larger count. A count never
// falls, so that is the later one. For a month of both lists, the plan is that of preferred.
func mergeUsage(preferred, other []Usage) []Usage {
	all := slices.Concat(preferred, other)
	slices.SortStableFunc(all, func(a, b Usage) int { return cmp.Compare(a.Month, b.Month) })
	var merged []Usage
	for _, u := range all {
		if last := len(merged) - 1; last >= 0 && merged[last].Month == u.Month {
			merged[last].Requests = max(merged[last].Requests, u.Requests)
		} else {
			merged = append(merged, u)
		}
	}
	return merged
}

// lastClosed returns a copy of the entries that the kept months need.
func lastClosed(months []Usage) []Usage { return slices.Clone(months[max(0, len(months)-KeptMonths):]) }
