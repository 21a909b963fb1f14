package forest

// Pending reports whether dead tokens wait to be reclaimed.
func (f *Forest) Pending() bool { return f.queue.first != 0 }

// Reclaim removes dead tokens in at most limit steps, and returns the number of removed tokens.
// Each step is O(1) for any shape of tree. n tokens need at most n steps, so Reclaim(Len()) empties
// the queue.
func (f *Forest) Reclaim(limit int) (done int) {
	var siblings siblingOrigin
	for ; limit > 0 && f.queue.first != 0; limit-- {
		done += f.reclaimStep(&siblings)
	}
	return done
}

// reclaimStep works on the first token of the queue, or on the newest token of the first path. It
// detaches the token's newest child. That child is removed if it has no children, and otherwise
// moves to the front of the queue. The token itself is removed with its last child.
//
// Each token costs at most one step. A step either removes a token without edges, or cuts the edge
// to a child. That child needs no further step of its own: it is removed immediately, or in the
// step that detaches its last child.
func (f *Forest) reclaimStep(siblings *siblingOrigin) (removed int) {
	l := f.queue.first
	r := l.ref()
	if l.isPath() {
		r = f.paths.at(l.path()).first
	}
	if child := f.nodes.detail(r).links.child; child != 0 {
		if f.nodes.get(r).state != Orphaning {
			f.nodes.detach(child)
			request := f.queue.requestOf(r, f.queue.requests.of[l])
			removed += f.removeOrRequeueFirst(child, request)
		} else {
			f.keepOrigin(child, siblings)
			f.nodes.detach(child)
			f.owners.update(child, f.owners.entityOf(child))
		}
		if f.nodes.detail(r).links.child != 0 {
			return removed
		}
	}
	f.remove(r)
	return removed + 1
}

// removeOrRequeueFirst removes a dead token if it has no children, and otherwise moves it to the
// front of the queue. request is the ID of the request that revoked its parent.
func (f *Forest) removeOrRequeueFirst(r Ref, request string) int {
	if f.nodes.detail(r).links.child == 0 {
		f.remove(r)
		return 1
	}
	request = f.queue.requestOf(r, request)
	if f.nodes.get(r).state == Active {
		f.mark(r, Revoking)
	} else {
		f.queue.remove(tokenItem(r))
	}
	f.queue.pushFront(tokenItem(r))
	f.queue.requests.set(tokenItem(r), request)
	return 0
}

// DyingToken is a dead token that is about to be removed.
type DyingToken struct {
	Ref     Ref
	Request string // ID of the revoking request, "" if there was none
}

// PreviewReclaim returns the tokens that the next steps of Reclaim will remove, in order, and the
// number of these steps, at most limit. Only Reclaim changes the answer: later deaths join the end
// of the queue, and dead tokens get no children.
func (f *Forest) PreviewReclaim(limit int) (dead []DyingToken, steps int) {
	d := reclaimPreview{forest: f, gone: map[Ref]bool{}, left: limit}
	for l := f.queue.first; l != 0 && d.left > 0; l = f.queue.links(l).next {
		if !l.isPath() {
			d.previewTree(l.ref(), l)
			continue
		}
		for r := f.paths.at(l.path()).first; r != 0 && d.left > 0; r = f.nodes.detail(r).source.older {
			d.previewTree(r, l)
		}
	}
	return d.dead, limit - d.left
}

// reclaimPreview simulates Reclaim without changing the forest.
type reclaimPreview struct {
	forest *Forest
	dead   []DyingToken
	gone   map[Ref]bool
	left   int // remaining steps
}

// openToken is a token whose children are being detached, one per step.
type openToken struct {
	DyingToken
	child Ref // next child to detach
}

// previewTree simulates Forest.reclaimStep for the tree of r, which is queued as item l.
func (d *reclaimPreview) previewTree(r Ref, l queueItem) {
	if d.gone[r] {
		return
	}
	request := d.forest.queue.requestOf(r, d.forest.queue.requests.of[l])
	stack := []openToken{d.open(r, request)}
	for len(stack) > 0 && d.left > 0 {
		d.left--
		top := &stack[len(stack)-1]
		next := Ref(0) // a child that has children itself
		if child := top.child; child != 0 {
			top.child = d.nextRemaining(d.forest.nodes.detail(child).links.older)
			switch {
			case d.forest.nodes.get(top.Ref).state == Orphaning: // the child stays, as an orphan
			case d.nextRemaining(d.forest.nodes.detail(child).links.child) != 0:
				next = child
			default:
				d.markRemoved(DyingToken{child, d.forest.queue.requestOf(child, top.Request)})
			}
		}
		inherited := top.Request
		if top.child == 0 {
			d.markRemoved(top.DyingToken)
			stack = stack[:len(stack)-1]
		}
		if next != 0 {
			stack = append(stack, d.open(next, d.forest.queue.requestOf(next, inherited)))
		}
	}
}

func (d *reclaimPreview) open(r Ref, request string) openToken {
	return openToken{DyingToken{r, request}, d.nextRemaining(d.forest.nodes.detail(r).links.child)}
}

func (d *reclaimPreview) markRemoved(dead DyingToken) {
	d.dead = append(d.dead, dead)
	d.gone[dead.Ref] = true
}

// nextRemaining returns the first of r and its older siblings that is not removed.
func (d *reclaimPreview) nextRemaining(r Ref) Ref {
	for r != 0 && d.gone[r] {
		r = d.forest.nodes.detail(r).links.older
	}
	return r
}
