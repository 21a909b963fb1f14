package recoveryapi

import (
	"bytes"
	"reflect"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/moment"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// roleRecovery is a request for one role of an enabled mount.
type roleRecovery struct {
	rq     *request.Context
	mount  mount.Mount
	object storage.Object
	name   string
	data   recovered
}

func recoverRole(rq *request.Context) (*wire.Response, error) {
	r, err := findRole(rq)
	if err != nil {
		return nil, err
	}
	compare := r.compareEntries
	if r.ofTokenStore() {
		compare = r.compareTokenRole
	}
	var c fsm.Command
	if r.data.Recovery, err = moment.Read(rq, fsm.RewindExactly, func(past fsm.PastView) (err error) {
		c, err = compare(past)
		return err
	}); err != nil {
		return nil, err
	} else if c == nil {
		return nil, errMissing("role "+r.data.Path+" in this mount", &r.data.Recovery)
	}
	if r.data.Effect == unchanged {
		return moment.Finish(rq, &r.data, nil)
	}
	if err := r.data.confirmOverwrite(rq); err != nil {
		return nil, err
	}
	if r.mount.Auth() && !r.ofTokenStore() {
		if err := confirm(rq, "revive_credentials", "everybody who could log in with "+r.data.Path+
			" at that moment can do that again, also if its role ID or its limits were changed later, "+
			"unless it takes a secret ID that was deleted"); err != nil {
			return nil, err
		}
	}
	return moment.Finish(rq, &r.data, c)
}

func (r *roleRecovery) ofTokenStore() bool {
	return namespace.NameOf(r.mount.Path) == request.TokenMount
}

// findRole resolves the field "path".
func findRole(rq *request.Context) (*roleRecovery, error) {
	r, path := &roleRecovery{rq: rq}, strings.TrimPrefix(rq.Fields.Text("path"), "/")
	home, rest, err := moment.Locate(rq, path)
	if err != nil {
		return nil, err
	}
	key := home.Key(rest)
	rq.Cluster().View(func(v fsm.ClusterView) { r.mount, _ = v.MountTable().Containing(key) })
	var objects []storage.Object
	if r.ofTokenStore() {
		objects = []storage.Object{{RolePath: "roles/"}}
	} else if t := rq.Node.Engines.Of(&r.mount); t != nil && t.MountType.Layout != nil {
		objects = t.MountType.Layout.Objects
	}
	for _, o := range objects {
		name, inFolder := strings.CutPrefix(key, r.mount.Path+o.RolePath)
		if o.LowerCase {
			name = strings.ToLower(name)
		}
		if o.RolePath != "" && inFolder && name != "" && !strings.Contains(name, "/") {
			r.object, r.name, r.data.Path = o, name, rq.State.Namespaces.Show(r.mount.Path)+o.RolePath+name
			return r, nil
		}
	}
	return nil, apierror.BadRequest("path %.200q: want the path of a role in an enabled mount, "+
		"such as auth/token/roles/ci, auth/approle/role/web or database/roles/reader", path)
}

// compareTokenRole sets the effect, and returns the command, or nil if past lacks the role.
func (r *roleRecovery) compareTokenRole(past fsm.PastView) (fsm.Command, error) {
	key := namespace.Of(r.mount.Path).Key(r.name)
	old, existed := past.Rules().Role(key)
	if !existed {
		return nil, nil
	}
	var present role.Role
	var exists bool
	r.rq.Cluster().View(func(v fsm.ClusterView) { present, exists = v.Rules().Role(key) })
	r.data.Effect = effectOf(exists, reflect.DeepEqual(old, present))
	return &fsm.PutRole{Caller: r.rq.CommandCaller(), Role: old}, nil
}

// compareEntries is compareTokenRole for the role of an engine.
func (r *roleRecovery) compareEntries(past fsm.PastView) (fsm.Command, error) {
	var present storage.Store
	r.rq.Cluster().View(func(v fsm.ClusterView) { present = v.MountTable().Storage(r.mount.UUID) })
	old, key := past.MountTable().Storage(r.mount.UUID), r.object.Prefix+r.name
	if old.Find(key).Version == 0 {
		return nil, nil
	}
	r.data.Effect = effectOf(present.Find(key).Version != 0, bytes.Equal(old.Find(key).Value, present.Find(key).Value))
	c := &fsm.Transact{Caller: r.rq.CommandCaller(), Mount: r.mount.Path, UUID: r.mount.UUID}
	for _, k := range r.indexKeys(present) {
		c.Writes = append(c.Writes, fsm.Write{Kind: fsm.WriteDelete, Key: k})
	}
	for _, k := range append(r.indexKeys(old), key) {
		there := present.Find(k)
		if k != key && there.Version != 0 && string(there.Value) != r.name {
			return nil, fsm.Errorf(fsm.Conflict, "another role has the role ID of %s by now", r.data.Path)
		}
		c.Reads = append(c.Reads, fsm.Read{Key: k, Version: there.Version})
		c.Writes = append(c.Writes, fsm.Write{Kind: fsm.WritePut, Key: k, Value: old.Find(k).Value})
	}
	return c, nil
}

// indexKeys returns the keys of the index entries that lead to the role.
func (r *roleRecovery) indexKeys(s storage.Store) (keys []string) {
	key := r.object.Prefix + r.name
	if index := r.object.IndexOf(key, s.Find(key).Value); string(s.Find(index).Value) == r.name {
		keys = append(keys, index)
	}
	return keys
}
