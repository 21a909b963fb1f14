package load

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/chaos/target"
)

// Config configures a load.
type Config struct {
	Nodes []target.Node
	// Host is the IP address at which the nodes reach the old server and the S3 server of the load.
	Host    string
	Root    string // the root token
	Clients int
	// Rate is the maximum number of steps per second of all clients together; 0 for no limit.
	Rate int
	// RestoreInterval is the pause between two restores of a backup; 0 for no restores.
	RestoreInterval time.Duration
	// Moments is the number of moments that the audit restores from an archive; 0 for no archive.
	Moments int
	// Trail has the audit records of the nodes; nil if they have no device.
	Trail *target.AuditTrail
	// Plugin is used if the servers host plugins. The zero value stands for none.
	Plugin target.Plugin
	// Probes adds the probes of service and health.
	Probes bool
	// Deadlines adds tokens that are watched until they expire.
	Deadlines bool
	Seed      uint64
	Clock     target.Clock
	Writer    *history.Writer
}

// Progress counts the operations so far.
type Progress struct{ Operations, Failed uint64 }

// Load sends the requests of all clients.
type Load struct {
	cfg         Config
	transport   *transport
	pool        *tokenPool
	groups      secretGroups
	number      atomic.Uint64
	failed      atomic.Uint64
	permits     chan struct{} // permits to send, issued at Config.Rate; nil for no limit
	idempotent  bool          // the servers support Idempotency-Key
	hasProvider bool          // they have an OIDC provider
	hasPlugin   bool          // they host plugins
	// neighborToken is that of the namespace neighbor, or "" if the servers have no namespaces.
	neighborToken string
	// approverToken is the login that approves requests, or "" if the servers have no offers.
	approverToken string
	keyPrefix     string
	lastID        atomic.Uint64 // of a lock, a backup, a person, an item, a gateway's request, or a secret's value
	heldLocks     sync.Map      // has the IDs of the locks that a client is going to delete
	// backupEpoch increases before a backup is saved and after it is restored. While it is odd,
	// writes are going to be undone.
	backupEpoch atomic.Uint64
	// gate is shared by the requests in progress, and held exclusively by an idle phase.
	gate sync.RWMutex
	// idle is set once an idle phase has the gate, which a request at a sick node can delay for long.
	idle atomic.Bool

	services *services
	mfa      mfaUser
	// sealedReads has a function for each sealed secret that reads it on all nodes. Run sets it.
	sealedReads    []func()
	decryptions    []func()        // the same for each ciphertext
	singleUseReads []func()        // and for each single-use secret of the plugin
	restoredReads  []func()        // the same for those that were used between a backup and its restore
	thefts         []stolenSecrets // one client of Run appends to it
	pki, ssh       certificateRounds
	moments        []moment // Run sets it
}

// policyText allows tokens to create and revoke tokens, and to pass the gateway.
const policyText = `
path "auth/token/*" { capabilities = ["create", "read", "update"] }
path "app/chaos/*"  { capabilities = ["read"] }`

// New starts the old server and the S3 server, and prepares the nodes for all clients.
func New(ctx context.Context, cfg Config) (*Load, error) {
	services, err := startServices(cfg.Host)
	if err != nil {
		return nil, err
	}
	l := &Load{
		cfg: cfg, transport: newTransport(cfg.Nodes, true), pool: newTokenPool(cfg.Clients), services: services,
		keyPrefix: fmt.Sprintf("chaos-%d-", cfg.Seed),
		pki:       certificateRounds{authority: pkiAuthority}, ssh: certificateRounds{authority: sshAuthority},
	}
	if cfg.Rate > 0 {
		l.permits = make(chan struct{}, cfg.Clients)
	}
	if _, err = l.prepare(ctx, l.setup()...); err == nil {
		err = l.prepareMFA(ctx)
	}
	if err == nil {
		err = l.preparePlugin(ctx)
	}
	if err == nil {
		err = l.prepareNamespaces(ctx)
	}
	if err == nil {
		err = l.prepareApprovals(ctx)
	}
	if err == nil {
		err = l.prepareSignIn(ctx)
	}
	if err == nil {
		l.idempotent, err = l.detectIdempotency(ctx)
	}
	if err != nil {
		l.Close()
		return nil, fmt.Errorf("preparing the load: %w", err)
	}
	return l, nil
}

// setup returns the requests that make the policies, mounts, roles and settings of the clients.
func (l *Load) setup() []request {
	requests := []request{
		{method: "PUT", path: "sys/policies/acl/chaos", body: map[string]any{"policy": policyText}},
		{
			method: "PUT", path: "sys/grove/gateways/chaos",
			body: map[string]any{"preset": "nginx", "request_id_header": requestIDHeader},
		},
		{
			method: "POST", path: "sys/mounts/" + secretMount, key: l.keyPrefix + "mount",
			body: map[string]any{"type": "kv-v2"},
		},
		{method: "POST", path: secretMount + "/config", body: map[string]any{"max_versions": groupRequests}},
	}
	requests = append(requests, personSetup(l.keyPrefix)...)
	requests = append(requests, quotaSetup(l.keyPrefix), transitSetup(l.keyPrefix))
	requests = append(requests, l.theftSetup()...)
	for i := range paths {
		requests = append(requests, request{
			method: "POST", path: "auth/token/roles/" + role(i),
			body: map[string]any{"allowed_policies": "chaos", "renewable": true},
		})
	}
	return slices.Concat(requests, delegationSetup, importSetup, customerSetup, l.adoptionSetup(), l.backupSetup(),
		certificateSetup(l.keyPrefix), l.archiveSetup())
}

// enableLogin returns the request that enables a login method at a path such as auth/NAME.
func (l *Load) enableLogin(path, kind string) request {
	return request{method: "POST", path: "sys/" + path, key: l.keyPrefix + path, body: map[string]any{"type": kind}}
}

// prepare sends requests with the root token, each of which must succeed. It returns the last response.
func (l *Load) prepare(ctx context.Context, requests ...request) (r response, err error) {
	for _, a := range requests {
		a.token = l.cfg.Root
		if r, err = l.sendUntilAnswered(ctx, 0, a); err != nil {
			return r, err
		}
		if r.outcome != history.Applied {
			return r, fmt.Errorf("%s: %d %s", a.path, r.answer.Status, r.answer.Error)
		}
	}
	return r, nil
}

func role(i int) string { return fmt.Sprintf("chaos-%d", i) }

// detectIdempotency reports whether the servers return the same token when a creation is repeated
// with its Idempotency-Key. It revokes all tokens that it created, because the audit reports
// unknown tokens.
func (l *Load) detectIdempotency(ctx context.Context) (bool, error) {
	a := request{
		method: "POST", path: "auth/token/create-orphan", token: l.cfg.Root, key: l.keyPrefix + "probe",
		body: map[string]any{"policies": []string{"chaos"}, "ttl": "1h"},
	}
	var ids []string
	for range 2 {
		r, err := l.sendUntilAnswered(ctx, 0, a)
		if err != nil {
			return false, err
		}
		if r.body.Auth != nil {
			ids = append(ids, r.body.Auth.ClientToken)
		}
	}
	for _, id := range ids {
		if _, err := l.sendUntilAnswered(ctx, 0,
			request{
				method: "POST", path: "auth/token/revoke", token: l.cfg.Root, body: map[string]any{"token": id},
			}); err != nil {
			return false, err
		}
	}
	return len(ids) == 2 && ids[0] == ids[1], nil
}

// Progress returns the progress of the load.
func (l *Load) Progress() Progress { return Progress{l.number.Load(), l.failed.Load()} }

// Run sends requests until ctx ends, and returns when all are answered.
func (l *Load) Run(ctx context.Context) {
	var running sync.WaitGroup
	if l.permits != nil {
		running.Go(func() { l.pace(ctx) })
	}
	clients := 0
	start := func(run func(*client, context.Context)) {
		c := l.newClient(clients)
		clients++
		running.Go(func() { run(c, ctx) })
	}
	for range l.cfg.Clients {
		start((*client).run)
	}
	var revoked revokedCanaries
	for node := range l.cfg.Nodes {
		start(func(c *client, ctx context.Context) { c.revokeCanaries(ctx, &revoked) })
		running.Go(func() { l.readCanaries(ctx, node, &revoked) })
		if l.cfg.Deadlines {
			start(func(c *client, ctx context.Context) { c.watchDeadlines(ctx, node) })
		}
		if l.cfg.Probes {
			running.Go(func() { l.probeNode(ctx, node) })
		}
		if l.cfg.Nodes[node].LocalURL != "" {
			running.Go(func() { l.watchCounter(ctx, node) })
			start(func(c *client, ctx context.Context) { c.followOwnWrites(ctx, node) })
			start(func(c *client, ctx context.Context) { c.outrunReplication(ctx, node) })
			start(func(c *client, ctx context.Context) { c.writeCounter(ctx, node, true) })
			start(func(c *client, ctx context.Context) { c.writeCounter(ctx, node, false) })
		}
	}
	start((*client).holdLocks)
	start((*client).spendBudgets)
	for range secretClients {
		start((*client).changeSecrets)
	}
	start((*client).managePersons)
	start((*client).fillQuotas)
	start((*client).rotateKeys)
	if l.cfg.RestoreInterval > 0 {
		start((*client).restoreBackups)
	}
	if l.cfg.Moments > 0 {
		start(func(c *client, ctx context.Context) { l.moments = c.recordMoments(ctx) })
		start((*client).interruptArchive)
		start(func(c *client, ctx context.Context) { c.playRounds(ctx, (*client).undoMistake) })
	}
	start((*client).rotateSealKeys)
	start(func(c *client, ctx context.Context) { l.sealedReads = c.playRounds(ctx, (*client).sealSecret) })
	start(func(c *client, ctx context.Context) { l.decryptions = c.playRounds(ctx, (*client).encryptText) })
	start((*client).watchBackups)
	if l.hasPlugin {
		start(func(c *client, ctx context.Context) { l.singleUseReads = c.playRounds(ctx, (*client).readOnce) })
		start(func(c *client, ctx context.Context) { c.playRounds(ctx, (*client).makeUsers) })
	}
	for _, rounds := range [][]round{
		{(*client).delegate}, {(*client).bindTokens}, {(*client).importKeys}, {(*client).showPasscode},
		{(*client).adoptToken, (*client).adoptSecretID, (*client).adoptToken, (*client).adoptPassword},
		{l.pki.play}, {l.ssh.play}, {(*client).stealLogin}, {(*client).collectApproval},
		{(*client).redeemCode, (*client).redeemCode, (*client).useAccessTokens},
		{(*client).runTeam, (*client).runTeam, (*client).lockTeam}, {(*client).retainKey},
	} {
		start(func(c *client, ctx context.Context) { c.playRounds(ctx, rounds...) })
	}
	running.Wait()
}

// Close closes the idle connections, and stops the old server and the S3 server.
func (l *Load) Close() {
	l.transport.close()
	l.services.close()
}

// fullRate is the lowest Config.Rate at which the clients that need no permits run at their full speed.
const fullRate = 200

// rest is the pause of such a client. It grows below fullRate, so that Config.Rate governs the whole load.
func (l *Load) rest(ctx context.Context, d time.Duration) {
	if 0 < l.cfg.Rate && l.cfg.Rate < fullRate {
		d = d * fullRate / time.Duration(l.cfg.Rate)
	}
	task.Sleep(ctx, d)
}

// pace issues permits at the configured rate.
func (l *Load) pace(ctx context.Context) {
	const step = 5 * time.Millisecond
	tick := time.NewTicker(step)
	defer tick.Stop()
	owed := 0.0
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		for owed += float64(l.cfg.Rate) * step.Seconds(); owed >= 1; owed-- {
			select {
			case l.permits <- struct{}{}:
			default:
			}
		}
	}
}

// record sends a request and records it as o. It ignores the run's context, so the answer arrives
// even if the run ends.
func (l *Load) record(o history.Operation, a request, node int) response {
	l.gate.RLock()
	defer l.gate.RUnlock()
	o.Number = l.number.Add(1)
	o.Node = int32(node)
	l.chooseListener(&o, &a, node)
	o.Invoke = l.cfg.Clock.Now()
	r := l.transport.send(context.Background(), node, a)
	o.Return = l.cfg.Clock.Now()
	if a.interpret != nil {
		a.interpret(&r)
	}
	o.Outcome, o.Answer = r.outcome, r.answer
	if o.Failed() {
		l.failed.Add(1)
	}
	l.cfg.Writer.Operation(o)
	return r
}

func (l *Load) newClient(i int) *client {
	return &client{
		Load: l, index: int32(i), home: i % len(l.cfg.Nodes), rand: rand.New(rand.NewPCG(l.cfg.Seed, uint64(i))),
	}
}
