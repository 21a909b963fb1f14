package ui

import (
	"net/url"
	"testing"
)

func TestGatewayIsCreatedAndEdited(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	b := s.browse(s.Root)
	b.open("/ui/gateways")
	b.follow("#create")
	b.fill("#name", "shop")
	b.follow("#save")
	b.waitText("set preset")
	b.fill("#preset", "nginx")
	b.follow("#save")
	b.waitText("/v1/sys/grove/authorize/shop")
	b.audit("gateway")
	if got := s.api("GET", "sys/grove/gateways/shop", nil).Body["data"].(obj)["charge"]; got != true {
		t.Errorf("a new gateway: got charge=%v, want true", got)
	}
	b.fill("#preset", "caddy")
	b.click("#charge")
	b.follow("#save")
	data := s.api("GET", "sys/grove/gateways/shop", nil).Body["data"].(obj)
	if data["charge"] != false || data["uri_header"] != "X-Forwarded-Uri" || data["path_prefix"] != "app/shop" {
		t.Errorf("got %v, want a gateway at app/shop that charges no use and has the headers of caddy", data)
	}

	u := s.signIn(s.Root)
	u.get("/ui/gateways").want(200, "caddy", "app/shop/*")
	u.post("/ui/gateways/new", url.Values{"name": {"shop"}, "preset": {"nginx"}}).want(409, "This name is taken")
	u.post("/ui/gateways/delete?name=shop", nil).want(200, "Deleted gateway shop", "No gateways")
}

func TestNoticeIsCreatedAndDeleted(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.signIn(s.Root)
	secret := s.createChild(s.Root, obj{}).id
	form := url.Values{"name": {"prod"}, "before": {"3d"}, "filter": {`parent == "` + secret + `"`}}
	u.post("/ui/notices/new", form).want(400, "contains a token").wantNo(secret)
	form.Set("filter", "prod")
	u.post("/ui/notices/new", form).want(400, "invalid filter")
	form.Set("filter", `"prod" in policies`)
	u.post("/ui/notices/new", form).want(200, "Created notice prod", "no audit device")
	u.get("/ui/notices").want(200, `"prod" in policies`, "3d", "audit only")
	u.get("/ui/notices/edit?name=prod").want(200, `value="3d"`, "0 messages were delivered")
	u.post("/ui/notices/delete?name=prod", nil).want(200, "No notices")
}

func TestOperatorPagesAppearOnlyWithTheirPermission(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	holder := s.signIn(s.tokenWithPolicy(""))
	for page, path := range map[string]string{
		"/ui/gateways": "sys/grove/gateways/", "/ui/notices": "sys/grove/notices/", "/ui/leases": "sys/leases/lookup/",
		"/ui/backups": "sys/storage/raft/snapshot-auto/*",
	} {
		link := `href="` + page + `"`
		holder.get(page).want(403, "Your token needs list and sudo").wantNo(link)
		reader := s.signIn(s.tokenWithPolicy(`path "` + path + `" { capabilities = ["read", "list", "sudo"] }`))
		reader.get(page).want(200, link).wantNo(page+"/new", `id="download"`, "Clean-up")
	}
}
