package apitest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
)

// fakeLeaseEngine records the resources that it creates and fails on demand.
type fakeLeaseEngine struct {
	Made       []string // names of the created resources
	DuringMake func() error
	OnRenew    func(*engine.Lease) (*engine.Renewal, error)
	Then       engine.Handler
}

func (b *fakeLeaseEngine) Paths() []engine.Path {
	fields := engine.Fields{"ttl": engine.Seconds, "max_ttl": engine.Seconds, "fixed": engine.Boolean}
	return []engine.Path{
		{
			Pattern: "creds/{name}", Fields: fields, Lends: true,
			Ops: map[engine.Operation]engine.Handler{engine.Read: b.creds, engine.Write: b.creds},
		},
		{Pattern: "key", Ops: map[engine.Operation]engine.Handler{engine.Write: b.key, engine.Read: readKey}},
	}
}

func (b *fakeLeaseEngine) creds(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	rq.Storage.Find("key")
	name := rq.Text("name")
	if name == "none" {
		return nil, engine.ErrNotFound
	}
	return &engine.Response{Data: map[string]any{"password": "hidden-" + name}, Secret: &engine.Secret{
		TTL: rq.Seconds("ttl"), MaxTTL: rq.Seconds("max_ttl"), NotRenewable: rq.Boolean("fixed"),
		Internal: map[string]string{"user": name}, Resource: "r",
		Make: func(_ context.Context, until time.Time) error {
			b.Made = append(b.Made, fmt.Sprintf("%s until %s", name, until.UTC().Format(time.TimeOnly)))
			if b.DuringMake == nil {
				return nil
			}
			return b.DuringMake()
		},
	}}, nil
}

// key is a multi-step handler: it stores its intent, makes an external call and stores the result.
func (b *fakeLeaseEngine) key(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	rq.Storage.Put("next", []byte("2"))
	return &engine.Response{Then: func(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
		if b.Then != nil {
			return b.Then(ctx, rq)
		}
		next, _ := rq.Storage.Find("next")
		rq.Storage.Put("key", next)
		rq.Storage.Delete("next")
		return &engine.Response{Data: map[string]any{"key": string(next)}}, nil
	}}, nil
}

func readKey(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	key, _ := rq.Storage.Find("key")
	next, _ := rq.Storage.Find("next")
	return &engine.Response{Data: map[string]any{"key": string(key), "next": string(next)}}, nil
}

func (b *fakeLeaseEngine) Revoke(context.Context, *engine.Request, *engine.Lease) error { return nil }

func (b *fakeLeaseEngine) Renew(_ context.Context, _ *engine.Request, l *engine.Lease) (*engine.Renewal, error) {
	if b.OnRenew != nil {
		return b.OnRenew(l)
	}
	return &engine.Renewal{}, nil
}

// NewLeaseServer is a server with the engine mounted at bank/.
func NewLeaseServer(t *testing.T, change ...func(*httpapi.Config)) (*Server, *fakeLeaseEngine) {
	t.Helper()
	t.Parallel()
	b := &fakeLeaseEngine{}
	s := NewServer(t, append(change, func(c *httpapi.Config) {
		c.Engines.Secrets = map[string]engine.LeaseEngine{"bank": b}
	})...)
	s.Post(RootID, "sys/mounts/bank",
		Obj{"type": "bank", "config": Obj{"default_lease_ttl": "1h", "max_lease_ttl": "2h"}}).Want(204)
	return s, b
}

// RevocationQueue returns the leases that await revocation.
func (s *Server) RevocationQueue() (ids []string) {
	s.Store.View(func(m *fsm.Machine) {
		for _, r := range m.Leases().Revocations("", 1000, token.InstantOf(s.Store.Now()),
			func(*lease.Lease) bool { return true }) {
			ids = append(ids, r.ID)
		}
	})
	return ids
}
