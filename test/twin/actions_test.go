package twin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// names are those of the teams, entities, login methods, policies, roles, folders and locks.
var names = []string{"a", "b", "c"}

var (
	rootHash    = token.Hash{0xff}
	groupID     = entityID("group")
	secretMount = mount.Mount{Path: "kv/", Type: fsm.SecretsMountType, UUID: "kv", Accessor: "kv"}
)

func entityID(name string) identity.ID {
	id, _ := identity.NewID(strings.NewReader(strings.Repeat(name, 32)))
	return id
}

func loginMount(name string) mount.Mount {
	return mount.Mount{Path: "auth/" + name + "/", Type: "userpass", UUID: name, Accessor: name}
}

func as(m *fsm.Machine, h token.Hash) fsm.Caller { return fsm.Caller{Token: h, Epoch: m.Epoch()} }

func transaction(m *fsm.Machine, name string) *fsm.Transact {
	return &fsm.Transact{Caller: as(m, token.Hash{}), Mount: loginMount(name).Path, UUID: name}
}

func (w *twins) setUp() {
	w.now = token.InstantOf(time.Unix(1_800_000_000, 0))
	root := token.Record{Hash: rootHash, Accessor: "root", Type: token.Service, Policies: []string{policy.Root}, Path: "auth/token/root"}
	for _, m := range []*fsm.Machine{w.mistaken, w.twin} {
		must := func(c fsm.Command) { w.check(new(w.apply(m, c)).Err()) }
		must(&fsm.Initialize{ClusterID: "c", Root: root, Policies: []policy.Policy{{Name: policy.Default}}, Mounts: []mount.Mount{secretMount}})
		must(&fsm.SetClusterVersion{Version: fsm.ClusterVersion})
		must(&fsm.PutGroup{Caller: as(m, rootHash), Change: identity.GroupChange{ID: groupID, Create: true, Name: new("staff")}})
		for _, name := range names {
			must(&fsm.EnableMount{Mount: loginMount(name)})
			must(&fsm.PutEntity{Caller: as(m, rootHash), Change: identity.EntityChange{ID: entityID(name), Create: true}})
		}
	}
	w.play(3, building[:1])
}

// subject holds the random choices of one request.
type subject struct {
	now     token.Instant
	old     token.Record // an earlier token, which may be dead
	present token.Hash   // its present key
	key     token.Hash   // its present or its previous key
	fresh   token.Record
	name    string
	filter  string
	flag    bool
}

func (s *subject) String() string {
	return fmt.Sprintf("old=%s fresh=%s name=%s flag=%v (%s)", s.old.Accessor, s.fresh.Accessor, s.name, s.flag, s.filter)
}

func (w *twins) newSubject() *subject {
	s, n := &subject{now: w.now, name: pick(w, names...), flag: w.IntN(2) == 0}, len(w.script)
	s.old.Accessor = "none"
	if from := pick(w, w.tokens, slices.Concat(w.lost, w.orphaned)); len(from) > 0 {
		s.old = pick(w, from...)
	} else if len(w.tokens) > 0 {
		s.old = pick(w, w.tokens...)
	}
	s.present, s.key = s.old.Hash, s.old.Hash
	if r := w.twin.Rotations().Of(s.key); r != nil {
		s.present, s.key = r.Key, pick(w, r.Key, r.Previous)
	}
	s.fresh = token.Record{
		Hash: token.Hash{1, byte(n), byte(n >> 8)}, Accessor: token.Accessor(fmt.Sprint("t", n)), Type: token.Service,
		Path: "auth/token/create/" + s.name, Policies: []string{policy.Default}, Meta: map[string]string{"team": pick(w, names...)},
		TTL: pick(w, 5*time.Minute, time.Hour, time.Hour), Renewable: true, NumUses: pick[uint32](w, 0, 0, 0, 0, 2), Hint: "key_…1234",
	}
	team := fmt.Sprintf("meta.team == %q", s.name)
	s.filter = pick(w, team, team, team+` and group == "staff"`, team+` and last_used > "3m"`, team+` and expires < "10m"`,
		fmt.Sprintf("%s and ancestor == %q", team, s.old.Accessor), fmt.Sprintf("parent == %q", s.old.Accessor))
	_, err := filter.Current.Parse(s.filter)
	w.check(err)
	return s
}

// action builds the command that the proposer of a request would build on the state m.
type action struct {
	name    string
	command func(m *fsm.Machine, s *subject) fsm.Command
}

var createToken = action{"create", func(m *fsm.Machine, s *subject) fsm.Command {
	c := &fsm.CreateToken{Caller: as(m, s.old.Hash), Token: s.fresh}
	if s.name != "a" || s.flag {
		c.Token.Parent, c.Token.Settled = s.old.Hash, true
	}
	if s.flag {
		c.Budgets = []budget.Limits{{Requests: 20}}
	}
	return c
}}

var spending = []action{
	{"use", func(m *fsm.Machine, s *subject) fsm.Command { return &fsm.UseToken{Caller: as(m, s.old.Hash)} }},
	{"write cubbyhole", func(m *fsm.Machine, s *subject) fsm.Command {
		hole, _ := m.CubbyholeStore().Get(s.old.Hash, s.now)
		return &fsm.WriteCubbyhole{Caller: as(m, s.old.Hash), Path: "key", Value: []byte(s.fresh.Accessor), Replaces: hole.Len() > 0}
	}},
}

// building has the actions that end nothing. The first one needs no earlier token.
var building = append([]action{
	{"log in", func(m *fsm.Machine, s *subject) fsm.Command {
		c, rec := transaction(m, s.name), s.fresh
		rec.Path, rec.Login = c.Mount+"login", token.Login{Mount: c.UUID, Entity: entityID(rec.Meta["team"]).String()}
		c.Login = &fsm.Login{Token: rec}
		return c
	}},
	createToken, createToken, createToken, createToken, createToken, createToken, createToken,
	{"renew", func(m *fsm.Machine, s *subject) fsm.Command {
		return &fsm.RenewToken{Target: fsm.Target{Token: s.old.Hash}, Increment: s.fresh.TTL / 4, MaxTTL: time.Hour}
	}},
	{"rotate", func(m *fsm.Machine, s *subject) fsm.Command {
		c := &fsm.RotateToken{Target: s.old.Accessor, Key: s.fresh.Hash, Hint: s.fresh.Hint, OverlapEnd: s.now.Add(s.fresh.TTL)}
		if s.flag {
			c.Caller = as(m, s.old.Hash)
		}
		return c
	}},
	{"lock child", func(m *fsm.Machine, s *subject) fsm.Command {
		return &fsm.LockOwn{Caller: as(m, s.old.Parent), Targets: []token.Accessor{s.old.Accessor}, Name: s.name}
	}},
	{"set members", func(m *fsm.Machine, s *subject) fsm.Command {
		return &fsm.PutGroup{Caller: as(m, rootHash), Change: identity.GroupChange{ID: groupID, Members: &[]identity.ID{entityID(s.name)}}}
	}},
	{"write policy", func(m *fsm.Machine, s *subject) fsm.Command {
		return &fsm.PutPolicy{Policy: policy.Policy{Name: s.name, Text: "# " + string(s.fresh.Accessor)}}
	}},
	{"write role", func(m *fsm.Machine, s *subject) fsm.Command {
		return &fsm.PutRole{Role: role.Role{Name: s.name, AllowedPolicies: []string{string(s.fresh.Accessor)}}}
	}},
	{"write user", func(m *fsm.Machine, s *subject) fsm.Command {
		c := transaction(m, s.name)
		c.Writes = []fsm.Write{{Kind: fsm.WritePut, Key: "user", Value: []byte(s.fresh.Accessor)}}
		return c
	}},
	writeVersion,
	{"write secret", func(m *fsm.Machine, s *subject) fsm.Command {
		return &fsm.WriteSecret{
			Caller: as(m, rootHash), Path: fsm.SecretPath{Mount: "kv/", UUID: "kv", Name: s.name + "/" + string(s.fresh.Accessor)},
			Sealed: make([]byte, 40), First: 1, Bindings: make([]byte, kv.BindingBytes),
		}
	}},
}, spending...)

var revokeByFilter = action{"revoke by filter", func(m *fsm.Machine, s *subject) fsm.Command {
	return &fsm.RevokeByFilter{Filter: s.filter, Dialect: filter.Current}
}}

var mistakes = []action{
	revokeByFilter, revokeByFilter, revokeByFilter,
	{"revoke accessor", func(m *fsm.Machine, s *subject) fsm.Command {
		return &fsm.RevokeToken{Target: fsm.Target{Accessor: s.old.Accessor}}
	}},
	{"revoke prefix", func(m *fsm.Machine, s *subject) fsm.Command { return &fsm.RevokePrefix{Prefix: s.old.Path} }},
	{"offboard", func(m *fsm.Machine, s *subject) fsm.Command {
		return &fsm.Offboard{Entity: entityID(s.name), Disable: s.flag}
	}},
	{"disable login method", func(m *fsm.Machine, s *subject) fsm.Command { return &fsm.DisableMount{Path: loginMount(s.name).Path} }},
	{"delete rule", func(m *fsm.Machine, s *subject) fsm.Command {
		if s.flag {
			return &fsm.DeleteRole{Name: s.name}
		}
		return &fsm.DeletePolicy{Name: s.name}
	}},
	{"erase folder", func(m *fsm.Machine, s *subject) fsm.Command {
		path := fsm.SecretPath{Mount: "kv/", UUID: "kv", Name: s.name + "/"}
		return &fsm.DeleteSecrets{Caller: as(m, rootHash), Path: path, Names: m.Secrets().Table("kv").Summarize(kv.Selection(path.Name)).Names}
	}},
}

var everything = slices.Concat(building, building, spending, mistakes, objectMistakes, []action{
	changeVersions("undelete", kv.Undelete),
	{"expire", func(*fsm.Machine, *subject) fsm.Command { return &fsm.ExpireTokens{Limit: 100} }},
	{"revoke key", func(m *fsm.Machine, s *subject) fsm.Command { return &fsm.RevokeKey{Key: s.key, Leaked: s.flag} }},
	{"revoke self", func(m *fsm.Machine, s *subject) fsm.Command {
		if h, _ := m.Rotations().Resolve(s.present, s.now); m.Tokens().IsAlive(h, s.now) {
			return &fsm.RevokeToken{Target: fsm.Target{Token: h}}
		}
		return &fsm.RecordSelfRevocation{Key: s.present}
	}},
	{"revoke without children", func(m *fsm.Machine, s *subject) fsm.Command {
		return &fsm.RevokeOrphan{Target: fsm.Target{Accessor: s.old.Accessor}}
	}},
	{"revoke own", func(m *fsm.Machine, s *subject) fsm.Command {
		c := &fsm.RevokeOwn{Caller: as(m, s.old.Parent), Targets: []token.Accessor{s.old.Accessor}, Selection: &fsm.OwnSelection{}}
		if s.flag {
			c.Selection.Filter = fmt.Sprintf("accessor == %q", s.old.Accessor)
		} else {
			c.Selection.Target.Accessor = s.old.Accessor
		}
		return c
	}},
	{"lock team", func(m *fsm.Machine, s *subject) fsm.Command {
		return &fsm.PutLock{Lock: fsm.Lock{Name: "lock", Filter: fmt.Sprintf("meta.team == %q", s.name), Dialect: filter.Current, Descendants: s.flag}}
	}},
	{"unlock team", func(*fsm.Machine, *subject) fsm.Command { return &fsm.DeleteLock{Name: "lock"} }},
})
