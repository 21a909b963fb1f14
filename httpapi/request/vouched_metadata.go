package request

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// Profile is the display name and the metadata that Grove vouches for when it describes a token to
// another system. The creator of a token can choose both freely, so the token's own values prove
// nothing. In its profile, a token that was made without sudo or a role therefore has its creator's
// display name, and its creator's value for every key that the creator has.
//
// A token normally stores what it inherits. Tokens from before fsm.InheritanceVersion do not, nor
// do batch children, which must stay small. Their profile follows from their ancestors.
type Profile struct {
	DisplayName string
	Meta        map[string]string // must not be changed
}

// Profile returns the profile of the token id, whose record is rec. It is empty if it depends on
// more ancestors than a request may read. It must not be called inside a view.
func (ts Tokens) Profile(rec *token.Record, id token.ID) Profile {
	parent := fsm.Target{Token: rec.Parent}
	if rec.Type == token.Batch && rec.DependsOnParent() {
		b, _ := ts.rq.Node.openBatch(id) // the request has opened it before
		if b == nil {
			return Profile{}
		}
		parent = fsm.Target{Accessor: b.Parent}
	}
	profile, _ := ts.rq.Node.profile(rec, parent)
	return profile
}

// Vouched returns a copy of rec with the display name and the metadata of its Profile. With
// fsm.SwitchCustomerNames, it blanks the name of a customer to which the token does not belong.
func (ts Tokens) Vouched(rec *token.Record, id token.ID) token.Record {
	return ts.rq.Node.withoutForeignCustomer(ts.Profile(rec, id).replaceIn(*rec))
}

// VouchedWithPolicies is Vouched with all policies that apply to the token, for a system that
// decides by their names. A token with inline rules shows none, because that system would grant it
// the whole of each policy.
func (ts Tokens) VouchedWithPolicies(rec *token.Record, id token.ID) token.Record {
	vouched := ts.Vouched(rec, id)
	if rec.Limits.Summary().RuleSets > 0 {
		vouched.Policies = nil
	} else if rec.Login.Entity != "" {
		vouched.Policies = ts.rq.Node.PolicyNames(rec)
	}
	return vouched
}

// Vouched returns a copy of a service token with its Profile. The token and its budget may have ended.
func (n *Node) Vouched(rec *token.Record) token.Record {
	profile, _ := n.ServiceProfile(rec)
	return profile.replaceIn(*rec)
}

func (p Profile) replaceIn(rec token.Record) token.Record {
	rec.DisplayName, rec.Meta = p.DisplayName, p.Meta
	rec.Policies = WithinScope(rec.Policies, rec.Constraints.Scope())
	return rec
}

// ServiceProfile is Tokens.Profile for a service token. known is false if the result is empty
// because the token depends on too many ancestors.
func (n *Node) ServiceProfile(rec *token.Record) (p Profile, known bool) {
	return n.profile(rec, fsm.Target{Token: rec.Parent})
}

func (n *Node) profile(rec *token.Record, parent fsm.Target) (p Profile, known bool) {
	if !rec.DependsOnParent() {
		return storedProfile(rec), true
	}
	var ancestors []forest.TokenCopy
	n.root().View(func(v fsm.ScopeView) { ancestors = v.Tokens().Lineage(parent) })
	heirs, source := []*token.Record(nil), rec
	for i := 0; source.DependsOnParent(); i++ {
		if i == len(ancestors) {
			return Profile{}, false
		}
		creator := ancestors[i].Record()
		// The token does not store whether it was made with sudo. It counts as made with sudo if its
		// parent has sudo on the token's path now.
		if n.homeOf(source).HasSudo(&creator, namespace.NameOf(source.Path)) {
			break
		}
		heirs, source = append(heirs, source), &creator
	}
	return storedProfile(source).passTo(heirs...), true
}

// storedProfile returns the profile of a token that does not depend on its parent.
func storedProfile(rec *token.Record) Profile {
	if rec.Inherited == nil {
		return Profile{rec.DisplayName, rec.Meta}
	}
	return Profile{cmp.Or(rec.Inherited.DisplayName, rec.DisplayName), rec.Inherited.Meta}.passTo(rec)
}

// passTo returns the profile of heirs[0]. Each heir was made by the next one, and the last heir by
// the token whose profile is p. An heir only adds the keys that none of its creators has in any
// spelling.
func (p Profile) passTo(heirs ...*token.Record) Profile {
	var taken map[string]bool
	for _, heir := range slices.Backward(heirs) {
		switch {
		case len(heir.Meta) == 0:
			continue
		case len(p.Meta) == 0:
			p.Meta = heir.Meta
			continue
		case taken == nil:
			taken, p.Meta = foldedKeys(p.Meta), maps.Clone(p.Meta)
		}
		var added []string
		for key, value := range heir.Meta {
			if folded := foldKey(key); !taken[folded] {
				p.Meta[key], added = value, append(added, folded)
			}
		}
		for _, folded := range added {
			taken[folded] = true
		}
	}
	return p
}

// Bequest returns the inherited values that heir must store when the token with the profile p makes
// it. It returns nil if the heir's own values need no correction.
func (p Profile) Bequest(heir *token.Record) *token.Inherited {
	var in token.Inherited
	if p.DisplayName != heir.DisplayName {
		in.DisplayName = p.DisplayName
	}
	if !maps.Equal(p.Meta, heir.Meta) && !maps.Equal(p.passTo(heir).Meta, heir.Meta) {
		in.Meta = p.Meta
	}
	if in.DisplayName == "" && in.Meta == nil {
		return nil
	}
	return &in
}

// Overrides returns the sorted keys of meta whose values p overrides in the profile of an heir.
func (p Profile) Overrides(meta map[string]string) (keys []string) {
	if len(meta) == 0 || len(p.Meta) == 0 {
		return nil
	}
	taken := sync.OnceValue(func() map[string]bool { return foldedKeys(p.Meta) })
	for key, value := range meta {
		inherited, sameSpelling := p.Meta[key]
		overridden := inherited != value
		if !sameSpelling {
			overridden = taken()[foldKey(key)]
		}
		if overridden {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

func foldedKeys(meta map[string]string) map[string]bool {
	folded := make(map[string]bool, len(meta))
	for key := range meta {
		folded[foldKey(key)] = true
	}
	return folded
}

// foldKey maps all spellings of a key that an application may confuse to one text. Header names and
// many JSON decoders ignore case, and CGI turns all punctuation into underscores.
func foldKey(key string) string {
	return strings.Map(func(r rune) rune {
		if r < utf8.RuneSelf && !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			return '_'
		}
		return unicode.ToLower(unicode.ToUpper(r))
	}, key)
}

// VouchedOwner returns the owner of a token for a system that may decide by it. As with policies, a
// token with inline rules, a scope or named policies shows no groups, and no token shows a group
// that grants nothing to it.
func (n *Node) VouchedOwner(rec *token.Record) (owner fsm.Owner) {
	if rec.Login.Entity != "" {
		n.root().View(func(v fsm.ScopeView) { owner = v.ProvenOwner(rec.Login) })
	}
	if home := rec.Namespace(); home != namespace.Root {
		owner = ownerIn(home, owner)
	}
	if rec.Limits.Summary().RuleSets > 0 || HidesGroups(rec) {
		owner.Groups = nil
	}
	return owner
}

// ownerIn returns o with the names that its entity and groups have in the namespace home. An entity
// of another namespace has no name there, so only its ID is returned.
func ownerIn(home namespace.ID, o fsm.Owner) fsm.Owner {
	name, isOwn := home.Name(o.Name)
	if !isOwn {
		return fsm.Owner{ID: o.ID}
	}
	o.Name, o.Groups = name, slices.Clone(o.Groups)
	for i, group := range o.Groups {
		o.Groups[i] = namespace.NameOf(group)
	}
	return o
}
