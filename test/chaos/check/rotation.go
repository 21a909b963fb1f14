package check

import (
	"fmt"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// rotationViolations reports a working key that was refused, an ended key that was accepted, and a
// rotation that failed when it was repeated. One client makes all requests about a token in sequence,
// so the kind of an operation tells what must happen, until a restore may have removed the token.
// No restore brings an ended key back.
func (x *index) rotationViolations() (found []Violation) {
	until, unanswered := map[uint64]time.Duration{}, map[uint64]bool{}
	for i := range x.h.Operations {
		o := &x.h.Operations[i]
		if !o.Kind.IsOfKey() {
			continue
		}
		id := o.Request.ID
		if _, seen := until[id]; !seen {
			until[id] = x.nextRestore(o.Invoke)
		}
		repeat := unanswered[id]
		unanswered[id] = o.Kind == history.RotateKey && (o.Outcome == history.Unknown || repeat && o.Failed())
		if o.Kind == history.ManageKey || o.Failed() || (o.Return >= until[id] && o.Kind != history.EndedKeyUse) {
			continue
		}
		switch {
		case o.Kind == history.KeyUse:
			x.judged.add(caseWorkingKey, o.Number)
		case o.Kind == history.EndedKeyUse:
			x.judged.add(caseEndedKey, o.Number)
		case repeat:
			x.judged.add(caseRepeatedRotation, o.Number)
		}
		if (o.Outcome == history.Applied) == (o.Kind == history.EndedKeyUse) {
			text := fmt.Sprintf("a %s of the rotated token %d got the status %d on node %d",
				o.Kind, id, o.Answer.Status, o.Node)
			found = append(found, Violation{"rotation", 0, text, proof(o)})
		}
	}
	return found
}
