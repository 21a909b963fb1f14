package identity

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// LoginResolution is the precision of Entity.LastLogin for logins that need no log entry otherwise.
const LoginResolution = time.Hour

// Claim is a login method's description of a user, with the outcome that the proposer expects. The
// proposer has already rendered that outcome in its response. The CBOR keys are on disk: never
// reuse one.
type Claim struct {
	Mount    string            `cbor:"1,keyasint"` // its accessor
	Name     string            `cbor:"2,keyasint"` // of the alias
	Metadata map[string]string `cbor:"3,keyasint,omitempty"`
	// Groups are the user's groups at the login method. Those without a group alias are ignored.
	Groups []string `cbor:"4,keyasint,omitempty"`
	// GroupSource names the origin of Groups if the logins at the mount have several, such as the
	// claims of a JWT. It is "" if Groups is all that the mount knows; see also NoGroupSource.
	GroupSource string `cbor:"40,keyasint,omitempty"`
	// LoginCustom is added to Alias.LoginCustom. Clusters that lack that field use Custom, which is
	// added to Alias.Custom.
	Custom      map[string]string `cbor:"8,keyasint,omitempty"`
	LoginCustom map[string]string `cbor:"41,keyasint,omitempty"`

	Entity ID `cbor:"5,keyasint"`
	// NewAlias is the ID of the alias if the login creates it, together with Entity. If it is zero,
	// the alias must exist.
	NewAlias ID       `cbor:"6,keyasint,omitzero"`
	Policies []string `cbor:"7,keyasint,omitempty"` // Store.Policies after the login

	home homePrefix `cbor:"-"`
}

// Check validates the fields, without regard to the state.
func (c *Claim) Check() error { return c.CheckWithin(PresentBounds()) }

// CheckWithin is Check for the bounds of a cluster version.
func (c *Claim) CheckWithin(b Bounds) error {
	if c.Name == "" || len(c.Name) > MaxClaimName || len(c.Groups) > b.ClaimGroups {
		return refusal.New(refusal.InvalidClaim, MaxClaimName, b.ClaimGroups)
	}
	if b.LoginMetadata {
		if err := checkMetadata(c.Metadata); err != nil {
			return err
		}
	}
	return cmp.Or(checkMetadata(c.Custom), checkMetadata(c.LoginCustom))
}

// Outcome is the effect of a login on its entity.
type Outcome struct {
	Entity        Entity // after the login, apart from the time of that login
	GroupsChanged bool

	created, metadataChanged bool
}

// Changes reports whether the login changes more than the time of the last login.
func (o *Outcome) Changes() bool { return o.created || o.GroupsChanged || o.metadataChanged }

// Preview returns the effect of a login, and changes nothing.
func (s *Store) Preview(c *Claim, at token.Instant) Outcome {
	e, exists := s.EntityByAlias(c.Mount, c.Name)
	a, _ := e.Aliases.On(c.Mount)
	if !exists {
		e, a = s.newEntity(c.Entity, c.home, Stamp{At: at}), Alias{ID: c.NewAlias, Mount: c.Mount, Name: c.Name, Created: at}
		e.Implicit = true
	}
	next := a
	next.Metadata, next.LoginCustom = PackPairs(c.Metadata), withCustom(a.LoginCustom, c.LoginCustom)
	next.Custom = withCustom(a.Custom, c.Custom)
	if a.LoginCustom == "" && a.Metadata == next.Metadata { // the same login, last made under an earlier release
		next.Custom = withoutPairs(next.Custom, c.LoginCustom)
	}
	o := Outcome{Entity: e, created: !exists, metadataChanged: next != a}
	if o.created || o.metadataChanged {
		next.Updated = at
	}
	o.Entity.groups, next.reports = s.afterReport(e.groups, &a, c)
	if o.GroupsChanged = o.Entity.groups != e.groups || next.reports != a.reports; o.created || next != a {
		o.Entity.Aliases = e.Aliases.with(next)
	}
	return o
}

// withoutPairs returns the stored pairs without those that a login has, too. The logins of earlier
// releases have written such pairs among those of operators, where all tokens would see them.
func withoutPairs(stored Pairs, ofLogin map[string]string) Pairs {
	if len(ofLogin) == 0 || stored == "" {
		return stored
	}
	kept := stored.Map()
	maps.DeleteFunc(kept, func(key, value string) bool {
		other, ok := ofLogin[key]
		return ok && other == value
	})
	return PackPairs(kept)
}

// withCustom returns the stored pairs with the added ones, or only the latter if both are too many.
func withCustom(stored Pairs, added map[string]string) Pairs {
	if len(added) == 0 {
		return stored
	}
	all := maps.Collect(stored.All)
	if maps.Copy(all, added); len(all) > MaxMetadataPairs {
		all = added
	}
	return PackPairs(all)
}

// Expects reports whether a login has the outcome that its proposer expects.
func (s *Store) Expects(c *Claim, o *Outcome) bool {
	if o.created {
		if _, taken := s.EntityByAliasID(c.NewAlias); taken || c.NewAlias.IsZero() || c.Entity.IsZero() ||
			s.Used(c.Entity) {
			return false
		}
	}
	return o.Entity.ID == c.Entity && slices.Equal(s.Policies(&o.Entity), c.Policies)
}

// RecordLogin stores an outcome of Preview that Expects has accepted. It reports whether the epoch
// of the stamp begins, because living tokens are concerned.
func (s *Store) RecordLogin(o *Outcome, stamp Stamp) (newEpoch bool) {
	e := o.Entity
	switch {
	case !o.Changes():
		_, at := s.findID(e.ID)
		s.records.edit(at).lastLogin = stamp.At
		return false
	case o.created && e.ID.isRandom(): // it has no tokens yet
	case o.created, o.GroupsChanged:
		e.epoch, newEpoch = stamp.Epoch, true
	default:
		e.loginEpoch, newEpoch = stamp.Epoch, true
	}
	e.LastLogin = stamp.At
	s.put(&e)
	return newEpoch
}

// RefreshGroups replaces the external groups that an entity has at the mount of c with c.Groups. It
// does nothing unless the alias belongs to c.Entity, and reports whether the entity has changed.
func (s *Store) RefreshGroups(c *Claim, stamp Stamp) bool {
	e, ok := s.EntityByAlias(c.Mount, c.Name)
	if !ok || e.ID != c.Entity && !e.Merged.Has(c.Entity) {
		return false
	}
	groups := s.withExternalGroups(e.groups, c.Mount, c.Groups)
	if groups == e.groups {
		return false
	}
	e.groups, e.epoch = groups, stamp.Epoch
	s.put(&e)
	return true
}

// withExternalGroups returns the group keys with the named groups instead of all that follow the
// mount.
func (s *Store) withExternalGroups(keys IDs, mount string, names []string) IDs {
	next := s.groups.keysWhere(keys, func(g *Group) bool { return !g.followsMount(mount) })
	for _, name := range names {
		if g := s.GroupByAlias(mount, name); g != nil {
			next = append(next, g.key())
		}
	}
	return packIDs(next)
}
