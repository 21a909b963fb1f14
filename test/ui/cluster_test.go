package ui

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/poll"
)

// startUninitialized runs a node from a configuration file with additional top-level options.
func startUninitialized(t *testing.T, id, options string) *server {
	t.Helper()
	return startInZone(t, id, "", options)
}

// startInZone is startUninitialized for a node with a redundancy zone.
func startInZone(t *testing.T, id, zone, options string) *server {
	t.Helper()
	port, err := freeport.Get(3)
	if err != nil {
		t.Fatal(err)
	}
	config := fmt.Sprintf(`
		listener "tcp" {
			address     = "127.0.0.1:%d"
			tls_disable = true
		}
		storage "raft" {
			path    = %q
			node_id = %q
			autopilot_redundancy_zone = %q
		}
		seal "shamir" { disabled = true }
		cluster_key = "the cluster key of the nodes of this test"
		%s`, port, t.TempDir(), id, zone, options)
	s := runServer(t, 0, "--config="+cmdtest.WriteFiles(t, map[string]string{"grove.hcl": config}))
	s.URL = "http://" + s.URL
	return s
}

func TestInterfaceCanBeTurnedOff(t *testing.T) {
	t.Parallel()
	u := startUninitialized(t, "a", "ui = false").visit()
	u.get("/").want(200, "Grove", "/v1/")
	u.get("/ui/").want(404, "ui = false")
	u.get("/v1/sys/init").want(200)
}

func TestOnlyAssetsAreCached(t *testing.T) {
	t.Parallel()
	u := startUninitialized(t, "a", "").visit()
	r := u.get("/ui").want(503, "grove operator init")
	if policy := r.Header.Get("Content-Security-Policy"); !strings.Contains(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
		t.Errorf("got the policy %q, want a strict one", policy)
	}
	asset := regexp.MustCompile(`/ui/assets/[^"]+`).FindString(r.Body)
	for path, want := range map[string]string{"/ui/": "no-store", asset: "immutable", "/ui/assets/older/page/base.css": "no-store"} {
		if got := u.get(path).Header.Get("Cache-Control"); !strings.Contains(got, want) {
			t.Errorf("%s: got Cache-Control %q, want %s", path, got, want)
		}
	}
}

// TestFirstVisit follows a user from a new node to the lock of their token.
func TestFirstVisit(t *testing.T) {
	t.Parallel()
	s := startUninitialized(t, "grove1", "")
	b := s.browse("")
	b.open("/")
	b.audit("uninitialized")
	s.Root = s.api("PUT", "sys/init", obj{}).Text("root_token")
	s.waitForFeatures()
	b.fill("#token", s.issueToken(obj{"meta": obj{"team": "a"}}))
	b.press("\r")
	b.waitFor(`location.pathname === "/ui/home"`)
	b.open("/ui/")
	b.waitLive()
	if cookies := evaluate[string](b, `document.cookie`); cookies != "" {
		t.Errorf("scripts can read the cookies %s", cookies)
	}
	b.press("\t\r") // the link that skips the navigation
	b.waitFor(`document.activeElement.id === "main"`)

	b.click("#live-state")
	b.waitText("Paused")
	s.issueToken(obj{"display_name": strings.Repeat("long", 50)})
	s.api("PUT", "sys/grove/locks/odd", obj{"filter": "meta.x == `" + hostileText[:500] + "`", "reason": "odd"})
	b.click("#live-state")
	b.waitText("[U+202E]")
	b.waitFor(`document.querySelector("#chart-requests .layer").getAttribute("d")`)
	b.audit("cluster")

	b.do(chromedp.EmulateViewport(390, 800))
	b.click(".menu-button")
	b.click("#theme")
	s.api("PUT", "sys/grove/locks/audit", obj{"filter": `meta.team == "a"`, "reason": "under review"})
	b.waitText(`Your token is locked by "audit": under review`)
	b.waitFor(`document.documentElement.dataset.theme === "dark"`)
	b.audit("sign-in")
}

func TestChartShowsSimultaneousRevocationsAsOneBar(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.signIn(s.Root)
	poll.Until(t, "the node samples the cluster", func() bool {
		s.issueToken(obj{})
		return regexp.MustCompile(`class="layer created" d="M`).MatchString(u.get("/ui/").Body)
	})
	parent := s.createChild(s.Root, obj{})
	s.createChildren(parent.id, 171, func(int) obj { return obj{} })
	s.api("POST", "auth/token/revoke", obj{"token": parent.id})
	oneBar := regexp.MustCompile(`class="layer ended" d="M\d+ 100V14H\d+V100Z"`)
	poll.Until(t, "the chart has one bar", func() bool { return oneBar.MatchString(u.get("/ui/").Body) })
	u.get("/ui/").want(200, "Peak 172 per second")
	u.get("/ui/?period=24h").want(200, "Peak 172 per 5 minutes")
}

func TestClusterPageShowsOnlyWhatTheTokenMayRead(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.issueToken(obj{"display_name": "confidential"})
	s.signIn(s.tokenWithPolicy(`path "sys/ha-status" { capabilities = ["read"] }`)).get("/ui/").
		want(200, s.URL, "read and sudo on sys/grove/stats", "read and sudo on sys/grove/events", "read on sys/storage/raft/autopilot/state").
		wantNo("confidential", "token-count", `href="/ui/tokens"`)
	u := s.signIn(s.tokenWithPolicy(""))
	u.get("/ui/").want(200, "My tokens").wantNo(s.URL, "Your token needs")
	u.get("/ui/live").want(403)
}

func TestZoneLeavesRoomForTheAddress(t *testing.T) {
	t.Parallel()
	s := startInZone(t, "grove-frankfurt-1", "eu-central-1a", "")
	s.Root = s.api("PUT", "sys/init", obj{}).Text("root_token")
	b := s.browse(s.Root)
	b.open("/ui/")
	b.waitText("eu-central-1a")
	for _, width := range []int64{390, 1280} {
		b.wantNoScrolling(width, "#nodes .table-wrap")
	}
}

func TestPagesWithoutQuorum(t *testing.T) {
	t.Parallel()
	leader, follower := startInZone(t, "grove1", "east", ""), startUninitialized(t, "grove2", "")
	leader.Root = leader.api("PUT", "sys/init", obj{}).Text("root_token")
	u, other := leader.signIn(leader.Root), leader.signIn(leader.Root)
	follower.api("POST", "sys/storage/raft/join", obj{"leader_api_addr": leader.URL, "non_voter": true})
	u.url, other.url = follower.URL, follower.URL // a session is valid on every node
	poll.Until(t, "the follower shows its role", func() bool { return strings.Contains(u.get("/ui/").Body, "non-voter") })
	poll.Until(t, "the follower shows the critical zone", func() bool {
		return regexp.MustCompile(`The loss of the zone .*east.* ends the quorum`).MatchString(u.get("/ui/").Body)
	})

	poll.Until(t, "the follower shows the leader's slow request", func() bool {
		leader.sendSlowly(500 * time.Millisecond) // a busy node may start to read it too late to find it slow
		page := u.get("/ui/").Body
		return strings.Contains(page, `<td class="node"><bdi>grove1`) && !strings.Contains(page, "are missing")
	})

	leader.stop()
	poll.Until(t, "the follower misses its leader", func() bool { return u.get("/v1/sys/health").Status == 474 })
	u.get("/ui/").want(200, "has no leader", "No answer from", "grove1", "reaches 0 of 1 voter", "token-count",
		"<bdi>grove1</bdi></strong> are missing", "on the nodes that have answered")
	u.get("/ui/tokens").want(503, "no quorum", "Start the missing nodes")
	u.post("/ui/sign-out", nil).want(503, "no quorum", "signed out")
	u.get("/ui/").want(503).wantNo("token-count")

	b := other.browse()
	b.open("/ui/")
	b.audit("cluster-without-quorum")
	b.open("/ui/tokens")
	b.audit("no-quorum")
}
