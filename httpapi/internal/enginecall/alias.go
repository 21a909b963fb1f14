package enginecall

import (
	"context"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/request"
)

// aliasTimeout is short, because a directory that hangs must not delay the containment of a thief.
const aliasTimeout = 3 * time.Second

// AliasOf asks a login method for the alias that a login with a name would get. It returns "" if the method
// does not tell.
func AliasOf(rq *request.Context, mt *mount.Mount, name string) (string, error) {
	e := rq.Node.Engines.Of(mt)
	if e == nil {
		return "", nil
	}
	directory, ok := e.Method.(engine.Directory)
	if !ok {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(rq.Ctx, aliasTimeout)
	defer cancel()
	rq.Outbound().CallsMount(mt.Path)
	call := ReadMount(rq, mt)
	call.Sealer = rq.Node.Engines.Sealer
	return directory.AliasOf(ctx, call, name)
}
