package engine

import "strings"

const (
	// maxMatchSteps is about a quarter of a second. A step is the work for one byte.
	maxMatchSteps = 1 << 28
	// stepsPerPart is the cost of comparing one part of a pattern with a value, apart from its bytes.
	stepsPerPart = 16
)

// MatchBudget bounds the calls of Glob in one request. A team chooses both the patterns and the values,
// and nothing interrupts their comparison.
type MatchBudget struct {
	// Unlimited is for the root namespace.
	Unlimited bool
	spent     int64
}

// MatchBudget returns a new budget for the namespace of the request.
func (rq *Request) MatchBudget() *MatchBudget {
	return &MatchBudget{Unlimited: rq.Outside.AllowsAmbient()}
}

// Spend must precede the comparison of each pattern with each value. If it fails, the caller must refuse the
// request. field names the patterns in the error.
func (b *MatchBudget) Spend(field string, patterns, values []string) error {
	if b.Unlimited || len(patterns) == 0 {
		return nil
	}
	var valueBytes int64
	for _, v := range values {
		valueBytes += int64(len(v))
	}
	for _, p := range patterns {
		stars := strings.Count(p, "*")
		b.spent += int64(len(values)) * int64(stepsPerPart*(stars+1)+len(p))
		if stars > 1 { // the part between two stars is searched in the whole value
			b.spent += valueBytes
		}
	}
	if b.spent > maxMatchSteps {
		return Invalid("comparing %d patterns of %.100s with %d values of %d bytes in all takes too long: in a namespace, "+
			"one request may compare about 4 million pairs, or fewer if they are long or have several wildcards: "+
			"use fewer patterns or values", len(patterns), field, len(values), valueBytes)
	}
	return nil
}
