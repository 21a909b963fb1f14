package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

var (
	mountPaths = []string{"auth/ci/", "auth/cix/", "auth/k8s/", "auth/ci/sub/", "auth/", hookMount}
	storedKeys = []string{"a", "a/b", "a/c/d", "b", "bad//key"}
)

// lockoutRule is the user lockout rule of all simulated mounts.
var lockoutRule = lockout.Rule{Threshold: 2, Duration: 20 * time.Second, Reset: 10 * time.Second}

// mountCommand makes a command about mounts, their storage, or logins.
func (g *generator) mountCommand() fsm.Command {
	path := mountPaths[g.r.IntN(len(mountPaths))]
	uuid := g.m.mounts.uuid[path]
	if g.r.IntN(20) == 0 {
		uuid = "other"
	}
	switch g.r.IntN(16) {
	case 0, 1:
		g.serial++
		mt := newMount(path, fmt.Sprintf("u%d", g.serial))
		return &fsm.EnableMount{Caller: g.caller(), Mount: mt}
	case 2:
		return &fsm.TuneMount{Caller: g.caller(), Mount: newMount(path, uuid)}
	case 3:
		return &fsm.DisableMount{Caller: g.caller(), Path: path}
	case 4:
		return &fsm.MoveMount{Caller: g.caller(), From: path, To: mountPaths[g.r.IntN(len(mountPaths))]}
	case 5, 6, 7:
		return &fsm.RecordLoginFailure{Mount: path, UUID: uuid, Alias: []string{"amy", "bob"}[g.r.IntN(2)]}
	case 8:
		return &fsm.UnlockUser{Caller: g.caller(), UUID: uuid, Alias: "amy"}
	}
	return g.transact(path, uuid)
}

func newMount(path, uuid string) mount.Mount {
	return mount.Mount{
		Path: path, Type: "userpass", UUID: uuid, Accessor: "auth_" + uuid,
		Tuning: mount.Tuning{Lockout: mount.Lockout{
			Threshold: lockoutRule.Threshold, Duration: lockoutRule.Duration, Reset: lockoutRule.Reset,
		}},
	}
}

// transact makes a transaction with random reads, writes and login. Some reads are outdated.
func (g *generator) transact(path, uuid string) fsm.Command {
	c := &fsm.Transact{Caller: fsm.Caller{Epoch: g.m.config.epoch}, Mount: path, UUID: uuid}
	if g.r.IntN(3) == 0 {
		c.Caller = g.caller()
	}
	g.addReads(c)
	for range g.r.IntN(3) {
		kind := []fsm.WriteKind{fsm.WritePut, fsm.WritePut, fsm.WriteDelete, fsm.WriteDeletePrefix}[g.r.IntN(4)]
		w := fsm.Write{Kind: kind, Key: storedKeys[g.r.IntN(len(storedKeys))]}
		if kind == fsm.WritePut {
			w.Value = []byte(fmt.Sprint(g.r.IntN(1000)))
		}
		c.Writes = append(c.Writes, w)
	}
	if g.r.IntN(2) == 0 {
		g.count++
		c.Login = &fsm.Login{Alias: []string{"amy", "bob", ""}[g.r.IntN(3)], Token: token.Record{
			Hash: hashOf(g.count), Accessor: accessorOf(g.count), Type: token.Service, Path: path + "login",
			TTL: g.seconds(1, 60), Renewable: true,
			Policies: []string{"default"},
			Login:    token.Login{Mount: uuid, Entity: oneOf(g, derivedIDs).String(), Data: "d"},
		}}
	}
	return c
}

// addReads adds random reads and a listing to a transaction.
func (g *generator) addReads(c *fsm.Transact) {
	stored := g.m.mounts.storage[c.UUID]
	for range g.r.IntN(3) {
		key := storedKeys[g.r.IntN(len(storedKeys))]
		version := stored[key].version
		if g.r.IntN(12) == 0 {
			version++
		}
		c.Reads = append(c.Reads, fsm.Read{Key: key, Version: version})
	}
	if g.r.IntN(4) == 0 {
		names := listBelow(stored, "a/")
		if g.r.IntN(8) == 0 {
			names = append(names, "zz")
		}
		c.Listed = []fsm.Listing{{Prefix: "a/", Sum: storage.SumNames(names)}}
	}
}

// mountModel models mounts, their storage and their failed logins.
type mountModel struct {
	uuid    map[string]string // by path
	storage map[string]map[string]entry
	failed  map[lockout.User]lockout.Failures
	index   uint64 // the index of the current log entry
}

type entry struct {
	value   string
	version uint64
}

func newMountModel() mountModel {
	return mountModel{
		uuid: map[string]string{}, storage: map[string]map[string]entry{}, failed: map[lockout.User]lockout.Failures{},
	}
}

func listBelow(all map[string]entry, prefix string) []string {
	var names []string
	for key := range all {
		if rest, ok := strings.CutPrefix(key, prefix); ok {
			name, _, deeper := strings.Cut(rest, "/")
			if deeper {
				name += "/"
			}
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// readsCurrent reports whether the mount and all reads of a transaction are unchanged.
func (m *model) readsCurrent(c *fsm.Transact) bool {
	if m.mounts.uuid[c.Mount] != c.UUID || c.UUID == "" || m.config.changed["mount "+c.Mount] > c.Caller.Epoch {
		return false
	}
	if strings.HasPrefix(c.Mount, "auth/") && m.config.changed[enforcementsChanged] > c.Caller.Epoch {
		return false
	}
	all := m.mounts.storage[c.UUID]
	for _, r := range c.Reads {
		if all[r.Key].version != r.Version {
			return false
		}
	}
	for _, l := range c.Listed {
		if storage.SumNames(listBelow(all, l.Prefix)) != l.Sum {
			return false
		}
	}
	return true
}

func (m *mountModel) pathAvailable(path, except string) bool {
	if path == "auth/" {
		return false
	}
	for other := range m.uuid {
		if other != except && (strings.HasPrefix(other, path) || strings.HasPrefix(path, other)) {
			return false
		}
	}
	return true
}

func (m *mountModel) remove(path string) {
	uuid := m.uuid[path]
	delete(m.uuid, path)
	delete(m.storage, uuid)
	for u := range m.failed {
		if u.Mount == uuid {
			delete(m.failed, u)
		}
	}
}

// applyMount applies a command that changes the mount table.
func (m *model) applyMount(c fsm.Command) fsm.Code {
	switch c := c.(type) {
	case *fsm.EnableMount:
		if !m.mounts.pathAvailable(c.Mount.Path, "") {
			return fsm.Invalid
		}
		m.mounts.uuid[c.Mount.Path] = c.Mount.UUID
		m.config.markChanged("mount " + c.Mount.Path)
	case *fsm.TuneMount:
		if uuid, ok := m.mounts.uuid[c.Mount.Path]; !ok || uuid != c.Mount.UUID {
			return fsm.NotFound
		}
		m.config.markChanged("mount " + c.Mount.Path)
	case *fsm.DisableMount:
		if uuid, ok := m.mounts.uuid[c.Path]; ok {
			m.leases.revokeBelow(c.Path, false)
			m.mounts.remove(c.Path)
			m.rates.moveMount(c.Path, "")
			m.quotas.moveMount(c.Path, "")
			m.revokeTokensBelow(c.Path)
			m.config.markChanged("mount " + c.Path)
			m.identities.deleteGroupAliases(func(g *modelGroup) bool { return g.aliasMount == "auth_"+uuid })
			m.identities.noteChanges(m.config.epoch)
		}
	case *fsm.MoveMount:
		uuid, ok := m.mounts.uuid[c.From]
		if !ok || !m.mounts.pathAvailable(c.To, c.From) ||
			strings.HasPrefix(c.From, "auth/") != strings.HasPrefix(c.To, "auth/") {
			return fsm.Invalid
		}
		m.leases.revokeBelow(c.From, false)
		delete(m.mounts.uuid, c.From)
		m.mounts.uuid[c.To] = uuid
		m.rates.moveMount(c.From, c.To)
		m.quotas.moveMount(c.From, c.To)
		m.revokeTokensBelow(c.From)
		m.config.markChanged("mount " + c.From)
		m.config.markChanged("mount " + c.To)
	}
	return 0
}

// applyLockout applies a command that records or clears failed logins.
func (m *mountModel) applyLockout(c fsm.Command, at token.Instant) fsm.Code {
	switch c := c.(type) {
	case *fsm.RecordLoginFailure:
		if m.uuid[c.Mount] == c.UUID && c.UUID != "" &&
			!m.recordFailure(lockout.User{Mount: c.UUID, Alias: c.Alias}, at) {
			return fsm.Forbidden
		}
	case *fsm.UnlockUser:
		delete(m.failed, lockout.User{Mount: c.UUID, Alias: c.Alias})
	}
	return 0
}

func (m *mountModel) isLocked(u lockout.User, at token.Instant) bool {
	f := m.failed[u]
	return f.Count >= lockoutRule.Threshold && at.Sub(f.Last) < lockoutRule.Duration
}

func (m *mountModel) recordFailure(u lockout.User, at token.Instant) bool {
	f := m.failed[u]
	if m.isLocked(u, at) {
		return false
	}
	if f.Count >= lockoutRule.Threshold || (f.Count > 0 && at.Sub(f.Last) >= lockoutRule.Reset) {
		f.Count = 0
	}
	m.failed[u] = lockout.Failures{User: u, Count: f.Count + 1, Last: at}
	return true
}

func (m *model) transact(c *fsm.Transact) (fsm.Code, *token.Record) {
	if slices.ContainsFunc(c.Writes, badWrite) {
		return fsm.Invalid, nil
	}
	var rec *token.Record
	if c.Login != nil {
		u := lockout.User{Mount: c.UUID, Alias: c.Login.Alias}
		if c.Login.Alias != "" && m.mounts.isLocked(u, m.at) {
			return fsm.Forbidden, nil
		}
		var code fsm.Code
		if code, rec = m.create(&fsm.CreateToken{Token: c.Login.Token}, nil); code != 0 {
			return code, nil
		}
		delete(m.mounts.failed, u)
	}
	m.mounts.write(c.UUID, c.Writes)
	return 0, rec
}

// write applies the writes of a transaction to the storage of a mount.
func (m *mountModel) write(uuid string, writes []fsm.Write) {
	if m.storage[uuid] == nil {
		m.storage[uuid] = map[string]entry{}
	}
	stored := m.storage[uuid]
	for _, w := range writes {
		switch w.Kind {
		case fsm.WritePut:
			stored[w.Key] = entry{string(w.Value), m.index}
		case fsm.WriteDelete:
			delete(stored, w.Key)
		default:
			maps.DeleteFunc(stored, func(key string, _ entry) bool { return strings.HasPrefix(key, w.Key) })
		}
	}
}

// compare checks the machine's mounts, storage and failed logins against the model.
func (m *mountModel) compare(machine *fsm.Machine) error {
	mounts := machine.MountTable().All()
	if len(mounts) != len(m.uuid) {
		return fmt.Errorf("%d mounts, want %d", len(mounts), len(m.uuid))
	}
	for _, mt := range mounts {
		if m.uuid[mt.Path] != mt.UUID {
			return fmt.Errorf("mount %s is %s, want %s", mt.Path, mt.UUID, m.uuid[mt.Path])
		}
		s, want := machine.MountTable().Storage(mt.UUID), m.storage[mt.UUID]
		if s.Len() != len(want) {
			return fmt.Errorf("mount %s keeps %d entries, want %d", mt.Path, s.Len(), len(want))
		}
		for k, v := range want {
			if e := s.Find(k); string(e.Value) != v.value || e.Version != v.version {
				return fmt.Errorf("mount %s keeps %q of version %d at %q, want %q of version %d",
					mt.Path, e.Value, e.Version, k, v.value, v.version)
			}
		}
	}
	failures := machine.Lockouts().Failures()
	if len(failures) != len(m.failed) {
		return fmt.Errorf("%d users have failures, want %d", len(failures), len(m.failed))
	}
	for _, f := range failures {
		if m.failed[f.User] != f {
			return fmt.Errorf("failures %+v, want %+v", f, m.failed[f.User])
		}
	}
	return nil
}
