package forest

// sparseTable holds one optional value for each token, indexed by Ref. A further field in detail
// would instead push the pages of details into the allocator's next size class, which costs 16
// bytes a token. A page is allocated only when one of its values is set.
type sparseTable[T comparable] struct{ arena[T] }

// sparseAt returns the value of r in the pages of a sparseTable or of its frozen copy.
func sparseAt[T comparable](pages []*[pageSize]T, r Ref) (value T) {
	if p := int(r / pageSize); p < len(pages) && pages[p] != nil {
		return pages[p][r%pageSize]
	}
	return value
}

func setSparse[T comparable](t *sparseTable[T], r Ref, value T) {
	if sparseAt(t.pages, r) == value {
		return
	}
	p := int(r / pageSize)
	for len(t.pages) <= p {
		t.pages, t.meta = append(t.pages, nil), append(t.meta, pageMeta{})
	}
	if t.pages[p] == nil {
		t.pages[p], t.meta[p].since = new([pageSize]T), t.round
	}
	*editItem(&t.arena, uint32(r)) = value
}
