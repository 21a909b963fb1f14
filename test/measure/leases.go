package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/grovetest"
)

// measureLeases ends many leases with one request: users of Redis, and calls to receivers of webhooks.
func measureLeases(ctx context.Context, l *lab) (*table, error) {
	t := &table{header: []string{"one revocation by prefix", "result", "compared with", "result", "ratio"}}
	for _, rows := range []func(context.Context, *lab, *table) error{measureRedisUsers, measureWebhooks} {
		if err := rows(ctx, l, t); err != nil {
			return nil, err
		}
		l.stopServers()
	}
	load, _ := os.ReadFile("/proc/loadavg")
	lastMinute, _, _ := strings.Cut(string(load), " ")
	t.caption = fmt.Sprintf("Each result is the median of %d rounds. The load average at the end was %s.",
		l.rounds, lastMinute)
	return t, nil
}

// leaseRun sends the requests of the experiment to a leader. After the first error, it sends no more.
type leaseRun struct {
	ctx  context.Context
	fail context.CancelCauseFunc
	node *grovetest.Node
	root string
}

func startLeaseRun(ctx context.Context, l *lab, nodes int) (*leaseRun, error) {
	c, err := l.startCluster(ctx, l.grove, nodes)
	if err != nil {
		return nil, err
	}
	r := &leaseRun{root: c.Root}
	r.ctx, r.fail = context.WithCancelCause(ctx)
	return r, grovetest.Await(ctx, "a node leads", func() bool { r.node = c.Leader(ctx); return r.node != nil })
}

func (r *leaseRun) call(token, method, path string, body any) grovetest.Response {
	rs, err := r.node.Call(r.ctx, method, path, token, body)
	if err != nil || rs.Status >= 300 {
		r.fail(errors.Join(err, fmt.Errorf("%s: status %d: %s", path, rs.Status, rs.Raw)))
	}
	return rs
}

// issue makes n leases. Each client has its own token, because the leases of one token are limited.
func (r *leaseRun) issue(n int, method, path string, body any) {
	var begun atomic.Int64
	var clients sync.WaitGroup
	for range 64 {
		clients.Go(func() {
			token := r.call(r.root, "POST", "auth/token/create", nil).Text("auth", "client_token")
			for begun.Add(1) <= int64(n) && r.ctx.Err() == nil {
				r.call(token, method, path, body)
			}
		})
	}
	clients.Wait()
}

// revoke returns the milliseconds until the resources below prefix are gone, and Grove has recorded that.
func (r *leaseRun) revoke(prefix string) float64 {
	ms, _ := timed(func() error {
		for {
			rs, err := r.node.Call(r.ctx, "PUT", "sys/leases/revoke-prefix/"+prefix, r.root, map[string]any{"sync": true})
			if strings.Contains(rs.Raw, "still await revocation") {
				continue
			}
			if err != nil || rs.Status >= 300 {
				r.fail(errors.Join(err, fmt.Errorf("revoking %s: status %d: %s", prefix, rs.Status, rs.Raw)))
			}
			return nil
		}
	})
	return ms
}

// measureRedisUsers compares Grove with a loop that drops as many users on one connection.
func measureRedisUsers(ctx context.Context, l *lab, t *table) error {
	if _, err := exec.LookPath("redis-server"); err != nil {
		fmt.Println("SKIPPED: the row of Redis needs redis-server in PATH")
		return nil
	}
	port, err := freeport.Get(1)
	if err != nil {
		return err
	}
	const password = "password"
	if _, err := l.startProcess("redis-server", "--bind", "127.0.0.1", "--port", strconv.Itoa(port), "--dir", l.dir,
		"--save", "", "--requirepass", password); err != nil {
		return err
	}
	var conn redigo.Conn
	if err := grovetest.Await(ctx, "Redis answers", func() bool {
		conn, err = redigo.DialContext(ctx, "tcp", fmt.Sprint("127.0.0.1:", port), redigo.DialPassword(password))
		return err == nil
	}); err != nil {
		return err
	}
	defer conn.Close()
	r, err := startLeaseRun(ctx, l, 3)
	if err != nil {
		return err
	}
	r.call(r.root, "POST", "sys/mounts/db", map[string]any{"type": "database"})
	r.call(r.root, "POST", "db/config/redis", map[string]any{
		"plugin_name": "redis-database-plugin", "host": "127.0.0.1", "port": port, "username": "default",
		"password": password, "allowed_roles": "*",
	})
	r.call(r.root, "POST", "db/roles/reader", map[string]any{"db_name": "redis", "creation_statements": "+get"})

	users := l.size / 100
	loop := func(command string) (err error) {
		for i := 0; i < users && err == nil; i++ {
			_, err = conn.Do("ACL", command, fmt.Sprint("user-", i))
		}
		return err
	}
	var grove, plain samples
	for range l.rounds {
		r.issue(users, "GET", "db/creds/reader", nil)
		grove.add(r.revoke("db/creds"))
		left, err := redigo.Strings(conn.Do("ACL", "USERS"))
		if err := errors.Join(err, context.Cause(r.ctx), loop("SETUSER")); err != nil {
			return err
		}
		if len(left) != 1 {
			return fmt.Errorf("%d users of Redis are left after the revocation", len(left)-1)
		}
		ms, err := timed(func() error { return loop("DELUSER") })
		if err != nil {
			return err
		}
		plain.add(ms)
	}
	t.add(fmt.Sprintf("time for %s users of Redis, three nodes", count(users)), millis(grove.median()),
		"a loop of `ACL DELUSER`", millis(plain.median()), ratio(grove, plain))
	return nil
}

// startReceiver returns the URL of a receiver of webhooks, which answers immediately or never.
func (l *lab) startReceiver(hangs bool) (string, error) {
	port, err := freeport.Get(1)
	if err != nil {
		return "", err
	}
	listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return "", err
	}
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, rq *http.Request) {
		if io.Copy(io.Discard, rq.Body); hangs {
			<-rq.Context().Done()
		}
	})}
	go server.Serve(listener)
	l.stops = append(l.stops, func() { server.Close() })
	return "http://" + listener.Addr().String() + "/hooks", nil
}

// measureWebhooks compares the cost of a lease in a large and a small revocation, and beside a hanging target.
func measureWebhooks(ctx context.Context, l *lab, t *table) error {
	healthy, err1 := l.startReceiver(false)
	hanging, err2 := l.startReceiver(true)
	r, err := startLeaseRun(ctx, l, 1)
	if err := errors.Join(err1, err2, err); err != nil {
		return err
	}
	r.call(r.root, "POST", "sys/mounts/hook", map[string]any{"type": "webhook"})
	r.call(r.root, "POST", "hook/config", map[string]any{"allowed_urls": []string{healthy, hanging}})
	// end returns the node's milliseconds of processor time for each of n leases, and the time for all.
	end := func(n int) (each, all float64) {
		r.issue(n, "POST", "hook/leases", map[string]any{"url": healthy, "ttl": "1h"})
		before, err1 := cpuTime(r.node.PID())
		all = r.revoke("hook/leases")
		after, err2 := cpuTime(r.node.PID())
		if err := errors.Join(err1, err2); err != nil {
			r.fail(err)
		}
		return float64(after-before) / float64(time.Millisecond) / float64(n), all
	}
	few, many := l.size/1000, l.size/10
	var costOfFew, costOfMany, alone, beside samples
	for range l.rounds {
		each, all := end(few)
		costOfFew.add(each)
		alone.add(all)
		each, _ = end(many)
		costOfMany.add(each)
	}
	// The move gives the hanging leases another prefix in the same mount.
	r.issue(10*few, "POST", "hook/leases", map[string]any{"url": hanging, "ttl": "1h"})
	r.call(r.root, "POST", "sys/remount", map[string]any{"from": "hook", "to": "moved"})
	for range l.rounds {
		r.issue(few, "POST", "moved/leases", map[string]any{"url": healthy, "ttl": "1h"})
		beside.add(r.revoke("moved/leases"))
	}
	t.add(fmt.Sprintf("processor time for one of %s webhooks, one node", count(many)), millis(costOfMany.median()),
		"one of "+count(few), millis(costOfFew.median()), ratio(costOfMany, costOfFew))
	t.add(fmt.Sprintf("time for %s webhooks while %s wait for a hanging receiver", count(few), count(10*few)),
		millis(beside.median()), "no hanging receiver", millis(alone.median()), ratio(beside, alone))
	return context.Cause(r.ctx)
}
