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
}

func recoverMount(rq *request.Context) (*wire.Response, error) {
	from, to, err := mountPaths(rq)
	if err != nil {
		return nil, err
	}
	data := &recoveredMount{recovered: recovered{Path: to, Effect: returns}, Entries: map[string]int{}}
	var c *fsm.RecoverMount
	var groups []*identity.Group // of the moment
	if data.Recovery, err = moment.Read(rq, fsm.RewindForRecovery, func(rw *fsm.Rewind, past *fsm.Machine) error {
		mt, existed := past.MountTable().Get(from)
		if !existed {
			return nil
		}
		data.Secrets, groups = past.Secrets().Table(mt.UUID).Usage().Secrets, past.Identities().GroupsOfMount(mt.Accessor)
		err := checkDisabled(rq, &mt, to)
		if mt.Path = to; err == nil {
			c, err = recoveryOf(rw, mt)
		}
		return err
	}); err != nil {
		return nil, err
	} else if c == nil {
		return nil, errMissing("mount "+from, &data.Recovery)
	}
	mt := &c.Enable.Mount
	c.Enable.Caller, data.Type, data.Accessor, data.Certificates = rq.CommandCaller(), mt.Type, mt.Accessor,
		len(c.Certificates)
	for _, e := range c.Entries {
		segment, _, _ := strings.Cut(strings.TrimPrefix(e.Key, storage.KeptPrefix), "/")
		data.Entries[segment]++
	}
	rq.Warn("the tokens and leases of %s stay revoked, and its quotas do not return", from)
	if mt.Auth() {
		err = confirm(rq, "revive_credentials", "the users, roles and secret IDs of "+from+" can log in again")
	}
	if err := cmp.Or(err, completeGroupAliases(rq, c, groups)); err != nil {
		return nil, err
	}
	data.GroupAliases = len(c.GroupAliases)
	return moment.Finish(rq, data, c)
}

// completeGroupAliases gives the aliases of c their keys, and drops those whose group is deleted or
// has another alias by now. The operator must confirm each group that is then left out.
func completeGroupAliases(rq *request.Context, c *fsm.RecoverMount, atMoment []*identity.Group) error {
	skipped := map[identity.ID]string{}
	for _, g := range atMoment {
		skipped[g.ID] = g.Name
	}
	rq.Node.Store.View(func(m *fsm.Machine) {
		c.GroupAliases = slices.DeleteFunc(c.GroupAliases, func(a identity.GroupAliasChange) bool {
			g := m.Identities().Group(a.Group)
			if g != nil && g.Alias == nil {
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
	groups := fsm.RestoreChange{Kind: "group", Count: len(skipped), Names: slices.Sorted(maps.Values(skipped))}
	return confirm(rq, "skip_groups", "logins at this mount escape the deny rules and the MFA of the groups that "+
		"were deleted, unlinked or linked elsewhere since ("+groups.Summary()+")")
}

// mountPaths returns the former and the new path of the mount.
func mountPaths(rq *request.Context) (from, to string, err error) {
	from = strings.Trim(rq.Fields.Text("path"), "/")
	to = cmp.Or(strings.Trim(rq.Fields.Text("to"), "/"), from)
	switch {
	case from == "":
		return "", "", apierror.BadRequest("path is missing: name a mount such as secret/ or auth/userpass/")
	case strings.HasPrefix(to, "auth/") != strings.HasPrefix(from, "auth/"):
		return "", "", apierror.BadRequest("to: only the path of a login method starts with auth/")
	}
	return from + "/", to + "/", request.CheckPathField("to", to)
}

// checkDisabled refuses a mount that is still enabled, and a new path that is taken.
func checkDisabled(rq *request.Context, mt *mount.Mount, to string) (err error) {
	for _, other := range rq.Node.Mounts() {
		if other.UUID == mt.UUID {
			return fsm.Errorf(fsm.Conflict, "that mount is enabled at %s: recover its secrets or roles instead",
				other.Path)
		} else if mount.Conflict(other.Path, to) {
			err = fsm.Errorf(fsm.Conflict, "another mount is at %s: name a free path with to", other.Path)
		}
	}
	return err
}

func recoveryOf(rw *fsm.Rewind, mt mount.Mount) (*fsm.RecoverMount, error) {
	c, fits := rw.MountRecovery(mt)
	if fits {
		return c, nil
	}
	advice := "it can return only with a restore of the whole cluster, which loses all later writes: " +
		"see what that changes with `grove operator archive restore -dry-run` and the same moment"
	if mt.Type == fsm.SecretsMountType {
		advice = "enable a new KV mount, and run `grove operator archive recover secrets -to=NEW/ FORMER/`"
	}
	return nil, apierror.BadRequest("the mount has more than the %d KiB that one recovery carries, "+
		"and nothing was done; %s", fsm.MaxRecoveredBytes>>10, advice)
}
