package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// costlyPattern reads a text of letters to its end, and has a large automaton.
const costlyPattern = `[a-z]{1,64}@[a-z]{1,64}[.]nowhere$`

// filterLab is one server with the clients of BenchmarkWriteUnderFilters.
type filterLab struct {
	*testing.B
	cluster *grovetest.Cluster
	client  *http.Client
}

// issued is the part of an answer that the clients need. Decoding all metadata would take processor
// time from the server.
type issued struct {
	ID       string `json:"client_token"`
	Accessor string
}

func (l filterLab) call(method, path, token string, body any) issued {
	encoded, _ := json.Marshal(body)
	if body == nil {
		encoded = nil
	}
	rq, _ := http.NewRequestWithContext(l.Context(), method, l.cluster.Nodes[0].URL+"/v1/"+path, bytes.NewReader(encoded))
	rq.Header.Set("X-Vault-Token", token)
	if path == "sys/wrapping/wrap" {
		rq.Header.Set("X-Vault-Wrap-TTL", "1s")
	}
	rs, err := l.client.Do(rq)
	if err != nil {
		l.Error(err)
		return issued{}
	}
	defer rs.Body.Close()
	text, err := io.ReadAll(rs.Body)
	var answer struct{ Auth issued }
	if err == nil && path == "auth/token/create" {
		err = json.Unmarshal(text, &answer)
	}
	if err != nil || rs.StatusCode >= 300 {
		l.Errorf("%s %.80s: status %d, error %v: %.300s", method, path, rs.StatusCode, err, text)
	}
	return answer.Auth
}

func (l filterLab) create(parent string, fields map[string]any) string {
	return l.call("POST", "auth/token/create", parent, fields).ID
}

// filterCondition is what happens while the other client writes.
type filterCondition struct {
	name       string
	locks      []map[string]any
	loops      []func()
	writeTimes []time.Duration
}

// largestMetadata has a text that locks search to its end, and as many keys as fit.
func largestMetadata() map[string]string {
	meta := map[string]string{"owner": strings.Repeat("a", filter.ReadLimit)}
	for size := 2 * filter.ReadLimit; size < request.MaxMetaBytes; size += len(`"0000":"",`) {
		meta[fmt.Sprintf("%04x", len(meta))] = ""
	}
	return meta
}

// costliestLocks reaches every bound of the locks. No condition holds, so all are evaluated.
func costliestLocks(stranger string) (locks []map[string]any) {
	for i := range 256 {
		conditions := []string{fmt.Sprintf(`meta.%04xx == "a"`, 20*i), fmt.Sprintf(`"p%dx" in policies`, i), `meta.owner == "b"`, `role == "r"`}
		switch {
		case i < 16:
			conditions[2] = fmt.Sprintf("%s matches %q", []string{"meta.owner", "meta.owner", "meta.owner", "path"}[i%4], costlyPattern)
		case i < 48:
			conditions[2] = fmt.Sprintf("meta.owner contains %q", strings.Repeat("a", 70)+"b")
		}
		descendants := i%2 == 0
		if !descendants {
			conditions[3] = []string{fmt.Sprintf("ancestor == %q", stranger), `expires < "1s"`}[i/2%2]
		}
		locks = append(locks, map[string]any{"filter": strings.Join(conditions, " or "), "descendants": descendants})
	}
	return locks
}

func costliestFilter() string {
	conditions := slices.Repeat([]string{fmt.Sprintf("meta.owner matches %q", costlyPattern)}, 8)
	for len(conditions) < filter.MaxConditions-1 {
		conditions = append(conditions, fmt.Sprintf(`meta.owner contains "aaaaaaaaaaaaaaaa%d"`, len(conditions)))
	}
	return strings.Join(append(conditions, `locked == true`), " or ")
}

// neighbours returns a holder who writes, one who creates and revokes children, and an
// administrator who lists and revokes by a filter. Each sends one request after the other.
func (l filterLab) neighbours(parent string, fields map[string]any, text string) []func() {
	holder := l.create(parent, fields)
	batch := l.create(holder, map[string]any{"type": "batch", "policies": []string{"holder"}})
	return []func(){
		func() {
			l.call("POST", "cubbyhole/a", holder, map[string]any{"a": "b"})
			l.call("POST", "sys/wrapping/wrap", batch, map[string]any{"a": "b"})
			l.call("POST", "auth/token/renew-self", holder, nil)
		},
		func() { l.call("POST", "auth/token/revoke-self", l.create(holder, fields), nil) },
		func() {
			l.call("GET", "sys/grove/tokens?filter="+url.QueryEscape(text), l.cluster.Root, nil)
			l.call("POST", "sys/grove/tokens/revoke", l.cluster.Root, map[string]any{"filter": text})
		},
	}
}

// measure times the writes of the other client for a second.
func (l filterLab) measure(c *filterCondition, other string) {
	for i, lock := range c.locks {
		l.call("POST", fmt.Sprint("sys/grove/locks/", i), l.cluster.Root, lock)
	}
	ctx, cancel := context.WithTimeout(l.Context(), time.Second)
	defer cancel()
	var running sync.WaitGroup
	for _, loop := range c.loops {
		running.Go(func() {
			for ctx.Err() == nil && !l.Failed() {
				loop()
			}
		})
	}
	for pace := time.Tick(5 * time.Millisecond); ctx.Err() == nil; <-pace {
		start := time.Now()
		l.call("POST", "auth/token/renew-self", other, nil)
		c.writeTimes = append(c.writeTimes, time.Since(start))
	}
	running.Wait()
	for i := range c.locks {
		l.call("DELETE", fmt.Sprint("sys/grove/locks/", i), l.cluster.Root, nil)
	}
}

// BenchmarkWriteUnderFilters compares the median time of a client's write with and without the most
// expensive locks, filters and tokens. Each iteration runs all conditions in turn:
//
//   - alone: no lock and no other client.
//   - plain: no lock, and neighbours with small tokens and a simple filter.
//   - large: no lock, and neighbours with the largest tokens and a simple filter.
//   - locks: the most expensive locks, and no other client.
//   - worst: these locks, and neighbours with the largest tokens and the most expensive filter.
func BenchmarkWriteUnderFilters(b *testing.B) {
	bin, err := e2etest.Build()
	if err != nil {
		b.Fatal(err)
	}
	l := filterLab{B: b, client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 8}}}
	if l.cluster, err = grovetest.New(bin, b.TempDir(), 1, grovetest.Options{}); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(l.cluster.Kill)
	if err := l.cluster.Start(b.Context()); err != nil {
		b.Fatal(err)
	}
	root := l.cluster.Root
	if err := grovetest.Await(b.Context(), "the cluster version", func() bool {
		r, _ := l.cluster.Nodes[0].Call(b.Context(), "POST", "sys/grove/locks/probe", root, map[string]any{"filter": `role == "r"`, "descendants": true, "dry_run": true})
		return r.Status == 200
	}); err != nil {
		b.Fatal(err)
	}
	l.call("POST", "sys/policies/acl/holder", root, map[string]any{"policy": `path "auth/token/create" { capabilities = ["update"] }`})
	other := l.create(root, map[string]any{"ttl": "1h", "policies": []string{"default"}})
	stranger := l.call("POST", "auth/token/create", root, map[string]any{"ttl": "1h"}).Accessor
	deepest := root
	for range filter.DepthLimit - 2 {
		deepest = l.create(deepest, map[string]any{"ttl": "1h"})
	}
	small := map[string]any{"ttl": "1h", "policies": []string{"holder"}}
	meta, _ := json.Marshal(largestMetadata())
	large := map[string]any{"ttl": "1h", "policies": []string{"holder"}, "meta": json.RawMessage(meta)}
	locks := costliestLocks(stranger)
	conditions := []*filterCondition{
		{name: "alone"}, {name: "plain", loops: l.neighbours(root, small, `role == "r"`)},
		{name: "large", loops: l.neighbours(deepest, large, `role == "r"`)},
		{name: "locks", locks: locks}, {name: "worst", locks: locks, loops: l.neighbours(deepest, large, costliestFilter())},
	}
	for b.Loop() {
		for _, c := range conditions {
			if l.measure(c, other); b.Failed() {
				return
			}
		}
	}
	medians := map[string]float64{}
	for _, c := range conditions {
		slices.Sort(c.writeTimes)
		medians[c.name] = c.writeTimes[len(c.writeTimes)/2].Seconds() * 1000
		b.ReportMetric(medians[c.name], "ms-"+c.name)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(medians["locks"]/medians["alone"], "locks/alone")
	b.ReportMetric(medians["worst"]/medians["plain"], "worst/plain")
	b.ReportMetric(medians["worst"]/medians["large"], "worst/large")
	b.ReportMetric(medians["worst"]/medians["alone"], "worst/alone")
}
