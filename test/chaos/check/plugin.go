package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// takeoverTime is the time in which the mount of a plugin must serve again after a fault or a restore.
const takeoverTime = 10 * time.Second

func callsPlugin(o *history.Operation) bool {
	return o.Request.Topic == history.PluginSecret || o.Request.Topic == history.OutsideUsers && o.Kind == history.IssueItem
}

// mayLackOwner reports whether a fault or a restore may have taken the plugin's process away during o. The history
// does not say which node owns the mount, so the fault of any node counts.
func mayLackOwner(h *history.History, noRestore Availability, o *history.Operation) bool {
	from := o.Invoke - takeoverTime
	return !noRestore.Available(0, from, o.Return) || slices.ContainsFunc(h.Events, func(e history.Event) bool {
		return e.From <= o.Return && e.To >= from
	})
}

// outsideUserViolations checks the accounts that the audit has found in the outside system of the plugin.
func (x *index) outsideUserViolations() (found []Violation) {
	if x.h.Audit == nil {
		return nil
	}
	users := map[uint64][]history.OutsideUser{}
	for _, u := range x.h.Audit.Users {
		users[u.Item] = append(users[u.Item], u)
	}
	for _, it := range x.items() {
		if it.topic == history.OutsideUsers {
			found = append(found, it.judgeUsers(users[it.ops[0].Request.ID])...)
		}
	}
	return found
}

// judgeUsers checks the remaining users of an item.
func (it *item) judgeUsers(users []history.OutsideUser) (found []Violation) {
	end := it.find(func(o *history.Operation) bool { return o.Kind == history.EndItem && o.Outcome == history.Applied })
	audit := &history.Operation{Invoke: it.run.h.Audit.At, Return: it.run.h.Audit.At}
	revoked := end != nil && it.counts(end, audit)
	for _, o := range it.ops {
		if o.Answer.User == "" {
			continue
		}
		if revoked {
			it.run.judged.add(caseRevokedUser, o.Number)
		}
		if afterOlderBackup(it.run, finding{op: audit, by: o}) {
			it.run.judged.add(caseUserInRestore, o.Number)
		}
	}
	for i, u := range users {
		answer := it.find(func(o *history.Operation) bool { return o.Answer.User == u.Name })
		report := func(promise, text string, by *history.Operation) {
			text = fmt.Sprintf("the outside user %s of item %d %s", u.Name, u.Item, text)
			found = append(found, Violation{promise, 0, text, proof(answer, by)})
		}
		switch {
		case slices.ContainsFunc(users[:i], func(e history.OutsideUser) bool { return e.Request == u.Request }):
			report("intent", "is the second one of its request", nil)
		case revoked && (answer != nil || u.Leased):
			report("leftover", "has outlasted the revocation of its token", end)
		case u.Leased:
			it.run.judged.addUnnumbered(caseLeasedUser)
		case u.Listed:
			it.run.judged.addUnnumbered(caseListedUser)
		default:
			report("intent", "has neither a lease nor a listed intent", nil)
		}
	}
	return found
}
