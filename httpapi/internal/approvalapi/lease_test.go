package approvalapi_test

import (
	"context"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/plugintest"
)

// lender is a lease engine that records what it would tell its external system.
type lender struct {
	until     time.Time
	increment time.Duration
}

func (e *lender) Paths() []engine.Path {
	lend := func(context.Context, *engine.Request) (*engine.Response, error) {
		return &engine.Response{Secret: &engine.Secret{TTL: time.Hour, Make: e.tell}}, nil
	}
	return []engine.Path{{Pattern: "creds", Lends: true, Ops: map[engine.Operation]engine.Handler{engine.Read: lend}}}
}

func (e *lender) tell(_ context.Context, until time.Time) error {
	e.until = until
	return nil
}

func (*lender) Revoke(context.Context, *engine.Request, *engine.Lease) error { return nil }

func (e *lender) Renew(_ context.Context, _ *engine.Request, l *engine.Lease) (*engine.Renewal, error) {
	e.increment = l.Increment
	return &engine.Renewal{Make: e.tell}, nil
}

func TestLeaseNeverPassesTheEndOfACollectedToken(t *testing.T) {
	t.Parallel()
	s, e := newServer(t, ""), new(lender)
	s.Configure(apitest.AllEngines, func(c *httpapi.Config) { c.Engines.Secrets["database"] = e })
	s.set("sys/mounts/db", obj{"type": "database"})
	s.policy("prod", rule("db/creds", "read"))
	token := s.collect(s.amy.token, s.approvedRequest(s.amy.token)).Want(200).Text("auth.client_token")
	end := s.Clock.Add(30 * time.Minute)
	wantEnd := func(step string) {
		t.Helper()
		if !e.until.Equal(end) {
			t.Errorf("%s: the resource lasts until %s, want %s", step, e.until, end)
		}
	}

	s.Clock = s.Clock.Add(10 * time.Minute)
	id := s.Get(token, "db/creds").Want(200).Is("lease_duration", 1200).Text("lease_id")
	wantEnd("creation")
	s.set("sys/leases/lookup", obj{"lease_id": id}).Is("data.ttl", 1200)

	s.Clock = s.Clock.Add(10 * time.Minute)
	for _, renewer := range []string{token, s.amy.token, root} {
		for _, increment := range []string{"24h", "0"} {
			s.Post(renewer, "sys/leases/renew", obj{"lease_id": id, "increment": increment}).Want(200).Is("lease_duration", 600)
			wantEnd("renewal")
			if e.increment != 10*time.Minute {
				t.Errorf("the engine got the increment %s for %s, want 10m", e.increment, increment)
			}
		}
	}

	fixed := s.set("auth/token/create", obj{"policies": "prod", "explicit_max_ttl": "1m", "renewable": false}).Text("auth.client_token")
	id = s.Get(fixed, "db/creds").Want(200).Is("lease_duration", 3600).Text("lease_id")
	s.set("sys/leases/renew", obj{"lease_id": id, "increment": "24h"}).Is("lease_duration", 86400)
}

func TestLeaseOfAPluginNeverPassesTheEndOfACollectedToken(t *testing.T) {
	t.Parallel()
	s, dir := newServer(t, ""), t.TempDir()
	binary := plugintest.Install(t, dir)
	s.Configure(apitest.AllEngines, apitest.HostPlugins(t, dir))
	s.set("sys/plugins/catalog/secret/example", obj{"sha256": binary.SHA256, "command": binary.Command, "args": arr{"secret"}})
	s.set("sys/mounts/p", obj{"type": "example"})
	s.set("p/config", obj{"directory": plugintest.NewOutside(t), "password": plugintest.RootPassword})
	s.policy("prod", rule("p/creds/*", "read"))
	token := s.collect(s.amy.token, s.approvedRequest(s.amy.token)).Want(200).Text("auth.client_token")
	id := s.Get(token, "p/creds/r?ttl=9h").Want(200).Is("lease_duration", 1800).Text("lease_id")
	s.set("sys/leases/lookup", obj{"lease_id": id}).Is("data.ttl", 1800)
	s.set("sys/leases/renew", obj{"lease_id": id, "increment": "24h"}).Is("lease_duration", 1800)
}
