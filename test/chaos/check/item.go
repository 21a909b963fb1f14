package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// promises has the promise of each topic.
var promises = map[history.Topic]string{
	history.NarrowedTokens:    "delegation",
	history.BoundTokens:       "P23",
	history.TeamToken:         "P25",
	history.LockedTeam:        "P25",
	history.ImportedKeys:      "import",
	history.Passcode:          "mfa",
	history.ApprovedRequest:   "P30",
	history.AuthorizationCode: "code",
	history.AccessTokens:      "consent",
	history.ContainedLogin:    "P22",
	history.StolenLogin:       "P22",
	history.Bystanders:        "P22",
	history.TheftReport:       "P22",
	history.SealedSecret:      "seal",
	history.Ciphertext:        "transit",
	history.RetainedKey:       "retained",
	history.Certificate:       "certificate",
	history.TiedCertificate:   "P18",
	history.StoredBackups:     "backup",
	history.ArchivedMoment:    "archive",
	history.UndoneTree:        "P21",
	history.Bystander:         "P21",
	history.PluginSecret:      "once",
	history.OldToken:          "adoption",
	history.OldPassword:       "adoption",
	history.OldSecretID:       "adoption",
}

// itemState is what the history proves about an item during one request.
type itemState string

// The states. All but itemValid demand a refusal, or for an IssueItem that it creates nothing.
const (
	itemValid     itemState = "was valid"
	itemEnded     itemState = "had ended"
	itemUsedUp    itemState = "had no use left"
	itemContested itemState = "gave its last use to an overlapping request"
	itemMisused   itemState = "does not allow that"
	itemExists    itemState = "was created by another request"
)

// item holds the operations of one item; see history.Topic.
type item struct {
	run   *index
	topic history.Topic
	start time.Duration // of its first operation
	ops   []*history.Operation
}

// finding is the state of an item during the request op, and the operation that proves it.
type finding struct {
	state  itemState
	op, by *history.Operation
}

// items returns the items of a history in the order of their first operation.
func (x *index) items() []*item {
	var all []*item
	byID := map[uint64]*item{}
	for i := range x.h.Operations {
		o := &x.h.Operations[i]
		if !o.Kind.IsOfItem() {
			continue
		}
		it := byID[o.Request.ID]
		if it == nil {
			it = &item{run: x, topic: o.Request.Topic, start: never}
			byID[o.Request.ID], all = it, append(all, it)
		}
		it.start, it.ops = min(it.start, o.Invoke), append(it.ops, o)
	}
	return all
}

// itemViolations checks every answer about an item whose state the history proves.
func (x *index) itemViolations() (found []Violation) {
	for _, it := range x.items() {
		for _, o := range it.ops {
			if f, proven := it.stateDuring(o); proven && !o.Failed() {
				x.countItemCases(f)
				found = append(found, it.contradiction(f)...)
			}
		}
		found = append(found, it.secondAccessor()...)
	}
	return found
}

// contradiction reports an answer that the state of the item does not allow.
func (it *item) contradiction(f finding) []Violation {
	o := f.op
	accepted := o.Outcome == history.Applied && (o.Kind != history.IssueItem || o.Answer.Created)
	if accepted == (f.state == itemValid) {
		return nil
	}
	text := fmt.Sprintf("item %d (%s) %s, and a request (%s) was %s on node %d: %d %s",
		o.Request.ID, it.topic, f.state, o.Kind, o.Outcome, o.Node, o.Answer.Status, o.Answer.Error)
	return []Violation{{promises[it.topic], 0, text, proof(f.by, o)}}
}

// stateDuring returns the state of the item during o, if the other operations prove one.
func (it *item) stateDuring(o *history.Operation) (f finding, proven bool) {
	switch o.Kind {
	case history.MisuseItem:
		return finding{itemMisused, o, nil}, true
	case history.IssueItem:
		created := it.find(func(e *history.Operation) bool { return e.Answer.Created && it.counts(e, o) })
		return finding{itemExists, o, created}, created != nil
	case history.UseItem:
		if f, proven = it.refusalDuring(o); proven {
			return f, true
		}
		by := it.validDuring(o)
		return finding{itemValid, o, by}, by != nil && !it.mayBeSuspended(o) && !it.mayHaveExpired(o)
	}
	return f, false
}

// mayHaveExpired reports whether the minute of an authorization code may have passed before o returned.
func (it *item) mayHaveExpired(o *history.Operation) bool {
	return it.topic == history.AuthorizationCode &&
		o.Return >= it.run.earliestDeadline(it.start, time.Minute-it.run.deadlineTolerance())
}

// mayBeSuspended reports whether o is the allowed suspension of a token with a parent at the old server. It
// needs an earlier outage of that server, or a restore, which may lose revocations.
func (it *item) mayBeSuspended(o *history.Operation) bool {
	if it.topic != history.OldToken || !o.Answer.Suspended() || !history.HasOldParent(o.Request.ID) {
		return false
	}
	return len(it.run.restores) > 0 || slices.ContainsFunc(it.run.h.Operations, func(e history.Operation) bool {
		return e.Request.Outage && promises[e.Request.Topic] == "adoption" && e.Invoke < o.Return
	})
}

// refusalDuring returns the reason why the use o must be refused, if there is one.
func (it *item) refusalDuring(o *history.Operation) (f finding, proven bool) {
	left := o.Request.Uses
	for _, e := range it.ops {
		switch earlier := e.Return < o.Invoke; {
		case e.Outcome != history.Applied:
		case e.Kind == history.EndItem && earlier && it.counts(e, o):
			return finding{itemEnded, o, e}, true
		case e.Kind == history.UseItem && o.Request.Uses > 0 && it.counts(e, o):
			if left--; left == 0 && earlier {
				return finding{itemUsedUp, o, e}, true
			} else if left == 0 {
				return finding{itemContested, o, e}, true
			}
		}
	}
	if it.topic.IsTicket() {
		issue := it.issueBeforeRestore(o)
		return finding{itemEnded, o, issue}, issue != nil
	}
	return f, false
}

// issueBeforeRestore returns the issue of a ticket if a whole restore lies between it and o,
// and otherwise nil.
func (it *item) issueBeforeRestore(o *history.Operation) *history.Operation {
	return it.find(func(e *history.Operation) bool {
		isBetween := func(r *restore) bool { return r.from > e.Return && r.to < o.Invoke }
		return e.Kind == history.IssueItem && e.Outcome == history.Applied && slices.ContainsFunc(it.run.restores, isBetween)
	})
}

// validDuring returns an issue or a use which proves that the item was valid during the use o, or nil.
// Every other attempt may have consumed a use, because a login can fail after it has done that.
func (it *item) validDuring(o *history.Operation) *history.Operation {
	var attempts int32
	for _, e := range it.ops {
		switch {
		case e.Invoke > o.Return:
		case e.Kind == history.EndItem:
			return nil
		case e.Kind == history.UseItem:
			attempts++
		}
	}
	if o.Request.Uses > 0 && attempts > o.Request.Uses {
		return nil
	}
	kept := it.topic == history.Ciphertext || it.topic == history.Certificate ||
		it.topic == history.ArchivedMoment || it.topic == history.TheftReport ||
		it.topic == history.PluginSecret // by every restore
	return it.find(func(e *history.Operation) bool {
		return it.provesValid(e) && e.Return < o.Invoke && (kept || len(it.restoresThatMayUndo(e, o)) == 0)
	})
}

// provesValid reports whether the answer to e shows that the item was valid.
func (it *item) provesValid(e *history.Operation) bool {
	if it.topic == history.RetainedKey && e.Kind == history.IssueItem {
		return !e.Failed()
	}
	return (e.Kind == history.IssueItem || e.Kind == history.UseItem) && e.Outcome == history.Applied
}

// counts reports whether the success of e, another operation, still limits the answer to o. Of two
// operations that overlap, the later answer is judged.
func (it *item) counts(e, o *history.Operation) bool {
	if e == o || e.Return > o.Return {
		return false
	}
	if e.Return >= o.Invoke {
		e = o // a restore may separate the two, in either order
	}
	return !slices.ContainsFunc(it.restoresThatMayUndo(e, o), func(r *restore) bool { return !it.remembersThrough(r) })
}

// restoresThatMayUndo returns the restores that may have undone e before o returned, or an earlier
// operation of the item, without which e may have had no effect. The restore of a later backup
// ends a ticket too.
func (it *item) restoresThatMayUndo(e, o *history.Operation) (found []*restore) {
	for _, r := range it.run.restores {
		mayLack := r.save.Invoke <= e.Return || it.topic.IsTicket()
		if r.from <= o.Return && mayLack && r.to >= it.start {
			found = append(found, r)
		}
	}
	return found
}

// credentialTopics are those whose ends and uses a restore keeps if its backup has the item.
var credentialTopics = []history.Topic{
	history.NarrowedTokens, history.BoundTokens, history.TeamToken, history.ImportedKeys, history.AccessTokens,
	history.OutsideUsers, history.OldToken, history.OldPassword, history.OldSecretID,
}

// remembersThrough reports whether a restore keeps the end and the uses of the item in any case. Besides the
// credentialTopics, it keeps all used passcodes, all revocations of certificates, the storage of plugins and the
// locks of namespaces, brings no ticket back, and lets no token be adopted again that its backup lacks.
func (it *item) remembersThrough(r *restore) bool {
	provesSaved := func(e *history.Operation) bool {
		return (e.Kind == history.IssueItem || e.Kind == history.UseItem) && e.Outcome == history.Applied &&
			e.Return < r.save.Invoke
	}
	if slices.Contains(credentialTopics, it.topic) && it.find(provesSaved) != nil {
		return true
	}
	mayBeInBackup := func(e *history.Operation) bool { return e.Kind == history.UseItem && e.Invoke <= r.save.Return }
	return it.topic == history.Passcode || it.topic == history.Certificate || it.topic == history.TiedCertificate ||
		it.topic == history.PluginSecret || it.topic == history.LockedTeam || it.topic.IsTicket() ||
		it.topic == history.OldToken && it.find(mayBeInBackup) == nil
}

// secondAccessor reports an imported key that the nodes show under two accessors.
func (it *item) secondAccessor() []Violation {
	named := func(o *history.Operation) bool { return o.Answer.Accessor != "" }
	first := it.find(named)
	if it.topic != history.ImportedKeys || first == nil {
		return nil
	}
	other := it.find(func(o *history.Operation) bool {
		return named(o) && o.Answer.Accessor != first.Answer.Accessor && it.counts(first, o)
	})
	if other == nil {
		return nil
	}
	text := fmt.Sprintf("item %d (%s) has the accessor %s on node %d, and %s on node %d",
		first.Request.ID, it.topic, first.Answer.Accessor, first.Node, other.Answer.Accessor, other.Node)
	return []Violation{{promises[it.topic], 0, text, proof(first, other)}}
}

// find returns the first operation of the item that matches, or nil.
func (it *item) find(match func(*history.Operation) bool) *history.Operation {
	if i := slices.IndexFunc(it.ops, match); i >= 0 {
		return it.ops[i]
	}
	return nil
}
