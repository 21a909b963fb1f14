package migrationapi

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// Logins implements request.Adopter.
func (a *API) Logins(rq *request.Context) engine.OldServer { return logins{a, rq} }

// logins implements engine.OldServer for the mount of one request.
type logins struct {
	api *API
	rq  *request.Context
}

func (l logins) Phase() engine.AdoptionPhase {
	phase := phaseOf(readState(l.rq.Node))
	if phase == engine.Adopting && fromAdoption(l.rq) {
		return engine.AdoptionEnded
	}
	return phase
}

func (l logins) MountEnded() token.Instant {
	state, _ := readState(l.rq.Node)
	return state.MountEnded(l.rq.Mount.Entry.Type, l.rq.Mount.Entry.Path)
}

func phaseOf(state fsm.Adoptions, now token.Instant) engine.AdoptionPhase {
	switch {
	case !state.Configured():
		return engine.NeverAdopted
	case state.Config.Address == fsm.NoAdoptionAddress:
		return engine.AdoptionAhead
	case state.Active(now):
		return engine.Adopting
	}
	return engine.AdoptionEnded
}

func (l logins) CheckPassword(ctx context.Context, user, password string) (bool, error) {
	accepted, err := l.ask(ctx, []string{user, password}, func(old *adoption.OldServer) (bool, error) {
		return old.CheckPassword(ctx, l.rq.Mount.Entry.Path, user, password)
	})
	if err != nil && !errors.Is(err, apierror.ErrStale) {
		return false, engine.ErrNotAsked // any other answer would tell that the user exists
	}
	return accepted, err
}

func (l logins) LookupSecretID(ctx context.Context, role, roleID, secretID string) (terms *engine.SecretID, err error) {
	_, err = l.ask(ctx, []string{roleID, secretID}, func(old *adoption.OldServer) (_ bool, err error) {
		terms, err = old.LookupSecretID(ctx, l.rq.Mount.Entry.Path, role, roleID, secretID)
		return terms != nil, err
	})
	return terms, err
}

func (l logins) AdmitSecretID(
	ctx context.Context, first engine.FirstLogin,
) (admitted bool, destroy func(context.Context), err error) {
	mount := l.rq.Mount.Entry.Path
	var spent uint32
	admitted, err = l.ask(ctx, []string{first.RoleID, first.SecretID}, func(old *adoption.OldServer) (_ bool, err error) {
		spent, err = old.AdmitSecretID(ctx, mount, first)
		return true, err
	})
	if !admitted || first.Terms.Uses == 0 {
		return admitted, nil, err
	}
	// The destruction is owed before the login, because this node may stop right after it.
	o := fsm.OwedRevocation{
		Key: fsm.OwedSecretIDKey(first.Terms.Accessor), Role: fsm.LoginRoleKey(mount+"login", first.Role),
		Since: l.rq.State.Now,
	}
	r := adoption.Revocation{Mount: mount, Role: first.Role, SecretID: first.SecretID, AdoptionKey: first.AdoptionKey}
	if err := owe(l.rq, o, r); err != nil {
		return false, nil, err
	}
	return true, func(ctx context.Context) { l.destroySecretID(ctx, o, r, first.RoleID, first.Terms.Uses-spent) }, nil
}

// destroySecretID destroys the original of an adopted secret ID, which should have that many uses.
func (l logins) destroySecretID(
	ctx context.Context, o fsm.OwedRevocation, r adoption.Revocation, roleID string, uses uint32,
) {
	n := l.rq.Node
	var settled fsm.SettledRevocation
	old, err := l.api.oldServer(n)
	if err == nil {
		settled, err = old.RetireSecretID(ctx, o, r, roleID, uses)
	}
	if err != nil {
		const problem = "an adopted secret ID keeps its uses at the old server until it is destroyed there"
		l.rq.Advise(problem)
		l.api.count(resultFailed, fmt.Errorf("%srole/%s: %s: %w", r.Mount, r.Role, problem, err))
		n.Log.Warn(problem, "mount", r.Mount, "role", r.Role, "error", err)
		return
	}
	l.api.storeSettled(ctx, n, settled)
}

// ask is API.ask for the credentials of a login. It remembers a refusal for a short time.
func (l logins) ask(
	ctx context.Context, credentials []string, question func(*adoption.OldServer) (bool, error),
) (bool, error) {
	rq := l.rq
	if !rq.State.BarrierPassed { // the cluster may have the credentials by now
		return false, apierror.ErrStale
	}
	key := rq.KeyResolver().KeyHash(token.ID(rq.Mount.Entry.UUID + "\x00" + strings.Join(credentials, "\x00")))
	if l.api.refused.has(key, rq.Node.Now()) {
		return false, nil
	}
	known, err := l.api.ask(ctx, rq, func(old *adoption.OldServer) (bool, error) {
		known, err := question(old)
		if errors.Is(err, adoption.ErrSecondFactor) || errors.Is(err, adoption.ErrLoginRefused) ||
			errors.Is(err, adoption.ErrForbidden) { // trying again does not help
			l.api.report(err)
			return false, nil
		}
		return known, err
	})
	switch {
	case errors.Is(err, errTooManyGuesses):
		return false, engine.ErrNotAsked
	case err != nil:
		return known, err
	}
	if err := l.requireUnchanged(ctx); err != nil {
		return false, err
	}
	if !known {
		l.api.refused.add(key, rq.Node.Now())
	}
	return known, nil
}

// requireUnchanged makes a login start over if the adoption has ended, or the entries that it has read
// have changed. Another request may have adopted the secret ID and destroyed the original since this
// one's read barrier.
func (l logins) requireUnchanged(ctx context.Context) error {
	store, mount := l.rq.Node.Store, l.rq.Mount
	err := store.Barrier(ctx)
	store.View(func(m *fsm.Machine) {
		if err == nil && !mount.Request.Storage.StillValid(m.MountTable().Storage(mount.Entry.UUID)) {
			err = apierror.ErrStale
		}
	})
	if err == nil && l.Phase() != engine.Adopting {
		return apierror.ErrStale
	}
	return err
}
