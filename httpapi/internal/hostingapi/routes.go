// Package hostingapi shows the owners of the mounts of plugins, and the requests that a plugin has not answered.
//
// Contract: all routes need sudo, because an intent names the accessor and the origin of a caller.
package hostingapi

import (
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	feature       = request.Feature{Name: "plugins", Plural: true, Since: fsm.CatalogVersion}
	listFields    = engine.Fields{"mount": engine.Text, "after": engine.Text, "limit": engine.Integer}
	dismissFields = engine.Fields{"mount": engine.Text, "ids": engine.Strings}
)

// Routes returns the routes of this package.
func Routes() []request.Route {
	dismiss := request.WriteWithReplay(dismissFields, dismissIntents, showDismissed).Strict().Needs(feature)
	dismiss.BarrierFirst = true
	return []request.Route{
		{Path: "sys/grove/plugin-mounts", Entrance: request.BySudo, Ops: request.Ops{acl.Read: request.Read(listMounts)}},
		{Path: "sys/grove/plugin-intents", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read: request.Query(listFields, listIntents).Strict(),
		}},
		{
			Path: "sys/grove/plugin-intents/dismiss", Entrance: request.BySudo, PlainFields: []string{"mount", "ids"},
			Ops: request.Ops{acl.Update: dismiss},
		},
	}
}

// shownMount describes where the plugin of a mount runs.
type shownMount struct {
	Path       string `json:"path"`
	Type       string `json:"type"`
	Disabled   bool   `json:"disabled"`
	Owner      string `json:"owner"`
	Epoch      uint64 `json:"epoch"`
	Unanswered uint64 `json:"unanswered_intents"`
}

func listMounts(rq *request.Context) (*wire.Response, error) {
	unanswered := map[string]uint64{}
	for in := range rq.Scope().UnansweredIntents() {
		unanswered[in.Mount]++
	}
	for _, u := range rq.Scope().UnlistedIntents() {
		unanswered[u.Mount] += u.Count
	}
	shown := []shownMount{}
	rq.Scope().View(func(v fsm.ScopeView) {
		enabled := v.MountTable().All()
		for i, mt := range append(enabled, v.MountTable().Disabled()...) {
			if o := v.PluginOwner(mt.UUID); mt.Type == mount.PluginType {
				shown = append(shown, shownMount{
					rq.Names().Show(mt.Path), mt.ShownType(), i >= len(enabled), o.Node, o.Epoch, unanswered[mt.UUID],
				})
			}
		}
	})
	return wire.System(map[string]any{"mounts": shown}), nil
}

// shownIntent is an unanswered request.
type shownIntent struct {
	ID          string         `json:"id"`
	Mount       string         `json:"mount"`
	Operation   string         `json:"operation"`
	Request     string         `json:"request_id"`
	Accessor    token.Accessor `json:"accessor"`
	DisplayName string         `json:"display_name"`
	Time        time.Time      `json:"time"`
	Origin      token.Trail    `json:"origin"`
}

// shownCount stands for the unanswered requests that have found the list of their mount full.
type shownCount struct {
	Mount string    `json:"mount"`
	Count uint64    `json:"count"`
	First time.Time `json:"first_time"`
	Last  time.Time `json:"last_time"`
}

// selectsMount reports whether the field "mount" is empty, or has the key of a mount or its path from the root namespace.
func selectsMount(rq *request.Context, key string) bool {
	path := strings.Trim(rq.Fields.Text("mount"), "/")
	return path == "" || path == strings.Trim(key, "/") || path+"/" == rq.Names().Show(key)
}

func selectUnlisted(rq *request.Context) []fsm.UnlistedIntents {
	return slices.DeleteFunc(rq.Scope().UnlistedIntents(), func(u fsm.UnlistedIntents) bool {
		return !selectsMount(rq, u.MountPath)
	})
}

// selectIntents returns the unanswered intents of the field "mount", or else all, sorted by ID.
func selectIntents(rq *request.Context) (found []fsm.PluginIntent) {
	for in := range rq.Scope().UnansweredIntents() {
		if selectsMount(rq, in.MountPath) {
			found = append(found, in)
		}
	}
	slices.SortFunc(found, func(a, b fsm.PluginIntent) int { return strings.Compare(a.ID, b.ID) })
	return found
}

func listIntents(rq *request.Context) (*wire.Response, error) {
	limit, err := paging.Limit{Default: 1000, Min: 1, Max: fsm.MaxPluginIntents}.Read(rq.Fields)
	if err != nil {
		return nil, err
	}
	all, shown := selectIntents(rq), []shownIntent{}
	total, unlisted := uint64(len(all)), []shownCount{}
	for _, u := range selectUnlisted(rq) {
		total += u.Count
		unlisted = append(unlisted, shownCount{
			rq.Names().Show(u.MountPath), u.Count, rq.Clock().Time(u.First), rq.Clock().Time(u.Last),
		})
	}
	slices.SortStableFunc(unlisted, func(a, b shownCount) int { return strings.Compare(a.Mount, b.Mount) })
	data := map[string]any{"total": total, "unlisted": unlisted}
	for _, in := range all {
		if len(shown) == limit {
			data["next_after"] = shown[limit-1].ID
			break
		} else if in.ID > rq.Fields.Text("after") {
			shown = append(shown, shownIntent{
				in.ID, rq.Names().Show(in.MountPath), in.Operation, in.Request, in.Accessor, in.DisplayName,
				rq.Clock().Time(in.At),
				in.Origin.Unpack().InRealTime(rq.Clock().Calendar()),
			})
		}
	}
	data["intents"] = shown
	return wire.System(data), nil
}

func dismissIntents(rq *request.Context) (*wire.Response, error) {
	ids := rq.Fields.Strings("ids")
	if (len(ids) == 0) == (strings.Trim(rq.Fields.Text("mount"), "/") == "") {
		return nil, apierror.BadRequest("name the intents with exactly one of ids and mount")
	}
	if err := rq.Wrapper().CheckAfterEffect(); err != nil {
		return nil, err
	}
	slices.Sort(ids)
	has := func(id string) bool {
		_, found := slices.BinarySearch(ids, id)
		return found
	}
	c := &fsm.DismissIntents{Caller: rq.CommandCaller()}
	for _, in := range selectIntents(rq) {
		named := len(ids) == 0 || has(in.ID) || has(rq.Names().Show(in.ID)) // an incident shows the path of a namespace
		if named && len(c.Intents) < fsm.MaxPluginIntents {
			c.Intents = append(c.Intents, fsm.IntentName{Mount: in.Mount, ID: in.ID})
		}
	}
	if len(ids) == 0 {
		c.Unlisted = selectUnlisted(rq)
	}
	r, err := rq.Propose(c)
	return showDismissed(rq, &r, err)
}

func showDismissed(_ *request.Context, r *fsm.Result, err error) (*wire.Response, error) {
	if err != nil {
		return nil, err
	}
	return wire.System(map[string]uint64{"dismissed": r.Count}), nil
}
