package check

import (
	"fmt"
	"math"
	"runtime"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/tokengrove/grove/test/chaos/history"
)

const (
	// The limits of the search. Its cost grows with the number of overlapping and unknown
	// operations.
	maxTreeTokens  = 32
	maxTreeOps     = 250
	maxTreeUnknown = 8
	// treeTimeout is the time limit of the search for one tree.
	treeTimeout = 20 * time.Second
)

// tokenTree is a token tree of a history with all its operations.
type tokenTree struct {
	world      *World
	place      map[history.Token]int
	token      []history.Token
	ops        []*history.Operation
	shortLived bool
}

// state is the state of a tree: the created tokens, the dead tokens (revoked or used up), and the
// remaining uses of each. A token is alive if neither it nor an ancestor is dead.
type state struct {
	created, dead uint32
	left          [maxTreeTokens]int8
}

// step is the input of the model.
type step struct {
	op   *history.Operation
	tree *tokenTree
}

// linearize checks each tree with porcupine. It searches for an order of all operations on the tree
// that respects their times and explains all answers. Operations on different trees are
// independent, except for revocations of a path, which are added to each tree at that path.
func (w *World) linearize(r *Report, deadline time.Time) {
	work := make(chan *tokenTree)
	var mu sync.Mutex
	var running sync.WaitGroup
	for range max(1, runtime.GOMAXPROCS(0)) {
		running.Go(func() {
			for k := range work {
				result := porcupine.Unknown
				if left := time.Until(deadline); left > 0 {
					result = porcupine.CheckOperationsTimeout(model, k.operations(), min(treeTimeout, left))
				}
				mu.Lock()
				r.addResult(k, result)
				mu.Unlock()
			}
		})
	}
	for _, k := range w.tokenTrees() {
		if k.searchable() {
			work <- k
		} else {
			r.Skipped++
		}
	}
	close(work)
	running.Wait()
}

// addResult records the result of porcupine for a tree.
func (r *Report) addResult(k *tokenTree, result porcupine.CheckResult) {
	switch result {
	case porcupine.Unknown:
		r.Undecided++
		return
	case porcupine.Illegal:
		var ops []uint64
		for _, o := range k.ops {
			ops = append(ops, o.Number)
		}
		r.Violations = append(r.Violations, Violation{
			"lin", k.token[0],
			fmt.Sprintf("no order of the %d operations on this tree of %d tokens explains its answers",
				len(k.ops), len(k.token)),
			ops,
		})
	}
	r.Trees++
}

// tokenTrees splits the history into trees.
func (w *World) tokenTrees() []*tokenTree {
	root := make([]*tokenTree, len(w.tokens))
	var all []*tokenTree
	for n := 1; n < len(w.tokens); n++ {
		t := &w.tokens[n]
		if t.create == nil {
			continue
		}
		if t.parent != 0 {
			root[n] = root[t.parent]
		}
		if root[n] == nil {
			root[n] = &tokenTree{world: w, place: map[history.Token]int{}}
			all = append(all, root[n])
		}
		k, id := root[n], history.Token(n)
		k.place[id] = len(k.token)
		k.token = append(k.token, id)
		k.ops = append(k.ops, t.create)
		k.shortLived = k.shortLived || t.create.Request.TTL > 0 && t.create.Request.TTL < time.Minute+2*w.h.Header.Skew
		for _, o := range t.ops {
			if o.Token == id {
				k.ops = append(k.ops, o)
			}
		}
	}
	for _, k := range all {
		k.ops = append(k.ops, w.prefix[w.tokens[k.token[0]].create.Request.Path]...)
		k.trim()
	}
	return all
}

// trim removes operations that had no effect, and revocations of the path before the first or after
// the last operation on the tree.
func (k *tokenTree) trim() {
	last := time.Duration(0)
	for _, o := range k.ops {
		if o.Kind != history.RevokePrefix {
			last = max(last, o.Return)
		}
	}
	first := k.world.tokens[k.token[0]].create.Invoke
	keep := k.ops[:0]
	for _, o := range k.ops {
		outside := o.Kind == history.RevokePrefix &&
			(o.Invoke > last || o.Outcome == history.Applied && o.Return < first || o.Invoke < first-2*maxEffectDelay)
		if o.Outcome != history.Not && !outside {
			keep = append(keep, o)
		}
	}
	k.ops = keep
}

// searchable reports whether the tree is within the limits. The model has no deadlines, so trees
// with short TTLs are excluded.
func (k *tokenTree) searchable() bool {
	unknown := 0
	for _, o := range k.ops {
		if o.Outcome == history.Unknown {
			unknown++
		}
	}
	return !k.shortLived && len(k.token) <= maxTreeTokens && len(k.ops) <= maxTreeOps && unknown <= maxTreeUnknown
}

// operations converts the operations for porcupine. An operation with unknown outcome never ends,
// because it may take effect last.
func (k *tokenTree) operations() []porcupine.Operation {
	out := make([]porcupine.Operation, 0, len(k.ops))
	for _, o := range k.ops {
		end := int64(o.Return)
		if o.Outcome == history.Unknown {
			end = math.MaxInt64
		}
		out = append(out, porcupine.Operation{
			ClientId: int(o.Client), Input: step{o, k}, Call: int64(o.Invoke), Output: nil, Return: end,
		})
	}
	return out
}
