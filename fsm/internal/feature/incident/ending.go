package incident

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// endingStep is the number of credentials in one EndCredentials.
const endingStep = 256

// causeIncident is the cause in the event of a token that an ending has revoked or unlocked.
const causeIncident = "incident"

// EndCredentials is one step of an ending; see PlanEnding. It skips credentials that have ended, so several
// nodes may work at once. A step without credentials finishes the ending.
type EndCredentials struct {
	Name string `cbor:"1,keyasint"`
	// Revision is that of the incident in the state that the proposer has searched, and Found the result.
	Revision uint64           `cbor:"2,keyasint"`
	Found    CredentialCounts `cbor:"3,keyasint,omitzero"`

	Tokens       []token.Accessor `cbor:"4,keyasint,omitempty"`
	Certificates [][]byte         `cbor:"5,keyasint,omitempty"` // each a certificate.ID
	Leases       []string         `cbor:"6,keyasint,omitempty"`
	Entries      []StoredEntry    `cbor:"7,keyasint,omitempty"`
	// Locks are those that the source has set as a holder, each a core.HolderLock.TokenKey.
	Locks [][]byte `cbor:"8,keyasint,omitempty"`
}

// StoredEntry names a credential in the storage of a login method.
type StoredEntry struct {
	Mount    string `cbor:"1,keyasint"` // UUID
	Key      string `cbor:"2,keyasint"`
	Version  uint64 `cbor:"3,keyasint"`
	IndexKey string `cbor:"4,keyasint,omitempty"`
}

// PlanEnding returns the next steps of an ending, none if it is finished. Only a search that finds nothing
// gives the last step, so the caller plans again after it has proposed the steps.
func PlanEnding(f *core.Frozen, name string, layouts storage.Layouts) (steps []*EndCredentials) {
	in, _ := core.FrozenOf[Incidents](f).Get(name)
	if !in.Unfinished {
		return nil
	}
	steps = []*EndCredentials{{}}
	withRoom := func() *EndCredentials {
		if steps[len(steps)-1].size() == endingStep {
			steps = append(steps, new(EndCredentials))
		}
		return steps[len(steps)-1]
	}
	// The locks come first, because a spared child below one could not become an orphan.
	tokens := f.Forest().LiveView(f.Header().At)
	for key, l := range ordered.All(core.FrozenOf[core.HolderLocks](f).ByToken) {
		if f.Supports(core.WholeIncidentVersion) && tokens.Alive(l.Ref) && in.liftsLock(l, tokens.Trail(l.Ref)) {
			step := withRoom()
			step.Locks = append(step.Locks, []byte(key))
		}
	}
	found := FindDescendants(f, Query{Source: in.Source, Layouts: layouts, Visit: func(c *Credential) {
		if c.endsWithParent {
			return
		}
		withRoom().add(c)
	}})
	for _, step := range steps {
		step.Name, step.Revision, step.Found = name, in.Revision, found.Counts
	}
	return steps
}

func (c *EndCredentials) add(found *Credential) {
	switch found.Kind {
	case token.CertificateStep:
		c.Certificates = append(c.Certificates, []byte(found.certificate))
	case token.LeaseStep:
		c.Leases = append(c.Leases, found.Name)
	case token.SecretIDStep:
		c.Entries = append(c.Entries, found.entry)
	default:
		c.Tokens = append(c.Tokens, token.Accessor(found.Name))
	}
}

func (c *EndCredentials) size() int {
	return len(c.Tokens) + len(c.Certificates) + len(c.Leases) + len(c.Entries) + len(c.Locks)
}

func (*EndCredentials) Kind() core.Kind     { return KindEndCredentials }
func (*EndCredentials) Traits() core.Traits { return core.Traits{RelievesBudget: true} }

func (c *EndCredentials) Needs() core.Requirement {
	if len(c.Locks) > 0 {
		return needsWholeIncident
	}
	return needsOrigins
}

// GoingBack keeps the spared children of the tokens alive. Incidents.Merge repeats the rest.
func (c *EndCredentials) GoingBack(*core.Machine) core.Outcome {
	return core.TokensHold.By(func(p core.Past) {
		for _, a := range c.Tokens {
			p.KeepOrphaning(core.Target{Accessor: a})
		}
	})
}

// Conflicts reports that credentials may have returned since the search.
func (c *EndCredentials) Conflicts(m *core.Machine) bool {
	in, _ := Of(m).Get(c.Name)
	return in.Revision != c.Revision
}

func (c *EndCredentials) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	in, _ := Of(m).Get(c.Name)
	if in.EndedAt == 0 || c.size() > endingStep {
		return core.Refuse(core.Invalid, refusal.InvalidEndingStep, endingStep)
	}
	for _, key := range c.Locks {
		in.liftLock(m, ordered.At(m.Tokens.HolderLocks.ByToken, string(key)))
	}
	for _, a := range c.Tokens {
		if ref := m.Tokens.FindLive(core.Target{Accessor: a}); ref != 0 {
			in.endToken(m, ref)
		}
	}
	for _, id := range c.Certificates {
		table := &leases.CertificatesOf(m).Table
		if stored := table.Find(certificate.ID(id)); stored != nil && !stored.IsIssuer() {
			table.Revoke(stored, x.At, x.At)
		}
	}
	for _, id := range c.Leases {
		if l, ok := leases.Of(m).Table.Row(id); ok && (l.State == lease.Active || l.Inherited) {
			leases.Of(m).RevokeOnRequest(l)
		}
	}
	for _, e := range c.Entries {
		if s := m.Mounts.Storage(e.Mount); s.Find(e.Key).Version == e.Version {
			m.Mounts.SetStorage(e.Mount, s.Delete(e.Key).Delete(e.IndexKey))
		}
	}
	if in.Unfinished = in.Unfinished && c.size() > 0; in.Ended.Total() == 0 {
		in.Ended = c.Found
	}
	return Of(m).put(m, in)
}

// liftsLock reports whether an ending lifts a holder's lock on the token with a trail. An ending gives no access
// that the victim may have taken away. A method, a path or an owner also covers the victim's logins, so a lock
// on a token that stays is lifted only if the operator has named its holder, or has spared that token. If only
// the time spares the token or one of its children, the thief may hold it.
func (in *Incident) liftsLock(l *core.HolderLock, locked token.Trail) bool {
	switch s := &in.Source; {
	case !s.Covers(l.Trail()):
		return false
	case s.Covers(locked):
		return locked.Last().At >= s.Since
	default:
		return (len(s.Tokens) > 0 || s.SparesAll(locked)) && !s.Timeless().Covers(locked) && !s.Undecided(locked)
	}
}

// CountLocks returns the number of locks in force that a source has set as a holder.
func CountLocks(f *core.Frozen, s *token.Source) (n uint64) {
	tokens := f.Forest().LiveView(f.Header().At)
	for _, l := range ordered.All(core.FrozenOf[core.HolderLocks](f).ByToken) {
		if tokens.Alive(l.Ref) && !l.Expired(f.Header().At) && s.Covers(l.Trail()) {
			n++
		}
	}
	return n
}

// liftLock lifts the lock of a holder if liftsLock holds. l may be nil.
func (in *Incident) liftLock(m *core.Machine, l *core.HolderLock) {
	if l == nil || !m.Tokens.Forest.Alive(l.Ref, m.Meta.At) {
		return
	}
	locked := m.Tokens.Forest.Token(l.Ref).Trail()
	if !in.liftsLock(l, locked) {
		return
	}
	if !in.Source.Covers(locked) {
		in.LiftedLocks++
	}
	m.Tokens.LiftHolderLock(l, causeIncident)
}

// endToken revokes a live token if the incident covers it. If the incident may not cover all of its children,
// they become orphans, unless they would escape a lock by that.
func (in *Incident) endToken(m *core.Machine, ref forest.Ref) {
	t := m.Tokens.Forest.Token(ref)
	trail := t.Trail()
	if !in.Source.Covers(trail) {
		return
	}
	if t.HasChildren() && !coversTree(&in.Source, trail) {
		if _, ok := m.Tokens.CheckOrphaning(ref); ok {
			m.RevokeAlone(ref)
			return
		}
	}
	m.RevokeTree(ref, causeIncident)
}

// coversTree reports whether a source is certain to cover a token with all of its descendants.
func coversTree(s *token.Source, t token.Trail) bool {
	return len(s.Spared) == 0 && t.Last().At >= s.Since && s.Covers(t[:1])
}
