package recovery

import (
	"bytes"
	"cmp"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/ratequota"
	"github.com/tokengrove/grove/fsm/internal/feature/ticket"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

// namedKind describes objects that one ordinary command writes as a whole.
type namedKind struct {
	name string // in reports
	// creation returns the command that writes an object as it is in m, nil if m lacks it.
	creation func(m *core.Machine, name string) core.Command
}

func (k *namedKind) exists(m *core.Machine, name string) bool { return k.creation(m, name) != nil }
func (k *namedKind) endedName(name string) string             { return k.name + " " + name }

var (
	policies = &namedKind{"policy", func(m *core.Machine, name string) core.Command {
		p, exists := m.Rules.Policy(name)
		p.Rewrites = 0 // an undo is a further write, so the version never returns
		return commandIf(exists, &RecoverPolicy{Policy: p})
	}}
	tokenRoles = &namedKind{"token_role", func(m *core.Machine, name string) core.Command {
		r, exists := m.Rules.Role(name)
		return commandIf(exists, &core.PutRole{Role: r})
	}}
	// offers return only with their namespace.
	offers = &namedKind{ticket.ChangeOfOffer, func(m *core.Machine, name string) core.Command {
		o, exists := ticket.OffersOf(m).Get(name)
		return commandIf(exists, &ticket.PutOffer{Offer: o})
	}}
	rateQuotas = &namedKind{"rate_quota", func(m *core.Machine, name string) core.Command {
		q, exists := ratequota.Of(m).Get(name)
		return commandIf(exists, &ratequota.PutRateQuota{Quota: q})
	}}
	leaseQuotas = &namedKind{"lease_count_quota", func(m *core.Machine, name string) core.Command {
		q, exists := leases.QuotasOf(m).Get(name)
		return commandIf(exists, &leases.PutLeaseQuota{Name: name, Scope: &q.Scope, Max: &q.Max, MaxPerEntity: &q.MaxPerEntity})
	}}
)

func commandIf(exists bool, c core.Command) core.Command {
	if !exists {
		return nil
	}
	return c
}

// namedTarget returns the object that c deletes or replaces. The kind is nil for other commands.
func namedTarget(c core.Command) (kind *namedKind, name string, deletes bool) {
	switch c := c.(type) {
	case *core.DeletePolicy:
		return policies, c.Name, true
	case *core.PutPolicy:
		return policies, c.Policy.Name, false
	case *RecoverPolicy:
		return policies, c.Policy.Name, false
	case *core.DeleteRole:
		return tokenRoles, c.Name, true
	case *core.PutRole:
		return tokenRoles, c.Role.Name, false
	case *ratequota.DeleteRateQuota:
		return rateQuotas, c.Name, true
	case *leases.DeleteLeaseQuota:
		return leaseQuotas, c.Name, true
	}
	return nil, "", false
}

// sameCommand compares the encodings, in which an empty list equals a missing one. Both may be nil.
func sameCommand(m *core.Machine, a, b core.Command) bool {
	if a == nil || b == nil {
		return a == b
	}
	_, first, errA := m.Registry.EncodeCommand(a)
	_, second, errB := m.Registry.EncodeCommand(b)
	return errA == nil && errB == nil && bytes.Equal(first, second)
}

// namedLoss is a deleted or overwritten object of a namedKind.
type namedLoss struct {
	kind          *namedKind
	name          string
	before, after core.Command // see namedKind.creation
	later         verdict
	// undone counts the later requests for the object that are undone, until the log has the writes that undo them.
	undone int
}

func (l *namedLoss) settle(u *undoNotes) { l.after = l.kind.creation(u.History, l.name) }

func (l *namedLoss) follow(u *undoNotes, c core.Command) {
	switch kind, name, deletes := namedTarget(c); {
	case kind != l.kind || name != l.name:
	case u.Step.Undone:
		l.undone++
	case deletes:
		l.later = deletedAgain
	case l.undone > 0 && core.CallerOf(c).Token.IsZero():
		l.undone--
	default:
		l.later = verdict{restore.AwayTaken, "It was written again since."}
	}
}

func (l *namedLoss) plan(u *undoNotes) []restore.Thing {
	v := l.later
	switch present := l.kind.creation(u.History, l.name); {
	case l.before == nil || sameCommand(u.History, l.before, l.after):
		return nil
	case sameCommand(u.History, present, l.before):
		v = alreadyBack
	case hasExpired(u.History, l.before):
		v = verdict{restore.AwayExpired, "It has expired."}
	case present == nil && hasExpired(u.History, l.after): // the mistake has set that expiration
	case !sameCommand(u.History, present, l.after):
		v = cmp.Or(v, nameTaken)
	}
	things := []restore.Thing{v.on(l.kind.name, l.name)}
	if v != returns {
		return things
	}
	return withSteps(things, []string{l.kind.endedName(l.name)}, l.before)
}

// hasExpired reports whether a creation writes a policy that has ended.
func hasExpired(m *core.Machine, creation core.Command) bool {
	c, ok := creation.(*RecoverPolicy)
	return ok && c.Policy.Expired(m.Meta.At)
}
