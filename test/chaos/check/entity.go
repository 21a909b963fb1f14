package check

import (
	"fmt"
	"net/http"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// person holds a history's facts about one user of a login method.
type person struct {
	// disabled treats the entity's state as a lock on all tokens of the person.
	disabled lock
	requests []*history.Operation // logins, and requests with the person's tokens
	// until is the start of the first restore that may have undone operations of the person. Later
	// requests are not judged.
	until time.Duration
}

// persons returns the persons of a history in the order of their first operation.
func (x *index) persons() []*person {
	var all []*person
	byID := map[uint64]*person{}
	for i := range x.h.Operations {
		o := &x.h.Operations[i]
		if !o.Kind.IsOfPerson() {
			continue
		}
		p := byID[o.Request.ID]
		if p == nil {
			p = &person{until: x.nextRestore(o.Invoke)}
			byID[o.Request.ID], all = p, append(all, p)
		}
		switch {
		case o.Kind == history.DisableEntity && mayHaveApplied(o):
			p.disabled.puts = append(p.disabled.puts, changeBy(o))
		case o.Kind == history.EnableEntity && mayHaveApplied(o):
			p.disabled.deletes = append(p.disabled.deletes, changeBy(o))
		case o.Failed() || o.Return >= p.until:
		case o.Kind == history.Login || o.Kind == history.EntityUse || o.Kind == history.StaleEntityUse:
			p.requests = append(p.requests, o)
		}
	}
	return all
}

// nextRestore returns the earliest moment at which a restore that has not succeeded before at may
// take effect.
func (x *index) nextRestore(at time.Duration) time.Duration {
	for _, r := range x.restores {
		if r.to >= at {
			return r.from
		}
	}
	return never
}

// entityViolations checks the logins and the requests of all persons.
func (x *index) entityViolations() []Violation {
	var found []Violation
	for _, p := range x.persons() {
		found = append(found, x.secondEntities(p)...)
		for _, o := range p.requests {
			found = append(found, x.checkDisabled(p, o)...)
		}
	}
	return found
}

// secondEntities reports the logins of a person that got no entity, or another one than the first.
func (x *index) secondEntities(p *person) (found []Violation) {
	var first *history.Operation
	for _, o := range p.requests {
		if o.Kind != history.Login || o.Outcome != history.Applied {
			continue
		}
		if first == nil {
			first = o
		} else if o.Invoke < first.Return {
			x.judged.add(caseSimultaneousLogin, o.Number)
		}
		if o.Answer.Entity == "" || o.Answer.Entity != first.Answer.Entity {
			text := fmt.Sprintf("person %d got the entity %q on node %d, and %q on node %d",
				o.Request.ID, first.Answer.Entity, first.Node, o.Answer.Entity, o.Node)
			found = append(found, Violation{"entity", 0, text, proof(first, o)})
		}
	}
	return found
}

// checkDisabled reports a success while the entity was certainly disabled, and a refusal while it
// was certainly not. A stale read may miss a disable of the last max_stale_age.
func (x *index) checkDisabled(p *person, o *history.Operation) []Violation {
	from := o.Invoke
	if o.Kind == history.StaleEntityUse {
		from -= x.h.Header.StaleAge
	}
	if put := p.disabled.certainPut(from, o.Return); put != nil {
		x.judged.add(caseDisabled, o.Number)
		if o.Outcome == history.Applied {
			text := fmt.Sprintf("person %d was disabled, and a %s that began %s later was served on node %d",
				o.Request.ID, o.Kind, o.Invoke-put.to, o.Node)
			return []Violation{{"disabled", 0, text, proof(put.by, o)}}
		}
	}
	if p.disabled.mayHold(o.Invoke, o.Return) {
		return nil
	}
	x.judged.add(caseEnabled, o.Number)
	if o.Answer.Status != http.StatusForbidden && o.Answer.Status != http.StatusUnauthorized { // a gateway gets 401
		return nil
	}
	text := fmt.Sprintf("a %s of person %d was refused on node %d (%s), and the entity was enabled",
		o.Kind, o.Request.ID, o.Node, o.Answer.Error)
	return []Violation{{"disabled", 0, text, proof(o)}}
}
