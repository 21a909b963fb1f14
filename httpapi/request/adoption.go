package request

import (
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Adopter brings the tokens of an old server into the cluster during a migration.
type Adopter interface {
	// Adopt reports whether the local replica has the token afterwards. It returns an error if the
	// old server could not be asked.
	Adopt(rq *Context, id token.ID) (bool, error)
	// Renew passes the renewal of an adopted token on to the old server. It ignores other tokens.
	Renew(rq *Context, accessor token.Accessor, increment time.Duration) error
}

// adoptUnknown tries to adopt a token that the local replica lacks. Before a read barrier it does
// nothing, because the token may be a new one of this cluster.
func (rq *Context) adoptUnknown(id token.ID) (bool, error) {
	if rq.Node.Adopter == nil || !rq.State.BarrierPassed || id == "" || id == rq.Auth.adopted {
		return false, nil
	}
	adopted, err := rq.Node.Adopter.Adopt(rq, id)
	if adopted {
		rq.Auth.adopted = id
	}
	return adopted, err
}

// adoptCaller refuses an unknown caller, unless it can be adopted.
func (rq *Context) adoptCaller() error {
	adopted, err := rq.adoptUnknown(rq.Input.Token)
	if err == nil && !adopted {
		return apierror.ErrInvalidToken
	}
	return err
}

// AdoptForRevocation adopts a token that is about to be revoked, so that it cannot be adopted later.
func (rq *Context) AdoptForRevocation(id token.ID) error {
	var active bool
	rq.Node.Store.View(func(m *fsm.Machine) { active = m.Adoptions().Active(rq.State.Now) })
	if !active {
		return nil
	}
	_, found, err := rq.FindTokenByID(id)
	if err == nil && !found && !rq.State.BarrierPassed {
		return apierror.ErrStale
	}
	return err
}
