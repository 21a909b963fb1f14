package ui

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

var (
	openPages    = flag.Int("open-pages", 0, "run TestThroughput with this number of pages")
	storedTokens = flag.Int("stored-tokens", 1_000_000, "tokens at the start of TestThroughput")
	roundPairs   = flag.Int("round-pairs", 20, "rounds of TestThroughput with pages, and as many without")
)

// roundLength is short, so that snapshots and other drift affect both kinds of rounds alike.
const roundLength = 3 * time.Second

// TestThroughput compares the rate of creates with and without open pages on one follower. Three
// quarters of the pages are searches. They are simulated, because browsers would take the
// processors from the servers.
func TestThroughput(t *testing.T) {
	if *openPages == 0 {
		t.Skip("a measurement for an idle machine: run it with -open-pages=200")
	}
	c := startFilledProcesses(t)
	pages := simulatePages((&server{t: t, URL: c.Nodes[2].URL}).signIn(c.Root))
	var without, with, differences []float64
	for i := range *roundPairs {
		if i%2 == 0 {
			without, with = append(without, measureCreates(t, c, nil)), append(with, measureCreates(t, c, pages))
		} else {
			with, without = append(with, measureCreates(t, c, pages)), append(without, measureCreates(t, c, nil))
		}
		differences = append(differences, with[i]-without[i])
	}
	updates := 0
	for _, p := range pages {
		updates += p.updates
	}
	base, _ := meanAndError(without)
	change, standardError := meanAndError(differences)
	t.Logf("rounds without pages: %.0f\nrounds with pages: %.0f\n%d updates", without, with, updates)
	t.Logf("creates a second: %.0f without pages, %.0f with: %+.1f %% ± %.1f (two standard errors)",
		base, base+change, 100*change/base, 200*standardError/base)
}

func meanAndError(values []float64) (mean, standardError float64) {
	var squares float64
	n := float64(len(values))
	for _, v := range values {
		mean, squares = mean+v/n, squares+v*v/n
	}
	return mean, math.Sqrt((squares - mean*mean) / (n - 1))
}

func startFilledProcesses(t *testing.T) *grovetest.Cluster {
	c, bin := startProcesses(t)
	fill := exec.Command(bin, "bench", "search", "-fill-only", "-clients=128", fmt.Sprint("-tokens=", *storedTokens), "-address="+c.Nodes[0].URL, "-token="+c.Root)
	if out, err := fill.CombinedOutput(); err != nil {
		t.Fatalf("creating the tokens: %v\n%s", err, out)
	}
	return c
}

// measureCreates returns the creates a second of 32 clients while the pages are open. The clients
// revoke some of their tokens, so every summary is urgent and goes out at once.
func measureCreates(t *testing.T, c *grovetest.Cluster, pages []*simulatedPage) float64 {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, p := range pages {
		stream := p.connect(ctx)
		running.Go(func() { p.follow(stream) })
	}
	var created atomic.Int64
	for i := range 32 {
		running.Go(func() {
			for node := c.Nodes[i%len(c.Nodes)]; ctx.Err() == nil; {
				r, _ := node.Call(t.Context(), "POST", "auth/token/create", c.Root, obj{"ttl": "1h"})
				if r.Status == http.StatusOK && created.Add(1)%500 == 0 {
					node.Call(t.Context(), "POST", "auth/token/revoke-self", r.Text("auth", "client_token"), nil)
				}
			}
		})
	}
	<-time.After(roundLength)
	return float64(created.Load()) / roundLength.Seconds()
}

// simulatedPage sends the requests of an open page, paced as by pacer.js.
type simulatedPage struct {
	user    user
	path    string
	wait    time.Duration // until the next update; it passes only while the page is open
	updates int
}

// simulatePages returns pages that were opened at random times in the past.
func simulatePages(u *user) (pages []*simulatedPage) {
	u.header.Set("X-Grove-Live", "true")
	for i := range *openPages {
		p := &simulatedPage{user: *u, path: "/ui/"}
		if i%4 != 0 {
			p.path = "/ui/tokens?filter=" + url.QueryEscape(fmt.Sprintf(`meta.owner == "owner-%d"`, i))
		}
		p.wait = rand.N(p.update(*openPages))
		pages = append(pages, p)
	}
	return pages
}

// update fetches the page and returns the pause before its next update.
func (p *simulatedPage) update(streams int) time.Duration {
	timing := p.user.get(p.path).want(200).Header.Get("Server-Timing")
	cost, _ := time.ParseDuration(strings.TrimPrefix(timing, "page;dur=") + "ms")
	return min(5*time.Second, max(400*time.Millisecond, 100*cost)) + time.Duration(max(0, streams-4))*100*cost
}

func (p *simulatedPage) connect(ctx context.Context) io.ReadCloser {
	rq, _ := http.NewRequestWithContext(ctx, "GET", p.user.url+"/ui/live", nil)
	rs, err := p.user.client.Do(rq)
	if err != nil || rs.StatusCode != http.StatusOK {
		p.user.t.Fatalf("got %v, %v, want a stream", rs, err)
	}
	return rs.Body
}

func (p *simulatedPage) follow(stream io.ReadCloser) {
	defer stream.Close()
	due := time.Now().Add(p.wait)
	for lines := bufio.NewScanner(stream); lines.Scan(); {
		var summary struct {
			Counts  map[string]int
			Streams int
		}
		data, ok := strings.CutPrefix(lines.Text(), "data: ")
		if ok && time.Now().After(due) && json.Unmarshal([]byte(data), &summary) == nil && len(summary.Counts) > 0 {
			due = time.Now().Add(p.update(summary.Streams))
			p.updates++
		}
	}
	p.wait = time.Until(due)
}
