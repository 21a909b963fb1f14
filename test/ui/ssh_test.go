package ui

import (
	"net/url"
	"testing"
)

const sshPublicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHj8rXkO0uJ0m3bq1yKp4Zx7cW2nT5vA9sD6fG8hL1eM"

func TestSSHPages(t *testing.T) {
	t.Parallel()
	const home, query = "/ui/lease-engines/ssh", "?mount=hosts%2Fssh"
	s := startServer(t)
	s.api("POST", "sys/mounts/hosts/ssh", obj{"type": "ssh"})
	admin := s.signIn(s.Root)
	admin.get("/ui/lease-engines"+query).want(200, "No issuer")
	admin.get(home+"/issuer?mount=cubbyhole").want(404, "No SSH engine")

	add := admin.get(home + "/issuer" + query)
	admin.submit(add, entries{"private_key": typedSecret, "public_key": sshPublicKey}).want(400, "private_key").wantNo(typedSecret)
	admin.submit(add, entries{"issuer_name": "first"}).want(200, "The issuer is added", "ssh-ed25519 ").wantNo("Make default", "U+000A")
	admin.submit(add, entries{"issuer_name": "next", "key_type": "ec"}).want(200, "2 issuers", "Make default")
	admin.get(home+"/default"+query+"&issuer=next").want(200, "Replace the default issuer?", "0 in the mount")
	admin.post(home+"/default"+query, url.Values{"issuer": {"next"}}).want(200, "The default issuer is changed")
	admin.submit(admin.get("/ui/lease-engines/delete"+query+"&tab=issuer&name=first").want(200, "private key is lost"), nil).
		want(200, "Deleted", "1 issuer").wantNo("ssh-ed25519 ")

	s.api("POST", "hosts/ssh/roles/web", obj{"key_type": "ca", "allow_user_certificates": true, "allowed_users": "app"})
	holder := s.signIn(s.tokenWithPolicy(`path "hosts/ssh/sign/web" { capabilities = ["update"] }`))
	holder.get("/ui/lease-engines"+query).want(200, "ecdsa-sha2-nistp256 ", "Sign a key").wantNo("Add issuer", "Delete")
	sign := wantInputs(holder.get(home+"/sign"+query), entries{"role": "web"})
	holder.submit(sign, entries{"public_key": "BEGIN PRIVATE KEY " + typedSecret}).want(400, "is a private key").wantNo(typedSecret)
	holder.submit(sign, entries{"public_key": sshPublicKey, "valid_principals": "root"}).want(400, "root is not a valid value")
	holder.submit(sign, entries{"public_key": sshPublicKey, "valid_principals": "app"}).want(200, "ssh-ed25519-cert-v01@openssh.com ")
}
