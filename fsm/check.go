package fsm

import (
	"cmp"
	"fmt"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
)

// Check verifies every invariant of the state and returns the first violation. It reads the whole
// state.
func (m *Machine) Check() error {
	for _, check := range m.Checks() {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// Checks returns the parts of Check. They only read, and may run concurrently. Each invariant holds
// after every log entry.
func (m *Machine) Checks() []func() error {
	checks := []func() error{func() error { return checkRest(m) }}
	for _, check := range m.tokens.forest.Checks() {
		checks = append(checks, func() error {
			if err := check(); err != nil {
				return fmt.Errorf("forest: %w", err)
			}
			return nil
		})
	}
	return checks
}

// checkRest verifies everything except the forest.
func checkRest(m *Machine) error {
	if !m.Initialized() && (m.tokens.forest.Len() > 0 || m.rules.policies.Len() > 0 || m.rules.roles.Len() > 0) {
		return fmt.Errorf("state before the cluster was initialized")
	}
	for _, check := range []func() error{
		func() error { return m.rules.check(m.Initialized()) },
		m.tokens.check,
		m.dedup.checkSessions,
		m.membership.enrollment.check,
		m.maintenance.check,
		m.audit.table.Check,
		m.mounts.check,
		m.dedup.checkAnswers,
		m.cubbyholes.check,
		m.leases.check,
		func() error { return m.keys.check(m.StateVersion()) },
		m.membership.check,
		m.checkMemory,
		func() error { return m.budget.check(m.meta.version) },
	} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// check verifies the remembered changes and the built-in policies.
func (r *Rules) check(initialized bool) error {
	if len(r.changes.last) > maxChanges {
		return fmt.Errorf("%d changes are remembered, at most %d", len(r.changes.last), maxChanges)
	}
	for k, e := range r.changes.last { // order: any failure will do
		if e > r.epoch || e <= r.changes.floor {
			return fmt.Errorf("change of %q at epoch %d, the epoch is %d and the floor %d", k, e, r.epoch, r.changes.floor)
		}
	}
	if _, ok := r.policies.Get(policy.Root); ok {
		return fmt.Errorf("the root policy is stored")
	}
	if _, ok := r.policies.Get(policy.Default); initialized && !ok {
		return fmt.Errorf("the default policy is missing")
	}
	return cmp.Or(
		checkNames("policy", r.policies, func(p policy.Policy) string { return p.Name }),
		checkNames("role", r.roles, func(ro role.Role) string { return ro.Name }),
	)
}

func (d *Deduplication) checkSessions() error {
	if len(d.sessions) > MaxSessions {
		return fmt.Errorf("%d sessions, at most %d", len(d.sessions), MaxSessions)
	}
	for id, s := range d.sessions { // order: any failure will do
		if err := s.check(); err != nil {
			return fmt.Errorf("session %x: %w", id, err)
		}
		if s.used > d.meta.at {
			return fmt.Errorf("session %x used after the machine's time", id)
		}
	}
	return nil
}

// checkNames verifies that the keys of a map are the names of its values.
func checkNames[V any](kind string, values ordered.Map[V], name func(V) string) error {
	for k, v := range values.All {
		if name(v) != k {
			return fmt.Errorf("%s %q is stored as %q", kind, name(v), k)
		}
	}
	return nil
}
