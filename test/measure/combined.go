package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/httpapi/client"
)

const (
	combinedCallers = 256
	combinedKeys    = 1000
)

// operation is one call through the Go client.
type operation func(context.Context, *client.Client) error

// measureCombined sends the calls of many goroutines through one Go client that combines them.
func measureCombined(ctx context.Context, l *lab) (*table, error) {
	baseline, err := l.startBaseline(ctx)
	if err != nil {
		return nil, err
	}
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	plain := targetOf(c)
	audited, err := l.startAudited(ctx)
	if err != nil {
		return nil, err
	}
	t := &table{
		header:  []string{"3 nodes", "callers", "baseline, requests a second", "single requests", "combined"},
		caption: l.roundsCaption() + " The baseline gets single requests of `grove bench` from 32 clients.",
	}
	for _, row := range []struct {
		name, baseline string
		target         target
		callers        int
		prepare        func(context.Context, *client.Client) (operation, error)
	}{
		{"checks", "lookup", plain, combinedCallers, checksOfKeys(0)},
		{"checks, audit file", "lookup", audited, combinedCallers, checksOfKeys(0)},
		{"checks that spend a budget", "lookup", plain, combinedCallers, checksOfKeys(1e9)},
		{"creates", "create", plain, combinedCallers, prepareCreates},
		{"checks", "lookup", plain, 1, checksOfKeys(0)},
	} {
		if !l.selects(load{row.name, row.callers}) {
			continue
		}
		var empty samples
		var results [2]throughput
		var clients [2]*client.Client
		for i := range clients {
			config := client.Config{Addresses: row.target.addresses, Token: row.target.token, Combine: i == 1}
			if clients[i], err = client.New(config); err != nil {
				return nil, err
			}
			l.stops = append(l.stops, clients[i].Close)
		}
		op, err := row.prepare(ctx, clients[1])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", row.name, err)
		}
		for turn := range 3 * l.rounds {
			if i := (turn + turn/3) % 3; i < len(clients) { // no target is always the first
				err = l.profiled(ctx, row.target, fmt.Sprintf("%s-%d-target%d", row.name, row.callers, i), func() error {
					return l.callConcurrently(ctx, clients[i], row.callers, op, &results[i])
				})
			} else {
				var r result
				r, err = l.bench(ctx, baseline, row.baseline, "-clients=32", "-duration="+l.duration.String())
				empty.add(r.Rate)
			}
			if file := row.target.auditFile; err == nil && file != "" {
				err = os.Truncate(file, 0)
			}
			if err != nil {
				return nil, fmt.Errorf("%s: %w", row.name, err)
			}
		}
		cells := []string{row.name, count(row.callers), count(empty.median())}
		for _, r := range results {
			cells = append(cells, fmt.Sprintf("%.3f, p99 %s", r.rate.median()/empty.median(), millis(r.p99.median())))
		}
		t.add(cells...)
	}
	return t, nil
}

// checksOfKeys prepares checks of random keys, each with a budget of that many requests unless it is 0.
func checksOfKeys(budget int) func(context.Context, *client.Client) (operation, error) {
	return func(ctx context.Context, c *client.Client) (operation, error) {
		policy := map[string]string{"policy": `path "app/shop/orders/*" { capabilities = ["read"] }`}
		if _, err := c.Write(ctx, "sys/policies/acl/shop", policy, ""); err != nil {
			return nil, err
		}
		terms := struct {
			Policies []string `json:"policies"`
			Budget   int      `json:"budget_requests,omitempty"`
		}{[]string{"shop"}, budget}
		keys := make([]struct {
			ID string `json:"client_token"`
		}, combinedKeys)
		for i := range keys {
			rs, err := c.Write(ctx, "auth/token/create", terms, "")
			if err == nil {
				err = json.Unmarshal(rs.Auth, &keys[i])
			}
			if err != nil {
				return nil, err
			}
		}
		return func(ctx context.Context, c *client.Client) error {
			allowed, err := c.Allowed(ctx, keys[rand.IntN(len(keys))].ID, "read", "app/shop/orders/7")
			if err == nil && !allowed {
				err = errors.New("a valid key was refused")
			}
			return err
		}, nil
	}
}

func prepareCreates(context.Context, *client.Client) (operation, error) {
	terms := json.RawMessage(`{"policies":["default"],"ttl":"1h","meta":{"svc":"bench"}}`)
	return func(ctx context.Context, c *client.Client) error {
		_, err := c.Write(ctx, "auth/token/create", terms, "")
		return err
	}, nil
}

// callConcurrently adds one round to result. It counts the calls that end after a warm-up.
func (l *lab) callConcurrently(ctx context.Context, c *client.Client, callers int, op operation, result *throughput) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	start := time.Now().Add(l.duration / 4)
	end, latencies := start.Add(l.duration), make([][]time.Duration, callers)
	var running sync.WaitGroup
	for i := range callers {
		running.Go(func() {
			for began := time.Now(); began.Before(end) && ctx.Err() == nil; {
				if err := op(context.Background(), c); err != nil {
					cancel(err)
				}
				now := time.Now()
				if now.After(start) && now.Before(end) {
					latencies[i] = append(latencies[i], now.Sub(began))
				}
				began = now
			}
		})
	}
	running.Wait()
	all := slices.Concat(latencies...)
	if err := context.Cause(ctx); err != nil || len(all) == 0 {
		return cmp.Or(err, errors.New("no call has ended in time"))
	}
	slices.Sort(all)
	result.rate.add(float64(len(all)) / l.duration.Seconds())
	result.p99.add(all[len(all)*99/100].Seconds() * 1000)
	return nil
}
