package loginmfa

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// MFAVersion is the cluster version that multi-factor authentication needs.
const MFAVersion = 5

// MFA holds the state of multi-factor authentication at login. A copy is immutable.
type MFA struct {
	Table     mfa.Table
	completed ordered.Tree[MFARequest] // by MFARequest.key, until the deadline has passed
	in        namespace.ID             // of a copy from In; "" in the state
}

// In returns a copy whose methods see one namespace.
func (t MFA) In(id namespace.ID) MFA {
	t.in = id
	return t
}

func (t MFA) sees() namespace.ID { return cmp.Or(t.in, namespace.All) }

func (t MFA) hides(method string) bool {
	if !t.Table.HasMethod(method) {
		return false
	}
	m, _ := t.Table.Method(method)
	return !m.IsIn(t.sees())
}

// Of returns the state of multi-factor authentication.
func Of(m *core.Machine) *MFA { return core.AreaOf[*MFA](m) }

// ResolveTable returns the table that resolves the IDs of methods and the keys of secrets for a command;
// see core.ApplyContext.ResolveToken.
func ResolveTable(m *core.Machine, _ *core.ApplyContext) *mfa.Table { return &Of(m).Table }

// Method returns the method with that ID, or else with that name.
func (t MFA) Method(idOrName string) (mfa.Method, bool) { return t.Table.MethodIn(t.sees(), idOrName) }

// Methods returns all methods, sorted by ID.
func (t MFA) Methods() []mfa.Method { return t.Table.MethodsIn(t.sees()) }

// Enforcement returns the enforcement with that name.
func (t MFA) Enforcement(name string) (mfa.Enforcement, bool) {
	e, ok := t.Table.Enforcement(t.sees().Key(name))
	e.Name, _ = t.sees().Name(e.Name)
	return e, ok
}

// Enforced reports whether there is any enforcement.
func (t MFA) Enforced() (found bool) {
	t.Enforcements(func(string, mfa.Enforcement) bool { found = true; return false })
	return found
}

// Enforcements yields all enforcements, sorted by name.
func (t MFA) Enforcements(yield func(string, mfa.Enforcement) bool) {
	t.Table.EnforcementsIn(t.sees(), yield)
}

// Secret returns the secret of an entity for a method.
func (t MFA) Secret(method, entity string) (mfa.Secret, bool) {
	if t.hides(method) {
		return mfa.Secret{}, false
	}
	return t.Table.Secret(method, entity)
}

// SecretsAfter yields the secrets of a method, sorted by entity, that follow the given entity.
func (t MFA) SecretsAfter(method, entity string, yield func(mfa.Secret) bool) {
	if !t.hides(method) {
		t.Table.SecretsAfter(method, entity, yield)
	}
}

// SecretsOf returns the secrets of an entity.
func (t MFA) SecretsOf(entity string) (secrets []mfa.Secret) {
	return slices.DeleteFunc(t.Table.SecretsOf(entity), func(s mfa.Secret) bool { return t.hides(s.Method) })
}

// MaySelfEnroll reports whether an entity may get a secret for a method during a login.
func (t MFA) MaySelfEnroll(method, entity string) bool {
	return !t.hides(method) && t.Table.MaySelfEnroll(method, entity)
}

// CountSecrets returns the number of secrets, and of those that are locked out. It reads them all.
func (t MFA) CountSecrets(now token.Instant) (all, lockedOut int) { return t.Table.CountSecrets(now) }

// Protects reports whether an entity has a secret, or an enforcement names it. If such an entity
// were pruned, its next login would get a new one without that protection.
func (t MFA) Protects(e *identity.Entity) bool {
	return t.Table.Footprint() > 0 && t.Table.Protects(e.ID.String(), e.Merged.Strings())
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

func (t *MFA) Sweep(m *core.Machine) {
	before := t.completed
	ordered.From(before, "", func(key string, r MFARequest) bool {
		if r.Deadline > m.Meta.At {
			return false
		}
		t.completed = ordered.Delete(t.completed, key)
		return ordered.Len(before)-ordered.Len(t.completed) < mfaSweepStep
	})
}

func (t *MFA) Check(m *core.Machine) error { return t.Table.Check(m.HasEntity) }

// completedRequestBytes is the estimated memory of an entry of MFA.completed.
const completedRequestBytes = footprint.TreeEntry + 48

func (t *MFA) VisitResidents(visit func(kind, key string)) {
	methods, enforcements, _ := t.Table.Trees()
	core.VisitKeys(enforcements, "MFA enforcement", visit)
	for id, m := range ordered.All(methods) {
		if m.Home() != namespace.Root {
			visit("MFA method", m.Home().Key(id))
		}
	}
}

// Account leaves out the completed logins, which end within minutes.
func (t *MFA) Account(a *core.Accounting) {
	core.FollowNames(a, func() ordered.Tree[mfa.Enforcement] { _, all, _ := t.Table.Trees(); return all })
	core.Follow(a, func() ordered.Tree[mfa.Method] { all, _, _ := t.Table.Trees(); return all },
		func(_ string, m mfa.Method, bytes int) (namespace.ID, int) { return m.Home(), bytes })
	core.Follow(a, func() ordered.Tree[mfa.Secret] { _, _, all := t.Table.Trees(); return all },
		func(_ string, s mfa.Secret, bytes int) (namespace.ID, int) {
			m, _ := t.Table.Method(s.Method)
			return m.Home(), bytes
		})
}

func (t *MFA) Memory() []core.MemoryCount {
	return core.CountedAs("mfa", func() int {
		return t.Table.Footprint() + ordered.Len(t.completed)*completedRequestBytes
	})
}

// The kinds of secrets and enforcements in the report of a restore.
const (
	ChangeOfMFASecret   = "mfa_secret"
	ChangeOfEnforcement = "mfa_enforcement"
)

func (*MFA) BelongsTo() core.Side { return core.Data }
func (*MFA) Scoped()              {}

// Merge takes methods and enforcements from the snapshot, like policies. Secrets are protections:
// where both states have the method and the entity, the present secret, or its absence, stays. So a
// restore brings back no destroyed secret, used passcode or ended lockout, and opens no entity to
// self-enrollment again. The keys of another cluster's secrets could not be decrypted.
//
// No login that began before a restore can be completed, so the completed ones are forgotten.
func (t *MFA) Merge(mg *core.RestoreMerge) {
	t.completed = ordered.Tree[MFARequest]{}
	if !mg.SameCluster {
		return
	}
	saved, present := *t, *Of(mg.Present)
	for _, s := range present.Table.Secrets { // the password of such an entity could otherwise enroll again
		if e, ok := mg.Present.Identities().OfToken(s.Entity); ok && t.Table.HasMethod(s.Method) {
			mg.Restored.Identities().KeepAccounts(e, identity.Stamp{At: mg.Restored.Meta.At, Epoch: mg.Restored.Epoch()})
		}
	}
	for key, s := range saved.Table.Secrets {
		_, exists := present.Secret(s.Method, s.Entity)
		if !exists && hasMFAMethodAndEntity(mg.Present, &s) {
			t.Table.DeleteSecret(s.Method, s.Entity)
			mg.Kept.Add(ChangeOfMFASecret, core.RestoreOmits, key)
		}
	}
	for key, s := range present.Table.Secrets {
		if !hasMFAMethodAndEntity(mg.Restored, &s) {
			continue
		}
		t.Table.PutSecret(s)
		if old, _ := saved.Secret(s.Method, s.Entity); old.ID != s.ID {
			mg.Kept.Add(ChangeOfMFASecret, core.RestoreKeeps, key)
		}
	}
}

func hasMFAMethodAndEntity(m *core.Machine, s *mfa.Secret) bool {
	return Of(m).Table.HasMethod(s.Method) && m.HasEntity(s.Entity)
}

// The kinds of the snapshot rows of multi-factor authentication.
const (
	RowMFAMethod      core.RowKind = 245
	RowMFAEnforcement core.RowKind = 246
	RowMFASecret      core.RowKind = 247
	RowMFARequest     core.RowKind = 248
)

func (t *MFA) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{
		core.NewRowType(RowMFAMethod, "mfa_methods", t.Table.RestoreMethod),
		core.NewRowType(RowMFAEnforcement, "mfa_enforcements", t.Table.RestoreEnforcement),
		core.NewRowType(RowMFASecret, "mfa_secrets", t.Table.RestoreSecret),
		core.NewRowType(RowMFARequest, "mfa_completed_logins", func(r MFARequest) error {
			return core.PutUnique(&t.completed, r.key(), r, func(MFARequest) int { return 0 })
		}),
	}
}

func (t *MFA) Freeze(*core.Machine) core.FrozenArea { return *t }

func (t MFA) Portable() core.FrozenArea {
	t.completed = ordered.Tree[MFARequest]{}
	return t
}

func (t MFA) Rows() []core.RowSet {
	return []core.RowSet{
		core.RowsOf(RowMFAMethod, t.Methods()),
		core.RowsFrom(RowMFAEnforcement, core.Values(t.Enforcements)),
		core.RowsFrom(RowMFASecret, core.Values(t.Table.Secrets)),
		core.RowsOf(RowMFARequest, ordered.Values(t.completed)),
	}
}

func (t MFA) Compare(c *core.RestoreComparison) {
	present := core.FrozenOf[MFA](c.Present)
	core.CompareByName(&c.Changes, "mfa_method", t.Methods(), present.Methods(),
		func(m mfa.Method) (string, mfa.Method) { m.Version = 0; return m.ID, m })
	unlisted := func(t MFA) []mfa.Enforcement { // a Rewind has listed those that it has only extended
		return slices.DeleteFunc(slices.Collect(core.Values(t.Enforcements)), func(e mfa.Enforcement) bool {
			return c.Changes.Has(ChangeOfEnforcement, e.Name)
		})
	}
	core.CompareByName(&c.Changes, ChangeOfEnforcement, unlisted(t), unlisted(present),
		func(e mfa.Enforcement) (string, string) { return e.Name, demandOf(e) })
	core.CompareByName(&c.Changes, ChangeOfMFASecret,
		slices.Collect(core.Values(t.Table.Secrets)), slices.Collect(core.Values(present.Table.Secrets)),
		func(s mfa.Secret) (string, string) { return s.Key(), s.ID })
}

// demandOf returns the methods and targets of e in a comparable form. Its ID and version have no effect.
func demandOf(e mfa.Enforcement) string {
	return fmt.Sprintf("%q", [][]string{e.Methods, e.MountAccessors, e.MountTypes, e.Groups, e.Entities})
}
