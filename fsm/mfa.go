package fsm

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// MFAVersion is the cluster version that multi-factor authentication needs.
const MFAVersion = 5

// MFA holds the state of multi-factor authentication at login. A copy is immutable.
type MFA struct {
	table     mfa.Table
	completed ordered.Tree[MFARequest] // by MFARequest.key, until the deadline has passed
}

// MFA returns the state of multi-factor authentication.
func (m *Machine) MFA() MFA { return m.mfa }

// Method returns the method with that ID, or else with that name.
func (t MFA) Method(idOrName string) (mfa.Method, bool) { return t.table.Method(idOrName) }

// Methods returns all methods, sorted by ID.
func (t MFA) Methods() []mfa.Method { return t.table.Methods() }

// Enforcement returns the enforcement with that name.
func (t MFA) Enforcement(name string) (mfa.Enforcement, bool) { return t.table.Enforcement(name) }

// Enforced reports whether there is any enforcement.
func (t MFA) Enforced() bool { return t.table.Enforced() }

// Enforcements yields all enforcements, sorted by name.
func (t MFA) Enforcements(yield func(string, mfa.Enforcement) bool) { t.table.Enforcements(yield) }

// Secret returns the secret of an entity for a method.
func (t MFA) Secret(method, entity string) (mfa.Secret, bool) { return t.table.Secret(method, entity) }

// SecretsAfter yields the secrets of a method, sorted by entity, that follow the given entity.
func (t MFA) SecretsAfter(method, entity string, yield func(mfa.Secret) bool) {
	t.table.SecretsAfter(method, entity, yield)
}

// SecretsOf returns the secrets of an entity.
func (t MFA) SecretsOf(entity string) (secrets []mfa.Secret) { return t.table.SecretsOf(entity) }

// MaySelfEnroll reports whether an entity may get a secret for a method during a login.
func (t MFA) MaySelfEnroll(method, entity string) bool { return t.table.MaySelfEnroll(method, entity) }

// CountSecrets returns the number of secrets, and of those that are locked out. It reads them all.
func (t MFA) CountSecrets(now token.Instant) (all, lockedOut int) { return t.table.CountSecrets(now) }

// Protects reports whether an entity has a secret, or an enforcement names it. If such an entity
// were pruned, its next login would get a new one without that protection.
func (t MFA) Protects(e *identity.Entity) bool {
	return t.table.Footprint() > 0 && t.table.Protects(e.ID.String(), e.Merged.Strings())
}

// hasEntity reports whether an entity has that ID itself, and not through a merge.
func (m *Machine) hasEntity(text string) bool {
	id, ok := identity.ParseID(text)
	if ok {
		_, ok = m.identities.store.Entity(id)
	}
	return ok && id.String() == text
}

// MFARequest identifies a login that waits for passcodes. The machine learns of it only when it is
// completed, so waiting logins occupy nothing. The CBOR keys are on disk: never reuse one.
type MFARequest struct {
	Nonce    [16]byte      `cbor:"1,keyasint"`
	Deadline token.Instant `cbor:"2,keyasint"`
}

// key sorts requests by their deadline.
func (r MFARequest) key() string {
	return string(append(binary.BigEndian.AppendUint64(make([]byte, 0, 24), uint64(r.Deadline)), r.Nonce[:]...))
}

// Awaits reports whether a request can still be completed at now.
func (t MFA) Awaits(r MFARequest, now token.Instant) bool {
	_, completed := ordered.Get(t.completed, r.key())
	return !completed && now < r.Deadline
}

// mfaSweepStep is the number of completed requests that one log entry forgets.
const mfaSweepStep = 256

func (t *MFA) sweep(m *Machine) {
	before := t.completed
	ordered.From(before, "", func(key string, r MFARequest) bool {
		if r.Deadline > m.meta.at {
			return false
		}
		t.completed = ordered.Delete(t.completed, key)
		return ordered.Len(before)-ordered.Len(t.completed) < mfaSweepStep
	})
}

func (t *MFA) check(m *Machine) error { return t.table.Check(m.hasEntity) }

// completedRequestBytes is the estimated memory of an entry of MFA.completed.
const completedRequestBytes = footprint.TreeEntry + 48

func (t *MFA) memory() []memoryCount {
	return []memoryCount{{"mfa", func() int {
		return t.table.Footprint() + ordered.Len(t.completed)*completedRequestBytes
	}}}
}

// The kinds of secrets and enforcements in the report of a restore.
const (
	changeOfMFASecret   = "mfa_secret"
	changeOfEnforcement = "mfa_enforcement"
)

// merge takes methods and enforcements from the snapshot, like policies. Secrets are protections:
// where both states have the method and the entity, the present secret, or its absence, stays. So a
// restore brings back no destroyed secret, used passcode or ended lockout, and opens no entity to
// self-enrollment again. The keys of another cluster's secrets could not be decrypted.
//
// No login that began before a restore can be completed, so the completed ones are forgotten.
func (t *MFA) merge(mg *restoreMerge) {
	t.completed = ordered.Tree[MFARequest]{}
	if !mg.sameCluster {
		return
	}
	saved, present := *t, mg.present.mfa
	for key, s := range saved.table.Secrets {
		_, exists := present.Secret(s.Method, s.Entity)
		if !exists && mg.present.hasMFAMethodAndEntity(&s) {
			t.table.DeleteSecret(s.Method, s.Entity)
			mg.kept.add(changeOfMFASecret, RestoreOmits, key)
		}
	}
	for key, s := range present.table.Secrets {
		if !mg.restored.hasMFAMethodAndEntity(&s) {
			continue
		}
		t.table.PutSecret(s)
		if old, _ := saved.Secret(s.Method, s.Entity); old.ID != s.ID {
			mg.kept.add(changeOfMFASecret, RestoreKeeps, key)
		}
	}
}

func (m *Machine) hasMFAMethodAndEntity(s *mfa.Secret) bool {
	return m.mfa.table.HasMethod(s.Method) && m.hasEntity(s.Entity)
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
		{RowMFAMethod, "mfa_methods", decoding(t.table.RestoreMethod)},
		{RowMFAEnforcement, "mfa_enforcements", decoding(t.table.RestoreEnforcement)},
		{RowMFASecret, "mfa_secrets", decoding(t.table.RestoreSecret)},
		{RowMFARequest, "mfa_completed_logins", decoding(func(r MFARequest) error {
			return putUnique(&t.completed, r.key(), r, func(MFARequest) int { return 0 })
		})},
	}
}

func (t *MFA) freeze(*Machine) frozenArea { return *t }

func (t MFA) portable() frozenArea {
	t.completed = ordered.Tree[MFARequest]{}
	return t
}

func (t MFA) rows() []rowSet {
	return []rowSet{
		rowsOf(RowMFAMethod, t.Methods()),
		rowsFrom(RowMFAEnforcement, values(t.Enforcements)),
		rowsFrom(RowMFASecret, values(t.table.Secrets)),
		rowsOf(RowMFARequest, ordered.Values(t.completed)),
	}
}

func (t MFA) compare(c *restoreComparison) {
	present := frozenOf[MFA](c.present)
	compareByName(&c.changes, "mfa_method", t.Methods(), present.Methods(),
		func(m mfa.Method) (string, mfa.Method) { m.Version = 0; return m.ID, m })
	unlisted := func(t MFA) []mfa.Enforcement { // a Rewind has listed those that it has only extended
		return slices.DeleteFunc(slices.Collect(values(t.Enforcements)), func(e mfa.Enforcement) bool {
			return c.changes.has(changeOfEnforcement, e.Name)
		})
	}
	compareByName(&c.changes, changeOfEnforcement, unlisted(t), unlisted(present),
		func(e mfa.Enforcement) (string, string) { return e.Name, demandOf(e) })
	compareByName(&c.changes, changeOfMFASecret,
		slices.Collect(values(t.table.Secrets)), slices.Collect(values(present.table.Secrets)),
		func(s mfa.Secret) (string, string) { return s.Key(), s.ID })
}

// demandOf returns the methods and targets of e in a comparable form. Its ID and version have no effect.
func demandOf(e mfa.Enforcement) string {
	return fmt.Sprintf("%q", [][]string{e.Methods, e.MountAccessors, e.MountTypes, e.Groups, e.Entities})
}
