package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/testservices"
)

const (
	silentMebibytes = 512
	// callsPerConnection stays below the streams that an HTTP/2 server of Go allows.
	callsPerConnection = 100
)

var silentKinds = []burstKind{
	{"kubernetes", func(f *fixture, mount string) callMaker {
		api := testservices.NewKubernetes(f)
		api.Break(func(http.ResponseWriter, *http.Request) { <-f.ctx.Done() })
		return mountKubernetes(f, mount, api)
	}},
	{"ldap", func(f *fixture, mount string) callMaker {
		directory := testservices.NewLDAP(f)
		directory.Break(func(c net.Conn) { io.Copy(io.Discard, c) })
		return mountLDAP(f, mount, directory)
	}},
	{"postgresql", func(f *fixture, mount string) callMaker {
		host, port := testservices.Silent(f)
		return mountPostgreSQL(f, mount, &testservices.Database{Host: host, Port: port, Username: "grove", Password: "unused"})
	}},
}

// silentTrial is one row of measureSilent.
type silentTrial struct {
	kind   burstKind
	name   string
	shared bool // the calls share connections
	size   int
	length time.Duration // of each measurement of the other mounts
}

// measureSilent times requests at healthy mounts of a small node, while many calls wait for a silent server.
func measureSilent(ctx context.Context, l *lab) (*table, error) {
	size, length := l.size/200, time.Duration(l.rounds)*l.duration
	t := &table{
		header: []string{
			"silent server/connections", "read", "lookup", "login", "these failed", "still waiting",
			"the " + count(size) + " requests end", "peak memory",
		},
		caption: fmt.Sprintf("One node with %d MiB. The other mounts show the median of %v alone, the median beside "+
			"the waiting requests, and their ratio. The ends show the median time and its range.", silentMebibytes, length),
	}
	for _, kind := range silentKinds {
		for _, connections := range []string{"shared", "own"} {
			trial := silentTrial{kind, kind.name + "/" + connections, connections == "shared", size, length}
			if l.skips(trial.name) {
				continue
			}
			if err := trial.addRow(ctx, l, t); err != nil {
				return nil, fmt.Errorf("%s: %w", trial.name, err)
			}
		}
	}
	return t, nil
}

// addRow runs the trial on a new node.
func (s silentTrial) addRow(ctx context.Context, l *lab, t *table) error {
	defer l.stopServers()
	dir, err := os.MkdirTemp(l.dir, "silent")
	if err != nil {
		return err
	}
	o, err := tlsOptions(dir)
	if err != nil {
		return err
	}
	docker, err := l.newContainers(ctx, dir)
	if err != nil {
		return err
	}
	c, err := grovetest.New(docker.binary, dir, 1, o)
	if err != nil {
		return err
	}
	if err := docker.start(c.Nodes[0], silentMebibytes); err != nil {
		return err
	}
	if err := c.Initialize(ctx); err != nil {
		return err
	}
	return l.withFixture(ctx, targetOf(c), func(f *fixture) {
		cells := s.measure(f, o)
		peak := "the node died"
		if bytes := docker.peakBytes(c.Nodes); bytes > 0 {
			peak = count(bytes>>20) + " MiB"
		}
		t.add(slices.Concat([]string{s.name}, cells, []string{peak})...)
	})
}

// measure returns the cells between the name and the memory.
func (s silentTrial) measure(f *fixture, o grovetest.Options) (cells []string) {
	others := healthyCalls(f)
	calls := s.kind.setUp(f, "silent")(s.size)
	s.timeCalls(f, others) // warms the node up
	alone, failed := s.timeCalls(f, others)
	if failed > 0 {
		f.Fatalf("%d requests failed without any load", failed)
	}

	c := startCrowd(f.ctx, calls, s.clients(f, o))
	c.sent.Wait()
	beside, failed := s.timeCalls(f, others)
	waiting := c.waiting.Load()
	c.ended.Wait()

	served := 0
	for i := range others {
		served += len(beside[i])
		cell := "none served"
		if len(beside[i]) > 0 {
			cell = fmt.Sprintf("%s, %s: %s", millis(alone[i].median()), millis(beside[i].median()), ratio(beside[i], alone[i]))
		}
		cells = append(cells, cell)
	}
	printFailures(s.name, c.answers)
	return append(cells, count(failed)+" of "+count(failed+served), count(waiting), describeEnds(c.answers))
}

// healthyCalls returns a read of a secret, a lookup and a Kubernetes login.
func healthyCalls(f *fixture) []clientCall {
	f.post("sys/mounts/healthy", map[string]any{"type": "kv", "options": map[string]any{"version": "2"}})
	f.post("healthy/data/app", map[string]any{"data": map[string]any{"password": "secret"}})
	f.post("sys/policies/acl/reader", map[string]any{"policy": `path "healthy/*" { capabilities = ["read"] }`})
	token := f.post("auth/token/create", map[string]any{"policies": []string{"reader"}}).Text("auth", "client_token")
	return []clientCall{
		{method: "GET", path: "healthy/data/app", token: token},
		{method: "GET", path: "auth/token/lookup-self", token: token},
		mountKubernetes(f, "healthy", testservices.NewKubernetes(f))(1)[0],
	}
}

// clients returns the clients of the waiting calls.
func (s silentTrial) clients(f *fixture, o grovetest.Options) (clients []*grovetest.Node) {
	if !s.shared {
		for i := range s.size {
			clients = append(clients, f.newClient(i, f.target.addresses[0], nil))
		}
		return clients
	}
	for i := 0; i*callsPerConnection < s.size; i++ {
		client := f.newClient(i, f.target.tlsAddresses[0], f.trust(o))
		f.check(awaitAnswer(f.ctx, client)) // without an open connection, each call would dial its own
		clients = append(clients, client)
	}
	return clients
}

// timeCalls sends the calls in turn. It returns the times of each call's successes, and the number of failures.
func (s silentTrial) timeCalls(f *fixture, calls []clientCall) (times []samples, failed int) {
	node := &grovetest.Node{URL: f.target.addresses[0], Client: &http.Client{Timeout: clientTimeout}}
	times = make([]samples, len(calls))
	var failures []answer
	for start := time.Now(); time.Since(start) < s.length; f.check(sleep(f.ctx, time.Millisecond)) {
		for i, c := range calls {
			if a := c.send(f.ctx, node); a.status == http.StatusOK {
				times[i].add(a.millis)
			} else {
				failures = append(failures, a)
			}
		}
	}
	printFailures(s.name+", other mounts", failures)
	return times, len(failures)
}
