package ui

import (
	"html"
	"maps"
	"net/url"
	"regexp"
	"strings"
	"testing"
)

const transitKeyQuery = "?mount=transit&name=orders"

func TestTransitKeyPages(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("POST", "sys/mounts/transit", obj{"type": "transit"})
	s.api("POST", "sys/mounts/plain", obj{"type": "kv"})
	u := s.signIn(s.Root)
	open := func(verb string) response { return u.get("/ui/lease-engines/transit" + verb + transitKeyQuery) }
	u.get("/ui/secrets").want(200, `href="/ui/lease-engines?mount=transit"`)
	u.submit(u.get("/ui/lease-engines/new?mount=transit&tab=keys"), entries{"name": "orders", "derived": "true"}).
		want(200, "Created key orders", "1 version").wantNo(`id="delete"`)
	u.get("/ui/lease-engines?mount=transit").want(200, "/ui/lease-engines/transit?")
	u.get("/ui/lease-engines/transit?mount=plain&name=orders").want(404)

	s.api("POST", "sys/policies/acl/orders", obj{"policy": `path "transit/encrypt/orders" { capabilities = ["update"] }`})
	limited := s.signIn(s.api("POST", "auth/token/create", obj{"policies": "orders"}).Text("auth", "client_token"))
	limited.get("/ui/secrets").want(200, ">orders<")
	key := limited.get("/ui/lease-engines/transit"+transitKeyQuery).want(200, "not see its versions").wantNo(`id="decrypt"`, `id="rotate"`)
	limited.submit(key, entries{"text": typedSecret}).want(400, "context").wantNo(typedSecret)
	encrypted := limited.submit(key, entries{"text": "<b>" + typedSecret, "context": "acme"}).want(200).wantNo(typedSecret)
	ciphertext := html.UnescapeString(regexp.MustCompile(`data-value="(vault:v1:[^"]+)"`).FindStringSubmatch(encrypted.Body)[1])

	u.submit(open("/rotate"), nil).want(200, "to version 2", "2 versions")
	decrypt := func() response {
		_, fields := open("/rotate").form()
		maps.Copy(fields, url.Values{"ciphertext": {ciphertext}, "context": {"acme"}})
		return u.post("/ui/lease-engines/transit/decrypt"+transitKeyQuery, fields)
	}
	if page := decrypt().want(200, "<b>"+typedSecret); strings.Contains(page.Body, "<b>") {
		t.Error("the plaintext is not escaped")
	}
	u.submit(open("/config"), nil).want(200, "There were no changes")
	u.submit(open("/config"), entries{"auto_rotate_period": "5m"}).want(400, "at least an hour")
	u.submit(open("/config"), entries{"min_decryption_version": "2", "deletion_allowed": "true"}).
		want(200, "Saved", "can be brought back", `id="delete"`)
	decrypt().want(400, "too old")
	u.submit(u.get("/ui/lease-engines/delete"+transitKeyQuery+"&tab=keys"), nil).want(200, "Deleted")
	open("").want(404)
}
