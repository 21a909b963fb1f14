package kvapi

import (
	"context"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/internal/moment"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// API holds the state that the KV requests of one node share.
type API struct {
	// Memory is the memory of the node, which bounds the waiting reads and patches. Register reads it.
	Memory int64

	dataRoute *request.Route // nil until Register
	patches   *patchTurns
	rivals    *rivalTable
	places    *limit.Places // of the waits
	watches   *watchList
	closing   context.Context
}

// New returns the API of a node. closing ends all waits when the node stops.
func New(closing context.Context) *API {
	return &API{patches: newPatchTurns(), rivals: newRivalTable(), watches: newWatchList(), closing: closing}
}

// Register adds both KV versions to the types of mount. If an embedding program has its own engine
// of the type kv, its mounts keep that engine, and Register does nothing.
func (a *API) Register(e *request.Engines, metrics *metric.Registry) {
	a.places = limit.NewPlaces(waitPlaces(a.Memory))
	if e.Secrets[request.KVType] != nil {
		return
	}
	timer, plain := metrics.RouteTimer(request.KVType), unversionedRoute()
	e.Secrets[request.KVType] = &request.EngineType{
		Description: "Secrets without a history (KV version 1).", Timer: timer,
		Paths: []request.EnginePath{{Route: plain}}, Match: func(string) *request.Route { return plain },
	}
	versioned := &request.EngineType{Description: "Secrets with a history of versions (KV version 2).", Timer: timer}
	bySection := map[string]*request.Route{}
	for _, rt := range a.versionedRoutes() {
		rt.Scoped = true
		versioned.Paths = append(versioned.Paths, request.EnginePath{Route: rt})
		bySection[strings.TrimSuffix(rt.Path, nameVariable)] = rt
	}
	invalid := invalidPathRoute()
	versioned.Match = func(path string) *request.Route {
		if i := strings.IndexByte(path, '/'); i >= 0 {
			path = path[:i+1]
		}
		if rt := bySection[path]; rt != nil {
			return rt
		}
		return invalid
	}
	e.Secrets[request.VersionedKVType], a.dataRoute = versioned, bySection[dataSection]
}

// nameVariable ends the pattern of each route that names a secret or a folder.
const nameVariable = "{path...}"

// The first segments of those paths of KV version 2 that the rights for a folder refer to.
const (
	dataSection     = "data/"
	metadataSection = "metadata/"
	deleteSection   = "delete/"
	undeleteSection = "undelete/"
	destroySection  = "destroy/"
)

// listRoute stands for the routes that list a folder when the rights on its subfolders are checked.
var listRoute = &request.Route{Ops: request.Ops{acl.List: {Fields: listFields}}}

func unversionedRoute() *request.Route {
	return &request.Route{Path: nameVariable, Scoped: true, Exists: secretExists, Ops: request.Ops{
		acl.Read:   request.Read(readUnversioned).AlsoLocally(),
		acl.Update: request.WriteBody(writeUnversioned).AsFrequent(),
		acl.Delete: request.Write(nil, deleteSecret),
		acl.List:   request.Query(listFields, listNames).AlsoLocally(),
	}}
}

func (a *API) versionedRoutes() []*request.Route {
	changeRoute := func(section string, action kv.Action) *request.Route {
		return &request.Route{Path: section + nameVariable, Ops: request.Ops{
			acl.Update: request.Write(versionsFields, changeVersions(action)),
		}}
	}
	return []*request.Route{
		{
			Path: "config",
			Ops:  request.Ops{acl.Read: request.Read(readConfig), acl.Update: request.Write(configFields, writeConfig)},
		},
		{Path: dataSection + nameVariable, Exists: secretExists, Ops: request.Ops{
			acl.Read:   {Fields: readFields, Run: readData, Await: a.await, Local: true},
			acl.Update: request.WriteWithReplay(writeFields, a.writeData, showWritten).AsFrequent(),
			acl.Patch:  request.WriteWithReplay(writeFields, a.patchData, showWritten),
			acl.Delete: request.Write(nil, deleteCurrentVersion),
		}},
		{Path: "subkeys/" + nameVariable, Ops: request.Ops{acl.Read: request.Query(subkeysFields, readSubkeys).AlsoLocally()}},
		changeRoute(deleteSection, kv.Delete),
		changeRoute(undeleteSection, kv.Undelete),
		changeRoute(destroySection, kv.Destroy),
		{Path: metadataSection + nameVariable, Exists: secretExists, Ops: request.Ops{
			acl.Read:   request.Read(readMetadata).AlsoLocally(),
			acl.Update: request.Write(metadataFields, writeMetadata),
			acl.Patch:  request.Write(metadataFields, a.patchMetadata),
			acl.Delete: request.Write(nil, deleteSecret),
			acl.List:   request.Query(listFields, listNames).AlsoLocally(),
		}},
		{
			Path: "detailed-metadata/" + nameVariable,
			Ops:  request.Ops{acl.List: request.Query(listFields, listWithMetadata).AlsoLocally()},
		},
	}
}

// invalidPathRoute answers the paths of version 1 in a mount of version 2. Clients show its warning.
func invalidPathRoute() *request.Route {
	commands := map[acl.Operation]string{
		acl.Read: "get", acl.Update: "put", acl.Patch: "patch", acl.Delete: "delete", acl.List: "list",
	}
	rt := &request.Route{Path: nameVariable, Scoped: true, Ops: request.Ops{}}
	for op, command := range commands {
		rt.Ops[op] = request.Read(func(rq *request.Context) (*wire.Response, error) {
			rq.IgnoredFields = nil
			rq.Warn("Invalid path for a versioned K/V secrets engine. "+
				"See the API docs for the appropriate API endpoints to use. "+
				"If using the CLI, use 'grove kv %s' for this operation.", command)
			return &wire.Response{Status: http.StatusNotFound, MountType: fsm.SecretsMountType}, nil
		})
	}
	return rt
}

// Routes returns the routes that delete, move and copy folders, and those that import and recover secrets.
func Routes() []request.Route {
	route := func(name string, fields engine.Fields, h request.Handler) request.Route {
		return request.Route{
			Path: "sys/grove/kv/" + name, Entrance: request.ByToken, Workload: request.LargeList, Scoped: true,
			PlainFields: []string{"path", "from", "to", "expect"},
			Ops:         request.Ops{acl.Update: request.Write(fields, h)},
		}
	}
	return []request.Route{
		route("delete", deleteFolderFields, deleteFolder),
		route("move", copyFolderFields, func(rq *request.Context) (*wire.Response, error) {
			return copyFolder(rq, true)
		}),
		route("copy", copyFolderFields, func(rq *request.Context) (*wire.Response, error) {
			return copyFolder(rq, false)
		}),
		importRoute(),
		moment.RecoveryRoute("secrets", recoverFields, recoverSecrets),
	}
}
