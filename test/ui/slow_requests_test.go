package ui

import (
	"io"
	"net/http"
	"testing"
	"time"
)

// sendSlowly creates a token with a body that arrives after a delay.
func (s *server) sendSlowly(delay time.Duration) {
	s.t.Helper()
	body, rest := io.Pipe()
	r, err := http.NewRequestWithContext(s.t.Context(), "POST", s.URL+"/v1/auth/token/create", body)
	if err != nil {
		s.t.Fatal(err)
	}
	r.Header.Set("X-Vault-Token", s.Root)
	go func() {
		io.WriteString(rest, "{") // returns when the headers have left
		time.AfterFunc(delay, func() { io.WriteString(rest, "}"); rest.Close() })
	}()
	rs, err := http.DefaultClient.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	rs.Body.Close()
}

func TestSpikeLeadsToItsSlowRequests(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	b := s.browse(s.Root)
	const cause = "receiving the body from its client"
	const spike = `document.querySelector("#chart-latency .layer").dataset.values.split(",").findLastIndex((v) => v >= 500000)`
	s.sendSlowly(1500 * time.Millisecond)
	b.open("/ui/")
	b.waitText(cause)
	b.waitFor(spike + ` >= 0`)
	b.audit("slow-requests")
	b.withElement("#chart-latency svg", `const box = e.getBoundingClientRect();
		e.dispatchEvent(new MouseEvent("click", { bubbles: true, clientX: box.left + box.width * (`+spike+` + 0.5) / 300 }))`)
	b.waitFor(`location.search.includes("at=")`)
	b.waitText("Requests that took 250ms or more in the second from")

	u := s.signIn(s.Root)
	u.get("/ui/").want(200, cause, "its requests")
	u.get("/ui/?period=1h&at=1000").want(200, "No request took", "Show the latest").wantNo(cause)
	u.get("/ui/?at=never").want(200, cause)
	s.signIn(s.tokenWithPolicy(`path "sys/grove/stats" { capabilities = ["read", "sudo"] }`)).get("/ui/").
		want(200, "read and sudo on sys/grove/slow-requests").wantNo(cause)
}
