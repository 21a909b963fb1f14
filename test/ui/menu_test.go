package ui

import (
	"html"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

func TestMenuFitsOnALaptop(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	b := s.browse(s.Root)
	b.do(chromedp.EmulateViewport(1280, 680))
	b.open("/ui/backups")
	b.waitFor(`document.querySelector("#menu [aria-current]").checkVisibility()`)
	tooTall := evaluate[[]string](b, `[...document.querySelectorAll("#menu details")].filter((group) => {
		group.open = true;
		const nav = group.closest("nav");
		return nav.scrollHeight > nav.clientHeight || document.getElementById("sign-out").getBoundingClientRect().bottom > innerHeight;
	}).map((group) => group.querySelector("summary").textContent)`)
	if len(tooTall) > 0 {
		t.Errorf("the menu needs more than 680 px with the groups %q", tooTall)
	}
}

func TestSignInStartsAtHome(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.visit()
	if got := u.post("/ui/sign-in", url.Values{"token": {s.Root}}).want(200).Path; got != "/ui/home" {
		t.Errorf("got the start page %s, want /ui/home", got)
	}
	u.get("/ui/").want(200, "token-count")
}

// createShop creates one object of each kind that the search finds, and returns the token among them.
func (s *server) createShop() string {
	s.api("PUT", "sys/policies/acl/shop-reader", obj{"policy": `path "secret/data/shop/public/*" { capabilities = ["read"] }`})
	s.api("POST", "auth/token/roles/shop-keys", obj{})
	s.api("POST", "sys/grove/gateways/shop-front", obj{"preset": "nginx"})
	s.api("POST", "sys/auth/shop-staff", obj{"type": "userpass"})
	s.api("POST", "identity/entity", obj{"name": "shop-owner"})
	s.api("POST", "identity/group", obj{"name": "shop-team"})
	s.api("POST", "secret/data/shop/private/database", obj{"data": obj{"password": "hunter2"}})
	return s.issueToken(obj{"display_name": "shop-worker", "policies": []string{"shop-reader"}})
}

func (u *user) find(text string) response { return u.post("/ui/find", url.Values{"find": {text}}) }

func TestSearchFindsOnlyWhatTheUserMaySee(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	worker := s.createShop()
	restricted := []string{"shop-keys", "shop-front", "shop-staff", "shop-owner", "shop-team", "private", "/ui/policies"}

	admin := s.signIn(s.Root)
	found := admin.find("SHOP").want(200, append(restricted, "shop-worker", "secret/shop/private/database")...).wantNo("hunter2")
	for _, link := range urlAttribute.FindAllStringSubmatch(found.Body[strings.Index(found.Body, "card matches"):], -1) {
		admin.get(html.UnescapeString(link[2])).want(200)
	}
	admin.find("zebra").want(200, "Nothing that you may see")
	admin.find(strings.Repeat("x", 5000)).want(400, "at most 4096 bytes")

	holder := s.signIn(worker)
	holder.find("shop").want(200, "secret/shop/public/", "Token ").wantNo(restricted...)
	holder.find("polic").want(200, "Nothing that you may see")
}

func TestSearchKeepsTokensOutOfAddressesAndAuditRecords(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	worker, file := s.createShop(), filepath.Join(t.TempDir(), "audit.log")
	custom := s.issueToken(obj{"id": "tulip", "policies": []string{"default"}})
	s.api("PUT", "sys/audit/file", obj{"type": "file", "options": obj{"file_path": file}})
	s.signIn(s.Root).find(worker).want(200, "shop-worker")
	for _, u := range []*user{s.signIn(s.Root), s.signIn(worker)} {
		for _, text := range []string{worker, "Bearer " + worker, "secret/" + worker + "/", custom, "secret/" + custom + "/"} {
			if got := u.find(text).want(200).wantNo(worker[4:], custom).Path; got != "/ui/find" {
				t.Errorf("got the address %s, want /ui/find", got)
			}
		}
	}
	records, err := os.ReadFile(file)
	for line := range strings.Lines(string(records)) {
		if strings.Contains(line, worker[4:]) || strings.Contains(line, custom) {
			t.Errorf("an audit record has a token: %s", line)
		}
	}
	if err != nil {
		t.Error(err)
	}
}

func TestSearchByKeyboard(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.createShop()
	s.api("POST", "identity/entity", obj{"name": `shop <img src=x onerror="alert(1)">`})
	b := s.browse(s.Root)
	open := func() {
		evaluate[bool](b, `document.dispatchEvent(new KeyboardEvent("keydown", {key: "k", ctrlKey: true}))`)
	}
	b.open("/ui/home")
	b.audit("home-of-root")
	open()
	b.press("pol" + kb.ArrowDown + "\r")
	b.waitFor(`location.pathname === "/ui/policy-tester"`)

	open()
	b.press("shop")
	b.waitText(`shop <img src=x`)
	b.audit("search-dialog")
	b.press(kb.Escape)
	b.waitFor(`!document.getElementById("find").open && document.querySelector("#find [name=find]").value === ""`)

	open()
	b.press("database")
	b.waitText("1 match.")
	b.press("\r")
	b.waitFor(`location.search === "?path=secret/shop/private/database"`)

	b.open("/ui/find")
	b.fill("main [name=find]", "shop")
	b.follow("main form button")
	b.audit("search-page")
}

func TestOverlappingPagesAreTabsOfOneEntry(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.createShop()
	b := s.browse(s.Root)
	for _, tt := range []struct{ entry, first, second string }{
		{"Tokens", "/ui/tokens?filter=orphan+%3D%3D+false", "/ui/trees?filter=orphan+%3D%3D+false"},
		{"Secrets", "/ui/secrets", "/ui/lease-engines"},
		{"Backups", "/ui/backups", "/ui/archive"},
	} {
		b.open(tt.first)
		for _, want := range []string{tt.second, tt.first} {
			b.follow("#page-tabs a:not([aria-current])")
			got := evaluate[[]string](b, `[location.pathname + location.search,
				...["h1", "#menu [aria-current]"].map((part) => document.querySelector(part).textContent)]`)
			if !slices.Equal(got, []string{want, tt.entry, tt.entry}) {
				t.Errorf("got the address, title and entry %q, want %s below %s", got, want, tt.entry)
			}
			b.audit("tab-" + filepath.Base(evaluate[string](b, "location.pathname")))
		}
	}
	s.signIn(s.Root).find("archive").want(200).wantNo("Nothing that you may see")

	// A tab takes the place of an entry that the user may not see.
	b = s.browse(s.tokenWithPolicy(`path "sys/storage/raft/archive/status" { capabilities = ["read"] }`))
	b.open("/ui/archive")
	b.waitFor(`document.querySelector("#menu [aria-current]").textContent === "Archive" && !document.getElementById("page-tabs")`)
}
