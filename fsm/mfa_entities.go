package fsm

import (
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/refusal"
)

// hasEntity reports whether an entity has that ID itself, and not through a merge.
func (m *Machine) hasEntity(text string) bool {
	id, ok := identity.ParseID(text)
	if ok {
		_, ok = m.identities.store.Entity(id)
	}
	return ok && id.String() == text
}

// Protects reports whether an entity has a secret, or an enforcement names it. If such an entity
// were pruned, its next login would get a new one without that protection.
func (t MFA) Protects(e *identity.Entity) bool {
	if t.methods.Len() == 0 {
		return false
	}
	id := e.ID.String()
	login := mfa.Login{Entities: append(e.Merged.Strings(), id)}
	for _, enforcement := range t.enforcements.All {
		if enforcement.Selects(&login) {
			return true
		}
	}
	return len(t.SecretsOf(id)) > 0
}

// deleteSecretsOf deletes the secrets of an entity.
func (t *MFA) deleteSecretsOf(entity identity.ID) {
	if t.secrets.Len() == 0 {
		return
	}
	for _, s := range t.SecretsOf(entity.String()) {
		t.secrets = t.secrets.Delete(s.Key())
	}
}

// afterMerge returns the state in which the secrets of merged entities belong to the target. Of
// several secrets for one method, force keeps that of the target, or else of the first source.
func (t MFA) afterMerge(merge *identity.Merge, force bool) (MFA, error) {
	to := merge.To.String()
	for _, from := range merge.From[:min(len(merge.From), identity.MaxMergeSources)] {
		if from == merge.To {
			continue // the merge is refused
		}
		for _, s := range t.SecretsOf(from.String()) {
			t.secrets = t.secrets.Delete(s.Key())
			if _, taken := t.Secret(s.Method, to); !taken {
				s.Entity = to
				t.putSecret(s)
			} else if !force {
				return t, refusal.New(refusal.MFAMergeConflict, s.Method)
			}
		}
	}
	return t, nil
}
