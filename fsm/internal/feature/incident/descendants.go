package incident

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Query asks for the stored credentials that descend from a source and have not ended.
type Query struct {
	Source  token.Source
	Now     token.Instant   // 0: the time of the last entry
	Layouts storage.Layouts // tell where login methods store credentials
	// TracedTypes are the types of the login methods whose credentials Grove can issue.
	TracedTypes []string
	// Except, if set, has tokens of the same frozen copy that are no results. With ExceptHeld, neither are
	// their leases and tied certificates.
	Except     *forest.Selection
	ExceptHeld bool
	// Visit, if set, receives each credential, in an order that differs between replicas.
	Visit func(*Credential)
	// VisitUndecided, if set, receives those for which token.Source.Undecided holds.
	VisitUndecided func(*Credential)
	// VisitOlder, if set, receives the logins of the source that only its time spares.
	VisitOlder func(*Credential)
	// VisitMounted, if set, receives all working secret IDs and certificates, each with the UUID of its mount.
	VisitMounted func(mount string, own token.Step)
}

// Credential is a result of a Query.
type Credential struct {
	Kind        token.StepKind // token.TokenStep for all tokens but wrapping tokens
	Name        string         // the accessor, the serial number or the ID of the lease
	DisplayName string
	Expires     token.Instant // 0: never
	Trail       token.Trail

	endsWithParent bool
	certificate    certificate.ID
	entry          StoredEntry
}

// Descendants sums up the results of a Query.
type Descendants struct {
	Counts CredentialCounts
	Spared uint64
	// Roots counts the certificates of root authorities, which no revocation list can end.
	Roots uint64
	// MountRoots counts those of Roots that only belong to a mount which the source names without a time.
	MountRoots uint64
	// Issuers counts those of Counts.Certificates with which a mount of this cluster signs.
	Issuers uint64
	// WithoutOrigin counts the other credentials that are too old to tell whether they descend from the source.
	WithoutOrigin CredentialCounts
	// Untraced counts the other tokens that go back to a login of Query.TracedTypes with an unknown credential.
	Untraced uint64
}

// Total returns the number of results.
func (d *Descendants) Total() uint64 { return d.Counts.Total() }

// search is the state of FindDescendants.
type search struct {
	Query
	Descendants
	unspared     token.Source
	tokens       *forest.LiveView
	leases       *lease.Frozen
	certificates certificate.View
	// holders has the tokens with leases or tied certificates. The value is 0 for a dead one.
	holders map[token.Hash]forest.Ref
}

// FindDescendants answers a query. It reads all credentials.
func FindDescendants(f *core.Frozen, q Query) *Descendants {
	q.Now = max(q.Now, f.Header().At)
	s := &search{
		Query: q, unspared: q.Source, tokens: f.Forest().LiveView(q.Now), holders: map[token.Hash]forest.Ref{},
		leases: core.FrozenOf[leases.FrozenLeases](f).Table, certificates: core.FrozenOf[leases.FrozenCertificates](f).View,
	}
	s.unspared.Spared = nil
	for h := range s.leases.Owners() { // order: a set
		s.holders[h] = 0
	}
	for h := range s.certificates.Holders {
		s.holders[h.Token] = 0
	}
	s.findTokens(f)
	s.findLeases(f)
	s.findCertificates(f)
	for mt, store := range f.Mounts {
		s.findSecretIDs(&mt, store)
	}
	return new(s.Descendants)
}

// consider counts a credential, and visits it if it is a result. holder is the token with which it ends, or 0.
func (s *search) consider(c Credential, holder forest.Ref) (isResult bool) {
	switch {
	case s.ExceptHeld && holder != 0 && s.Except.Has(holder):
	case s.Source.Covers(c.Trail), holder != 0 && s.Source.Covers(s.tokens.Trail(holder)):
		if s.Counts.add(c.Kind); s.Visit != nil {
			s.Visit(new(c))
		}
		return true
	case s.VisitUndecided != nil && s.Source.Undecided(c.Trail):
		s.VisitUndecided(new(c))
	case s.unspared.Covers(c.Trail):
		s.Spared++
	case s.VisitOlder != nil && s.isOlderLogin(c.Trail):
		s.VisitOlder(new(c))
	case !c.Trail.IsComplete():
		s.WithoutOrigin.add(c.Kind)
	}
	return false
}

func (s *search) isOlderLogin(t token.Trail) bool {
	own := t.Last()
	return own.Kind == token.LoginStep && own.At < s.Source.Since && s.Source.Names(&own) && !s.Source.SparesAll(t)
}

func (s *search) findTokens(f *core.Frozen) {
	view, screen := s.tokens, s.tokens.NewTrailScreen(&s.Source)
	screen.Methods = map[string]bool{}
	for mt := range f.Mounts {
		if slices.Contains(s.TracedTypes, mt.Type) {
			screen.Methods[mt.UUID] = true
		}
	}
	trees := map[forest.Ref]bool{} // the results so far that end with all their descendants
	for ref := range view.Tokens {
		if len(s.holders) > 0 {
			if _, holds := s.holders[view.Hash(ref)]; holds {
				s.holders[view.Hash(ref)] = ref
			}
		}
		if s.Except != nil && s.Except.Has(ref) {
			continue
		}
		screening, kind := screen.Screen(ref), token.TokenStep
		if screening.Wrapping {
			kind = token.WrappingStep
		}
		if screening.Suspect {
			c := Credential{
				Kind: kind, Name: string(view.Accessor(ref)), DisplayName: view.DisplayName(ref), Expires: view.End(ref),
				Trail: screen.Trail(ref), endsWithParent: trees[view.Parent(ref)],
			}
			if s.consider(c, 0) && view.HasChildren(ref) && coversTree(&s.Source, c.Trail) {
				trees[ref] = true
			}
		} else if screening.Incomplete {
			s.WithoutOrigin.add(kind)
		} else if screening.StartsAtMethod {
			s.Untraced++
		}
	}
}

// findLeases omits the leases of certificates. A lease stores no origin, because it never outlives its token. Only the
// resource of an inherited one does, so that counts until it is released, which a rehearsal never does.
func (s *search) findLeases(f *core.Frozen) {
	releases := !f.LastRestore().Rehearsal
	s.leases.Walk("", "", func(l *lease.Lease) bool {
		holder, awaitsRelease := s.holders[l.Owner], l.Inherited && releases
		var trail token.Trail
		switch {
		case holder != 0 && l.Certificate == nil && (awaitsRelease || s.leases.Holds(l, s.Now)):
			trail = s.tokens.Trail(holder)
		case awaitsRelease && l.Holder.Trail != "":
			trail = l.Holder.Trail.Unpack()
		default:
			return true
		}
		own := stepOf(l)
		s.consider(Credential{Kind: own.Kind, Name: l.ID, Expires: l.Expires, Trail: trail.Then(own)}, holder)
		return true
	})
}

func stepOf(l *lease.Lease) token.Step {
	return token.NewStep(token.LeaseStep, token.StepIDOf(l.ID), l.Issued, l.Path())
}

func (s *search) findCertificates(f *core.Frozen) {
	view, roots, issuers := &s.certificates, map[certificate.ID]string{}, map[string]bool{}
	for mt := range f.Mounts {
		for root := range view.Roots(mt.UUID) {
			roots[root.ID()] = mt.Path
		}
	}
	retained := map[string]bool{}
	for c := range view.ByExpiry {
		switch {
		case !c.IsIssuer():
		case !view.IsRemoved(c.Mount()):
			issuers[c.Serial()] = true
		case !retained[c.Mount()]: // its roots must not pass for intermediates, and have no path
			retained[c.Mount()] = true
			for root := range view.Roots(c.Mount()) {
				roots[root.ID()] = ""
			}
		}
	}
	status := leases.CertificateStatus{
		View: view, Leases: s.leases, Now: s.Now, Calendar: f.Calendar(),
		Alive: func(h token.Hash) bool { return s.holders[h] != 0 },
	}
	for c := range view.Records {
		if c.IsIssuer() || c.Expired(status.Calendar.Date(s.Now)) || status.RevokedAt(c) != 0 {
			continue
		}
		found := describeCertificate(status.Calendar, c)
		if s.VisitMounted != nil {
			s.VisitMounted(c.Mount(), found.Trail.Last())
		}
		if path, isRoot := roots[c.ID()]; path != "" {
			s.considerRoot(found.Trail, path)
		} else if !isRoot && s.consider(found, s.holders[view.Holder(c.Holder()).Token]) && issuers[c.Serial()] {
			s.Issuers++
		}
	}
}

func (s *search) considerRoot(t token.Trail, mountPath string) {
	if !s.Source.Covers(t) {
		return
	}
	s.Roots++
	if s.Source.Since == 0 && s.Source.Path != "" && hasPath(&s.Source, strings.TrimSuffix(mountPath, "/")) {
		s.MountRoots++
	}
}

func describeCertificate(calendar token.Calendar, c *certificate.Record) Credential {
	return Credential{
		Kind: token.CertificateStep, Name: leases.SerialText(c.Serial()), DisplayName: c.CommonName(),
		Expires: calendar.InstantOfDate(c.NotAfter()), Trail: c.Trail(), certificate: c.ID(),
	}
}

func (s *search) findSecretIDs(mt *mount.Mount, store storage.Store) {
	for _, o := range core.LayoutOf(s.Layouts, mt).Objects {
		if o.SecretID == nil {
			continue
		}
		store.Walk(o.Prefix, func(key string, e storage.Entry) bool {
			if id := o.SecretID(strings.TrimPrefix(key, o.Prefix), e.Value); id.Expires == 0 || id.Expires > s.Now {
				if s.VisitMounted != nil {
					s.VisitMounted(mt.UUID, id.Trail.Last())
				}
				s.consider(Credential{
					Kind: token.SecretIDStep, Name: id.Accessor, DisplayName: id.Role, Expires: id.Expires, Trail: id.Trail,
					entry: StoredEntry{mt.UUID, key, e.Version, id.IndexKey},
				}, 0)
			}
			return true
		})
	}
}
