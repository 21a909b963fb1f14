package explorer

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
)

// theftRules complete the rights of a theft's holders, who may even manage incidents.
const theftRules = `
path "auth/approle/role/robot/*" { capabilities = ["update"] }
path "auth/+/role/robot/*"       { capabilities = ["update"] }
path "sys/grove/key-import/*"    { capabilities = ["update", "sudo"] }
path "sys/grove/incidents/*"     { capabilities = ["update", "sudo"] }
path "loan/*"                    { capabilities = ["read"] }
path "plain/*"                   { capabilities = ["read"] }`

// theftAccounts are the accounts whose tokens have these rights.
var theftAccounts = slices.DeleteFunc(slices.Clone(accounts), func(a *account) bool {
	return !slices.Contains(a.policies, "staff")
})

// loot is a secret in one of the two versions of KV.
type loot struct{ name, path string }

var allLoot = func() (all []loot) {
	for i := range 6 {
		all = append(all, loot{fmt.Sprint("secret/loot/", i), fmt.Sprint("secret/data/loot/", i)},
			loot{fmt.Sprint("plain/loot/", i), fmt.Sprint("plain/loot/", i)})
	}
	return all
}()

// theftFixture adds an audit device to the fixture, and logins with the cluster's own credentials.
type theftFixture struct {
	*fixture
	records auditRecords
}

func newTheftFixture(t *testing.T) *theftFixture {
	f := &theftFixture{fixture: newFixture(t)}
	f.audit = audit.New(audit.Config{Stdout: &f.records, Now: func() time.Time { return f.node.now }})
	t.Cleanup(f.audit.Close)
	w := newWorld(f.fixture, tally{}, false)
	rules := object{"policy": policy{grants: staffRights | followEvents | rotateAny | wrapValues}.text() + theftRules}
	setup := []call{
		post("sys/policies/acl/staff", rules),
		post("sys/policies/acl/customer", rules),
		post("auth/approle/role/robot", object{"role_id": "robot", "token_policies": "staff"}),
		post("sys/auth/relay", object{"type": "approle"}),
		post("auth/relay/role/robot", object{"role_id": "robot", "token_policies": "staff"}),
		post("sys/auth/own-cert", object{"type": "cert"}),
		post("auth/own-cert/certs/shop", object{
			"certificate": w.mustAdminister(get("pki/cert/ca")).envelope().Data.Certificate, "token_policies": "staff",
		}),
		post("sys/mounts/loan", object{"type": "loan"}),
		post("sys/mounts/plain", object{"type": "kv"}),
		post("sys/audit/records", object{"type": "file", "options": object{"file_path": "stdout", "write_timeout": "30s"}}),
	}
	for _, l := range allLoot {
		setup = append(setup, post(l.path, secretBody))
	}
	for _, c := range setup {
		if w.mustAdminister(c); w.finding != nil {
			t.Fatal(w.finding.detail)
		}
	}
	var err error
	if f.state, err = stateOf(f.node.machine); err != nil {
		t.Fatal(err)
	}
	return f
}

// auditRecords collects the output of an audit device.
type auditRecords struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (r *auditRecords) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.text.Write(b)
}

// content is valid until the next request.
func (r *auditRecords) content() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.text.Bytes()
}

func (r *auditRecords) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.text.Reset()
}

// loanEngine issues leases that stand for nothing.
type loanEngine struct{}

func (loanEngine) Paths() []engine.Path {
	lend := func(context.Context, *engine.Request) (*engine.Response, error) {
		return &engine.Response{Data: object{"user": "a"}, Secret: &engine.Secret{Internal: "a"}}, nil
	}
	return []engine.Path{{Pattern: "creds", Lends: true, Ops: map[engine.Operation]engine.Handler{engine.Read: lend}}}
}

func (loanEngine) Revoke(context.Context, *engine.Request, *engine.Lease) error { return nil }

func (loanEngine) Renew(context.Context, *engine.Request, *engine.Lease) (*engine.Renewal, error) {
	return &engine.Renewal{}, nil
}
