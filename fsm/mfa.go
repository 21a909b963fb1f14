package fsm

import (
	"cmp"
	"fmt"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// MFAVersion is the cluster version that multi-factor authentication needs.
const MFAVersion = 5

// MFA holds the state of multi-factor authentication at login. A copy is immutable.
type MFA struct {
	methods      ordered.Map[mfa.Method]      // by ID
	enforcements ordered.Map[mfa.Enforcement] // by name
	secrets      ordered.Map[mfa.Secret]      // by mfa.SecretKey
	completed    ordered.Map[MFARequest]      // by MFARequest.key, until the deadline has passed
}

// MFA returns the state of multi-factor authentication.
func (m *Machine) MFA() MFA { return m.mfa }

// Method returns the method with that ID, or else with that name.
func (t MFA) Method(idOrName string) (mfa.Method, bool) {
	if method, ok := t.methods.Get(idOrName); ok || idOrName == "" {
		return method, ok
	}
	for _, method := range t.methods.All {
		if method.Name == idOrName {
			return method, true
		}
	}
	return mfa.Method{}, false
}

// Methods returns all methods, sorted by ID.
func (t MFA) Methods() []mfa.Method { return t.methods.Values() }

// Enforcement returns the enforcement with that name.
func (t MFA) Enforcement(name string) (mfa.Enforcement, bool) { return t.enforcements.Get(name) }

// Enforced reports whether there is any enforcement.
func (t MFA) Enforced() bool { return t.enforcements.Len() > 0 }

// Enforcements yields all enforcements, sorted by name.
func (t MFA) Enforcements(yield func(string, mfa.Enforcement) bool) { t.enforcements.All(yield) }

// Secret returns the secret of an entity for a method.
func (t MFA) Secret(method, entity string) (mfa.Secret, bool) {
	return t.secrets.Get(mfa.SecretKey(method, entity))
}

// SecretsAfter yields the secrets of a method, sorted by entity, that follow the given entity.
func (t MFA) SecretsAfter(method, entity string, yield func(mfa.Secret) bool) {
	t.secrets.From(mfa.SecretKey(method, entity)+"\x00", func(_ string, s mfa.Secret) bool { return s.Method == method && yield(s) })
}

// SecretsOf returns the secrets of an entity.
func (t MFA) SecretsOf(entity string) (secrets []mfa.Secret) {
	for id := range t.methods.All {
		if s, ok := t.Secret(id, entity); ok {
			secrets = append(secrets, s)
		}
	}
	return secrets
}

// MaySelfEnroll reports whether an entity may get a secret for a method during a login. An entity
// that has a secret for any method may not: a stolen password could otherwise add a second one, and
// satisfy an enforcement that accepts either.
func (t MFA) MaySelfEnroll(method, entity string) bool {
	return t.methods.At(method).SelfEnrollment && len(t.SecretsOf(entity)) == 0
}

// CountSecrets returns the number of secrets, and of those that are locked out. It reads them all.
func (t MFA) CountSecrets(now token.Instant) (all, lockedOut int) {
	for _, s := range t.secrets.All {
		if s.Lockout.Active(now) {
			lockedOut++
		}
	}
	return t.secrets.Len(), lockedOut
}

func (t *MFA) putSecret(s mfa.Secret) { putCounted(&t.secrets, s.Key(), s, mfa.Secret.Footprint) }

func (t *MFA) putEnforcement(e mfa.Enforcement) {
	putCounted(&t.enforcements, e.Name, e, mfa.Enforcement.Footprint)
}

// missingMethod returns the first of the IDs that no method has.
func (t MFA) missingMethod(ids ...string) (string, bool) {
	for _, id := range ids {
		if _, ok := t.methods.Get(id); !ok {
			return id, true
		}
	}
	return "", false
}

// check verifies that enforcements and secrets refer to existing methods and entities.
func (t *MFA) check(m *Machine) error {
	for name, e := range t.enforcements.All {
		if id, missing := t.missingMethod(e.Methods...); missing {
			return fmt.Errorf("MFA enforcement %q has the unknown method %q", name, id)
		}
	}
	for key, s := range t.secrets.All {
		if _, missing := t.missingMethod(s.Method); missing || key != s.Key() || !m.hasEntity(s.Entity) {
			return fmt.Errorf("MFA secret %q has the unknown method %q or entity %q", key, s.Method, s.Entity)
		}
	}
	return checkCounted("MFA secrets", t.secrets, mfa.Secret.Footprint)
}

// completedRequestBytes is the estimated memory of an entry of MFA.completed.
const completedRequestBytes = footprint.TreeEntry + 48

func (t *MFA) memory() []memoryCount {
	return []memoryCount{{"mfa", func() int {
		return t.methods.Weight() + t.enforcements.Weight() + t.secrets.Weight() + t.completed.Len()*completedRequestBytes
	}}}
}

// changeOfMFASecret is the kind of secrets in the report of a restore.
const changeOfMFASecret = "mfa_secret"

// merge takes methods and enforcements from the snapshot, like policies. Secrets are protections:
// where both states have the method and the entity, the present secret, or its absence, stays. So a
// restore brings back no destroyed secret, used passcode or ended lockout, and opens no entity to
// self-enrollment again. The keys of another cluster's secrets could not be decrypted.
//
// No login that began before a restore can be completed, so the completed ones are forgotten.
func (t *MFA) merge(mg *restoreMerge) {
	t.completed = ordered.Map[MFARequest]{}
	if !mg.sameCluster {
		return
	}
	saved, present := *t, mg.present.mfa
	for key, s := range saved.secrets.All {
		_, exists := present.secrets.Get(key)
		if !exists && mg.present.hasMFAMethodAndEntity(&s) {
			t.secrets = t.secrets.Delete(key)
			mg.kept.add(changeOfMFASecret, RestoreOmits, key)
		}
	}
	for key, s := range present.secrets.All {
		if !mg.restored.hasMFAMethodAndEntity(&s) {
			continue
		}
		t.putSecret(s)
		if saved.secrets.At(key).ID != s.ID {
			mg.kept.add(changeOfMFASecret, RestoreKeeps, key)
		}
	}
}

func (m *Machine) hasMFAMethodAndEntity(s *mfa.Secret) bool {
	_, missing := m.mfa.missingMethod(s.Method)
	return !missing && m.hasEntity(s.Entity)
}

// The kinds of the snapshot rows of multi-factor authentication.
const (
	RowMFAMethod      RowKind = 245
	RowMFAEnforcement RowKind = 246
	RowMFASecret      RowKind = 247
	RowMFARequest     RowKind = 248
)

func (t *MFA) rowTypes(*Restorer) []rowType {
	return []rowType{
		{RowMFAMethod, "mfa_methods", decoding(func(m mfa.Method) error {
			return cmp.Or(m.Check(), putUnique(&t.methods, m.ID, m, mfa.Method.Footprint))
		})},
		{RowMFAEnforcement, "mfa_enforcements", decoding(func(e mfa.Enforcement) error {
			return cmp.Or(e.Check(), putUnique(&t.enforcements, e.Name, e, mfa.Enforcement.Footprint))
		})},
		{RowMFASecret, "mfa_secrets", decoding(func(s mfa.Secret) error {
			return cmp.Or(s.Check(), putUnique(&t.secrets, s.Key(), s, mfa.Secret.Footprint))
		})},
		{RowMFARequest, "mfa_completed_logins", decoding(func(r MFARequest) error {
			return putUnique(&t.completed, r.key(), r, func(MFARequest) int { return 0 })
		})},
	}
}

func (t *MFA) freeze(*Machine) frozenArea { return *t }

func (t MFA) portable() frozenArea {
	t.completed = ordered.Map[MFARequest]{}
	return t
}

func (t MFA) rows() []rowSet {
	return []rowSet{
		rowsOf(RowMFAMethod, t.methods.Values()),
		rowsOf(RowMFAEnforcement, t.enforcements.Values()),
		rowsFrom(RowMFASecret, func(yield func(mfa.Secret) bool) {
			t.secrets.All(func(_ string, s mfa.Secret) bool { return yield(s) })
		}),
		rowsOf(RowMFARequest, t.completed.Values()),
	}
}

func (t MFA) compare(c *restoreComparison) {
	present := frozenOf[MFA](c.present)
	compareByName(&c.changes, "mfa_method", t.Methods(), present.Methods(), func(m mfa.Method) (string, mfa.Method) {
		return m.ID, m
	})
	compareByName(&c.changes, "mfa_enforcement", t.enforcements.Values(), present.enforcements.Values(), func(e mfa.Enforcement) (string, mfa.Enforcement) {
		return e.Name, e
	})
	compareByName(&c.changes, changeOfMFASecret, t.secrets.Values(), present.secrets.Values(), func(s mfa.Secret) (string, string) {
		return s.Key(), s.ID
	})
}
