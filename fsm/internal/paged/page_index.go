package paged

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/ordered"
)

// maxRun is the number of pages above which a run is split.
const maxRun = 32

// pageIndex is a persistent sorted map of pages by their bounds. It keeps neighbouring pages in
// runs, because a tree node for each page would triple the objects that the garbage collector
// visits, and a search would miss the processor's cache at every level.
type pageIndex struct {
	runs ordered.Tree[*run] // by their first bound. No run is empty.
}

// run is an immutable sequence of pages. Its bounds ascend, and share one allocation.
type run struct{ bounds, pages []string }

// runAt returns the run that would hold key, and the first bound of the next run. The run is empty if
// key precedes all bounds.
func (x pageIndex) runAt(key string) (r run, next string) {
	_, found, next := ordered.Floor(x.runs, key)
	if found != nil {
		r = *found
	}
	return r, next
}

// floor returns the page with the greatest bound ≤ key, and the smallest bound above key. Each result
// is empty if there is no such page.
func (x pageIndex) floor(key string) (bound, page, next string) {
	r, next := x.runAt(key)
	i, found := slices.BinarySearch(r.bounds, key)
	if found {
		i++
	}
	if i < len(r.bounds) {
		next = r.bounds[i]
	}
	if i == 0 {
		return "", "", next
	}
	return r.bounds[i-1], r.pages[i-1], next
}

// from yields the pages whose bounds are ≥ bound, in order.
func (x pageIndex) from(bound string, yield func(bound, page string) bool) {
	first, _, _ := ordered.Floor(x.runs, bound)
	ordered.From(x.runs, first, func(_ string, r *run) bool {
		for i, _ := slices.BinarySearch(r.bounds, bound); i < len(r.bounds); i++ {
			if !yield(r.bounds[i], r.pages[i]) {
				return false
			}
		}
		return true
	})
}

// put returns an index with the pages at their ascending bounds. Only the first bound may exist, and no
// other lies between them.
func (x pageIndex) put(bounds, pages []string) pageIndex {
	r, _ := x.runAt(bounds[0])
	i, found := slices.BinarySearch(r.bounds, bounds[0])
	if found && len(bounds) == 1 {
		r.pages = slices.Clone(r.pages)
		r.pages[i] = pages[0]
		return pageIndex{ordered.Put(x.runs, r.bounds[0], &r, 0)}
	}
	rest := i
	if found {
		rest++
	}
	return x.putRun(slices.Concat(r.bounds[:i], bounds, r.bounds[rest:]),
		slices.Concat(r.pages[:i], pages, r.pages[rest:]))
}

// delete returns an index without the pages whose bounds are ≥ first and ≤ last.
func (x pageIndex) delete(first, last string) pageIndex {
	head, _ := x.runAt(first)
	tail, _ := x.runAt(last)
	kept, _ := slices.BinarySearch(head.bounds, first)
	dropped, _ := slices.BinarySearch(tail.bounds, last+"\x00")
	if kept > 0 {
		first = head.bounds[0]
	}
	x.runs = ordered.DeleteRange(x.runs, first, last+"\x00")
	return x.putRun(slices.Concat(head.bounds[:kept], tail.bounds[dropped:]),
		slices.Concat(head.pages[:kept], tail.pages[dropped:]))
}

// putRun stores copies of the arguments as one run, or as several if they are too long.
func (x pageIndex) putRun(bounds, pages []string) pageIndex {
	if half := len(bounds) / 2; len(bounds) > maxRun {
		return x.putRun(bounds[:half], pages[:half]).putRun(bounds[half:], pages[half:])
	}
	if len(bounds) == 0 {
		return x
	}
	r := &run{make([]string, len(bounds)), slices.Clone(pages)}
	text := strings.Join(bounds, "")
	for i, bound := range bounds {
		r.bounds[i], text = text[:len(bound)], text[len(bound):]
	}
	return pageIndex{ordered.Put(x.runs, r.bounds[0], r, 0)}
}
