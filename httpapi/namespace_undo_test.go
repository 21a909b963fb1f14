package httpapi_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// logHistory undoes requests from the log of a test server.
type logHistory struct {
	httpapi.History
	s       *apitest.Server
	layouts storage.Layouts
	replay  *fsm.Machine
	// failAfter, unless it is 0, is the number of proposals after which the next undo breaks off.
	failAfter int
}

func (h *logHistory) SetLayouts(l storage.Layouts) { h.layouts = l }

func (h *logHistory) Undo(_ context.Context, ask fsm.UndoRequest) (fsm.UndoReport, error) {
	h.replay = fsm.New()
	h.replay.SetLayouts(h.layouts)
	u, err := fsm.NewUndo(h.replay, ask, h.s.Store.Leader.UndoneRequests())
	if err != nil {
		return fsm.UndoReport{}, err
	}
	return u.Run(h)
}

func (h *logHistory) CatchUp() error {
	for _, entry := range h.s.Store.Entries()[h.replay.Index():] {
		if _, err := h.replay.Apply(h.replay.Index()+1, entry); err != nil {
			return err
		}
	}
	return nil
}

func (h *logHistory) Propose(c fsm.Command) (fsm.Result, error) {
	if h.failAfter--; h.failAfter == 0 {
		return fsm.Result{}, fsm.Errorf(fsm.Unavailable, "no leader")
	}
	r, err := h.s.Store.Propose(context.Background(), c)
	return r, errors.Join(err, h.s.Store.Leader.Check())
}

func (*logHistory) Pause() error { return nil }

func newUndoingTenant(t *testing.T) (tenant, *logHistory) {
	h := new(logHistory)
	h.s = apitest.NewServer(t, apitest.AllEngines, func(c *httpapi.Config) { c.History = h })
	h.s.RaiseClusterVersion()
	h.s.Apply(&fsm.PutArchive{Config: fsm.ArchiveConfig{
		Location: fsm.ArchiveLocation{PathPrefix: "/archive"}, Retention: time.Hour, BaseInterval: time.Minute,
	}})
	return tenant{s: h.s, token: apitest.RootID}, h
}

// remove deletes an object, and returns the ID of that request.
func (n tenant) remove(route string) string {
	n.s.Helper()
	rs := n.call("DELETE", route, nil)
	if rs.Status >= 300 {
		rs.Want(204)
	}
	return rs.Header.Get("X-Grove-Request-Id")
}

// wantUndo undoes a request after a dry run. Both reports must contain the texts.
func (n tenant) wantUndo(id string, texts ...string) {
	n.s.Helper()
	for _, dryRun := range []bool{true, false} {
		rs := n.post("sys/grove/undo/"+id, obj{"dry_run": dryRun}).Want(200)
		got := fmt.Sprint("returned", rs.At("data.returned"), " back", rs.At("data.already_back"), " away", rs.At("data.stays_away"))
		for _, text := range texts {
			if !strings.Contains(got, text) || strings.Contains(rs.Raw, "/NS") {
				n.s.Fatalf("dry run %v: got %s, want %q and no key", dryRun, rs.Raw, text)
			}
		}
	}
}

// wantListed checks the start of the action of a request in the list, and that it can be undone.
func (n tenant) wantListed(id, action string) {
	n.s.Helper()
	listed := n.get("sys/grove/undo?search=" + id).At("data.requests").([]any)[0].(obj)
	if !strings.HasPrefix(fmt.Sprint(listed["action"]), action) || listed["undo"] != "available" {
		n.s.Errorf("got %v, want an available undo of %q", listed, action)
	}
}

// furnish gives a namespace one object of each kind, and returns a function that reads them all.
func furnish(n tenant) (read func() []string) {
	n.s.Helper()
	bob := namesakeIn(n)
	n.withSecret().set("auth/token/roles/app", obj{"allowed_policies": "app"})
	n.set("sys/mounts/kv2", obj{"type": "kv-v2"})
	n.set("kv2/data/s", obj{"data": obj{"a": "b"}})
	n.set("sys/policies/password/p", obj{"policy": `length = 20
		rule "charset" { charset = "abcdefgh" }`})
	n.set("sys/mounts/pki", obj{"type": "pki"})
	n.set("pki/root/generate/internal", obj{"common_name": "ca", "key_type": "ec"})
	n.set("sys/mounts/transit", obj{"type": "transit"})
	n.set("transit/keys/k", nil)
	secret := n.set("transit/encrypt/k", obj{"plaintext": "aGk="}).Text("data.ciphertext")
	ops, amy := n.get("identity/group/name/ops").Text("data.id"), n.set("identity/entity", obj{"name": "amy"}).Text("data.id")
	external := n.set("identity/group", obj{"name": "external", "type": "external"}).Text("data.id")
	n.set("identity/group-alias", obj{
		"name": "linked", "canonical_id": external, "mount_accessor": n.get("sys/auth/userpass").Text("data.accessor"),
	})
	n.set("identity/group", obj{"name": "all", "policies": "wide", "member_group_ids": []string{ops, external}})
	method := n.set("identity/mfa/method/totp", obj{"method_name": "app", "issuer": "i"}).Text("data.method_id")
	n.set("identity/mfa/method/totp/admin-generate", obj{"method_id": method, "entity_id": amy})
	n.set("identity/mfa/login-enforcement/app", obj{"mfa_method_ids": method, "identity_entity_ids": amy})
	return func() (shown []string) {
		n.s.Helper()
		for _, route := range []string{
			"sys/mounts", "sys/auth", "kv/s", "kv2/data/s", "sys/policies/acl/app", "sys/policies/acl/default",
			"auth/token/roles/app", "auth/userpass/users/bob", "identity/entity/name/bob", "identity/group/name/ops",
			"identity/group/name/all", "identity/group/name/external", "identity/mfa/login-enforcement/app",
			"identity/mfa/method/totp/" + method + "/entities?list=true", "auth/token/accessors?list=true",
			"sys/policies/password/p", "pki/cert/ca", "pki/certs?list=true",
		} {
			shown = append(shown, fmt.Sprint(route, n.get(route).Want(200).At("data")))
		}
		n.post("transit/decrypt/k", obj{"ciphertext": secret}).Is("data.plaintext", "aGk=")
		return append(shown, fmt.Sprint(bob.get("auth/token/lookup-self").Want(200).At("data.identity_policies")))
	}
}

func wantSame(t *testing.T, got, want []string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestUndoReturnsANamespace(t *testing.T) {
	t.Parallel()
	root, history := newUndoingTenant(t)
	red := root.child("red")
	read := furnish(red)
	batch, before := red.holder("b", everything, obj{"type": "batch"}), read()

	first := root.remove("sys/namespaces/red")
	root.wantListed(first, "delete sys/namespaces/red")
	denied := root.holder("oncall", `path "sys/grove/undo/*" { capabilities = ["update", "sudo"] }
		path "sys/namespaces/red" { capabilities = ["deny"] }`)
	denied.post("sys/grove/undo/"+first, nil).Refused(403, "sys/namespaces/red")
	root.wantUndo(first, "kind:namespace names:[red/]", "kind:token", "away[]")
	wantSame(t, read(), before)
	batch.get("auth/token/lookup-self").Want(403)
	root.wantUndo(first, "returned[]", "away[]")

	second := root.remove("sys/namespaces/red")
	root.settle()
	root.wantUndo(first, "returned[]", "Undo that request instead")
	history.failAfter = 8
	root.post("sys/grove/undo/"+second, nil).Want(503)
	red.get("kv/s").Want(423)
	root.post("sys/namespaces/api-lock/unlock/red", nil).Refused(400, "repeat the undo")
	root.wantUndo(second, "kind:namespace names:[red/]", "away[]")
	wantSame(t, read(), before)
}

func TestUndoReturnsThePasswordPolicyOfANamespace(t *testing.T) {
	t.Parallel()
	root, _ := newUndoingTenant(t)
	red := root.child("red")
	dev := red.child("dev")
	dev.set("sys/policies/password/p", obj{"policy": `length = 8
		rule "charset" { charset = "ab" }`})
	id := red.remove("sys/namespaces/dev")
	root.settle()
	root.wantUndo(id, "kind:namespace names:[red/dev/]", "away[]")
	dev.get("sys/policies/password/p/generate").Want(200)
}

func TestUndoOfNestedAndLockedNamespaces(t *testing.T) {
	t.Parallel()
	root, _ := newUndoingTenant(t)
	red := root.child("red")
	dev := red.child("dev").withSecret()
	admin := dev.admin()
	policy := dev.remove("sys/policies/acl/admin")
	red.set("sys/grove/namespace-limits/dev", obj{"mounts": 7})
	root.set("sys/grove/namespace-allowances/red/dev", obj{"addresses": []string{"127.0.0.1:9400"}})
	key := red.set("sys/namespaces/api-lock/lock/dev", nil).Text("data.unlock_key")
	inner, outer := red.remove("sys/namespaces/dev"), root.remove("sys/namespaces/red")

	root.wantUndo(inner, "returned[]", "Its parent was deleted")
	root.wantUndo(policy, "returned[]", "Its namespace was deleted", "red/dev/admin")
	root.wantUndo(outer, "names:[red/]")
	root.wantUndo(inner, "names:[red/dev/]")
	root.wantUndo(policy, "returned[map[count:1 kind:policy names:[red/dev/admin]]]")
	admin.get("kv/s").Want(423)
	red.set("sys/namespaces/api-lock/unlock/dev", obj{"unlock_key": key})
	admin.get("kv/s").Want(200)
	red.get("sys/grove/namespace-limits/dev").Is("data.limits.mounts", 7).Is("data.usage.mounts", 2).Is("data.usage.tokens", 1)
	root.get("sys/grove/namespace-allowances/red/dev").Is("data.addresses", []string{"127.0.0.1:9400"})
}

func TestUndoReturnsTheObjectsOfANamespace(t *testing.T) {
	t.Parallel()
	root, _ := newUndoingTenant(t)
	red, blue := root.child("red"), root.child("blue")
	read := furnish(red)
	furnish(blue)
	before := read()
	bob := "identity/entity/id/" + red.get("identity/entity/name/bob").Text("data.id")
	for _, route := range []string{
		"sys/policies/acl/app", "auth/token/roles/app", "kv/s", "kv2/metadata/s", "auth/userpass/users/bob",
		"sys/policies/password/p", "identity/group/name/ops", bob, "sys/mounts/transit", "sys/auth/userpass",
	} {
		id := red.remove(route)
		root.wantListed(id, "in red/: ")
		blue.call("DELETE", route, nil) // an equal name or a foreign ID keeps nothing away
		root.wantUndo(id, "names:[red/", "away[]")
	}
	wantSame(t, read()[:8], before[:8]) // the times of identities change

	id := red.remove("sys/mounts/kv")
	red.call("DELETE", "kv/s", nil).Want(404)
	root.wantUndo(id, "kind:mount names:[red/kv/]", "would have ended it too")
	red.get("kv/s").Want(404)
}

func TestUndoOfAnOffboardingInANamespace(t *testing.T) {
	t.Parallel()
	root, _ := newUndoingTenant(t)
	red := root.child("red")
	bob := namesakeIn(red)
	rs := red.set("sys/grove/entities/"+red.get("identity/entity/name/bob").Text("data.id")+"/offboard", obj{"disable": true})
	bob.get("auth/token/lookup-self").Want(403)
	root.wantUndo(rs.Header.Get("X-Grove-Request-Id"), "kind:entity names:[red/bob]", "kind:token", "away[]")
	bob.get("auth/token/lookup-self").Want(200)
}
