package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/testservices"
)

// serverDelay is the time in which the servers behind the login methods answer.
const serverDelay = 300 * time.Millisecond

// burstKind is one kind of request. setUp starts a server and configures a mount for it.
type burstKind struct {
	name  string
	setUp func(f *fixture, mount string) callMaker
}

var burstKinds = []burstKind{
	{"kubernetes", func(f *fixture, mount string) callMaker {
		api := testservices.NewKubernetes(f)
		api.Slow(serverDelay)
		return mountKubernetes(f, mount, api)
	}},
	{"ldap", func(f *fixture, mount string) callMaker {
		directory := testservices.NewLDAP(f)
		directory.Slow(serverDelay)
		return mountLDAP(f, mount, directory)
	}},
	{"oidc", mountOIDC},
	{"jwt", mountJWT},
	{"cert", mountCert},
	{"postgresql", func(f *fixture, mount string) callMaker {
		return mountPostgreSQL(f, mount, testservices.NewPostgreSQL(f).Database)
	}},
}

// measureBursts sends simultaneous requests that need another server to Grove, and to the peer if there is one.
func measureBursts(ctx context.Context, l *lab) (*table, error) {
	t := &table{
		header:  []string{"3 nodes", "requests", "Grove: refused", "last answer"},
		caption: fmt.Sprintf("Times are medians of %d alternating rounds, and refusals are their sum.", l.rounds),
	}
	if l.peer != "" {
		name, err := l.peerName(ctx)
		if err != nil {
			return nil, err
		}
		t.header = append(t.header, name+": refused", "last answer")
	}
	for _, kind := range burstKinds {
		if l.skips(kind.name) {
			continue
		}
		if err := l.addBurstRows(ctx, t, kind); err != nil {
			return nil, fmt.Errorf("%s: %w", kind.name, err)
		}
	}
	return t, nil
}

// addBurstRows measures one kind of request on new clusters.
func (l *lab) addBurstRows(ctx context.Context, t *table, kind burstKind) error {
	defer l.stopServers()
	o, err := tlsOptions(l.dir)
	if err != nil {
		return err
	}
	c, err := l.startClusterWith(ctx, l.grove, 3, o)
	if err != nil {
		return err
	}
	targets := []target{targetOf(c)}
	if l.peer != "" {
		peer, _, err := l.startPeerWith(ctx, o)
		if err != nil {
			return err
		}
		// Only its active node writes. Its standbys learn the authority of a new mount half a minute late.
		peer.addresses, peer.tlsAddresses = peer.addresses[:1], peer.tlsAddresses[:1]
		targets = append(targets, peer)
	}
	for _, size := range []int{max(1, l.size/10_000), l.size / 1000} {
		refused, last := make([]int, len(targets)), make([]samples, len(targets))
		for round := range l.rounds {
			for turn := range targets {
				i := (round + turn) % len(targets) // no target is always the first
				mount := fmt.Sprintf("%s-%d-round%d-target%d", kind.name, size, round, i)
				err := l.withFixture(ctx, targets[i], func(f *fixture) {
					answers := sendBurst(f, kind.setUp(f, mount), size, f.trust(o))
					printFailures(mount, answers)
					failed, ms := summarizeBurst(answers)
					refused[i] += failed
					last[i].add(ms)
				})
				if err != nil {
					return err
				}
			}
		}
		row := []string{kind.name, count(size)}
		for i := range targets {
			row = append(row, count(refused[i])+" of "+count(size*l.rounds), millis(last[i].median()))
		}
		t.add(row...)
	}
	return nil
}

// sendBurst waits until each node serves the mount, and then sends size calls at once.
func sendBurst(f *fixture, makeCalls callMaker, size int, trust *tls.Config) []answer {
	nodes := len(f.target.addresses)
	clientsOf := func(calls []clientCall) (clients []*grovetest.Node) {
		for i, c := range calls {
			url, config := f.target.addresses[i%nodes], trust.Clone()
			if c.certificate != nil {
				url, config.Certificates = f.target.tlsAddresses[i%nodes], []tls.Certificate{*c.certificate}
			}
			clients = append(clients, f.newClient(i, url, config))
		}
		return clients
	}
	send := func(n int) []answer {
		calls := makeCalls(n)
		c := startCrowd(f.ctx, calls, clientsOf(calls))
		c.ended.Wait()
		return c.answers
	}
	for attempt := 1; ; attempt++ {
		answers := send(nodes)
		failed := slices.IndexFunc(answers, func(a answer) bool { return a.status != http.StatusOK })
		if failed < 0 {
			return send(size)
		}
		if attempt == 3 {
			f.Fatalf("before the burst, %s answers %+v", f.target.addresses[failed], answers[failed])
		}
		f.check(sleep(f.ctx, 10*time.Second)) // Grove limits how often it fetches new signing keys
	}
}

// summarizeBurst returns the number of refusals, and the milliseconds until the last answer.
func summarizeBurst(answers []answer) (refused int, last float64) {
	for _, a := range answers {
		if a.status != http.StatusOK {
			refused++
		}
		last = max(last, a.millis)
	}
	return refused, last
}
