package identityapi

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	mountType = "identity"
)

// show answers with data, or with 404 if it is nil.
func show[T any](data *T) (*wire.Response, error) {
	if data == nil {
		return nil, apierror.ErrNotFound
	}
	return &wire.Response{Data: data, MountType: mountType}, nil
}

// mountData describes the mount of an alias. Path and type are absent if the mount is gone.
type mountData struct {
	MountAccessor string `json:"mount_accessor"`
	MountPath     string `json:"mount_path,omitempty"`
	MountType     string `json:"mount_type,omitempty"`
}

func newMountData(accessor string, mt *mount.Mount) mountData {
	return mountData{MountAccessor: accessor, MountPath: mt.Path, MountType: mt.ShownType()}
}

// aliasData describes the alias of an entity or of a group.
type aliasData struct {
	ID             string            `json:"id"`
	Name           string            `json:"name"`
	CanonicalID    string            `json:"canonical_id"`
	Metadata       map[string]string `json:"metadata"`
	CustomMetadata map[string]string `json:"custom_metadata"`
	MergedFrom     []string          `json:"merged_from_canonical_ids"`
	Local          bool              `json:"local"`
	NamespaceID    string            `json:"namespace_id"`
	Created        time.Time         `json:"creation_time"`
	Updated        time.Time         `json:"last_update_time"`
	mountData
}

func newAliasData(v fsm.ScopeView, owner identity.ID, a *identity.Alias) *aliasData {
	mt, _ := v.MountTable().ByAccessor(a.Mount)
	return aliasDataAt(v, owner, a, mt)
}

// searchedAliases is the number of aliases up to which a search of all mounts for each is cheaper than an index.
const searchedAliases = 16

func aliasesOf(v fsm.ScopeView, e *identity.Entity) []*aliasData {
	aliases, shown := slices.Collect(e.Aliases.All), []*aliasData{}
	if len(aliases) <= searchedAliases {
		for _, a := range aliases {
			shown = append(shown, newAliasData(v, e.ID, &a))
		}
		return shown
	}
	byAccessor := map[string]mount.Mount{}
	for _, mt := range v.MountTable().ByPath().All {
		byAccessor[mt.Accessor] = mt
	}
	for _, a := range aliases {
		shown = append(shown, aliasDataAt(v, e.ID, &a, byAccessor[a.Mount]))
	}
	return shown
}

func aliasDataAt(v fsm.ScopeView, owner identity.ID, a *identity.Alias, mt mount.Mount) *aliasData {
	return &aliasData{
		ID: a.ID.String(), Name: a.Name, CanonicalID: owner.String(), Metadata: a.Metadata.Map(),
		CustomMetadata: a.AllCustom().Map(),
		MergedFrom:     a.MergedFrom.Strings(), Local: bool(mt.Local), NamespaceID: string(v.Namespace()),
		Created: v.Calendar().Time(a.Created), Updated: v.Calendar().Time(a.Updated),
		mountData: newMountData(a.Mount, &mt),
	}
}

// aliasOf returns the alias of a group that has one, in the form of that of an entity.
func aliasOf(g *identity.Group) *identity.Alias {
	a := g.Alias
	return &identity.Alias{ID: a.ID, Mount: a.Mount, Name: a.Name, Created: a.Created, Updated: a.Updated}
}

type entityData struct {
	ID              string            `json:"id"`
	Name            string            `json:"name"`
	Disabled        bool              `json:"disabled"`
	Policies        []string          `json:"policies"`
	Metadata        map[string]string `json:"metadata"`
	Aliases         []*aliasData      `json:"aliases"`
	DirectGroups    []string          `json:"direct_group_ids"`
	InheritedGroups []string          `json:"inherited_group_ids"`
	Groups          []string          `json:"group_ids"`
	Merged          []string          `json:"merged_entity_ids"`
	NamespaceID     string            `json:"namespace_id"`
	Created         time.Time         `json:"creation_time"`
	Updated         time.Time         `json:"last_update_time"`
	LastLogin       *time.Time        `json:"last_login_time"`
	Implicit        bool              `json:"implicit"`
}

func newEntityData(v fsm.ScopeView, e *identity.Entity) *entityData {
	groups, direct := []string{}, len(v.Identities().DirectGroups(e))
	for _, g := range v.Identities().Groups(e) {
		groups = append(groups, g.ID.String())
	}
	slices.Sort(groups[:direct])
	slices.Sort(groups[direct:])
	return &entityData{
		ID: e.ID.String(), Name: e.Name, Disabled: e.Disabled, Policies: wire.OrEmpty(e.Policies.List()),
		Metadata: e.Metadata.Map(),
		Aliases:  aliasesOf(v, e), DirectGroups: groups[:direct], InheritedGroups: groups[direct:], Groups: groups,
		Merged:      e.Merged.Strings(),
		NamespaceID: string(v.Namespace()), Created: v.Calendar().Time(e.Created), Updated: v.Calendar().Time(e.Updated),
		LastLogin: wire.TimeOrNull(v.Calendar(), e.LastLogin), Implicit: e.Implicit,
	}
}

// optionalAlias is the alias of a group. Without one, it is an empty object, as in Vault.
type optionalAlias struct{ *aliasData }

type groupData struct {
	ID          string            `json:"id"`
	Name        string            `json:"name"`
	Type        string            `json:"type"`
	Policies    []string          `json:"policies"`
	Metadata    map[string]string `json:"metadata"`
	Alias       optionalAlias     `json:"alias"`
	Members     []string          `json:"member_entity_ids"`
	Subgroups   []string          `json:"member_group_ids"`
	Parents     []string          `json:"parent_group_ids"`
	NamespaceID string            `json:"namespace_id"`
	Created     time.Time         `json:"creation_time"`
	Updated     time.Time         `json:"last_update_time"`
	Version     uint64            `json:"modify_index"`
}

// The types of groups.
const (
	internalType = "internal"
	externalType = "external"
)

// newGroupData describes a group without its member entities.
func newGroupData(v fsm.ScopeView, g *identity.Group) *groupData {
	d := &groupData{
		ID: g.ID.String(), Name: g.Name, Type: internalType, Policies: wire.OrEmpty(g.Policies), Metadata: g.Metadata,
		Subgroups: idTexts(v.Identities().Subgroups(g)), Parents: idTexts(g.Parents), NamespaceID: string(v.Namespace()),
		Created: v.Calendar().Time(g.Created), Updated: v.Calendar().Time(g.Updated), Version: g.Version,
	}
	if g.External {
		d.Type = externalType
	}
	if g.Alias != nil {
		d.Alias.aliasData = newAliasData(v, g.ID, aliasOf(g))
	}
	return d
}

// idTexts returns nil for an empty list, as Vault does.
func idTexts(ids []identity.ID) (texts []string) {
	for _, id := range ids {
		texts = append(texts, id.String())
	}
	return texts
}
