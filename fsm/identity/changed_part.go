package identity

import "slices"

// commonEnds returns the number of bytes with which both texts start, and with which both end. The two
// parts do not overlap. It compares blocks first, which is much faster than single bytes.
func commonEnds[T ~string](a, b T) (prefix, suffix int) {
	shorter := min(len(a), len(b))
	for _, n := range [...]int{512, 16, 1} {
		for prefix+n <= shorter && a[prefix:][:n] == b[prefix:][:n] {
			prefix += n
		}
	}
	for _, n := range [...]int{512, 16, 1} {
		for prefix+suffix+n <= shorter && a[len(a)-suffix-n:][:n] == b[len(b)-suffix-n:][:n] {
			suffix += n
		}
	}
	return prefix, suffix
}

// changedIDs returns both sets without the IDs with which both start or end.
func changedIDs(before, after IDs) (removed, added IDs) {
	prefix, suffix := commonEnds(before, after)
	prefix -= prefix % len(ID{})
	suffix -= suffix % len(ID{})
	return before[prefix : len(before)-suffix], after[prefix : len(after)-suffix]
}

// changedAliases returns both lists without the aliases with which both start or end, and the position at
// which these parts begin. offsets are those of before, if it has any.
func changedAliases(before, after Aliases, offsets aliasOffsets) (start int, removed, added Aliases) {
	prefix, suffix := commonEnds(before, after)
	// An alias ends at the same position in both lists only if the next ID is common too: in its place, the
	// other list may have an aliasExtension.
	if i, _ := slices.BinarySearch(offsets, uint32(max(0, prefix-len(ID{})))); i > 0 {
		start = int(offsets[i-1])
	}
	var a Alias
	old, next := decoder{string(before[start:])}, decoder{string(after[start:])}
	for len(old.rest) != len(next.rest) || len(old.rest) > suffix {
		if len(old.rest) > len(next.rest) {
			old.alias(&a)
		} else {
			next.alias(&a)
		}
	}
	return start, before[start : len(before)-len(old.rest)], after[start : len(after)-len(next.rest)]
}
