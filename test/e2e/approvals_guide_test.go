package e2e

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/test/poll"
)

// TestApprovalsGuide runs docs/approvals.md as the administrator of production, who has enabled userpass already.
// The requester waits in a second process, as in a terminal of her own.
func TestApprovalsGuide(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	c.SwitchToAdministrator()
	p := c.OpenPage("docs/approvals.md", "grove auth enable userpass\n", "",
		"https://hooks.example", "https://127.0.0.1:1")
	p.FollowUntil("In Ivy's terminal")
	address, isWaiting := watchForWait(t, c.Nodes[0].URL)
	terminal := p.StartScript("VAULT_ADDR=" + address + "\n" + p.Example("In Ivy's terminal") + `echo "$approved" >approved; echo finished`)
	poll.Until(t, "Ivy waits", isWaiting)
	p.RunChecked(p.Example("In Bob's terminal"))
	poll.Until(t, "Ivy has her token", func() bool { return strings.Contains(terminal.String(), "finished") })
	p.RunScript("approved=$(<approved)\n")
	p.Follow()
}

// watchForWait starts a proxy for a node. isWaiting reports whether a command has found its request pending, and has
// begun to wait. The command's own message comes before that.
func watchForWait(t *testing.T, node string) (address string, isWaiting func() bool) {
	t.Helper()
	target, err := url.Parse(node)
	if err != nil {
		t.Fatal(err)
	}
	var waits atomic.Bool
	forward := httputil.NewSingleHostReverseProxy(target)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("wait") {
			waits.Store(true)
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL, waits.Load
}
