package httpapi_test

import "testing"

func TestLeaseNamesItsNamespace(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	red := root.child("red").withLeases()
	admin, sibling := red.admin(), root.child("blue").admin()
	for _, revoker := range []tenant{root, admin.at(root)} {
		id := admin.set("ssh/creds/r", obj{"ip": "127.0.0.1"}).Text("lease_id")
		lease := obj{"lease_id": id}
		sibling.post("sys/leases/lookup", lease).Refused(400, "invalid lease")
		sibling.set("sys/leases/revoke/"+id, nil)
		root.holder("revoker", `path "sys/leases/*" { capabilities = ["update"] }`).post("sys/leases/revoke", lease).Want(403)
		revoker.post("sys/leases/lookup", lease).Want(200).Is("data.id", id)
		revoker.set("sys/leases/revoke/"+id, nil)
		admin.post("sys/leases/lookup", lease).Refused(400, "invalid lease")
	}
}

func TestMountLookupFollowsThePathIntoANamespace(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	red := root.child("red").withSecret()
	red.child("dev").withSecret()
	admin := red.admin()
	admin.get("sys/internal/ui/mounts/dev/kv/s").Want(200).Is("data.path", "dev/kv/")
	admin.at(root).get("sys/internal/ui/mounts/red/kv").Want(200).Is("data.path", "red/kv/")
	root.child("blue").admin().at(root).get("sys/internal/ui/mounts/red/kv/s").Want(403)
}

func TestCapabilitiesOfATokenInAnotherNamespace(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	red := root.child("red")
	reader, dev := red.holder("app", `path "*" { capabilities = ["read"] }`), red.child("dev")
	accessor := reader.get("auth/token/lookup-self").Text("data.accessor")
	for path, want := range map[string]string{"red/kv/s": "read", "red/dev/kv/s": "read", "kv/s": "deny"} {
		root.set("sys/capabilities", obj{"token": reader.token, "path": path}).Is("data.capabilities", []any{want})
		root.set("sys/capabilities-accessor", obj{"accessor": accessor, "path": path}).Is("data.capabilities", []any{want})
	}
	question := obj{"token": reader.token, "path": "kv/s"}
	dev.set("sys/capabilities", question).Is("data.capabilities", []any{"read"})
	for _, stranger := range []tenant{dev.admin(), root.child("blue").admin()} {
		stranger.post("sys/capabilities", question).Refused(400, "invalid token")
	}
}

func TestScanOfNamespacesShowsWhatListsWould(t *testing.T) {
	t.Parallel()
	red := newRootTenant(t).child("red")
	red.child("dev").child("app")
	red.child("prod").child("app")
	lister := red.holder("lister", `path "sys/namespaces/" { capabilities = ["list"] }`)
	lister.call("SCAN", "sys/namespaces", nil).Want(200).Is("data.keys", []any{"dev/", "prod/"})
	red.set("sys/namespaces/api-lock/lock/prod", nil)
	red.call("SCAN", "sys/namespaces", nil).Want(200).Is("data.keys", []any{"dev/", "dev/app/", "prod/"})
}
