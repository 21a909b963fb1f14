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
	"github.com/tokengrove/grove/fsm/token"
)

// Identity is the display name and the metadata that Grove vouches for when it describes a token to
// another system. The creator of a token chooses both, so a token that was made without sudo or a
// role has its creator's display name, and its creator's value for every key that the creator has.
//
// A token normally stores what it inherits. Tokens from before fsm.InheritanceVersion do not, nor
// do batch children, which must stay small. Their identity follows from their ancestors.
type Identity struct {
	DisplayName string
	Meta        map[string]string // must not be changed
}

// Identity returns the identity of the token id, whose record is rec. It is empty if it depends on
// more ancestors than a request may read. It must not be called inside Store.View.
func (rq *Context) Identity(rec *token.Record, id token.ID) Identity {
	parent := fsm.Target{Token: rec.Parent}
	if rec.Type == token.Batch && rec.DependsOnParent() {
		b, _ := rq.Node.openBatch(id) // the request has opened it before
		if b == nil {
			return Identity{}
		}
		parent = fsm.Target{Accessor: b.Parent}
	}
	identity, _ := rq.Node.identity(rec, parent)
	return identity
}

// Vouched returns a copy of rec with the display name and the metadata of its Identity.
func (rq *Context) Vouched(rec *token.Record, id token.ID) token.Record {
	return rq.Identity(rec, id).replaceIn(*rec)
}

// VouchedWithPolicies is Vouched with all policies that apply to the token, for a system that
// decides by their names. A token with inline rules shows none, because that system would grant it
// the whole of each policy.
func (rq *Context) VouchedWithPolicies(rec *token.Record, id token.ID) token.Record {
	vouched := rq.Vouched(rec, id)
	if rec.Limits.Summary().RuleSets > 0 {
		vouched.Policies = nil
	} else if rec.Login.Entity != "" {
		vouched.Policies = rq.Node.PolicyNames(rec)
	}
	return vouched
}

// Vouched is Context.Vouched for a service token.
func (n *Node) Vouched(rec *token.Record) token.Record {
	identity, _ := n.ServiceIdentity(rec)
	return identity.replaceIn(*rec)
}

func (id Identity) replaceIn(rec token.Record) token.Record {
	rec.DisplayName, rec.Meta = id.DisplayName, id.Meta
	return rec
}

// ServiceIdentity is Context.Identity for a service token. known is false if the result is empty
// because the token depends on too many ancestors.
func (n *Node) ServiceIdentity(rec *token.Record) (id Identity, known bool) {
	return n.identity(rec, fsm.Target{Token: rec.Parent})
}

func (n *Node) identity(rec *token.Record, parent fsm.Target) (id Identity, known bool) {
	if !rec.DependsOnParent() {
		return storedIdentity(rec), true
	}
	var ancestors []forest.TokenCopy
	n.Store.View(func(m *fsm.Machine) { ancestors = m.Tokens().Lineage(parent) })
	heirs, source := []*token.Record(nil), rec
	for i := 0; source.DependsOnParent(); i++ {
		if i == len(ancestors) {
			return Identity{}, false
		}
		creator := ancestors[i].Record()
		// A token that does not store whether it was made with sudo counts as such if its parent
		// could make it now.
		if n.HasSudo(&creator, source.Path) {
			break
		}
		heirs, source = append(heirs, source), &creator
	}
	return storedIdentity(source).passTo(heirs...), true
}

// storedIdentity returns the identity of a token that does not depend on its parent.
func storedIdentity(rec *token.Record) Identity {
	if rec.Inherited == nil {
		return Identity{rec.DisplayName, rec.Meta}
	}
	return Identity{cmp.Or(rec.Inherited.DisplayName, rec.DisplayName), rec.Inherited.Meta}.passTo(rec)
}

// passTo returns the identity of the first of heirs. Each heir was made by the next one, and the
// last by the owner of id. An heir only adds keys that no token above it has in any spelling.
func (id Identity) passTo(heirs ...*token.Record) Identity {
	var taken map[string]bool
	for _, heir := range slices.Backward(heirs) {
		switch {
		case len(heir.Meta) == 0:
			continue
		case len(id.Meta) == 0:
			id.Meta = heir.Meta
			continue
		case taken == nil:
			taken, id.Meta = foldedKeys(id.Meta), maps.Clone(id.Meta)
		}
		var added []string
		for key, value := range heir.Meta {
			if folded := foldKey(key); !taken[folded] {
				id.Meta[key], added = value, append(added, folded)
			}
		}
		for _, folded := range added {
			taken[folded] = true
		}
	}
	return id
}

// Bequest returns what a token that the owner of id makes must store, nil if the token's own values
// need no correction.
func (id Identity) Bequest(heir *token.Record) *token.Inherited {
	var in token.Inherited
	if id.DisplayName != heir.DisplayName {
		in.DisplayName = id.DisplayName
	}
	if !maps.Equal(id.Meta, heir.Meta) && !maps.Equal(id.passTo(heir).Meta, heir.Meta) {
		in.Meta = id.Meta
	}
	if in.DisplayName == "" && in.Meta == nil {
		return nil
	}
	return &in
}

// Overrides returns the sorted keys of meta for which an heir of id does not show its own value.
func (id Identity) Overrides(meta map[string]string) (keys []string) {
	if len(meta) == 0 || len(id.Meta) == 0 {
		return nil
	}
	taken := sync.OnceValue(func() map[string]bool { return foldedKeys(id.Meta) })
	for key, value := range meta {
		if inherited, ok := id.Meta[key]; ok && inherited != value || !ok && taken()[foldKey(key)] {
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
// token with inline rules shows no groups.
func (n *Node) VouchedOwner(rec *token.Record) fsm.Owner {
	owner := n.Owner(rec.Login.Entity)
	if rec.Limits.Summary().RuleSets > 0 {
		owner.Groups = nil
	}
	return owner
}
