package exposure

import (
	"cmp"
	"strings"
	"time"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

// action is what a request does to a secret.
type action uint8

const (
	noAction action = iota
	readSecret
	writeSecret
	patchSecret
	rotateSecret // Grove generates the new value
	deleteSecret
	undeleteSecret
	copySecret
	moveSecret
	restoreSecret // an earlier value may have returned
)

// event is a request that concerns secrets.
type event struct {
	action action
	kind   SecretKind
	// path and to name a secret, or a folder if they end with a slash. An empty path stands for all secrets.
	path, to string
	values   values

	id             string
	time           time.Time
	index, version uint64
	oldVersion     bool
	bySource       bool
	certain        bool
}

// eventOf returns nil if the request does not concern secrets.
func eventOf(x *exchange) *event {
	if x.failed() || !x.reads() && !x.writes() {
		return nil
	}
	e := &event{
		id: x.ID, time: x.time, index: x.outcome.Index, version: x.outcome.Version,
		oldVersion: x.outcome.OldVersion, certain: x.succeeded(),
	}
	switch {
	case x.Type == "kv":
		e.describeKV(x)
	case strings.HasPrefix(x.Path, "sys/") && x.writes():
		e.describeSystemWrite(x)
	default:
		e.describeOther(x)
	}
	if e.action == noAction {
		return nil
	}
	if e.path = x.Namespace.Path + e.path; e.to != "" {
		e.to = x.Namespace.Path + e.to
	}
	return e
}

var kvActions = map[string]action{
	"read data": readSecret, "create data": writeSecret, "update data": writeSecret, "patch data": patchSecret,
	"delete data": deleteSecret, "delete metadata": deleteSecret, "update undelete": undeleteSecret,
}

// versionedRoute recognizes KV version 2 in the records of earlier releases.
var versionedRoute = lazyregexp.New(`^(data|metadata|subkeys|delete|undelete|destroy)/`)

func (e *event) describeKV(x *exchange) {
	section, name, data := "data", x.route, x.Data
	if x.reads() {
		data = x.response.Data
	}
	if x.KVVersion == 2 || x.KVVersion == 0 && versionedRoute.MatchString(x.route) {
		section, name, _ = strings.Cut(x.route, "/")
		data, _ = data["data"].(map[string]any)
		e.oldVersion = e.oldVersion || !e.certain && x.Data["version"] != nil
	}
	if x.outcome.WrappedValue != nil {
		data = decodeValue(string(x.outcome.WrappedValue))
	}
	if e.kind, e.path, e.values = KV, x.Point+name, newValues(x.device, data); !isFolder(e.path) {
		e.action = kvActions[x.Operation+" "+section]
	}
}

// restorePaths matches the routes that can bring back an earlier value.
var restorePaths = lazyregexp.New(`^sys/(grove/(undo/.*|migration/secret)|` +
	`storage/raft/(snapshot(-force)?|standby/promote|archive/(restore|recover/(secrets|mount))))$`)

func (e *event) describeSystemWrite(x *exchange) {
	from, to, path := x.pathField("from"), x.pathField("to"), x.pathField("path")
	switch {
	case restorePaths.MatchString(x.Path):
		if e.action, e.path = restoreSecret, cmp.Or(to, path); strings.HasSuffix(x.Path, "/mount") {
			e.path = asFolder(e.path)
		}
	case x.Operation == "delete" && strings.HasPrefix(x.Path, "sys/mounts/"):
		e.action, e.path = deleteSecret, asFolder(strings.TrimPrefix(x.Path, "sys/mounts/"))
	case x.Path == "sys/grove/kv/delete" && path != "":
		e.action, e.path = deleteSecret, path
	case from == "" || to == "":
	case x.Path == "sys/remount":
		e.action, e.path, e.to = moveSecret, asFolder(from), asFolder(to)
	case x.Path == "sys/grove/kv/move":
		e.action, e.path, e.to = moveSecret, from, to
	case x.Path == "sys/grove/kv/copy":
		e.action, e.path, e.to = copySecret, from, to
	}
}

// otherEvents matches the operation, a space and the typedRoute. The first match counts.
var otherEvents = []struct {
	pattern *lazyregexp.Regexp
	action  action
	kind    SecretKind
	path    string // a template for the path within the mount
}{
	{lazyregexp.New(`^read database static-creds/(.+)`), readSecret, DatabasePassword, "static-creds/$1"},
	{lazyregexp.New(`^update database rotate-role/(.+)`), rotateSecret, DatabasePassword, "static-creds/$1"},
	{lazyregexp.New(`^delete database static-roles/(.+)`), deleteSecret, DatabasePassword, "static-creds/$1"},
	{lazyregexp.New(`^read transit export/(public-key|certificate-chain)/`), noAction, "", ""},
	{lazyregexp.New(`^read transit (?:(?:byok-)?export/[^/]+|backup)/([^/]+).*`), readSecret, TransitKey, "keys/$1"},
	{lazyregexp.New(`^update transit keys/([^/]+)/rotate$`), rotateSecret, TransitKey, "keys/$1"},
	{lazyregexp.New(`^delete transit keys/([^/]+)$`), deleteSecret, TransitKey, "keys/$1"},
	{lazyregexp.New(`^update pki (\w+/(?:generate|rotate)/(?:\w+/)?exported)$`), readSecret, CAKey, "$1"},
	{lazyregexp.New(`^read sys (storage/raft/snapshot)$`), readSecret, Snapshot, "$1"},
	{lazyregexp.New(`^read cubbyhole (.+)`), readSecret, Cubbyhole, "$1"},
	{lazyregexp.New(`^(?:create|update) cubbyhole (.+)`), writeSecret, Cubbyhole, "$1"},
}

func (e *event) describeOther(x *exchange) {
	route := x.Operation + " " + typedRoute(x)
	for _, o := range otherEvents {
		if o.pattern.MatchString(route) {
			e.action, e.kind, e.path = o.action, o.kind, x.Point+o.pattern.ReplaceAllString(route, o.path)
			break
		}
	}
	if password := x.response.Data["password"]; e.kind == DatabasePassword && password != nil {
		e.values = newValues(x.device, map[string]any{"password": password})
	}
}

func isFolder(path string) bool   { return path == "" || strings.HasSuffix(path, "/") }
func asFolder(path string) string { return strings.Trim(path, "/") + "/" }
