package token

import (
	"slices"
	"strings"
)

// Pair is one entry of a token's metadata.
type Pair struct{ Key, Value string }

// FewPairs is a capacity that holds most metadata, and is small enough for the stack.
const FewPairs = 8

// AppendPairs appends the entries of meta to dst, sorted by key.
func AppendPairs(dst []Pair, meta map[string]string) []Pair {
	start := len(dst)
	for key, value := range meta { // order: sorted below
		dst = append(dst, Pair{key, value})
	}
	slices.SortFunc(dst[start:], func(a, b Pair) int { return strings.Compare(a.Key, b.Key) })
	return dst
}
