package namespaceapi

import (
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var scanFields = engine.Fields{"scan": engine.Boolean}

// listOrScan serves OpenBao's scan, which lists all depths. It shows only what lists would: it enters no
// namespace that is locked, or whose children the caller may not list.
func listOrScan(rq *request.Context) (*wire.Response, error) {
	if !rq.Fields.Boolean("scan") {
		return list(rq)
	}
	var keys []string
	var visit func(n *namespace.Namespace) bool
	info, table, rights := map[string]any{}, rq.State.Namespaces, rq.Scope().TokenACL(&rq.Caller, 0)
	visit = func(n *namespace.Namespace) bool {
		key := strings.TrimPrefix(n.Path, rq.Namespace.Path)
		keys, info[key] = append(keys, key), describe(n)
		if !n.HasLock() && table.HasChildren(n.ID) &&
			rights.Allowed(acl.Request{Op: acl.List, Path: key + "sys/namespaces/"}).Allowed {
			table.Children(n.ID, visit)
		}
		return true
	}
	if table.Children(rq.Namespace.ID, visit); len(keys) == 0 {
		return nil, apierror.ErrNotFound
	}
	return wire.System(map[string]any{"keys": keys, "key_info": info}), nil
}
