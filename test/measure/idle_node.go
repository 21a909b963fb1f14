package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// quietTime exceeds the time for which a node counts a caller as present.
const quietTime = 1100 * time.Millisecond

// costlyBurst is a number of equal requests at once.
type costlyBurst struct {
	name string
	size int
	call call
}

// measureIdleNode compares the costly bursts of a team with the default limits to those of the root namespace. No
// request may fail.
func measureIdleNode(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 1)
	if err != nil {
		return nil, err
	}
	s := &setup{ctx: ctx, cluster: c}
	sides := [][]costlyBurst{
		s.prepareBursts(s.addAdministrator(c.Root, ""), ""), s.prepareBursts(s.addNamespace(c.Root, "shop"), "shop/"),
	}
	if s.err != nil {
		return nil, s.err
	}
	t := &table{
		header:  []string{"1 node; at once", "root namespace", "team", "ratio"},
		caption: fmt.Sprintf("Times are medians of %d alternating rounds, until the last answer. None is refused.", l.rounds),
	}
	for i, burst := range sides[0] {
		var times [2]samples
		for round := range l.rounds {
			for turn := range sides {
				side := (round + turn) % len(sides)
				if err := sleep(ctx, quietTime); err != nil {
					return nil, err
				}
				ms, err := timed(func() error { return sides[side][i].send(ctx, c.Nodes[0]) })
				if err != nil {
					return nil, err
				}
				times[side].add(ms)
			}
		}
		t.add(fmt.Sprint(burst.size, " ", burst.name), millis(times[0].median()), millis(times[1].median()),
			ratio(times[1], times[0]))
	}
	return t, nil
}

// prepareBursts sets up the namespace whose paths have that prefix.
func (s *setup) prepareBursts(admin, prefix string) []costlyBurst {
	password := fields{"password": "a-long-password"}
	s.post(admin, prefix+"sys/auth/userpass", fields{"type": "userpass"})
	s.post(admin, prefix+"auth/userpass/users/app", password)
	s.post(admin, prefix+"sys/mounts/pki", fields{"type": "pki"})
	s.post(admin, prefix+"pki/root/generate/internal", fields{"common_name": "ca", "ttl": "700h"})
	s.post(admin, prefix+"pki/roles/pods", fields{"allow_any_name": true, "ttl": "1h"})
	s.post(admin, prefix+"sys/mounts/transit", fields{"type": "transit"})
	s.post(admin, prefix+"transit/keys/rows", fields{})
	batch := fields{"batch_input": slices.Repeat([]fields{{"plaintext": "NDExMSAxMTExIDExMTEgMTExMQ=="}}, 1000)}
	return []costlyBurst{
		{"password logins", 200, call{"POST", prefix + "auth/userpass/login/app", "", password}},
		{"certificates with new RSA keys", 40, call{"POST", prefix + "pki/issue/pods", admin, fields{"common_name": "pod"}}},
		{"transit batches of 1,000", 20, call{"POST", prefix + "transit/encrypt/rows", admin, batch}},
	}
}

func (b costlyBurst) send(ctx context.Context, n *grovetest.Node) error {
	errs := make([]error, b.size)
	var clients sync.WaitGroup
	for i := range b.size {
		clients.Go(func() { _, errs[i] = b.call.send(ctx, n) })
	}
	clients.Wait()
	return errors.Join(errs...)
}
