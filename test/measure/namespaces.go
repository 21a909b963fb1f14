package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"sync"

	"github.com/tokengrove/grove/test/grovetest"
)

// namespaceProduct is one column of measureNamespaces.
type namespaceProduct struct {
	name       string
	namespaces int
	tokens     int // of the namespace that is stopped
	start      func() (target, error)
	limits     fields // lifts the limits of a namespace under load; nil: the product has none
}

var namespaceRows = []string{
	"empty namespaces", "creating one", "heap for each",
	"lookups a second without namespaces", "ratio with them, in root", "ratio with them, inside one",
	"creates a second without namespaces", "ratio with them, in root", "ratio with them, inside one",
	"tokens in one namespace", "its lock, until all nodes refuse a token", "its deletion, likewise",
}

// measureNamespaces compares a cluster with many namespaces to one without, and stops a large namespace.
// With -peer, Vault or OpenBao does the same at a smaller size.
func measureNamespaces(ctx context.Context, l *lab) (*table, error) {
	products := []namespaceProduct{{
		name: "Grove", namespaces: l.size / 100, tokens: l.size / 10,
		limits: fields{"rate": 10_000_000, "tokens": 10_000_000, "memory_bytes": 4 << 30},
		start: func() (target, error) {
			c, err := l.startCluster(ctx, l.grove, 3)
			if err != nil {
				return target{}, err
			}
			return targetOf(c), nil
		},
	}}
	if l.peer != "" {
		name, err := l.peerName(ctx)
		if err != nil {
			return nil, err
		}
		products = append(products, namespaceProduct{
			name: name, namespaces: l.size / 2000, tokens: l.size / 500,
			start: func() (target, error) {
				t, _, err := l.startPeer(ctx)
				t.unprofiled, t.flags = true, []string{"-tokens=100", "-keep"}
				return t, err
			},
		})
	}
	t := &table{header: []string{"3 nodes"}, caption: l.roundsCaption() +
		" They have 32 clients. The lock is a median too, and the deletion a single measurement."}
	for _, name := range namespaceRows {
		t.add(name)
	}
	for _, p := range products {
		column, err := p.measure(ctx, l)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", p.name, err)
		}
		l.stopServers()
		t.header = append(t.header, p.name)
		for i, cell := range column {
			t.rows[i] = append(t.rows[i], cell)
		}
	}
	return t, nil
}

// measure returns the cells of namespaceRows.
func (p namespaceProduct) measure(ctx context.Context, l *lab) ([]string, error) {
	without, err := p.start()
	if err != nil {
		return nil, err
	}
	with, err := p.start()
	if err != nil {
		return nil, err
	}
	cells, err := p.createEmpty(ctx, with)
	if err != nil {
		return nil, err
	}
	inside, err := p.addTeam(ctx, with, "busy")
	if err != nil {
		return nil, err
	}
	targets := []target{without, with, inside}
	for i, t := range targets[:2] { // the policy root would spare them checks that a team has to pass
		s := &setup{ctx: ctx, cluster: &grovetest.Cluster{Nodes: t.nodes()}}
		if targets[i].token = s.addAdministrator(t.token, ""); s.err != nil {
			return nil, s.err
		}
	}
	for _, workload := range []string{"lookup", "create"} {
		r, err := l.alternate(ctx, load{workload, 32}, targets)
		if err != nil {
			return nil, err
		}
		cells = append(cells, count(r[0].rate.median()), ratio(r[1].rate, r[0].rate), ratio(r[2].rate, r[0].rate))
	}
	stops, err := p.stopLarge(ctx, l, with)
	return append(cells, stops...), err
}

// createEmpty creates the empty namespaces, one at a time, and returns their number, time and memory.
func (p namespaceProduct) createEmpty(ctx context.Context, t target) ([]string, error) {
	n := t.nodes()[0]
	before, err := nodeHeap(ctx, n, t.token)
	if err != nil {
		return nil, err
	}
	var times samples
	for i := range p.namespaces {
		ms, err := timed(call{"POST", fmt.Sprintf("sys/namespaces/team%d", i), t.token, fields{}}.sender(ctx, n))
		if err != nil {
			return nil, err
		}
		times.add(ms)
	}
	after, err := nodeHeap(ctx, n, t.token)
	return []string{
		count(p.namespaces), millis(times.median()), fmt.Sprintf("%.1f kB", (after-before)/1000/float64(p.namespaces)),
	}, err
}

var heapAllocLine = regexp.MustCompile(`# HeapAlloc = (\d+)`)

// nodeHeap returns the bytes of a node's heap after a garbage collection.
func nodeHeap(ctx context.Context, n *grovetest.Node, token string) (float64, error) {
	r, err := call{"GET", "sys/pprof/heap?gc=1&debug=1", token, nil}.send(ctx, n)
	if err != nil {
		return 0, err
	}
	match := heapAllocLine.FindStringSubmatch(r.Raw)
	if match == nil {
		return 0, errors.New("the heap profile has no line HeapAlloc")
	}
	return strconv.ParseFloat(match[1], 64)
}

// addTeam creates a namespace, and returns a target whose token administers it.
func (p namespaceProduct) addTeam(ctx context.Context, t target, name string) (target, error) {
	s := &setup{ctx: ctx, cluster: &grovetest.Cluster{Nodes: t.nodes()}}
	admin := s.addNamespace(t.token, name)
	if p.limits != nil {
		s.post(t.token, "sys/grove/namespace-limits/"+name, p.limits)
	}
	t.token, t.flags = admin, append(slices.Clone(t.flags), "-namespace="+name)
	return t, s.err
}

// addNamespace creates a child of the root namespace, and returns the token of its administrator.
func (s *setup) addNamespace(root, name string) string {
	s.post(root, "sys/namespaces/"+name, fields{})
	return s.addAdministrator(root, name+"/")
}

// addAdministrator returns a token with all rights in the namespace whose paths have that prefix.
func (s *setup) addAdministrator(root, prefix string) string {
	s.post(root, prefix+"sys/policies/acl/admin", fields{
		"policy": `path "*" { capabilities = ["create", "read", "update", "patch", "delete", "list", "sudo"] }`,
	})
	return s.post(root, prefix+"auth/token/create", fields{"policies": []string{"admin"}}).Text("auth", "client_token")
}

// stopLarge fills a namespace with tokens, and returns their number and the times of a lock and a deletion.
func (p namespaceProduct) stopLarge(ctx context.Context, l *lab, t target) ([]string, error) {
	team, err := p.addTeam(ctx, t, "large")
	if err != nil {
		return nil, err
	}
	if _, err := l.bench(ctx, team, "fill", "-namespace=large", "-clients=64", "-count="+strconv.Itoa(p.tokens)); err != nil {
		return nil, err
	}
	use := call{"GET", "large/auth/token/lookup-self", team.token, nil}
	var locks samples
	for range l.rounds {
		ms, err := timeToRefusal(ctx, t, call{"POST", "sys/namespaces/api-lock/lock/large", t.token, nil}, use)
		if err != nil {
			return nil, err
		}
		locks.add(ms)
		unlock := call{"POST", "sys/namespaces/api-lock/unlock/large", t.token, fields{}}
		if _, err := unlock.send(ctx, t.nodes()[0]); err != nil {
			return nil, err
		}
	}
	ms, err := timeToRefusal(ctx, t, call{"DELETE", "sys/namespaces/large", t.token, nil}, use)
	return []string{count(p.tokens), millis(locks.median()), millis(ms)}, err
}

// timeToRefusal returns the milliseconds from sending stop until every node has refused use, which each
// node has served before.
func timeToRefusal(ctx context.Context, t target, stop, use call) (float64, error) {
	nodes := t.nodes()
	for _, n := range nodes {
		if err := grovetest.Await(ctx, n.URL+" serves the token", func() bool { return use.sender(ctx, n)() == nil }); err != nil {
			return 0, err
		}
	}
	return timed(func() error {
		if _, err := stop.send(ctx, nodes[0]); err != nil {
			return err
		}
		errs := make([]error, len(nodes))
		var lookups sync.WaitGroup
		for i, n := range nodes {
			lookups.Go(func() {
				for status := http.StatusOK; status == http.StatusOK && errs[i] == nil; {
					var r grovetest.Response
					r, errs[i] = n.Call(ctx, use.method, use.path, use.token, use.body)
					status = r.Status
				}
			})
		}
		lookups.Wait()
		return errors.Join(errs...)
	})
}
