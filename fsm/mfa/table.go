package mfa

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Table holds the methods, enforcements and secrets. A copy is immutable.
type Table struct {
	methods      ordered.Tree[Method]      // by ID
	enforcements ordered.Tree[Enforcement] // by name
	secrets      ordered.Tree[Secret]      // by SecretKey
}

// Method returns the method with that ID, or else with that name.
func (t Table) Method(idOrName string) (Method, bool) { return t.MethodIn(namespace.All, idOrName) }

// MethodIn is Method for the methods of one namespace.
func (t Table) MethodIn(in namespace.ID, idOrName string) (Method, bool) {
	if method, ok := ordered.Get(t.methods, idOrName); ok && method.IsIn(in) {
		return method, true
	}
	for _, method := range ordered.All(t.methods) {
		if method.Name == idOrName && idOrName != "" && method.IsIn(in) {
			return method, true
		}
	}
	return Method{}, false
}

// Methods returns all methods, sorted by ID.
func (t Table) Methods() []Method { return ordered.Values(t.methods) }

// Enforcement returns the enforcement with that name.
func (t Table) Enforcement(name string) (Enforcement, bool) { return ordered.Get(t.enforcements, name) }

// Enforced reports whether there is any enforcement.
func (t Table) Enforced() bool { return ordered.Len(t.enforcements) > 0 }

// Enforcements yields all enforcements, sorted by name.
func (t Table) Enforcements(yield func(string, Enforcement) bool) {
	ordered.From(t.enforcements, "", yield)
}

// Secret returns the secret of an entity for a method.
func (t Table) Secret(method, entity string) (Secret, bool) {
	return ordered.Get(t.secrets, SecretKey(method, entity))
}

// SecretsAfter yields the secrets of a method, sorted by entity, that follow the given entity.
func (t Table) SecretsAfter(method, entity string, yield func(Secret) bool) {
	ordered.From(t.secrets, SecretKey(method, entity)+"\x00", func(_ string, s Secret) bool {
		return s.Method == method && yield(s)
	})
}

// SecretsOf returns the secrets of an entity.
func (t Table) SecretsOf(entity string) (secrets []Secret) {
	for id := range ordered.All(t.methods) {
		if s, ok := t.Secret(id, entity); ok {
			secrets = append(secrets, s)
		}
	}
	return secrets
}

// MaySelfEnroll reports whether an entity may get a secret for a method during a login. An entity
// that has a secret for any method may not: a stolen password could otherwise add a second one, and
// satisfy an enforcement that accepts either.
func (t Table) MaySelfEnroll(method, entity string) bool {
	return ordered.At(t.methods, method).SelfEnrollment && len(t.SecretsOf(entity)) == 0
}

// CountSecrets returns the number of secrets, and of those that are locked out. It reads them all.
func (t Table) CountSecrets(now token.Instant) (all, lockedOut int) {
	for _, s := range ordered.All(t.secrets) {
		if s.Lockout.Active(now) {
			lockedOut++
		}
	}
	return ordered.Len(t.secrets), lockedOut
}

// Secrets yields all secrets with their keys, in that order.
func (t Table) Secrets(yield func(string, Secret) bool) { ordered.From(t.secrets, "", yield) }

// HasMethod reports whether a method has that ID.
func (t Table) HasMethod(id string) bool {
	_, ok := ordered.Get(t.methods, id)
	return ok
}

// Protects reports whether an entity has a secret, or an enforcement names it or a merged one.
func (t Table) Protects(entity string, merged []string) bool {
	login := Login{Entities: append(merged, entity)}
	for _, e := range ordered.All(t.enforcements) {
		if e.Selects(&login) {
			return true
		}
	}
	return len(t.SecretsOf(entity)) > 0
}

// MethodConflicts reports whether m replaces another version than the present one, or another method
// has its name.
func (t Table) MethodConflicts(m *Method) bool {
	named, taken := t.MethodIn(m.Home(), m.Name)
	return ordered.At(t.methods, m.ID).Version != m.Version || taken && named.ID != m.ID
}

// PutMethod writes the next version of a method.
func (t *Table) PutMethod(m Method) error {
	if err := m.Check(); err != nil {
		return err
	}
	if most, full := t.methodsFull(m.Home()); m.Version == 0 && full {
		return refusal.New(refusal.TooManyMFAMethods, most)
	}
	m.Version++
	t.methods = ordered.Put(t.methods, m.ID, m, m.Footprint())
	return nil
}

// DeleteMethod deletes a method with its secrets, unless an enforcement uses it.
func (t *Table) DeleteMethod(id string) error {
	for name, e := range ordered.All(t.enforcements) {
		if slices.Contains(e.Methods, id) {
			return refusal.New(refusal.MFAMethodInUse, name)
		}
	}
	t.methods = ordered.Delete(t.methods, id)
	t.DeleteSecretsOfMethod(id)
	return nil
}

// DeleteSecretsOfMethod deletes the secrets of all entities for a method.
func (t *Table) DeleteSecretsOfMethod(id string) {
	t.secrets, _ = ordered.Cut(t.secrets, SecretKey(id, ""))
}

// PutEnforcement is PutEnforcementWithin with the present bounds.
func (t *Table) PutEnforcement(e Enforcement) error {
	return t.PutEnforcementWithin(e, PresentBounds())
}

// PutEnforcementWithin writes the next version of an enforcement.
func (t *Table) PutEnforcementWithin(e Enforcement, b Bounds) error {
	if err := cmp.Or(e.check(b), t.checkMethods(&e)); err != nil {
		return err
	}
	if most, full := t.enforcementsFull(namespace.Of(e.Name), b); e.Version == 0 && full {
		return refusal.New(refusal.TooManyMFAEnforcements, most)
	}
	e.Version++
	t.enforcements = ordered.Put(t.enforcements, e.Name, e, e.Footprint())
	return nil
}

func (t Table) checkMethods(e *Enforcement) error {
	for _, id := range e.Methods {
		if !t.HasMethod(id) {
			return refusal.New(refusal.MFAMethodNotFound, id)
		}
	}
	return nil
}

// DeleteEnforcement deletes an enforcement, if it exists.
func (t *Table) DeleteEnforcement(name string) { t.enforcements = ordered.Delete(t.enforcements, name) }

// PutSecret stores or replaces a valid secret.
func (t *Table) PutSecret(s Secret) { t.secrets = ordered.Put(t.secrets, s.Key(), s, s.Footprint()) }

// DeleteSecret deletes a secret, if it exists.
func (t *Table) DeleteSecret(method, entity string) {
	t.secrets = ordered.Delete(t.secrets, SecretKey(method, entity))
}

// DeleteSecretsOf deletes the secrets of an entity.
func (t *Table) DeleteSecretsOf(entity string) {
	for _, s := range t.SecretsOf(entity) {
		t.DeleteSecret(s.Method, entity)
	}
}

// MoveSecrets gives the secrets of one entity to another. If both have one for a method, force keeps
// that of the target. Without force, it fails and leaves t changed in part.
func (t *Table) MoveSecrets(from, to string, force bool) error {
	for _, s := range t.SecretsOf(from) {
		t.DeleteSecret(s.Method, from)
		if _, taken := t.Secret(s.Method, to); !taken {
			s.Entity = to
			t.PutSecret(s)
		} else if !force {
			return refusal.New(refusal.MFAMergeConflict, s.Method)
		}
	}
	return nil
}

// RestoreMethod adds a method of a snapshot.
func (t *Table) RestoreMethod(m Method) error {
	return cmp.Or(m.Check(), restore(&t.methods, m.ID, m, m.Footprint()))
}

// RestoreEnforcement adds an enforcement of a snapshot.
func (t *Table) RestoreEnforcement(e Enforcement) error {
	return cmp.Or(e.Check(), restore(&t.enforcements, e.Name, e, e.Footprint()))
}

// RestoreSecret adds a secret of a snapshot.
func (t *Table) RestoreSecret(s Secret) error {
	return cmp.Or(s.Check(), restore(&t.secrets, s.Key(), s, s.Footprint()))
}

func restore[V any](into *ordered.Tree[V], key string, v V, bytes int) error {
	if _, ok := ordered.Get(*into, key); ok {
		return fmt.Errorf("duplicate key %v", key)
	}
	*into = ordered.Put(*into, key, v, bytes)
	return nil
}

// Footprint returns the estimated memory of the table.
func (t Table) Footprint() int {
	return ordered.Weight(t.methods) + ordered.Weight(t.enforcements) + ordered.Weight(t.secrets)
}

// Check verifies that enforcements and secrets refer to existing methods and entities.
func (t Table) Check(hasEntity func(id string) bool) error {
	for name, e := range ordered.All(t.enforcements) {
		if err := t.checkMethods(&e); err != nil {
			return fmt.Errorf("MFA enforcement %q: %w", name, err)
		}
	}
	bytes := 0
	for key, s := range ordered.All(t.secrets) {
		if bytes += s.Footprint(); !t.HasMethod(s.Method) || key != s.Key() || !hasEntity(s.Entity) {
			return fmt.Errorf("MFA secret %q has the unknown method %q or entity %q", key, s.Method, s.Entity)
		}
	}
	if bytes != ordered.Weight(t.secrets) {
		return fmt.Errorf("MFA secrets have %d bytes, counted %d", bytes, ordered.Weight(t.secrets))
	}
	return nil
}
