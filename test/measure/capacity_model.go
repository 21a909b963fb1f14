package main

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"

	"github.com/tokengrove/grove/httpapi/client"
)

const (
	// measuredPeers is the number of nodes to which the leader replicates while costs are measured.
	measuredPeers = 3
	// The machines of the estimates have these speeds, in bytes a second.
	networkSpeed = 10e9 / 8
	diskSpeed    = 250e6
)

// costs holds what one operation uses, by the place that gets the request and the place that pays.
type costs [atGenerator][places]usage

// spread returns what one operation uses on average if the clients are spread evenly over the voters.
func (c costs) spread(voters int) (leader, follower, generator usage) {
	n := float64(voters)
	// A request at the non-voter shows the cost of a follower that only replicates.
	replica := c[atNonVoter][atFollower]
	// The leader's work for a further peer is taken to be that peer's own. Fewer peers earn no credit.
	peers := usage{seconds: replica.seconds, written: replica.read}.times(max(0, n-1-measuredPeers))
	leader = c[atLeader][atLeader].times(1 / n).plus(c[atFollower][atLeader].times((n - 1) / n)).plus(peers)
	follower = c[atFollower][atFollower].times(1 / n).plus(replica.times((n - 1) / n))
	return leader, follower, c[atFollower][atGenerator]
}

// estimate returns the operations a second of voters on separate machines, and the first limit.
func (c costs) estimate(voters, cores int) (rate float64, limit string) {
	leader, follower, _ := c.spread(voters)
	rate = math.Inf(1)
	for _, bound := range []struct {
		name string
		rate float64
	}{
		{"leader", float64(cores) / leader.seconds},
		{"followers", float64(cores) / follower.seconds},
		{"apply", 1 / c[atNonVoter][atFollower].seconds},
		{"network", networkSpeed / max(leader.read, leader.written, follower.read, follower.written)},
		{"disk", diskSpeed / c[atNonVoter][atFollower].written},
	} {
		if bound.rate < rate {
			rate, limit = bound.rate, bound.name
		}
	}
	return rate, limit
}

// onOneMachine returns the operations a second if the voters and the generator share the cores.
func (c costs) onOneMachine(voters, cores int) float64 {
	leader, follower, generator := c.spread(voters)
	return float64(cores) / (leader.seconds + float64(voters-1)*follower.seconds + generator.seconds)
}

// measureEstimates derives the rates of larger machines from the costs.
func measureEstimates(ctx context.Context, l *lab) (*table, error) {
	t := &table{
		header:  []string{"estimate, operations a second", "3 nodes of 4 cores", "5 of 4", "3 of 16", "5 of 16"},
		caption: "The figures are estimates, rounded to two digits, and none of them is a measurement.",
	}
	all, err := l.operationCosts(ctx)
	for i, c := range all {
		row := []string{capacityLoads[i].name}
		for _, size := range []struct{ voters, cores int }{{3, 4}, {5, 4}, {3, 16}, {5, 16}} {
			rate, limit := c.estimate(size.voters, size.cores)
			unit := math.Pow(10, math.Floor(math.Log10(rate))-1)
			row = append(row, fmt.Sprintf("%s (%s)", count(math.Round(rate/unit)*unit), limit))
		}
		t.add(row...)
	}
	return t, err
}

// measureModel compares the model with three and five voters on this machine.
func measureModel(ctx context.Context, l *lab) (*table, error) {
	t := &table{
		header:  []string{"operations a second", "3 nodes, predicted", "measured", "ratio", "5 nodes, predicted", "measured", "ratio"},
		caption: fmt.Sprintf("Measured rates are medians of %d rounds of %v.", l.rounds, l.duration),
	}
	all, err := l.operationCosts(ctx)
	if err != nil {
		return nil, err
	}
	for _, ld := range capacityLoads {
		t.add(ld.name)
	}
	for _, voters := range []int{3, 5} {
		rates, err := l.spreadRates(ctx, voters)
		if err != nil {
			return nil, err
		}
		for i, rate := range rates {
			predicted := all[i].onOneMachine(voters, runtime.NumCPU())
			t.rows[i] = append(t.rows[i], count(predicted), count(rate), fmt.Sprintf("%.2f", rate/predicted))
		}
	}
	return t, nil
}

// spreadRates returns the rate of each of capacityLoads if every call goes to a random voter.
func (l *lab) spreadRates(ctx context.Context, voters int) (rates []float64, err error) {
	defer l.stopServers()
	c, err := l.startCluster(ctx, l.grove, voters)
	if err != nil {
		return nil, err
	}
	for _, ld := range capacityLoads {
		clients, op, err := l.prepareLoad(ctx, ld, c.Root, c.Nodes)
		anywhere := func(ctx context.Context, _ *client.Client) error { return op(ctx, clients[rand.IntN(voters)]) }
		var result throughput
		for round := 0; round < l.rounds && err == nil; round++ {
			err = l.callConcurrently(ctx, nil, voters*ld.callersPerNode(), anywhere, &result)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", ld.name, err)
		}
		rates = append(rates, result.rate.median())
	}
	return rates, nil
}
