package forest

// DyingToken is a dead token that is about to be removed.
type DyingToken struct {
	Ref     Ref
	Request string // ID of the revoking request, "" if there was none
}

// PreviewReclaim returns the tokens that the next steps of Reclaim will remove, in order, and the
// number of these steps, at most limit. Only Reclaim changes the answer: later deaths join the end
// of the queue, and dead tokens get no children.
func (f *Forest) PreviewReclaim(limit int) (dead []DyingToken, steps int) {
	d := reclaimPreview{Forest: f, gone: map[Ref]bool{}, left: limit}
	for l := f.queue.first; l != 0 && d.left > 0; l = f.queueLinksOf(l).next {
		if !l.isPath() {
			d.previewTree(l.ref(), l)
			continue
		}
		for r := f.paths.at(l.path()).first; r != 0 && d.left > 0; r = f.node(r).source.older {
			d.previewTree(r, l)
		}
	}
	return d.dead, limit - d.left
}

// reclaimPreview simulates Reclaim without changing the forest.
type reclaimPreview struct {
	*Forest
	dead []DyingToken
	gone map[Ref]bool
	left int // remaining steps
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
	for stack := []openToken{d.open(r, d.requestOf(r, d.requests.of[l]))}; len(stack) > 0 && d.left > 0; d.left-- {
		top := &stack[len(stack)-1]
		next := Ref(0) // a child that has children itself
		if child := top.child; child != 0 {
			top.child = d.nextRemaining(d.node(child).links.older)
			switch {
			case d.node(top.Ref).state == Orphaning:
			case d.nextRemaining(d.node(child).links.child) != 0:
				next = child
			default:
				d.markRemoved(DyingToken{child, d.requestOf(child, top.Request)})
			}
		}
		inherited := top.Request
		if top.child == 0 {
			d.markRemoved(top.DyingToken)
			stack = stack[:len(stack)-1]
		}
		if next != 0 {
			stack = append(stack, d.open(next, d.requestOf(next, inherited)))
		}
	}
}

func (d *reclaimPreview) open(r Ref, request string) openToken {
	return openToken{DyingToken{r, request}, d.nextRemaining(d.node(r).links.child)}
}

func (d *reclaimPreview) markRemoved(dead DyingToken) {
	d.dead = append(d.dead, dead)
	d.gone[dead.Ref] = true
}

// nextRemaining returns the first of r and its older siblings that is not removed.
func (d *reclaimPreview) nextRemaining(r Ref) Ref {
	for r != 0 && d.gone[r] {
		r = d.node(r).links.older
	}
	return r
}
