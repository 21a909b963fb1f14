package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"sync/atomic"

	"github.com/tokengrove/grove/httpapi/client"
	"github.com/tokengrove/grove/test/grovetest"
)

// The places at which costs are measured. The first three also take requests.
const (
	atLeader = iota
	atFollower
	atNonVoter
	atGenerator
	places
)

var placeNames = [...]string{"leader", "follower", "non-voter"}

// capacityLoad is one kind of call through the Go client.
type capacityLoad struct {
	name    string
	combine bool
	prepare func(context.Context, *client.Client) (operation, error)
}

var capacityLoads = []capacityLoad{
	{"check", false, checksOfKeys(0)},
	{"check with a budget", false, checksOfKeys(1e9)},
	{"create", false, prepareCreates},
	{"renew", false, prepareRenewals},
	{"check, combined", true, checksOfKeys(0)},
	{"check with a budget, combined", true, checksOfKeys(1e9)},
	{"create, combined", true, prepareCreates},
	{"renew, combined", true, prepareRenewals},
}

func (ld capacityLoad) callersPerNode() int {
	if ld.combine {
		return combinedCallers
	}
	return 32
}

// measureCosts sends each load to one node at a time, and divides what each process uses by the calls.
func measureCosts(ctx context.Context, l *lab) (*table, error) {
	t := &table{
		header: []string{"operation", "sent to", "leader", "follower", "non-voter"},
		caption: fmt.Sprintf("A cell has the processor time, the bytes read and the bytes written for one operation. "+
			"The figures are medians of %d rounds of %v.", l.rounds, l.duration),
	}
	all, err := l.operationCosts(ctx)
	for i, costs := range all {
		for entry, used := range costs {
			row := []string{capacityLoads[i].name, placeNames[entry]}
			for _, u := range used[:atGenerator] {
				row = append(row, fmt.Sprintf("%.1f µs, %s, %s", 1e6*u.seconds, count(u.read), count(u.written)))
			}
			t.add(row...)
		}
	}
	return t, err
}

// operationCosts returns the costs of each of capacityLoads. It measures them once in a run.
func (l *lab) operationCosts(ctx context.Context) ([]costs, error) {
	if l.costs != nil {
		return l.costs, nil
	}
	defer l.stopServers()
	c, nodes, err := l.startWithNonVoter(ctx)
	if err != nil {
		return nil, err
	}
	pids := [places]int{nodes[atLeader].PID(), nodes[atFollower].PID(), nodes[atNonVoter].PID(), os.Getpid()}
	all := make([]costs, len(capacityLoads))
	for i, ld := range capacityLoads {
		clients, op, err := l.prepareLoad(ctx, ld, c.Root, nodes[:])
		for entry := 0; entry < len(clients) && err == nil; entry++ {
			all[i][entry], err = l.costOfCall(ctx, pids, clients[entry], ld.callersPerNode(), op)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", ld.name, err)
		}
	}
	if c.Leader(ctx) != nodes[atLeader] {
		return nil, errors.New("the leader has changed during the measurement")
	}
	l.costs = all
	return all, nil
}

// startWithNonVoter starts three voters and one non-voter, and returns a node for each place.
func (l *lab) startWithNonVoter(ctx context.Context) (c *grovetest.Cluster, nodes [atGenerator]*grovetest.Node, err error) {
	if c, err = l.startCluster(ctx, l.grove, measuredPeers+1); err != nil {
		return nil, nodes, err
	}
	leader := slices.Index(c.Nodes, c.Leader(ctx))
	if leader < 0 {
		return nil, nodes, errors.New("the cluster has no leader")
	}
	for place := range nodes {
		nodes[place] = c.Nodes[(leader+place)%len(c.Nodes)]
	}
	r, err := nodes[atLeader].Call(ctx, http.MethodPost, "sys/storage/raft/demote", c.Root,
		map[string]string{"server_id": nodes[atNonVoter].Name})
	if err != nil || r.Status >= http.StatusMultipleChoices {
		return nil, nodes, fmt.Errorf("demoting a node: %s (%v)", r.Raw, err)
	}
	return c, nodes, c.AwaitVoters(ctx, measuredPeers)
}

// prepareLoad returns a client for each node, and the call of a load.
func (l *lab) prepareLoad(
	ctx context.Context, ld capacityLoad, root string, nodes []*grovetest.Node,
) (clients []*client.Client, op operation, err error) {
	for _, n := range nodes {
		c, err := client.New(client.Config{Addresses: []string{n.URL}, Token: root, Combine: ld.combine})
		if err != nil {
			return nil, nil, err
		}
		clients, l.stops = append(clients, c), append(l.stops, c.Close)
	}
	op, err = ld.prepare(ctx, clients[0])
	return clients, op, err
}

// costOfCall returns what each process uses for one call, in the round with the leader's median time.
func (l *lab) costOfCall(
	ctx context.Context, pids [places]int, c *client.Client, callers int, op operation,
) (median [places]usage, err error) {
	rounds := make([][places]usage, l.rounds)
	for i := range rounds {
		var calls atomic.Int64
		counted := func(ctx context.Context, c *client.Client) error {
			calls.Add(1)
			return op(ctx, c)
		}
		before, err := usages(pids)
		if err == nil {
			err = l.callConcurrently(ctx, c, callers, counted, &throughput{})
		}
		after, afterErr := usages(pids)
		if err = errors.Join(err, afterErr); err != nil {
			return median, err
		}
		for place := range places {
			rounds[i][place] = after[place].plus(before[place].times(-1)).times(1 / float64(calls.Load()))
		}
	}
	slices.SortFunc(rounds, func(a, b [places]usage) int { return cmp.Compare(a[atLeader].seconds, b[atLeader].seconds) })
	return rounds[len(rounds)/2], nil
}

func usages(pids [places]int) (all [places]usage, err error) {
	for place := 0; place < places && err == nil; place++ {
		all[place], err = usageOf(pids[place])
	}
	return all, err
}

func prepareRenewals(ctx context.Context, c *client.Client) (operation, error) {
	type renewal struct {
		Token string `json:"token"`
	}
	renewals := make([]renewal, 256)
	for i := range renewals {
		var auth struct {
			ID string `json:"client_token"`
		}
		rs, err := c.Write(ctx, "auth/token/create", json.RawMessage(`{"policies":["default"],"ttl":"1h"}`), "")
		if err == nil {
			err = json.Unmarshal(rs.Auth, &auth)
		}
		if err != nil {
			return nil, err
		}
		renewals[i].Token = auth.ID
	}
	return func(ctx context.Context, c *client.Client) error {
		_, err := c.Write(ctx, "auth/token/renew", renewals[rand.IntN(len(renewals))], "")
		return err
	}, nil
}
