// Package sites plays the loss of a site: a primary is destroyed under load, its standby is promoted, the old
// primary returns, and the sites change back.
//
// Contract: Run returns a Violation if the product has broken one of the promises of docs/standby.md, and any
// other error if the scenario could not be played.
package sites

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/target"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/s3test"
)

// Cluster is the cluster of one site.
type Cluster interface {
	Start(context.Context) (rootToken string, err error)
	Nodes() []target.Node
	// Host is the address of this machine in the network of the site.
	Host() string
	UnsealKey() string
	// Kill ends the given nodes at once, and Boot starts them again.
	Kill(ctx context.Context, nodes ...int) error
	Boot(ctx context.Context, nodes ...int) error
}

// The promises.
const (
	Promotion = "promotion" // the standby serves within maxPromotion
	Loss      = "loss"      // it lacks at most maxLoss of the writes, and says so
	Fence     = "fence"     // no two sites serve
	Inert     = "inert"     // a standby calls no webhook
	Leases    = "leases"    // the promoted site ends the leases of the old one
	Keys      = "keys"      // the keys of the old site do not open the writes of the promoted one
	Copy      = "copy"      // a standby that restarts without the store keeps its state
	Switch    = "switch"    // a planned switchover loses nothing
)

const (
	maxPromotion = 30 * time.Second
	maxLoss      = 5 * time.Second
	// phase is the length of a stretch of load, and of the time in which a site must keep refusing.
	phase = 8 * time.Second

	archivePath = "sys/storage/raft/archive/"
	standbyPath = "sys/storage/raft/standby/"
)

// Violation is a broken promise.
type Violation struct{ Promise, Detail string }

// Error implements error.
func (v *Violation) Error() string { return v.Promise + ": " + v.Detail }

func violated(promise, format string, args ...any) error {
	return &Violation{promise, fmt.Sprintf(format, args...)}
}

// scenario is one run. a is the first primary, and b its standby.
type scenario struct {
	a, b   *site
	binary string // of the command line
	logf   func(format string, args ...any)
	// token is the root token of a, and after the promotion of both.
	token string
	hooks *receiver

	// kept are the writes that every later primary must have.
	kept []*write
	// shortLease expires while a is down, and longLease outlasts the run.
	shortLease, longLease string
}

// Run starts both clusters and plays the scenario. The caller stops them.
func Run(ctx context.Context, a, b Cluster, binary string, logf func(format string, args ...any)) error {
	store, err := s3test.NewMemory()
	if err != nil {
		return err
	}
	s := &scenario{binary: binary, logf: logf, hooks: new(receiver)}
	if s.a, err = startSite(ctx, a, store, s.hooks); err != nil {
		return err
	}
	defer s.a.server.Close()
	if s.b, err = startSite(ctx, b, store, s.hooks); err != nil {
		return err
	}
	defer s.b.server.Close()
	s.token = s.a.root
	for _, step := range []func(context.Context) error{s.setUp, s.loseSite, s.checkLeases, s.bringBack, s.changeBack} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *scenario) setUp(ctx context.Context) error {
	for _, step := range []struct {
		site *site
		path string
		body fields
	}{
		{s.a, "sys/mounts/secret", fields{"type": "kv"}},
		{s.a, "sys/mounts/hook", fields{"type": "webhook"}},
		{s.a, "hook/config", fields{"allowed_urls": s.a.hookURL()}},
		{s.a, archivePath + "config", s.a.location("has_standby", true)},
		{s.b, standbyPath + "follow", s.b.location("unseal_keys", s.a.UnsealKey())},
	} {
		if _, err := step.site.insist(ctx, "POST", step.path, step.site.root, step.body); err != nil {
			return err
		}
	}
	return nil
}

func (s *scenario) newLease(ctx context.Context, ttl time.Duration) (string, error) {
	r, err := s.a.insist(ctx, "POST", "hook/leases", s.token, fields{"url": s.a.hookURL(), "ttl": ttl.String()})
	return r.Text("lease_id"), err
}

// loseSite destroys the primary under load, after a failover during an outage of the store.
func (s *scenario) loseSite(ctx context.Context) (err error) {
	load := startLoad(ctx, s.a, s.token)
	defer load.stop()
	if s.longLease, err = s.newLease(ctx, time.Hour); err != nil {
		return err
	}
	if err := s.b.mustRefuse(ctx, s.b.root, phase/2); err != nil {
		return err
	}
	s.a.storeDown.Store(true)
	leader := s.a.leader(ctx)
	err = s.a.Kill(ctx, leader)
	task.Sleep(ctx, phase/2)
	s.a.storeDown.Store(false)
	if err := errors.Join(err, s.a.Boot(ctx, leader)); err != nil {
		return err
	}
	task.Sleep(ctx, phase/2)
	if s.shortLease, err = s.newLease(ctx, 2*phase); err != nil {
		return err
	}
	task.Sleep(ctx, phase)
	if err := s.a.Kill(ctx, s.a.all()...); err != nil {
		return err
	}
	writes := load.stop()
	if err := s.restartStandby(ctx); err != nil {
		return err
	}
	return s.promote(ctx, writes)
}

// restartStandby kills all nodes of the standby, and starts them while the store is down.
func (s *scenario) restartStandby(ctx context.Context) error {
	task.Sleep(ctx, maxLoss)
	before, err := s.b.insist(ctx, "GET", archivePath+"status", s.b.root, nil)
	if err != nil {
		return err
	}
	s.b.storeDown.Store(true)
	defer s.b.storeDown.Store(false)
	if err := errors.Join(s.b.Kill(ctx, s.b.all()...), s.b.Boot(ctx, s.b.all()...)); err != nil {
		return err
	}
	if err := s.b.awaitStatus(ctx, s.b.root, fmt.Sprintf(`"last_time":%q`, before.Text("data", "last_time"))); err != nil {
		return violated(Copy, "%v", err)
	}
	return nil
}

func (s *scenario) promote(ctx context.Context, writes []*write) error {
	begin := time.Now()
	report, err := s.b.insist(ctx, "POST", standbyPath+"promote", s.b.root, nil)
	if err == nil {
		_, err = s.b.insist(ctx, "POST", "auth/token/create", s.token, nil)
	}
	took := time.Since(begin)
	if err != nil || took > maxPromotion {
		return violated(Promotion, "the standby serves %v after the command: %v", took, err)
	}
	reported, err := time.Parse(time.RFC3339Nano, report.Text("data", "last", "time"))
	if err != nil {
		return err
	}
	lost, err := s.b.findLost(ctx, s.token, writes)
	if err != nil {
		return err
	}
	var window time.Duration
	if len(lost) > 0 {
		window = writes[len(writes)-1].acknowledged.Sub(lost[0].acknowledged)
	}
	s.logf("the standby serves %v after the command, and lacks %d of %d writes, those of the last %v",
		took.Round(time.Millisecond), len(lost), len(writes), window.Round(time.Millisecond))
	if len(lost) > 0 && (window > maxLoss || lost[0].acknowledged.Before(reported)) {
		return violated(Loss, "%v is lost, %v before the end; the promotion reports the state of %v", lost[0], window, reported)
	}
	for _, w := range writes {
		if !w.lost {
			s.kept = append(s.kept, w)
		}
	}
	return nil
}

func (s *scenario) checkLeases(ctx context.Context) error {
	for _, action := range []string{"renew", "revoke"} {
		if _, err := s.b.insist(ctx, "POST", "sys/leases/"+action, s.token, fields{"lease_id": s.longLease}); err != nil {
			return violated(Leases, "%v", err)
		}
	}
	if err := grovetest.Await(ctx, "the webhooks", func() bool {
		return s.hooks.has(s.b, s.longLease) && s.hooks.has(s.b, s.shortLease)
	}); err != nil {
		return violated(Leases, "the promoted site does not end the leases of the old one: %v", err)
	}
	return nil
}

// bringBack starts the old primary, at first without the store.
func (s *scenario) bringBack(ctx context.Context) error {
	s.a.storeDown.Store(true)
	if err := s.a.Boot(ctx, s.a.all()...); err != nil {
		return err
	}
	s.a.leader(ctx)
	if err := s.a.mustRefuse(ctx, s.token, phase); err != nil {
		return err
	}
	s.a.storeDown.Store(false)
	if err := s.a.mustRefuse(ctx, s.token, phase/2); err != nil {
		return err
	}
	if err := s.a.awaitStatus(ctx, s.token, `"role":"replaced"`); err != nil {
		return violated(Fence, "%v", err)
	}
	if s.hooks.has(s.a, s.shortLease) {
		return violated(Inert, "the old primary has called the webhook of %s", s.shortLease)
	}
	s.logf("the old primary has refused every request")
	return s.rejoin(ctx)
}

// rejoin makes the old primary a standby that can be promoted.
func (s *scenario) rejoin(ctx context.Context) error {
	if err := s.a.awaitStatus(ctx, s.token, "standby follow -keys-file"); err != nil {
		return violated(Keys, "%v", err)
	}
	_, err := s.operate(ctx, s.a, s.b.UnsealKey(), "rejoin", "-keys-file=-")
	return err
}

// operate runs a subcommand of `grove operator standby` against a site, and returns all that it prints.
func (s *scenario) operate(ctx context.Context, at *site, input string, args ...string) (string, error) {
	c := exec.CommandContext(ctx, s.binary, append([]string{"operator", "standby"}, args...)...)
	c.Env, c.Stdin = []string{"VAULT_ADDR=" + at.nodes[0].URL, "VAULT_TOKEN=" + s.token}, strings.NewReader(input)
	out, err := c.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("standby %s: %w: %s", args[0], err, out)
	}
	return string(out), nil
}

// changeBack is a planned switchover under load.
func (s *scenario) changeBack(ctx context.Context) error {
	load := startLoad(ctx, s.b, s.token)
	defer load.stop()
	task.Sleep(ctx, phase/2)
	begin := time.Now()
	report, err := s.operate(ctx, s.b, "", "switchover", "-format=json", s.a.nodes[0].URL)
	if err != nil || !strings.Contains(report, `"complete": true`) {
		return violated(Switch, "the switch answers %s, %v", report, err)
	}
	took := time.Since(begin)
	if err := s.b.mustRefuse(ctx, s.token, phase/4); err != nil {
		return err
	}
	writes := append(s.kept, load.stop()...)
	lost, err := s.a.findLost(ctx, s.token, writes)
	if err != nil {
		return err
	} else if len(lost) > 0 {
		return violated(Switch, "%d writes are lost, such as %v", len(lost), lost[0])
	}
	s.logf("the sites have changed back in %v, with all %d writes", took.Round(time.Millisecond), len(writes))
	return nil
}
