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

// combinedRow is one load of measureCombined.
type combinedRow struct {
	name, baseline string
	target         target
	callers        int
	prepare        func(context.Context, *client.Client) (operation, error)
	redisCommand   []string
}

// column measures one round of a cell.
type column func(*throughput) error

// measureCombined sends the calls of many goroutines through one Go client that combines them.
func measureCombined(ctx context.Context, l *lab) (*table, error) {
	t := &table{
		header:  []string{"3 nodes", "callers", "baseline, requests a second", "single requests", "combined"},
		caption: l.roundsCaption() + " The baseline gets single requests of `grove bench` from 32 clients.",
	}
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
	redis, err := l.startRedis(ctx)
	switch {
	case errors.Is(err, errNoRedis):
		fmt.Printf("%v\n\n", err)
	case err != nil:
		return nil, err
	default:
		t.header = append(t.header, "Redis", "Redis, pipelined")
	}
	for _, row := range []combinedRow{
		{"checks", "lookup", plain, combinedCallers, checksOfKeys(0), redisGet},
		{"checks, audit file", "lookup", audited, combinedCallers, checksOfKeys(0), redisGet},
		{"checks that spend a budget", "lookup", plain, combinedCallers, checksOfKeys(1e9), redisDecr},
		{"checks", "lookup", plain, 1, checksOfKeys(0), redisGet},
		{"creates", "create", plain, combinedCallers, prepareCreates, redisSet},
	} {
		if !l.selects(load{row.name, row.callers}) {
			continue
		}
		results, err := l.measureRow(ctx, row, baseline, redis)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", row.name, err)
		}
		empty := results[0].rate.median()
		cells := []string{row.name, count(row.callers), count(empty)}
		for _, r := range results[1:] {
			cells = append(cells, fmt.Sprintf("%.2f, p99 %s", r.rate.median()/empty, millis(r.p99.median())))
		}
		t.add(append(cells, make([]string, len(t.header)-len(cells))...)...)
		if row.callers == 1 {
			t.caption += fmt.Sprintf(" With combining, one caller has %s times its rate without.",
				ratio(results[2].rate, results[1].rate))
		}
	}
	return t, nil
}

// measureRow returns the results in the order of the table's columns. redis may be nil.
func (l *lab) measureRow(ctx context.Context, row combinedRow, baseline target, redis *redis) ([]throughput, error) {
	clients, err := l.clientColumns(ctx, row)
	if err != nil {
		return nil, err
	}
	columns := append([]column{func(into *throughput) error {
		r, err := l.benchRound(ctx, baseline, load{row.baseline, 32})
		into.rate.add(r.Rate)
		return err
	}}, clients...)
	// The Go client has two combined requests under way, each with half of the calls.
	for _, ld := range []redisLoad{{row.redisCommand, min(32, row.callers), 1}, {row.redisCommand, 2, row.callers / 2}} {
		if redis != nil && ld.depth > 0 {
			columns = append(columns, func(into *throughput) error { return redis.round(ctx, ld, l.duration.Seconds(), into) })
		}
	}
	results := make([]throughput, len(columns))
	for round := range l.rounds {
		for turn := range columns {
			i := (round + turn) % len(columns) // no target is always the first
			if err := columns[i](&results[i]); err != nil {
				return nil, err
			}
		}
	}
	return results, nil
}

// clientColumns returns the columns of a Go client without and with combining.
func (l *lab) clientColumns(ctx context.Context, row combinedRow) (columns []column, err error) {
	var op operation
	for i, combine := range []bool{false, true} {
		c, err := client.New(client.Config{Addresses: row.target.addresses[:1], Token: row.target.token, Combine: combine})
		if err != nil {
			return nil, err
		}
		if l.stops = append(l.stops, c.Close); op == nil {
			if op, err = row.prepare(ctx, c); err != nil {
				return nil, err
			}
		}
		columns = append(columns, func(into *throughput) error {
			err := l.profiled(ctx, row.target, fmt.Sprintf("%s-%d-target%d", row.name, row.callers, i), func() error {
				return l.callConcurrently(ctx, c, row.callers, op, into)
			})
			if file := row.target.auditFile; err == nil && file != "" {
				err = os.Truncate(file, 0)
			}
			return err
		})
	}
	return columns, nil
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

// callConcurrently adds one round to result.
func (l *lab) callConcurrently(ctx context.Context, c *client.Client, callers int, op operation, result *throughput) error {
	return l.lengthened(func(length time.Duration) error { return countCalls(ctx, c, callers, op, length, result) })
}

// countCalls adds the calls to result that end in a period of the given length, after a warm-up.
func countCalls(
	ctx context.Context, c *client.Client, callers int, op operation, length time.Duration, result *throughput,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	start := time.Now().Add(length / 4)
	end, latencies := start.Add(length), make([][]time.Duration, callers)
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
		return cmp.Or(err, errRoundTooShort)
	}
	slices.Sort(all)
	result.rate.add(float64(len(all)) / length.Seconds())
	result.p99.add(all[len(all)*99/100].Seconds() * 1000)
	return nil
}
