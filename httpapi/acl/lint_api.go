package acl

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/policy"
)

// API tells the linter which requests a server has. Without one, the linter compares only rules.
type API interface {
	// Routes returns the routes that belong to no mounted engine.
	Routes() []Route
	// MountOf returns the mount that serves a path, or one without a Path.
	MountOf(path string) Mount
	// Mounts returns the mounts whose paths start with prefix.
	Mounts(prefix string) []Mount
}

// Mount describes a mount for the linter.
type Mount struct {
	Path      string
	KVVersion int     // 0 for other engines
	Routes    []Route // with patterns below Path
}

// Route describes a route for the linter.
type Route struct {
	// Pattern is written as in a policy. It may match more paths than the route does.
	Pattern   string
	Variables []string
	// Fields has an entry for each operation. An update without fields takes any data.
	Fields map[Operation]engine.Fields
	// IgnoresPolicies reports that a request needs no token.
	IgnoresPolicies bool
	NeedsSudo       bool
	RootOnly        bool // only the root namespace has the route
}

// capabilities returns those that the operations of the route can need, other than list.
func (r *Route) capabilities() (all policy.Capability) {
	for op := range r.Fields { // order: fills a set
		switch op {
		case Read:
			all |= policy.Read
		case Create, Update:
			all |= policy.Create | policy.Update
		case Patch:
			all |= policy.Patch
		case Delete:
			all |= policy.Delete
		}
	}
	return all
}

// takesAnyData reports whether the route stores or returns the data of an update as it is.
func (r *Route) takesAnyData() bool {
	fields, ok := r.Fields[Update]
	return ok && fields == nil
}
