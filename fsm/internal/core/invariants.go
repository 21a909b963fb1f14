package core

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/ordered"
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
func (m *Machine) Checks() []func() error { return m.checksWith(m.Tokens.Forest.Checks()) }

func (m *Machine) checksWith(ofForest []func() error) []func() error {
	checks := []func() error{m.checkAreas}
	for _, check := range ofForest {
		checks = append(checks, func() error {
			if err := check(); err != nil {
				return fmt.Errorf("forest: %w", err)
			}
			return nil
		})
	}
	return checks
}

// checkAreas verifies everything except the forest, whose checks take much longer.
func (m *Machine) checkAreas() error {
	if !m.Initialized() {
		hasRules := ordered.Len(m.Rules.policies) > 0 || ordered.Len(m.Rules.roles) > 0
		if m.Tokens.Forest.Len() > 0 || hasRules {
			return fmt.Errorf("state before the cluster was initialized")
		}
	}
	for _, a := range m.Areas.All {
		if err := a.Check(m); err != nil {
			return err
		}
	}
	return nil
}

// checkNames verifies that the keys of a map are the names of its values.
func checkNames[V any](kind string, values ordered.Tree[V], name func(V) string) error {
	for k, v := range ordered.All(values) {
		if name(v) != k {
			return fmt.Errorf("%s %q is stored as %q", kind, name(v), k)
		}
	}
	return nil
}
