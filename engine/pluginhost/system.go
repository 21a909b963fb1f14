package pluginhost

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/tokengrove/grove/engine/password"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/namespace"
)

// system implements plugin.System from the local replica, which has at least the state that has admitted the
// running requests.
type system struct {
	of *supervisor
	in namespace.ID // of the mount, whose plugin sees no other
}

func (s system) view(f func(v fsm.ScopeView)) {
	s.of.host.cfg.Cluster.View(func(m *fsm.Machine) { f(m.View().In(s.in)) })
}

func (s system) LeaseTTLs() (defaultTTL, maxTTL time.Duration) {
	p := s.of.placement()
	return s.of.host.cfg.LeaseTTLs(&p.mount)
}

func (s system) Cluster() (name, id string) {
	s.view(func(v fsm.ScopeView) { name, id = v.ClusterIdentity().ClusterName, v.ClusterIdentity().ClusterID })
	return name, id
}

func (s system) Mount() plugin.MountState {
	p := s.of.placement()
	return plugin.MountState{Tainted: p.disabled, Local: bool(p.mount.Local), NoCache: p.mount.Tuning.ForceNoCache}
}

// Entity has the present metadata of each alias, which a later login than the caller's may have written: the call
// names no token.
func (s system) Entity(_ context.Context, id string) (found *plugin.Entity, _ error) {
	s.view(func(v fsm.ScopeView) {
		e, ok := v.Identities().OfToken(id)
		if !ok {
			return
		}
		found = &plugin.Entity{ID: e.ID.String(), Name: e.Name, Metadata: e.Metadata.Map(), Disabled: e.Disabled}
		e.Aliases.All(func(a identity.Alias) bool {
			mt, _ := v.MountTable().ByAccessor(a.Mount)
			found.Aliases = append(found.Aliases, plugin.Alias{
				ID: a.ID.String(), Name: a.Name, MountType: mt.ShownType(), MountAccessor: a.Mount,
				Metadata: a.Metadata.Map(), CustomMetadata: a.AllCustom().Map(), NamespaceID: string(s.in),
			})
			return true
		})
	})
	return found, nil
}

func (s system) Groups(_ context.Context, entityID string) (groups []plugin.Group, _ error) {
	s.view(func(v fsm.ScopeView) {
		if e, ok := v.Identities().OfToken(entityID); ok {
			for _, g := range v.Identities().Groups(&e) {
				groups = append(groups, plugin.Group{
					ID: g.ID.String(), Name: g.Name, Metadata: g.Metadata, NamespaceID: string(s.in),
				})
			}
		}
	})
	return groups, nil
}

func (s system) GeneratePassword(_ context.Context, name string) (string, error) {
	var policies password.Policies
	s.view(func(v fsm.ScopeView) { policies = password.Stored(v) })
	policy, err := policies.Load(name)
	if err != nil {
		return "", err
	} else if policy == nil {
		return "", fmt.Errorf("the password policy %q does not exist: write sys/policies/password/%[1]s", name)
	}
	return policy.Generate(s.of.host.cfg.Rand)
}

// Wrap is refused, because the call names no request. The token would have no origin, and count for nobody.
func (system) Wrap(context.Context, json.RawMessage, time.Duration) (*plugin.Wrapped, error) {
	return nil, errors.New("plugins cannot make wrapping tokens of their own: wrap the response instead")
}
