// Package footprint estimates the memory of stored values for the memory budget.
//
// Contract: an estimate depends only on lengths, so it is the same on every platform and replica.
// Replicated results depend on the estimates: a change needs a new cluster version.
package footprint

// Memory of the Go values that hold texts, on a 64-bit platform.
const (
	stringHeader = 16
	mapHeader    = 320 // with the first group of eight slots
	mapEntry     = 80  // a slot in a map that has just grown
)

// TreeEntry is the memory of an entry of an ordered.Tree with a small value.
const TreeEntry = 112

// Text returns the memory of n bytes. The allocator rounds sizes up by about an eighth at most.
func Text(n int) int { return n + n/8 }

// Texts returns the memory of the contents of strings.
func Texts(texts ...string) (n int) {
	for _, s := range texts {
		n += Text(len(s))
	}
	return n
}

// Lists returns the memory of the elements of lists.
func Lists(lists ...[]string) (n int) {
	for _, list := range lists {
		n += Texts(list...) + 2*stringHeader*len(list) // a short text occupies a header's size
	}
	return n
}

// Map returns the memory of a map, given the function that returns the memory of a value.
func Map[V any](m map[string]V, value func(...V) int) int {
	if len(m) == 0 {
		return 0
	}
	n := mapHeader
	for k, v := range m { // order: a sum
		n += mapEntry + Text(len(k)) + value(v)
	}
	return n
}
