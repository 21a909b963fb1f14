package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

const (
	searchedTokens = 10_000
	// probePause separates the probes, so that they meet a stall as often as independent clients would.
	probePause = 5 * time.Millisecond
	// refusalPause is the time after which a refused client of the holder tries again.
	refusalPause = time.Second
)

// measureInterference times a write and a search alone, and beside each costly load of one holder.
func measureInterference(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	s := &setup{ctx: ctx, cluster: c}
	writer, loads := s.prepareInterference()
	if s.err != nil {
		return nil, s.err
	}
	t := &table{header: []string{
		"3 nodes; beside", "median write", "ratio to alone", "median search", "ratio to alone",
		"requests of the holder served; refused",
	}}
	var allAlone probeTimes
	for _, ld := range loads {
		var alone, beside probeTimes
		var counts holderCounts
		for range l.rounds {
			if err := l.probe(ctx, c, writer, &alone); err != nil {
				return nil, err
			}
			err := ld.during(ctx, c, refusalPause, &counts, func() error { return l.probe(ctx, c, writer, &beside) })
			if err != nil {
				return nil, fmt.Errorf("%s: %w", ld.name, err)
			}
		}
		allAlone.write, allAlone.search = append(allAlone.write, alone.write...), append(allAlone.search,
			alone.search...)
		t.add(ld.name, millis(beside.write.median()), ratio(beside.write, alone.write), millis(beside.search.median()),
			ratio(beside.search, alone.search),
			count(counts.served.Load())+"; "+count(counts.refused.Load()))
	}
	t.caption = fmt.Sprintf("Alone, a write takes %s and a search %s. "+
		"Each load alternates with that in %d rounds of %v.",
		millis(allAlone.write.median()), millis(allAlone.search.median()), l.rounds, l.probeTime())
	return t, nil
}

// probeTime is long enough for the largest folder requests to end in it.
func (l *lab) probeTime() time.Duration { return 4 * l.duration }

// probeTimes holds the durations of single requests in milliseconds.
type probeTimes struct{ write, search samples }

// probe sends writes and searches one at a time, to each node in turn. None may fail.
func (l *lab) probe(ctx context.Context, c *grovetest.Cluster, writer string, times *probeTimes) error {
	for i, end := 0, time.Now().Add(l.probeTime()); time.Now().Before(end); i++ {
		n := c.Nodes[i%len(c.Nodes)]
		write, writeErr := timed(call{"POST", "kv/data/other", writer, secretBody}.sender(ctx, n))
		search, searchErr := timed(
			call{"GET", "sys/grove/tokens?filter=meta.team%3D%3D%22none%22", c.Root, nil}.sender(ctx, n))
		if err := errors.Join(writeErr, searchErr, sleep(ctx, probePause)); err != nil {
			return err
		}
		times.write.add(write)
		times.search.add(search)
	}
	return nil
}

// call is one request.
type call struct {
	method, path, token string
	body                any
}

// sender returns a function that sends the call, and fails unless it succeeds.
func (c call) sender(ctx context.Context, n *grovetest.Node) func() error {
	return func() error {
		_, err := c.send(ctx, n)
		return err
	}
}

// send does not decode the answer. A load that did would delay the probes, which share its process.
func (c call) send(ctx context.Context, n *grovetest.Node) (grovetest.Response, error) {
	return c.expectSuccess(n.CallRaw(ctx, c.method, c.path, c.token, nil, c.body))
}

// expectSuccess adds an error to an answer of the call that is no success.
func (c call) expectSuccess(r grovetest.Response, err error) (grovetest.Response, error) {
	if err == nil && r.Status >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %.80s: %d %.300s", c.method, c.path, r.Status, r.Raw)
	}
	return r, err
}

// holderLoad has the same number of clients at each node. next returns the request of a client that
// has been served that many times.
type holderLoad struct {
	name    string
	clients int
	next    func(node, client, served int) call
}

type holderCounts struct{ served, refused atomic.Int64 }

// during runs f beside the load. The server may refuse the load for its size, but for no other reason. A
// refused client tries again after pause.
func (ld holderLoad) during(
	ctx context.Context, c *grovetest.Cluster, pause time.Duration, counts *holderCounts, f func() error,
) error {
	running, stop := context.WithCancelCause(ctx)
	var clients sync.WaitGroup
	for i := range ld.clients * len(c.Nodes) {
		clients.Go(func() {
			node, client := i%len(c.Nodes), i/len(c.Nodes)
			for served := 0; running.Err() == nil; {
				switch r, err := ld.next(node, client, served).send(running, c.Nodes[node]); {
				case err == nil:
					served++
					counts.served.Add(1)
				case r.Status == http.StatusNotFound: // an earlier round has left the folder at its other name
					served++
				case r.Status == http.StatusTooManyRequests || r.Status == http.StatusServiceUnavailable:
					counts.refused.Add(1)
					_ = sleep(running, pause)
				case r.Status != 0:
					stop(err)
				}
			}
		})
	}
	err := errors.Join(sleep(ctx, time.Second), f(), context.Cause(running))
	stop(nil)
	clients.Wait()
	return errors.Join(err, sleep(ctx, time.Second)) // the last commands of the load end
}
