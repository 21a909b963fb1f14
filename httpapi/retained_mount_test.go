package httpapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/wire"
)

const retainedList = "sys/grove/undo?retained=true"

// encryptWithNewKey enables transit/ with the key orders, and returns a ciphertext of it.
func (n tenant) encryptWithNewKey() string {
	n.s.Helper()
	n.set("sys/mounts/transit", obj{"type": "transit"})
	n.set("transit/keys/orders", nil)
	return n.set("transit/encrypt/orders", obj{"plaintext": "aGk="}).Text("data.ciphertext")
}

func (n tenant) wantDecrypted(mount, ciphertext string) {
	n.s.Helper()
	n.post(mount+"/decrypt/orders", obj{"ciphertext": ciphertext}).Want(200).Is("data.plaintext", "aGk=")
}

// finishReclaiming adds the entries that a leader adds.
func (n tenant) finishReclaiming() {
	n.s.Helper()
	for n.s.Apply(&fsm.Tick{}); n.s.Store.Leader.ReclaimPending(); {
		n.s.Apply(&fsm.Tick{})
	}
	if err := n.s.Store.Leader.Check(); err != nil {
		n.s.Fatal(err)
	}
}

func TestOnlyProtectedMountsAreRetained(t *testing.T) {
	type write struct {
		route string
		body  obj
	}
	key, deletable := write{"m/keys/a", nil}, write{"m/keys/a/config", obj{"deletion_allowed": true}}
	for name, c := range map[string]struct {
		kind     string
		writes   []write
		retained bool
	}{
		"transit key":        {"transit", []write{key}, true},
		"deletable key":      {"transit", []write{key, deletable}, false},
		"one key of two":     {"transit", []write{key, deletable, {"m/keys/b", nil}}, true},
		"empty transit":      {"transit", nil, false},
		"PKI root":           {"pki", []write{{"m/root/generate/internal", obj{"common_name": "ca", "key_type": "ec"}}}, true},
		"key of a request":   {"pki", []write{{"m/intermediate/generate/internal", obj{"common_name": "ca", "key_type": "ec"}}}, true},
		"PKI without issuer": {"pki", []write{{"m/roles/web", nil}}, false},
		"SSH authority":      {"ssh", []write{{"m/config/ca", obj{"key_type": "ed25519"}}}, true},
		"empty SSH":          {"ssh", nil, false},
		"KV":                 {"kv", []write{{"m/a", obj{"k": "v"}}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			root := newRootTenant(t)
			root.set("sys/mounts/m", obj{"type": c.kind})
			for _, w := range c.writes {
				root.set(w.route, w.body)
			}
			rs := root.call("DELETE", "sys/mounts/m", nil).Want(204)
			if !c.retained {
				rs.HasHeader(wire.UndoHeader, "no-archive").HasHeader(wire.RequestIDHeader)
				root.get(retainedList).Is("data.total", 0)
				return
			}
			id := rs.HasHeader(wire.UndoHeader, "available").Header.Get(wire.RequestIDHeader)
			root.finishReclaiming()
			root.wantListed(id, "disable mount m/")
			root.wantUndo(id, "returned[map[count:1 kind:mount names:[m/]]]")
			root.get("sys/mounts/m").Want(200).Is("data.type", c.kind)
			root.get(retainedList).Is("data.total", 0)
			root.wantUndo(id, "returned[] back[map[count:1")
		})
	}
}

func TestRetainedMountLosesItsOneTimePasswords(t *testing.T) {
	root := newRootTenant(t)
	root.set("sys/mounts/ssh", obj{"type": "ssh"})
	root.set("ssh/config/ca", obj{"key_type": "ed25519"})
	root.set("ssh/roles/otp", obj{"key_type": "otp", "default_user": "amy", "cidr_list": "10.0.0.0/8"})
	password := root.set("ssh/creds/otp", obj{"ip": "10.0.0.1"}).Text("data.key")
	id := root.remove("sys/mounts/ssh")
	root.finishReclaiming()
	root.post("sys/grove/undo/"+id, nil).Refused(503, "still being revoked")
	for _, lease := range root.s.RevocationQueue() {
		root.s.Apply(&fsm.FinishRevocation{ID: lease, Turn: 1})
	}
	root.finishReclaiming()
	root.wantUndo(id, "names:[ssh/]")
	root.post("ssh/verify", obj{"otp": password}).Want(400)
}

func TestNothingIsRetainedBeforeTheUpgrade(t *testing.T) {
	root := tenant{s: apitest.NewServer(t, apitest.AllEngines), token: apitest.RootID}
	root.s.Apply(&fsm.SetClusterVersion{Version: fsm.RetentionVersion - 1})
	root.encryptWithNewKey()
	rs := root.call("DELETE", "sys/mounts/transit", nil).HasHeader(wire.UndoHeader, "no-archive")
	root.get(retainedList).Is("data.total", 0)
	rs.HasHeader(wire.RequestIDHeader)
}

func TestRetainedMountReturnsAtAnotherPath(t *testing.T) {
	root := newRootTenant(t)
	first := root.encryptWithNewKey()
	root.set("sys/quotas/rate-limit/q", obj{"path": "transit/", "rate": 1000})
	undo := "sys/grove/undo/" + root.remove("sys/mounts/transit")
	second := root.encryptWithNewKey()
	root.post(undo, nil).Refused(409, "grove undo -to=PATH")
	for _, bad := range []string{"auth/x", "sys/x", "a/../b", "/"} {
		root.post(undo, obj{"to": bad}).Want(400)
	}
	team := root.child("team")
	root.post(undo, obj{"to": team.path + "/x"}).Want(409)
	root.post(undo, obj{"to": "former"}).Want(200)
	root.wantDecrypted("former", first)
	root.wantDecrypted("transit", second)
	root.get("sys/quotas/rate-limit/q").Is("data.path", "former/")
}

func TestRetentionEnds(t *testing.T) {
	root := newRootTenant(t)
	root.encryptWithNewKey()
	erased := "sys/grove/undo/" + root.remove("sys/mounts/transit")
	root.encryptWithNewKey()
	expiring := "sys/grove/undo/" + root.remove("sys/mounts/transit")

	root.call("DELETE", erased, nil).Want(204)
	root.call("DELETE", erased, nil).Refused(404, "nothing of that request is retained")
	root.post(erased, nil).Refused(400, "without an archive")

	root.s.Clock = root.s.Clock.Add(fsm.RetentionTime - time.Minute)
	root.finishReclaiming()
	root.post(expiring, obj{"dry_run": true}).Want(200)
	root.s.Clock = root.s.Clock.Add(2 * time.Minute)
	root.post(expiring, nil).Refused(400, "without an archive")
	root.get(retainedList).Is("data.total", 0)
	if root.finishReclaiming(); root.s.Store.Leader.NextRetentionDeadline() != 0 {
		t.Error("the state still has the expired mount")
	}
}

func TestRightsOfRetainedMounts(t *testing.T) {
	root := newRootTenant(t)
	team := root.child("team")
	team.encryptWithNewKey()
	route := "sys/grove/undo/" + team.remove("sys/mounts/transit")
	const all = `{ capabilities = ["read", "update", "delete", "sudo"] }`
	const mayUndo = `path "sys/grove/undo/*" { capabilities = ["update", "sudo"] }`
	inTeam := team.holder("undo", `path "sys/grove/undo/*" `+all)
	for _, method := range []string{"POST", "DELETE"} {
		root.holder("wide", `path "*" `+all).call(method, route, nil).Want(403)
		if rs := inTeam.call(method, route, nil); rs.Status < 400 {
			t.Errorf("%s in the namespace: got %d, want a refusal", method, rs.Status)
		}
	}
	root.holder("denied", mayUndo+` path "team/transit/*" { capabilities = ["deny"] }`).post(route, nil).Refused(403, "team/transit/")
	onCall := root.holder("on-call", mayUndo)
	onCall.call("DELETE", route, nil).Want(403)
	onCall.post(route, nil).Want(200)
}

func TestRetainedAuthorityKeepsItsCertificates(t *testing.T) {
	root := newRootTenant(t)
	root.set("sys/mounts/pki", obj{"type": "pki"})
	ca := root.set("pki/root/generate/internal", obj{"common_name": "ca", "key_type": "ec", "ttl": "48h"}).Text("data.serial_number")
	issue := func(role obj) string {
		root.set("pki/roles/web", apitest.Merged(obj{"allow_any_name": true, "key_type": "ec", "ttl": "1h"}, role))
		return root.set("pki/issue/web", obj{"common_name": "a.example.com"}).Text("data.serial_number")
	}
	plain, leased := issue(nil), issue(obj{"generate_lease": true})
	id := root.remove("sys/mounts/pki")
	root.finishReclaiming()
	root.get("sys/grove/certificates").Is("data.count", 0)
	root.wantUndo(id, "names:[pki/]")

	for serial, revoked := range map[string]bool{ca: false, plain: false, leased: true} {
		if got := fmt.Sprint(root.get("pki/cert/" + serial).Want(200).At("data.revocation_time")); (got != "0") != revoked {
			t.Errorf("certificate %s: got the revocation time %s, want revoked=%v", serial, got, revoked)
		}
	}
	root.call("LIST", "sys/leases/lookup/pki/", nil).Want(404)
	root.set("pki/revoke", obj{"serial_number": plain})
	root.finishReclaiming()
}

func TestRetainedNamespaceReturnsWithoutItsTokens(t *testing.T) {
	root := newRootTenant(t)
	team := root.child("team")
	dev := team.child("dev")
	ciphertext := dev.encryptWithNewKey()
	dev.set("sys/mounts/kv", obj{"type": "kv-v2"})
	dev.set("kv/data/a", obj{"data": obj{"k": "v"}})
	const reads = `path "kv/*" { capabilities = ["read"] }`
	holders := []tenant{dev.holder("app", reads), dev.holder("app", reads, obj{"type": "batch"})}
	ofDev, ofTeam := team.remove("sys/namespaces/dev"), root.remove("sys/namespaces/team")
	root.child("empty")
	root.call("DELETE", "sys/namespaces/empty", nil).HasHeader(wire.UndoHeader, "no-archive")
	root.finishReclaiming()

	root.wantListed(ofDev, "in team/: delete sys/namespaces/dev")
	root.post("sys/grove/undo/"+ofDev, nil).Refused(409, "undo its deletion first")
	root.wantUndo(ofTeam, "kind:namespace names:[team/]")
	root.wantUndo(ofDev, "kind:namespace names:[team/dev/]", "team/dev/kv/", "team/dev/transit/", "other_content")
	root.finishReclaiming()
	dev.wantDecrypted("transit", ciphertext)
	dev.get("kv/data/a").Want(200).Is("data.data.k", "v")
	dev.get("sys/policies/acl/default").Want(200)
	for _, h := range holders {
		h.get("auth/token/lookup-self").Want(403)
	}
	root.get(retainedList).Is("data.total", 0)
}

// Terraform disables the mounts of a namespace before it deletes the namespace.
func TestNamespaceAroundARetainedMount(t *testing.T) {
	setUp := func(t *testing.T) (root tenant, ciphertext, ofMount, ofTeam string) {
		root = newRootTenant(t)
		team := root.child("team")
		ciphertext = team.encryptWithNewKey()
		ofMount, ofTeam = team.remove("sys/mounts/transit"), root.remove("sys/namespaces/team")
		root.finishReclaiming()
		return root, ciphertext, "sys/grove/undo/" + ofMount, "sys/grove/undo/" + ofTeam
	}
	t.Run("returns under another name", func(t *testing.T) {
		root, ciphertext, ofMount, ofTeam := setUp(t)
		root.child("team")
		root.post(ofMount, nil).Refused(409, "undo its deletion first")
		root.post(ofTeam, nil).Refused(409, "grove undo -to=PATH")
		root.post(ofTeam, obj{"to": "former"}).Want(200)
		root.post(ofMount, nil).Want(200)
		root.wantDecrypted("former/transit", ciphertext)
	})
	t.Run("is erased with it", func(t *testing.T) {
		root, _, _, ofTeam := setUp(t)
		root.call("DELETE", ofTeam, nil).Want(204)
		root.get(retainedList).Is("data.total", 0)
	})
}

func TestRetainedMountsCountForTheirNamespace(t *testing.T) {
	root := newRootTenant(t)
	team := root.child("team")
	root.set(limitsOf+"team", obj{"memory_bytes": 1 << 20})
	team.encryptWithNewKey()
	for i := 0; team.post(fmt.Sprint("transit/keys/k", i), nil).Status == 200; i++ {
		root.s.Clock = root.s.Clock.Add(time.Second) // for the rate limit
	}
	id := team.remove("sys/mounts/transit")
	team.post("sys/mounts/kv", obj{"type": "kv"}) // the room of the mount's row
	team.post("sys/mounts/kv2", obj{"type": "kv"}).Refused(429, "grove undo -erase ID")
	root.call("DELETE", "sys/grove/undo/"+id, nil).Want(204)
	team.set("sys/mounts/kv2", obj{"type": "kv"})
}

func TestFullBudgetNamesRetainedMounts(t *testing.T) {
	root := newRootTenant(t)
	root.s.Apply(&fsm.PutMemoryBudget{Bytes: 1 << 20})
	ciphertext := root.encryptWithNewKey()
	for i := 0; root.post(fmt.Sprint("transit/keys/k", i), nil).Status == 200; i++ {
	}
	id := root.remove("sys/mounts/transit")
	root.post("sys/mounts/kv", obj{"type": "kv"}).Refused(503, "grove undo -erase ID")
	root.wantUndo(id, "names:[transit/]")
	root.wantDecrypted("transit", ciphertext)
	root.call("DELETE", "sys/grove/undo/"+root.remove("sys/mounts/transit"), nil).Want(204)
	root.set("sys/mounts/kv", obj{"type": "kv"})
}

func TestRetainedMountBesideAnArchive(t *testing.T) {
	root, _ := newUndoingTenant(t)
	ciphertext := root.encryptWithNewKey()
	id := root.remove("sys/mounts/transit")
	root.get("sys/grove/undo?search=transit").Is("data.total", 1)
	root.get(retainedList).Is("data.total", 1)
	root.wantUndo(id, "names:[transit/]")
	root.get(retainedList).Is("data.total", 0)

	id = root.remove("sys/mounts/transit")
	root.encryptWithNewKey()
	root.remove("sys/mounts/transit")
	root.wantUndo(id, "returned[]", "grove undo -to=PATH")
	root.post("sys/grove/undo/"+id, obj{"to": "transit"}).Want(200)
	root.wantDecrypted("transit", ciphertext)
}
