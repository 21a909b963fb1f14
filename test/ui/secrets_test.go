package ui

import (
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/tokengrove/grove/test/grovetest"
)

const databaseURL = "/ui/secrets?path=secret/shop/database"

func TestSecretsInBrowser(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("POST", "secret/data/shop/hostile", obj{"data": obj{hostileText: hostileText}})
	b := s.browse(s.Root)
	b.open("/ui/secrets")
	b.audit("secret-mounts")
	b.follow("tbody a")
	b.follow("#names a")
	b.audit("secret-folder")

	const certificate = "\n-----BEGIN-----\n<b>two</b>\n"
	b.follow("#create")
	b.fill("#name", "database")
	b.fill("[name=key]", "certificate")
	b.fill("[name=value]", certificate)
	b.follow("#add")
	b.fill(".secret-row:last-child [name=key]", "id")
	b.fill(".secret-row:last-child [name=value]", "9007199254740993")
	b.fill(".secret-row:last-child [name=type]", "json")
	b.audit("secret-editor")
	b.follow("#save")
	b.waitText("Saved secret/shop/database")
	if evaluate[bool](b, `document.documentElement.outerHTML.includes("BEGIN")`) {
		t.Error("the page has a value that the user has not asked for")
	}
	evaluate[bool](b, `navigator.clipboard.writeText = async (text) => { window.copied = text }; true`)
	b.click("[data-do=copy]")
	b.waitFor(`window.copied === ` + jsLiteral(certificate))
	b.click("#show-all")
	b.waitText("9007199254740993")
	b.click("#show-all")
	b.waitGone("9007199254740993")

	// Another writer comes between opening the editor and saving.
	b.follow("#edit")
	s.api("POST", "secret/data/shop/database", obj{"data": obj{"id": json.Number("9007199254740992"), "user": "shop"}})
	b.follow("#as-json")
	b.follow("#save")
	b.waitText("changed or deleted while you edited")
	b.follow("#save")
	stored := s.api("GET", "secret/data/shop/database?version=3", nil)
	if stored.Text("data", "data", "certificate") != certificate || !strings.Contains(stored.Raw, `"id":9007199254740993`) {
		t.Errorf("the editor has changed values: %s", stored.Raw)
	}
	b.follow("#compare")
	b.waitText("3 keys differ")
	b.click("#show-all")
	b.waitText("9007199254740992")
	b.waitText("shop")
	b.audit("secret-comparison")

	b.open(databaseURL)
	b.follow("#delete")
	b.follow("#proceed")
	b.waitText("It can be undeleted")
	b.waitFor(`document.getElementById("delete").innerText.includes("Destroy…")`)
	b.follow("#undelete")
	b.follow("#proceed")
	b.follow("#version-1 .remove")
	b.audit("secret-deletion")
	b.follow("#destroy")
	b.audit("secret-confirmation")
	b.follow("#proceed")
	b.waitText("Destroyed version 1")
	b.follow("#settings")
	b.fill("#custom_metadata", `{"owner": "payments"}`)
	b.audit("secret-settings")
	b.follow("#save")
	b.waitText("payments")
	b.click("[data-do=show]")
	b.waitText("<b>two</b>")
	b.audit("secret")

	b.open("/ui/secrets?path=secret/shop")
	b.follow("#move")
	b.fill("#to", "hvs."+strings.Repeat("x", 24))
	b.follow("#preview-move")
	b.waitText("The destination contains a token")
	b.open("/ui/secrets?path=secret/shop")
	b.follow("#move")
	b.fill("#to", "secret/retail")
	b.follow("#preview-move")
	b.waitText("Move 2 secrets with 4 versions?")
	b.audit("secret-move")
	b.follow("#proceed")
	b.follow("#names tr:last-child a")
	b.click("#show-all")
	b.waitText("[U+202E]שלום")
	b.audit("secret-hostile")
}

func TestOneButtonLeadsToTheMildestRemoval(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("POST", "secret/data/shop/database", obj{"data": obj{"password": "hunter2"}})
	const (
		read    = `path "secret/data/*" { capabilities = ["read"] }` + "\n"
		destroy = `path "secret/destroy/*" { capabilities = ["update"] }` + "\n"
		erase   = `path "secret/metadata/*" { capabilities = ["read", "delete"] }` + "\n"
	)
	button, further := regexp.MustCompile(`<a id="delete"[^>]*>`), regexp.MustCompile(`<a id="(destroy|erase)"`)
	for _, tc := range []struct {
		rules, title string
		further      int
	}{
		{`path "secret/*" { capabilities = ["read", "update", "delete"] }`, "Delete version 1 of", 2},
		{`path "secret/data/*" { capabilities = ["read", "delete"] }`, "Delete the current version of", 0},
		{read + destroy + erase, "Destroy version 1 of", 1},
		{read + erase, "Erase secret/shop/database?", 0},
	} {
		u := s.signIn(s.tokenWithPolicy(tc.rules))
		secret := u.get(databaseURL)
		for _, verb := range []string{"Delete", "Destroy", "Erase"} {
			if got, want := strings.Contains(secret.Body, verb+"…"), strings.HasPrefix(tc.title, verb); got != want {
				t.Errorf("%s: the page has a button %s: got %t, want %t", tc.title, verb, got, want)
			}
		}
		confirmation := u.get(attribute(button.FindString(secret.Body), "href")).want(200, tc.title)
		if got := further.FindAllString(confirmation.Body, -1); len(got) != tc.further {
			t.Errorf("%s: got the further ways %q, want %d", tc.title, got, tc.further)
		}
	}
}

func TestSecretsWithFewRights(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("POST", "secret/data/shop/database", obj{"data": obj{"password": "hunter2"}})

	reader := s.signIn(s.tokenWithPolicy(`path "secret/data/shop/database" { capabilities = ["read"] }`))
	reader.get("/ui/secrets?path=secret/").want(200, "needs list on secret/metadata", databaseURL).wantNo("Create secret")
	reader.get(databaseURL).want(200, "password", "needs read on secret/metadata/shop/database").wantNo("hunter2", "Edit", "Delete", "Erase")
	if got := reader.get("/ui/secrets/value?path=secret/shop/database&key=password").want(200, "hunter2").Header.Get("Cache-Control"); got != "no-store" {
		t.Errorf("Cache-Control of a value: got %q, want no-store", got)
	}

	auditor := s.signIn(s.tokenWithPolicy(`path "secret/metadata/*" { capabilities = ["read", "list"] }`))
	auditor.get(databaseURL).want(200, "needs read on secret/data/shop/database", "Version 1")
	auditor.get("/ui/secrets/value?path=secret/shop/database&key=password").want(403).wantNo("hunter2")

	writer := s.signIn(s.tokenWithPolicy(`path "secret/data/shop/*" { capabilities = ["create", "update"] }`))
	writer.get("/ui/secrets/edit?path=secret/shop/database").want(200, "Saving replaces all of them").wantNo("hunter2")
	form := url.Values{"name": {"database"}, "key": {"password"}, "value": {"rotated"}, "type": {"text"}}
	writer.post("/ui/secrets/new?path=secret/shop/", form).want(409, "This name is taken")
	writer.post("/ui/secrets/edit?path=secret/shop/database", form).want(200, "Saved")

	stranger := s.signIn(s.tokenWithPolicy(""))
	stranger.get("/ui/secrets").want(200, "There is no KV mount")
	stranger.get(databaseURL).want(403, "no KV mount that your token may use")
}

func TestSecretsOfVersion1(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("POST", "sys/mounts/old", obj{"type": "kv"})
	u := s.signIn(s.Root)
	form := url.Values{"name": {"a b&c"}, "key": {"password"}, "value": {"hunter2"}, "type": {"text"}}
	const query = "?path=old/a+b%26c"
	u.post("/ui/secrets/new?path=old/", form).want(200, "Saved old/a b&c", "1 value").wantNo("hunter2", "Versions")
	u.post("/ui/secrets/new?path=old/", form).want(409, "This name is taken")
	form.Set("base", "the digest of other values")
	u.post("/ui/secrets/edit"+query, form).want(409, "while you edited")
	u.post("/ui/secrets/settings"+query, nil).want(400, "keeps no versions")
	u.post("/ui/secrets/action"+query+"&do=erase", nil).want(200, "This folder is empty")
	u.get("/ui/secrets"+query).want(404, "Nothing exists", "Create secret")

	const enableURL = "/ui/lease-engines/new?type=kv-v2"
	u.get("/ui/secrets").want(200, "old/", enableURL)
	u.get(enableURL).want(200, "kv-v2")
	u.get("/ui/lease-engines?mount=old").want(200, "Disable")
	u.get("/ui/lease-engines/delete?name=old").want(200, "loses all its secrets")
}

func TestFinalSpaceIsPartOfASecretsName(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("POST", "secret/data/db", obj{"data": obj{"real": "a"}})
	s.api("POST", "secret/data/db%20", obj{"data": obj{"stray": "b"}})
	u := s.signIn(s.Root)
	u.post("/ui/secrets/action?path=secret/db+&do=erase", url.Values{"path": {"secret/db "}}).want(200)
	u.get("/ui/secrets?path=secret/db").want(200, "real")
	u.post("/ui/secrets/new?path=secret/", url.Values{"name": {"new "}, "key": {"k"}, "value": {"v"}, "type": {"text"}}).want(400, "ends with a space")
}

func TestFolderOf20000Names(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	names := make(chan int)
	var writers sync.WaitGroup
	for range 64 {
		writers.Go(func() {
			for i := range names {
				path := fmt.Sprintf("secret/data/many/key-%05d", i)
				if r, err := (&grovetest.Node{URL: s.URL}).Call(t.Context(), "POST", path, s.Root, obj{"data": obj{"a": "b"}}); r.Status != 200 {
					t.Errorf("%s: %d %s %v", path, r.Status, r.Raw, err)
				}
			}
		})
	}
	for i := 0; i < 20_000 && !t.Failed(); i++ {
		names <- i
	}
	close(names)
	writers.Wait()

	u := s.signIn(s.Root)
	const folder = "/ui/secrets?path=secret/many/"
	u.get(folder).want(200, "key-00099", "after=key-00099").wantNo("key-00100")
	u.get(folder+"&after=key-19899").want(200, "key-19900", "key-19999").wantNo(`rel="next"`)
	u.get(folder+"&search=Y-1999").want(200, "key-19990", "key-19999").wantNo("key-01999")
	u.get("/ui/secrets/change?path=secret/many/&do=delete").want(200, "Erase 20,000 secrets").wantNo("key-00100")
	u.post("/ui/secrets/change?path=secret/many/&do=delete", url.Values{"expect": {"19999"}}).want(409, "Erase 20,000 secrets")
	u.post("/ui/secrets/change?path=secret/many/&do=delete", url.Values{"expect": {"20000"}}).want(200, "Erased 20,000 secrets")
}
