package namespaceapi

import (
	"crypto/sha256"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// findLockTarget returns the descendant that the path names, or else the namespace of the request.
func findLockTarget(rq *request.Context) (namespace.ID, error) {
	if path, sent := rq.Input.Data["path"]; sent && path != rq.Fields.Text("path") { // policies judge only the URL
		return "", apierror.BadRequest("field path: name the namespace at the end of the URL, and not in the body")
	}
	if err := rq.State.RequireBarrier(); err != nil { // the path may name a newer namespace by now
		return "", err
	}
	switch n := rq.State.Namespaces.Find(rq.Namespace, rq.Fields.Text("path")); {
	case n == nil:
		return "", apierror.BadRequest("requested namespace does not exist")
	case n.ID == namespace.Root:
		return "", apierror.BadRequest("the root namespace cannot be locked or unlocked")
	default:
		return n.ID, nil
	}
}

// callerDepth returns the depth of the caller's namespace, which ranks its locks.
func callerDepth(rq *request.Context) uint8 {
	return uint8(rq.State.Namespaces.Get(rq.Caller.Namespace()).Depth())
}

func lock(rq *request.Context, id namespace.ID) (*wire.Response, error) {
	key, err := token.NewAccessor(rq.Node.Rand)
	if err != nil {
		return nil, err
	}
	c := &fsm.LockNamespace{Caller: rq.CommandCaller(), ID: id, Key: sha256.Sum256([]byte(key)), Depth: callerDepth(rq)}
	return rq.CommitAndRespond(c, wire.System(map[string]any{"unlock_key": string(key)}))
}

// unlock accepts sudo in place of the key only from outside of the namespace, because a lock is often meant
// to stop that namespace's own administrator.
func unlock(rq *request.Context, id namespace.ID) (*wire.Response, error) {
	c := &fsm.UnlockNamespace{Caller: rq.CommandCaller(), ID: id, Depth: callerDepth(rq)}
	if key := rq.Fields.Text("unlock_key"); key != "" {
		c.Key = sha256.Sum256([]byte(key))
	} else if !rq.Auth.Decision.Sudo || rq.Caller.Namespace() == id {
		return nil, apierror.BadRequest("missing unlock_key: only a token of a parent namespace with sudo on this " +
			"path can unlock without it")
	}
	return nil, rq.Commit(c)
}
