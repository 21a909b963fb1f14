package acl

import (
	"encoding/json"
	"strings"
)

// A rule compares each value that it lists with each value of a request. A team can write both the
// rule and the request, and nothing interrupts the comparisons, so their number is estimated before
// they start.
const (
	// MaxComparisons bounds the comparisons for a Request with Bounded: the listed values times the
	// sent values, summed over all rules that judge the request.
	MaxComparisons = 1 << 21
	// BytesPerValue is the length of a text that counts as one more value.
	BytesPerValue = 64
	// ValuesPerNumber is the weight of a number, because each comparison parses both sides.
	ValuesPerNumber = 16
)

// affords counts the comparisons of p for r, and reports whether r is still within MaxComparisons.
func (r *Request) affords(p *permission) bool {
	if !r.Bounded || !p.constrainsParameters() {
		return true
	}
	listed, sent := len(p.required)+p.allowed.countValues()+p.denied.countValues(), countValues(r.Data)
	if r.Decoder != nil {
		sent += countValues(r.Decoder.Decoding().Defaults)
	}
	r.comparisons += int64(listed) * int64(sent)
	return r.comparisons <= MaxComparisons
}

func (c constraints) countValues() (n int) {
	for _, list := range c { // order: the result is a sum
		n += countValues(list)
	}
	return n
}

// countValues counts the values in v at any depth. A text with commas is a list.
func countValues(v any) int {
	n := 1
	switch v := v.(type) {
	case string:
		n += strings.Count(v, ",") + len(v)/BytesPerValue
	case json.Number:
		n = ValuesPerNumber * (1 + len(v)/BytesPerValue)
	case []string:
		for _, element := range v {
			n += countValues(element)
		}
	case []any:
		for _, element := range v {
			n += countValues(element)
		}
	case map[string]any:
		for name, element := range v { // order: the result is a sum
			n += len(name)/BytesPerValue + countValues(element)
		}
	}
	return n
}
