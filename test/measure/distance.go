package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

var roundTrips = []time.Duration{2 * time.Millisecond, 70 * time.Millisecond, 200 * time.Millisecond}

const (
	// Each load runs for distanceWarmUp before it counts for distanceLength.
	distanceWarmUp = time.Second
	distanceLength = 5 * time.Second
	// maxUnanswered bounds the connections to a server that cannot keep up. Further requests count as failed.
	maxUnanswered = 2000
	// distantCertificates is the number of certificates that one revocation ends.
	distantCertificates = 4000
)

// distantLoad is one row of the experiment distance.
type distantLoad struct {
	roundTrip time.Duration
	kind      requestKind
	rate      int // requests a second
}

// distantLoads returns the rows that -only selects, by parts of names such as 70ms/write/1000.
func (l *lab) distantLoads() (loads []distantLoad) {
	for _, roundTrip := range roundTrips {
		for _, kind := range []requestKind{readRequest, writeRequest} {
			loads = append(loads, distantLoad{roundTrip, kind, 1}, distantLoad{roundTrip, kind, 1000})
		}
	}
	return slices.DeleteFunc(loads, func(ld distantLoad) bool {
		name := fmt.Sprintf("%v/%s/%d", ld.roundTrip, ld.kind, ld.rate)
		return l.skips(name)
	})
}

// measureDistance times the requests at a follower of three nodes that are all equally far apart.
func measureDistance(ctx context.Context, l *lab) (*table, error) {
	t := &table{header: []string{"round trip", "request", "a second"}}
	for _, ld := range l.distantLoads() {
		t.add(fmt.Sprintf("%d ms", ld.roundTrip.Milliseconds()), string(ld.kind), count(ld.rate))
	}
	for _, p := range []product{groveProduct, etcdProduct, peerProduct} {
		if l.binaryOf(p) == "" {
			continue
		}
		if err := l.addDistanceColumn(ctx, t, p); err != nil {
			return nil, fmt.Errorf("%s: %w", p, err)
		}
	}
	t.caption = fmt.Sprintf("Each cell has the median of %v in round trips, and at 1,000 requests a second the "+
		"99th percentile in brackets. Grove's CRL lists %s certificates of a revoked tree after", distanceLength,
		count(distantCertificates))
	var lateness []string
	for _, roundTrip := range roundTrips[1:] {
		late, err := l.timeDistantCRL(ctx, roundTrip)
		if err != nil {
			return nil, err
		}
		lateness = append(lateness, fmt.Sprintf("%.0f round trips of %d ms", late, roundTrip.Milliseconds()))
	}
	t.caption += " " + strings.Join(lateness, ", and after ") + "."
	return t, nil
}

func (l *lab) addDistanceColumn(ctx context.Context, t *table, p product) error {
	var link grovetest.Link
	defer link.Close()
	defer l.stopServers()
	c, name, err := l.startLinkedCluster(ctx, p, &link)
	if err != nil {
		return err
	}
	t.header = append(t.header, name)
	for i, ld := range l.distantLoads() {
		link.SetRoundTrip(ld.roundTrip)
		if err := c.awaitService(ctx); err != nil { // also waits for the backlog of the previous load
			return err
		}
		leader, err := c.awaitLeader(ctx)
		if err != nil {
			return err
		}
		times, failed := ld.run(ctx, c, (leader+1)%len(c.hosts))
		t.rows[i] = append(t.rows[i], ld.describe(times, failed))
		fmt.Fprintf(os.Stderr, "%s: %s: %s\n", name, strings.Join(t.rows[i][:3], " "), ld.describe(times, failed))
	}
	return ctx.Err()
}

// startLinkedCluster starts three nodes on loopback, and also returns the name of their product.
func (l *lab) startLinkedCluster(
	ctx context.Context, p product, link *grovetest.Link,
) (c *trialCluster, name string, err error) {
	o := grovetest.Options{Link: link}
	c = &trialCluster{product: p, hosts: slices.Repeat(grovetest.Hosts{o.Hosts.At(0)}, 3)}
	switch p {
	case etcdProduct:
		version, err := output(exec.CommandContext(ctx, l.etcd, "--version"))
		if err != nil {
			return nil, "", err
		}
		name, _, _ = strings.Cut(string(version), "\n")
		return c, strings.Replace(name, " Version:", "", 1), c.startEtcd(l, o)
	case peerProduct:
		if name, err = l.peerName(ctx); err == nil {
			c.target, _, err = l.startPeerWith(ctx, o)
		}
		return c, name, err
	}
	started, err := l.startClusterWith(ctx, l.grove, len(c.hosts), o)
	if err == nil {
		c.target = targetOf(started)
	}
	return c, "Grove", err
}

// run sends requests without waiting for answers, and returns the times of the successful ones in round trips.
// The requests of a high rate arrive at random, like those of independent clients.
func (ld distantLoad) run(ctx context.Context, c *trialCluster, node int) (times samples, failed int) {
	var mu sync.Mutex
	var requests sync.WaitGroup
	unanswered, start := make(chan struct{}, maxUnanswered), time.Now()
	send := func() bool {
		select {
		case unanswered <- struct{}{}:
			defer func() { <-unanswered }()
			return c.send(ctx, node, ld.kind) == nil
		default:
			return false
		}
	}
	for due := time.Duration(0); due < distanceWarmUp+distanceLength && ctx.Err() == nil; due += ld.nextPause() {
		time.Sleep(due - time.Since(start))
		counts := due >= distanceWarmUp
		requests.Go(func() {
			sent := time.Now()
			ok, took := send(), time.Since(sent)
			mu.Lock()
			defer mu.Unlock()
			if counts && ok {
				times.add(float64(took) / float64(ld.roundTrip))
			} else if counts {
				failed++
			}
		})
	}
	requests.Wait()
	return times, failed
}

func (ld distantLoad) nextPause() time.Duration {
	if ld.rate == 1 {
		return time.Second
	}
	return time.Duration(rand.ExpFloat64() * float64(time.Second) / float64(ld.rate))
}

// describe returns the cell of a load.
func (ld distantLoad) describe(times samples, failed int) string {
	if len(times) == 0 {
		return "all failed"
	}
	text := fmt.Sprintf("%.2f", times.median())
	if slices.Sort(times); ld.rate > 1 {
		text += fmt.Sprintf(" (%.2f)", times[len(times)*99/100])
	}
	if failed > 0 {
		text += fmt.Sprintf(", %.1f %% failed", 100*float64(failed)/float64(failed+len(times)))
	}
	return text
}

// timeDistantCRL returns the round trips from the request that revokes a tree until the CRL has its certificates.
func (l *lab) timeDistantCRL(ctx context.Context, roundTrip time.Duration) (float64, error) {
	var link grovetest.Link
	defer link.Close()
	defer l.stopServers()
	c, err := l.startClusterWith(ctx, l.grove, 3, grovetest.Options{Link: &link})
	if err != nil {
		return 0, err
	}
	if err := l.mountPKI(ctx, targetOf(c)); err != nil {
		return 0, err
	}
	parent, err := growTiedTree(ctx, c, distantCertificates)
	if err != nil {
		return 0, err
	}
	link.SetRoundTrip(roundTrip)
	_, listed, err := revokeGrownTree(ctx, c, parent, distantCertificates)
	return listed / float64(roundTrip.Milliseconds()), err
}
