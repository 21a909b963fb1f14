package identityapi

import (
	"iter"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// listing is the state that a list reads.
type listing struct {
	*identity.Frozen
	mounts map[string]mount.Mount // by accessor
}

func newListing(rq *request.Context) (*listing, error) {
	f, err := rq.Scope().Freeze()
	if err != nil {
		return nil, err
	}
	l := &listing{Frozen: f.Identities(), mounts: map[string]mount.Mount{}}
	for mt := range f.Mounts {
		l.mounts[mt.Accessor] = mt
	}
	return l, nil
}

type listData[I any] struct {
	Keys    []string     `json:"keys"`
	KeyInfo map[string]I `json:"key_info,omitempty"`
}

// showPage answers with a page of keys, and with their descriptions unless describe is nil.
func showPage[T, I any](rq *request.Context, all iter.Seq2[string, T], describe func(T) I) (*wire.Response, error) {
	page := paging.Collector[string, T]{After: new(rq.Fields.Text("after")), Compare: strings.Compare}
	page.Limit, _ = paging.Vault.Read(rq.Fields)
	for key, value := range all {
		page.Add(key, value)
	}
	d := &listData[I]{KeyInfo: map[string]I{}}
	rows, _ := page.Page()
	for _, r := range rows {
		if d.Keys = append(d.Keys, r.Key); describe != nil {
			d.KeyInfo[r.Key] = describe(r.Value)
		}
	}
	if len(d.Keys) == 0 {
		return nil, apierror.ErrNotFound
	}
	return show(d)
}

// showNames answers with a page of the names of objects.
func showNames[T any](rq *request.Context, all iter.Seq[T], name func(T) string) (*wire.Response, error) {
	return showPage[struct{}, struct{}](rq, func(yield func(string, struct{}) bool) {
		all(func(one T) bool { return yield(name(one), struct{}{}) })
	}, nil)
}

// aliasSummary describes an alias in the entry of its entity or group.
type aliasSummary struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	mountData
}

func (l *listing) summarize(a *identity.Alias) aliasSummary {
	return aliasSummary{a.ID.String(), a.Name, newMountData(a.Mount, new(l.mounts[a.Mount]))}
}

type entityInfo struct {
	Name      string         `json:"name"`
	Aliases   []aliasSummary `json:"aliases,omitempty"`
	Disabled  bool           `json:"disabled"`
	Implicit  bool           `json:"implicit"`
	LastLogin *time.Time     `json:"last_login_time"`
}

func listEntities(rq *request.Context, l *listing) (*wire.Response, error) {
	all := func(yield func(string, identity.Entity) bool) {
		l.Entities(func(e identity.Entity) bool { return yield(e.ID.String(), e) })
	}
	return showPage(rq, all, func(e identity.Entity) *entityInfo {
		info := &entityInfo{
			Name: e.Name, Disabled: e.Disabled, Implicit: e.Implicit,
			LastLogin: wire.TimeOrNull(rq.Clock().Calendar(), e.LastLogin),
		}
		for a := range e.Aliases.All {
			info.Aliases = append(info.Aliases, l.summarize(&a))
		}
		return info
	})
}

func listEntityNames(rq *request.Context, l *listing) (*wire.Response, error) {
	return showNames(rq, l.Entities, func(e identity.Entity) string { return e.Name })
}

// ownedAlias is an alias with its entity or group.
type ownedAlias struct {
	identity.Alias
	owner identity.ID
}

type aliasInfo struct {
	Name           string            `json:"name"`
	CanonicalID    string            `json:"canonical_id"`
	CustomMetadata map[string]string `json:"custom_metadata"`
	Local          bool              `json:"local"`
	mountData
}

func (l *listing) describeAlias(a ownedAlias) *aliasInfo {
	mt := l.mounts[a.Mount]
	return &aliasInfo{a.Name, a.owner.String(), a.AllCustom().Map(), bool(mt.Local), newMountData(a.Mount, &mt)}
}

func listAliases(rq *request.Context, l *listing) (*wire.Response, error) {
	return showPage(rq, func(yield func(string, ownedAlias) bool) {
		for e := range l.Entities {
			for a := range e.Aliases.All {
				if !yield(a.ID.String(), ownedAlias{a, e.ID}) {
					return
				}
			}
		}
	}, l.describeAlias)
}

func listGroupAliases(rq *request.Context, l *listing) (*wire.Response, error) {
	return showPage(rq, func(yield func(string, ownedAlias) bool) {
		l.Groups(func(g *identity.Group) bool {
			return g.Alias == nil || yield(g.Alias.ID.String(), ownedAlias{*aliasOf(g), g.ID})
		})
	}, l.describeAlias)
}

type groupInfo struct {
	Name    string        `json:"name"`
	Members int           `json:"num_member_entities"`
	Parents int           `json:"num_parent_groups"`
	Alias   *aliasSummary `json:"alias,omitempty"`
}

func listGroups(rq *request.Context, l *listing) (*wire.Response, error) {
	all := func(yield func(string, *identity.Group) bool) {
		l.Groups(func(g *identity.Group) bool { return yield(g.ID.String(), g) })
	}
	return showPage(rq, all, func(g *identity.Group) *groupInfo {
		info := &groupInfo{Name: g.Name, Parents: len(g.Parents)}
		rq.Scope().View(func(v fsm.ScopeView) { info.Members = v.Identities().MemberCount(g) })
		if g.Alias != nil {
			info.Alias = new(l.summarize(aliasOf(g)))
		}
		return info
	})
}

func listGroupNames(rq *request.Context, l *listing) (*wire.Response, error) {
	return showNames(rq, l.Groups, func(g *identity.Group) string { return g.Name })
}
