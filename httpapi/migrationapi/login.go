package migrationapi

import (
	"context"
	"errors"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

var usesFeature = request.Feature{Name: "the adoption of a secret ID with limited uses", Since: fsm.MigrationVersion}

// Logins implements request.Adopter.
func (a *API) Logins(rq *request.Context) engine.OldServer { return logins{a, rq} }

// logins implements engine.OldServer for the mount of one request.
type logins struct {
	api *API
	rq  *request.Context
}

func (l logins) Phase() engine.AdoptionPhase {
	phase := phaseOf(readState(l.rq.Scope()))
	if phase == engine.Adopting && fromAdoption(l.rq) {
		return engine.AdoptionEnded
	}
	return phase
}

func (l logins) MountEnded() token.Instant {
	state, _ := readState(l.rq.Scope())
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

func (l logins) AdmitSecretID(ctx context.Context, login engine.AppRoleLogin, limited bool) (bool, error) {
	if limited && usesFeature.Missing(l.rq.Node) { // a node of an earlier release would admit all stored uses
		l.api.report(usesFeature.Refusal())
		return false, nil
	}
	return l.ask(ctx, []string{login.RoleID, login.SecretID}, func(old *adoption.OldServer) (bool, error) {
		return true, old.AdmitSecretID(ctx, l.rq.Mount.Entry.Path, login, limited)
	})
}

func (l logins) SpendUses(ctx context.Context, login engine.AppRoleLogin, most uint32) (engine.SpentUses, error) {
	uses := engine.SpentUses{Left: most}
	_, err := l.askOnce(ctx, []string{login.RoleID, login.SecretID}, func(old *adoption.OldServer) (_ bool, err error) {
		uses, err = old.SpendUses(ctx, l.rq.Mount.Entry.Path, login, most)
		return uses.Spent > 0, err
	})
	return uses, err
}

func (l logins) Begin() (tx *engine.Tx) {
	l.rq.Scope().View(func(v fsm.ScopeView) { tx = engine.NewTx(v.MountTable().Storage(l.rq.Mount.Entry.UUID)) })
	return tx
}

func (l logins) Commit(ctx context.Context, tx *engine.Tx) error {
	store, mount := l.api.cluster, l.rq.Mount.Entry
	c := &fsm.Transact{Mount: mount.Path, UUID: mount.UUID}
	store.View(func(v fsm.ClusterView) { c.Caller.Epoch = v.Epoch() })
	tx.Into(c)
	r, err := store.Propose(ctx, c)
	if err == nil {
		err = store.Barrier(ctx)
	}
	switch {
	case err != nil:
		return fsm.Errorf(fsm.Unavailable, "the login has issued no token: %v", err)
	case r.Stale:
		return engine.ErrStartOver
	}
	return r.Err()
}

// question reports whether the old server knows a credential.
type question func(*adoption.OldServer) (bool, error)

// ask is like askOnce, for an answer that holds only with the entries that the login has read.
func (l logins) ask(ctx context.Context, credentials []string, q question) (bool, error) {
	if !l.rq.State.BarrierPassed { // the cluster may have the credentials by now
		return false, apierror.ErrStale
	}
	known, err := l.askOnce(ctx, credentials, q)
	if err == nil {
		err = l.requireUnchanged(ctx)
	}
	return known && err == nil, err
}

// askOnce is API.ask for the credentials of a login. It remembers a refusal for a short time.
func (l logins) askOnce(ctx context.Context, credentials []string, q question) (bool, error) {
	key := l.rq.KeyResolver().KeyHash(token.ID(l.rq.Mount.Entry.UUID + "\x00" + strings.Join(credentials, "\x00")))
	if l.api.refused.has(key, l.rq.Node.Now()) {
		return false, nil
	}
	known, err := l.api.askToAdopt(ctx, l.rq, func(old *adoption.OldServer) (bool, error) {
		known, err := q(old)
		if errors.Is(err, adoption.ErrSecondFactor) || errors.Is(err, adoption.ErrLoginRefused) ||
			errors.Is(err, adoption.ErrForbidden) { // trying again does not help
			l.api.report(err)
			return false, nil
		}
		return known, err
	})
	if errors.Is(err, errTooManyGuesses) {
		return false, engine.ErrNotAsked
	}
	if err == nil && !known {
		l.api.refused.add(key, l.rq.Node.Now())
	}
	return known, err
}

// requireUnchanged makes a login start over if the adoption has ended, or the entries that it has read
// have changed. Another request may have adopted the secret ID and spent the original since this
// one's read barrier.
func (l logins) requireUnchanged(ctx context.Context) error {
	store, mount := l.api.cluster, l.rq.Mount
	err := store.Barrier(ctx)
	store.View(func(v fsm.ClusterView) {
		if err == nil && !mount.Request.Storage.StillValid(v.MountTable().Storage(mount.Entry.UUID)) {
			err = apierror.ErrStale
		}
	})
	if err == nil && l.Phase() != engine.Adopting {
		return apierror.ErrStale
	}
	return err
}
