package recoveryapi

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/moment"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

// recoveredMount counts the content of a mount.
type recoveredMount struct {
	recovered
	Type         string `json:"type"`
	Accessor     string `json:"accessor"`
	Secrets      int    `json:"secrets"`
	Certificates int    `json:"certificates"`
	GroupAliases int    `json:"group_aliases"`
	// Entries counts the stored entries by the first segment of their keys, such as "user".
	Entries map[string]int `json:"entries"`
	// Reverted names the later edits that the recovery undoes.
	Reverted []string `json:"reverted"`
}

func recoverMount(rq *request.Context) (*wire.Response, error) {
	from, to, err := mountPaths(rq)
	if err != nil {
		return nil, err
	}
	data := &recoveredMount{recovered: recovered{Path: to, Effect: returns}, Entries: map[string]int{}}
	var steps []fsm.Command
	if data.Recovery, err = moment.Read(rq, fsm.RewindForRecovery, func(past fsm.PastView) (err error) {
		if mt, existed := past.MountTable().Get(from); existed {
			steps, err = data.plan(rq, past, mt, past.Identities().GroupsOfMount(mt.Accessor))
		}
		return err
	}); err != nil {
		return nil, err
	} else if len(steps) == 0 {
		return nil, errMissing("mount "+from, &data.Recovery)
	}
	data.Path = rq.State.Namespaces.Show(data.Path)
	moment.Show(rq, data.Reverted)
	for ; len(steps) > 1 && !data.DryRun; steps = steps[1:] {
		if _, err := rq.ProposeFirstStep(steps[0]); err != nil {
			return nil, err // the mount is still disabled, and a repeat continues its stage
		}
	}
	return moment.Finish(rq, data, steps[0])
}

// plan returns the steps for a mount of the moment, which had these groups.
func (data *recoveredMount) plan(
	rq *request.Context, past fsm.PastView, mt mount.Mount, groups []*identity.Group,
) ([]fsm.Command, error) {
	err := checkDisabled(rq, &mt, data.Path)
	if err != nil {
		return nil, err
	}
	rq.Warn("the tokens and leases of %s stay revoked", mt.Path)
	revival := "the users, roles and secret IDs of " + mt.Path + " can log in again"
	mt.Path = data.Path
	p := past.PlanMount(mt)
	if p.Replaced {
		revival = "another login method has had this path, and what was done to its users (offboardings, groups, MFA) " +
			"does not apply to the recovered one: " + revival
	}
	if mt.Auth() {
		err = confirm(rq, "revive_credentials", revival)
	}
	if err := cmp.Or(err, completeGroupAliases(rq, p, groups)); err != nil {
		return nil, err
	}
	if p.Refusal != "" {
		return nil, fsm.Errorf(fsm.Conflict, "%s", p.Refusal)
	}
	data.describe(rq, p)
	steps := p.Steps(rq.CommandCaller())
	if len(steps) == 0 {
		return nil, apierror.BadRequest("the mount has more than the %d KiB that one step carries, and nothing was done: "+
			"a recovery in several steps needs cluster version %d, so upgrade all nodes", fsm.MaxRecoveredBytes>>10, fsm.UndoVersion)
	}
	return steps, nil
}

func (data *recoveredMount) describe(rq *request.Context, p *fsm.MountPlan) {
	data.Type, data.Accessor, data.Reverted = p.Mount.Type, p.Mount.Accessor, append([]string{}, p.Reverted...)
	data.Secrets, data.Certificates, data.GroupAliases = p.Secrets.Usage().Secrets, len(p.Certificates), len(p.GroupAliases)
	for key := range p.Entries.All {
		segment, _, _ := strings.Cut(strings.TrimPrefix(key, storage.KeptPrefix), "/")
		data.Entries[segment]++
	}
	if len(p.Reverted) > 0 {
		rq.Warn("the recovery reverts later %s, which may have taken access away: to keep them, "+
			"undo the request that disabled the mount, or take the moment just before it", summary("edits of", p.Reverted))
	}
	if len(p.SkippedQuotas) > 0 {
		rq.Warn("the mount returns without its %s: write its limits again", summary("quotas", p.SkippedQuotas))
	}
}

// summary returns a text with the first few names.
func summary(kind string, names []string) string {
	return fsm.RestoreChange{Kind: kind, Count: len(names), Names: names}.Summary()
}

// completeGroupAliases gives the aliases of c their keys, and drops those whose group is deleted or
// has another alias by now. The operator must confirm each group that is then left out.
func completeGroupAliases(rq *request.Context, c *fsm.MountPlan, atMoment []*identity.Group) error {
	skipped := map[identity.ID]string{}
	for _, g := range atMoment {
		skipped[g.ID] = g.Name
	}
	rq.Cluster().View(func(v fsm.ClusterView) {
		c.GroupAliases = slices.DeleteFunc(c.GroupAliases, func(a identity.GroupAliasChange) bool {
			g := v.Identities().Group(a.Group)
			if v.Identities().CanReturn(&a) {
				delete(skipped, g.ID)
				return false
			} else if g != nil {
				skipped[g.ID] = g.Name
			}
			return true
		})
	})
	random := tokencrypto.Random{Source: rq.Node.Rand}
	for i := range c.GroupAliases {
		random.Fill(c.GroupAliases[i].Key[:])
	}
	if random.Err != nil || len(skipped) == 0 {
		return random.Err
	}
	return confirm(rq, "skip_groups", "logins at this mount escape the deny rules and the MFA of the groups that "+
		"were deleted, unlinked or linked elsewhere since ("+summary("group", slices.Sorted(maps.Values(skipped)))+")")
}

// mountPaths returns the keys of the former and the new path of the mount.
func mountPaths(rq *request.Context) (from, to string, err error) {
	from = strings.Trim(rq.Fields.Text("path"), "/")
	to = cmp.Or(strings.Trim(rq.Fields.Text("to"), "/"), from)
	if from == "" {
		return "", "", apierror.BadRequest("path is missing: name a mount such as secret/ or auth/userpass/")
	}
	if err := request.CheckPathField("to", to); err != nil {
		return "", "", err
	}
	home, from, err := moment.Locate(rq, from)
	if err != nil {
		return "", "", err
	}
	if to, err = moment.LocateDestination(rq, home, to); err != nil {
		return "", "", err
	}
	if strings.HasPrefix(to, "auth/") != strings.HasPrefix(from, "auth/") {
		return "", "", apierror.BadRequest("to: only the path of a login method starts with auth/")
	}
	return home.Key(from + "/"), home.Key(to + "/"), nil
}

// checkDisabled refuses a mount that is still enabled, and a new path that is taken.
func checkDisabled(rq *request.Context, mt *mount.Mount, to string) (err error) {
	var enabled []mount.Mount
	rq.Cluster().View(func(v fsm.ClusterView) { enabled = v.MountTable().All() })
	for _, other := range enabled {
		if other.UUID == mt.UUID {
			return fsm.Errorf(fsm.Conflict, "that mount is enabled at %s: recover its secrets or roles instead",
				other.Path)
		} else if mount.Conflict(other.Path, to) {
			err = fsm.Errorf(fsm.Conflict, "another mount is at %s: name a free path with to", other.Path)
		}
	}
	return err
}
