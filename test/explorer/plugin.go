package explorer

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/engine/pluginhost"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const pluginMount = "external"

// pluginAccount logs in at a plugin. Nothing tells Grove that such a login is a person's.
var pluginAccount = &account{
	method: "radius", mount: "radius", alias: "amy", holder: "amy", policies: []string{"staff", "guarded"},
}

// setUpPlugins registers both plugins, and mounts the secrets engine. The API would ask for their binaries.
func setUpPlugins(s *apitest.Server) {
	for _, ref := range []catalog.Ref{{Type: catalog.Secret, Name: "example"}, {Type: catalog.Auth, Name: pluginAccount.method}} {
		r, err := s.Store.Propose(s.Context(), &fsm.RegisterPlugin{Plugin: catalog.Plugin{Ref: ref, Command: ref.Name}})
		if err = errors.Join(err, r.Err()); err != nil {
			s.Fatal(err)
		}
	}
	write(s, "sys/mounts/"+pluginMount, object{"type": "example"})
}

// pluginAdmits reports whether a request reaches the plugin, even if the client then gets an error. The steps take
// turns between a read, which has an intent, a write, which also asks for existence, and a list, which has neither.
func (w *world) pluginAdmits(token string, a access) bool {
	const path = pluginMount + "/data"
	calls := []call{get(path), post(path, secretBody), {method: "LIST", path: path}}
	before := w.node.pluginRequests
	r := w.send(calls[w.stepNumber/3%len(calls)].as(token).from(a.outside))
	return w.node.pluginRequests > before || r.contains(secretValue)
}

// newPluginHost returns a host that forwards every call to a pluginOwner. Real processes would start again for each
// script and each restore. The host is closed, so it still forwards, but has no background work that changes a script.
func (n *node) newPluginHost(sealer engine.Sealer) *pluginhost.Host {
	host := pluginhost.Start(pluginhost.Config{
		Cluster: pluginOwner{n}, Sealer: sealer, Logger: hclog.NewNullLogger(), Rand: rand.Reader,
		LeaseTTLs: func(*mount.Mount) (_, _ time.Duration) { return systemMaxTTL, systemMaxTTL },
	})
	host.Close()
	return host
}

// claimPluginMounts gives the mounts of plugins an owner, which they lack in a new or restored state.
func (n *node) claimPluginMounts() {
	for _, path := range []string{pluginMount + "/", "auth/" + pluginAccount.mount + "/"} {
		v := n.machine.View()
		mt, exists := v.MountTable().Get(path)
		if owner := v.PluginOwner(mt.UUID); exists && owner.Node == "" {
			r, err := n.Propose(n.t.Context(), &fsm.SetPluginOwner{Mount: mt.UUID, Replaces: owner.Epoch, Node: "owner"})
			n.check(errors.Join(err, r.Err()))
		}
	}
}

// pluginOwner is a cluster in which another node runs the plugins. They refuse nothing, so every refusal is Grove's.
type pluginOwner struct{ *node }

func (pluginOwner) ID() string                         { return "n1" }
func (pluginOwner) PeerIDs() []string                  { return []string{"owner"} }
func (pluginOwner) IsVoter() bool                      { return true }
func (pluginOwner) CheckServing(context.Context) error { return nil }

// CallPluginHost answers for the plugin, ends the intent and releases a drained mount, as an owner does.
func (o pluginOwner) CallPluginHost(ctx context.Context, _ string, message []byte) ([]byte, error) {
	var c pluginhost.Call
	if err := json.Unmarshal(message, &c); err != nil {
		return nil, err
	}
	if drains := c.Epoch != 0; drains {
		_, err := o.Propose(ctx, &fsm.SetPluginOwner{Mount: c.Mount, Replaces: c.Epoch})
		return []byte("{}"), err
	}
	a := pluginhost.Answer{Checked: c.Purpose == pluginhost.CheckExistence, Exists: true}
	if c.Purpose == pluginhost.Handle {
		a.Response = o.respond(&c.Request)
	}
	if c.Intent != "" {
		r, err := o.Propose(ctx, &fsm.EndPluginCall{Mount: c.Mount, ID: c.Intent, Outcome: fsm.CallAnswered})
		if err = errors.Join(err, r.Err()); err != nil {
			return nil, err
		}
		a.Index = r.Index
	}
	return json.Marshal(a)
}

func (o pluginOwner) respond(rq *plugin.Request) *plugin.Response {
	if rq.Unauthenticated || rq.Operation == plugin.Renew {
		return &plugin.Response{Auth: &plugin.Login{
			Lifetime:    plugin.Lifetime{TTL: loginTTL, MaxTTL: loginMaxTTL, Renewable: true},
			DisplayName: pluginAccount.alias, Alias: &plugin.Alias{Name: pluginAccount.alias}, Policies: pluginAccount.policies,
		}}
	}
	o.pluginRequests++
	return &plugin.Response{Data: json.RawMessage(jsonText(object{"keys": []string{secretValue}}))}
}
