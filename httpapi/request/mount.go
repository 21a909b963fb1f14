package request

import (
	"cmp"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/metric"
)

// Paths of mounts that always exist.
const (
	TokenMount     = "auth/token/"
	CubbyholeMount = "cubbyhole/"
)

// MountOf returns the mount that serves a path, the zero Mount if none does.
func (s ScopeReader) MountOf(path string) mount.Mount {
	for _, mt := range builtinMounts {
		if strings.HasPrefix(path, mt.Path) {
			return withAuditKeys(mt, s.Settings())
		}
	}
	var found mount.Mount
	s.View(func(v fsm.ScopeView) { found, _ = v.MountTable().Containing(path) })
	return found
}

// Mounts returns the stored mounts of the local replica, without the built-in ones.
func (s ScopeReader) Mounts() (all []mount.Mount) {
	s.View(func(v fsm.ScopeView) { all = v.MountTable().All() })
	return all
}

func (n *Node) memberAddresses() (addresses []string) {
	n.root().View(func(v fsm.ScopeView) { addresses = v.MemberAddresses() })
	return addresses
}

// Mount is a request's snapshot of the mount that serves it. Package mounts fills it in.
type Mount struct {
	Entry   mount.Mount
	Storage storage.Store
	Epoch   uint64
	Restore engine.Restore
	Engine  *EngineType       // nil if this build does not know the mount's type
	Vars    map[string]string // path variables
	Request *engine.Request   // created on first use
	// InheritedMaxTTL is the maximum TTL that the mount's scope inherits. It bounds the tokens of a
	// login method.
	InheritedMaxTTL time.Duration
	// PluginPaths is nil unless an external plugin serves the mount, and has described itself.
	PluginPaths *fsm.PluginPaths
	LockedOut   bool // the engine was told that a user is locked out
}

// Engines holds the mountable engine types by name, and the resources that they share.
type Engines struct {
	Methods, Secrets map[string]*EngineType
	Layouts          storage.Layouts
	Sealer           engine.Sealer
	Outside          *remote.Outside
	Plugins          PluginRunner
	Scheduler        *limit.Scheduler // shares the processors
	Version          string           // reported as the running plugin version
	SampleMount      string           // see Engines.SampleMount in package httpapi

	Lockouts map[string]mount.Lockout // the user_lockout settings, by type of auth method
	// IsNewLockoutOverride returns true only at its first call for the UUID of a mount, so that a
	// mount that overrides the user_lockout settings is logged once.
	IsNewLockoutOverride func(uuid string) bool

	// PluginMethod and PluginSecrets serve all mounts of external plugins, through PluginHost.
	// PluginHost may be nil.
	PluginMethod, PluginSecrets *EngineType
	PluginHost                  PluginHost
	PluginQueues                *PluginQueues
}

// Of returns the type of a mount, nil if this build does not know it.
func (e *Engines) Of(mt *mount.Mount) *EngineType {
	switch {
	case mt.Type == mount.PluginType && mt.Auth():
		return e.PluginMethod
	case mt.Type == mount.PluginType:
		return e.PluginSecrets
	case mt.Auth():
		return e.Methods[mt.Type]
	}
	return e.Secrets[e.TypeName(mt)]
}

// KVType and VersionedKVType are the keys of KV version 1 and 2 in Engines.Secrets. In the mount
// table, both versions have the type KVType.
const (
	KVType          = fsm.SecretsMountType
	VersionedKVType = "kv-v2"
)

// IsVersionedKV reports whether a mount has KV version 2.
func IsVersionedKV(mt *mount.Mount) bool {
	return mt.Type == KVType && mt.Tuning.Options["version"] == "2"
}

// TypeName returns the name of the type that serves a mount.
func (e *Engines) TypeName(mt *mount.Mount) string {
	if IsVersionedKV(mt) && e.Secrets[KVType] != nil && e.Secrets[KVType].Match != nil {
		return VersionedKVType
	}
	return mt.Type
}

// EngineType is an auth method or a secrets engine with its compiled routes.
type EngineType struct {
	Engine      any                // for its optional interfaces; nil for KV
	Method      engine.Method      // nil for a secrets engine
	Secrets     engine.LeaseEngine // nil for an auth method, and for an engine without leases
	MountType   engine.MountType
	Description string
	Paths       []EnginePath
	Timer       *metric.RouteTimer // measures all requests to mounts of this type
	// Match returns the route of a path below the mount, instead of the patterns of Paths. Only the
	// KV types have it; their handlers run outside package engine, and call no other system.
	Match func(path string) *Route
	// Route returns the route of a request, instead of the patterns of Paths. Only the types of plugins have it.
	Route func(rq *Context) *Route
}

// EnginePath is one route of an engine.
type EnginePath struct {
	// Match matches a path below the mount. positions has the form of a regexp's submatch indexes,
	// with one group for each variable, and is nil for a path of another route.
	Match        func(path string) (variables []string, positions []int)
	Route        *Route
	Schema       *engine.Schema // may be nil
	Canonicalize Canonicalizer
}

// BuiltinVersionSuffix ends the version of every engine that is built into the server.
const BuiltinVersionSuffix = "+builtin.grove"

// TokenTypes are the values of token_type in token roles and mounts.
var TokenTypes = []string{"default-service", "default-batch", "service", "batch"}

// ConfiguredLockout returns the node's user_lockout settings for mt. A plugin with the same name as
// a method in those settings gets the settings of that method.
func (e *Engines) ConfiguredLockout(mt *mount.Mount) (l mount.Lockout, ok bool) {
	if !mt.Auth() {
		return l, false
	}
	if l, ok = e.Lockouts[mt.ShownType()]; !ok {
		l, ok = e.Lockouts[mt.Type]
	}
	return l, ok
}

// LockoutOf returns the lockout tuning of mt, with the node's user_lockout settings in its unset
// fields. Set fields never change, so nodes with different settings do not conflict.
func (e *Engines) LockoutOf(mt *mount.Mount) mount.Lockout {
	tuned := mt.Tuning.Lockout
	defaults, configured := e.ConfiguredLockout(mt)
	if configured && tuned.ByDefault {
		tuned = mount.Lockout{}
	}
	if tuned == (mount.Lockout{}) && defaults.Disabled {
		return defaults.Resolved() // remains non-zero if the mount is tuned to enable lockout
	}
	return fillLockout(tuned, defaults)
}

// OverridesLockout reports whether the tuning of mt contradicts the node's user_lockout settings.
func (e *Engines) OverridesLockout(mt *mount.Mount) bool {
	configured, _ := e.ConfiguredLockout(mt)
	return fillLockout(configured, mt.Tuning.Lockout) != mt.Tuning.Lockout
}

func fillLockout(l, from mount.Lockout) mount.Lockout {
	l.Threshold, l.Duration = cmp.Or(l.Threshold, from.Threshold), cmp.Or(l.Duration, from.Duration)
	l.Reset = cmp.Or(l.Reset, from.Reset)
	return l
}

// WorksInNamespaces reports whether the type of a mount may be enabled outside of the root
// namespace. It is true for every plugin, because the catalog of a namespace has only the plugins
// that the namespace may run.
func (e *Engines) WorksInNamespaces(mt *mount.Mount) bool {
	t := e.Of(mt)
	if t == nil {
		return false
	}
	isBuiltinKV := mt.Type == KVType && t.Match != nil
	return t.MountType.InNamespaces || mt.Type == mount.PluginType || isBuiltinKV
}
