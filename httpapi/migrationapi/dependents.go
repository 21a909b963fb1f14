package migrationapi

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/engine/approle"
	"github.com/tokengrove/grove/engine/userpass"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Bounds of a list of dependents.
const (
	maxDependentNames = 100
	dependentsWait    = 20 * time.Second // for all questions to the old server
)

// dependentsData lists the clients that the end of the adoption cuts off.
type dependentsData struct {
	RenewingTokens  dependents `json:"renewing_tokens"`
	Tokens          dependents `json:"tokens"`
	Users           dependents `json:"users"`
	SecretIDs       dependents `json:"secret_ids"`
	SuspendedTokens dependents `json:"suspended_tokens"`
	UnknownParents  dependents `json:"tokens_with_unknown_parent"`
	Unchecked       []string   `json:"unchecked"`
	Detached        bool       `json:"detached"`
}

// dependents counts the clients of one kind, and describes the first ones.
type dependents struct {
	Count int      `json:"count"`
	Names []string `json:"names"`
}

func (d *dependents) add(describe func() string) {
	if d.Count++; len(d.Names) < maxDependentNames {
		d.Names = append(d.Names, describe())
	}
}

func (a *API) listDependents(rq *request.Context) (*wire.Response, error) {
	none := dependents{Names: []string{}}
	state, now := readState(rq.Scope())
	d := &dependentsData{none, none, none, none, none, none, []string{}, state.Detached}
	d.addAdoptedTokens(rq, state)
	f, err := rq.Cluster().Freeze()
	if err != nil {
		return nil, err
	}
	for mt, store := range f.Mounts {
		if mt.Type == "userpass" {
			for _, name := range userpass.UsersWithoutPassword(store) {
				d.Users.add(func() string { return mt.Path + "users/" + name })
			}
		}
	}
	if childrenUnchecked(state, now) && d.UnknownParents.Count > 0 {
		d.Unchecked = append(d.Unchecked, "tokens with a parent: "+state.LastError)
	}
	if state.Active(now) {
		old, err := a.oldServer()
		if err != nil {
			return nil, err
		}
		d.askOldServer(rq.Ctx, old, state, f)
	}
	return wire.System(d), nil
}

// addAdoptedTokens adds the living adopted tokens whose renewals need the old server, the suspects,
// and all that had a parent there.
func (d *dependentsData) addAdoptedTokens(rq *request.Context, state fsm.Adoptions) {
	for e := range state.All {
		rec, alive := rq.Tokens().Find(fsm.Target{Accessor: e.Accessor})
		describe := func() string {
			return describeToken(rq.Clock().Calendar(), rec.Accessor, rec.DisplayName, rec.Path, e.Deadline)
		}
		if !alive {
			continue
		}
		if e.ChildIssued != 0 {
			d.UnknownParents.add(describe)
		}
		var isSuspect bool
		if rq.Cluster().View(func(v fsm.ClusterView) { isSuspect = v.IsSuspect(&rec) }); isSuspect {
			d.SuspendedTokens.add(describe)
		}
		if e.Deadline != 0 && rec.Renewable &&
			(rec.Period == 0 || !strings.HasPrefix(rec.Path, request.TokenMount) || state.IsAttached(e.Accessor)) {
			d.RenewingTokens.add(describe)
		}
	}
}

func describeToken(calendar token.Calendar, accessor token.Accessor, name, path string, deadline token.Instant) string {
	text := fmt.Sprintf("%s (%s) from %s", accessor, name, path)
	if deadline != 0 {
		text += ", until " + calendar.Time(deadline).Format(time.RFC3339)
	}
	return text
}

// askOldServer adds the credentials that only the old server has.
func (d *dependentsData) askOldServer(
	ctx context.Context, old *adoption.OldServer, state fsm.Adoptions, f fsm.FrozenCluster,
) {
	ctx, cancel := context.WithTimeout(ctx, dependentsWait)
	defer cancel()
	if err := d.addOldTokens(ctx, old, state); err != nil {
		d.Unchecked = append(d.Unchecked, "tokens: "+err.Error())
	}
	for mt, store := range f.Mounts {
		if mt.Type != "approle" {
			continue
		}
		if err := d.addSecretIDs(ctx, old, mt.Path, store); err != nil {
			d.Unchecked = append(d.Unchecked, "secret IDs of "+mt.Path+": "+err.Error())
		}
	}
}

func (d *dependentsData) addOldTokens(ctx context.Context, old *adoption.OldServer, state fsm.Adoptions) error {
	self, err := old.LookupSelf(ctx)
	if err != nil {
		return err
	}
	accessors, err := old.Accessors(ctx)
	for _, text := range accessors {
		if accessor := token.Accessor(text); accessor != self.Accessor && !state.Has(accessor) {
			d.Tokens.add(func() string {
				if t, err := old.LookupAccessor(ctx, accessor); err == nil {
					return describeToken(old.Calendar(), accessor, t.DisplayName, t.Path, t.Deadline)
				}
				return text
			})
		}
	}
	return err
}

func (d *dependentsData) addSecretIDs(
	ctx context.Context, old *adoption.OldServer, mount string, store storage.Store,
) error {
	for _, role := range approle.RolesWithSecretIDs(store) {
		accessors, err := old.SecretIDAccessors(ctx, mount, role)
		if err != nil {
			return err
		}
		for _, accessor := range accessors {
			if !approle.KnowsAccessor(store, role, accessor) {
				d.SecretIDs.add(func() string { return accessor + " of " + mount + "role/" + role })
			}
		}
	}
	return nil
}
