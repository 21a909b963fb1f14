package bench

import (
	"context"
	"sync/atomic"
)

// workload is a named request pattern.
type workload struct {
	name, about string
	comparable  bool // can also run on the baseline server
	run         func(ctx context.Context, r *run) (Result, error)
}

var workloads = []workload{
	{"create", "create tokens", true, steady("create", createPlan)},
	{"lookup", "call lookup-self with random tokens", true, steady("lookup", lookupPlan)},
	{
		"narrowed", "the same with narrowed tokens at depth 10; writes a temporary policy (Grove only)",
		false, narrowedWorkload("narrowed", 10),
	},
	{"narrowed-deep", "the same at depth 10,000", false, narrowedWorkload("narrowed-deep", 10_000)},
	{
		"use", "call lookup-self with use-limited tokens: each request is a replicated write", true,
		steady("use", usePlan),
	},
	{"budget", "the same with tokens that share a budget (Grove only)", false, steady("budget", budgetPlan)},
	{"renew", "call renew-self with random tokens", true, steady("renew", renewPlan)},
	{"revoke", "revoke tokens created in advance, until none is left", true, steady("revoke", revokePlan)},
	{"mixed", "90 % lookup, 5 % use, 3 % create, 1 % renew, 1 % revoke", true, steady("mixed", mixedPlan)},
	{"login", "log in with one secret ID at a temporary AppRole mount", false, runLogin},
	{"tree", "revoke a large tree during lookups, and check that none of its tokens survives", false, runTree},
	{
		"search",
		"create tokens of many owners, then list and revoke by filter during lookups (Grove only)", false,
		runSearch,
	},
	{"fill", "create tokens that remain after the run", true, runFill},
	{
		"failover", "create tokens while a node is killed, and check that no acknowledged token is lost",
		false, runFailover,
	},
	{"authorize", "ask sys/grove/authorize with random tokens; writes a temporary policy", false, runAuthorize},
	{"gateway", "the same as nginx asks; also writes a temporary gateway", false, runGateway},
	{
		"kv-read", "read random secrets of 200 bytes in a temporary mount of KV version 2", true,
		secretsWorkload("kv-read", readSecret),
	},
	{"kv-write", "add versions to them", true, secretsWorkload("kv-write", writeSecret)},
	{"kv-fill", "write secrets that remain after the run to the mount -kv-mount", false, runSecretsFill},
	{"encrypt", "encrypt 1 kB with a key of a temporary transit mount", false, runEncrypt},
	{"issue", "issue stored P-256 certificates in a temporary PKI mount, or in -pki-mount", false, runIssue},
}

// Workloads returns the names of all workloads.
func Workloads() []string {
	names := make([]string, len(workloads))
	for i, w := range workloads {
		names[i] = w.name
	}
	return names
}

// Describe returns the one-line description of a workload.
func Describe(name string) string {
	if w := findWorkload(name); w != nil {
		return w.about
	}
	return ""
}

func findWorkload(name string) *workload {
	for i := range workloads {
		if workloads[i].name == name {
			return &workloads[i]
		}
	}
	return nil
}

// prepare creates the tokens that a load needs and returns its plan.
type prepare func(ctx context.Context, r *run, l Load) (plan, error)

// steady returns a workload that only prepares and runs a plan.
func steady(name string, p prepare) func(context.Context, *run) (Result, error) {
	return func(ctx context.Context, r *run) (Result, error) {
		l := r.cfg.Load.bounded()
		pl, err := p(ctx, r, l)
		if err != nil {
			return Result{}, err
		}
		return r.runLoad(ctx, name, l, pl), nil
	}
}

func createPlan(ctx context.Context, r *run, _ Load) (plan, error) {
	parent, err := r.parentToken(ctx)
	return plan{op: createOperation(parent, tokenBody(r.cfg.Tokens.TTL, 0))}, err
}

func createOperation(parent string, body []byte) operation {
	return func(ctx context.Context, c *client) error {
		_, err := c.create(ctx, parent, body)
		return err
	}
}

// runFill creates children of the operator's token, so they outlive the run.
func runFill(ctx context.Context, r *run) (Result, error) {
	l := r.cfg.Load
	l.Warmup = 0 // a warm-up would leave uncounted tokens
	if l.Duration == 0 && l.Count == 0 {
		l.Count = fillCount
	}
	return r.runLoad(ctx, "fill", l, plan{op: createOperation(r.cfg.Token, tokenBody(r.cfg.Tokens.TTL, 0))}), nil
}

func lookupPlan(ctx context.Context, r *run, _ Load) (plan, error) {
	return poolPlan(ctx, r, "lookup", 0, (*client).lookupSelf)
}

// manyUses is a use limit that no load exhausts.
const manyUses = 100_000_000

func usePlan(ctx context.Context, r *run, _ Load) (plan, error) {
	return poolPlan(ctx, r, "use", manyUses, (*client).lookupSelf)
}

func renewPlan(ctx context.Context, r *run, _ Load) (plan, error) {
	return poolPlan(ctx, r, "renew", 0, (*client).renewSelf)
}

// poolPlan creates a pool of tokens. Each request of the plan applies do to a random one.
func poolPlan(
	ctx context.Context, r *run, what string, uses int, do func(*client, context.Context, string) error,
) (plan, error) {
	parent, err := r.parentToken(ctx)
	if err != nil {
		return plan{}, err
	}
	ids, err := r.createTokens(ctx, what, r.cfg.poolSize(), parent, tokenBody(r.cfg.Tokens.TTL, uses))
	return plan{op: func(ctx context.Context, c *client) error {
		return do(c, ctx, ids[c.random.IntN(len(ids))])
	}}, err
}

// revokePlan warms up with creates, which exercise the same write path but consume no tokens.
func revokePlan(ctx context.Context, r *run, l Load) (plan, error) {
	parent, err := r.parentToken(ctx)
	if err != nil {
		return plan{}, err
	}
	body := tokenBody(r.cfg.Tokens.TTL, 0)
	ids, err := r.createTokens(ctx, "revoke", r.revocable(l), parent, body)
	var next atomic.Int64
	revoke := func(ctx context.Context, c *client) error {
		i := int(next.Add(1)) - 1
		if i >= len(ids) {
			return errExhausted
		}
		return c.revoke(ctx, parent, ids[i])
	}
	return plan{op: revoke, warm: createOperation(parent, body)}, err
}

// revocable returns the number of tokens to create for the revoke workload.
func (r *run) revocable(l Load) int {
	switch {
	case r.cfg.Tokens.PoolSize > 0:
		return r.cfg.Tokens.PoolSize
	case l.Count > 0:
		return l.Count
	case l.Rate > 0:
		return int(l.Rate*l.Duration.Seconds()) + 1
	}
	return revokePoolSize
}

// mixedPlan imitates a service that mostly validates tokens: 90 % lookup, 5 % use, 3 % create, 1 %
// renew and 1 % revoke. A client revokes only its own tokens; if it has none, it creates one
// instead.
func mixedPlan(ctx context.Context, r *run, _ Load) (plan, error) {
	parent, err := r.parentToken(ctx)
	if err != nil {
		return plan{}, err
	}
	body := tokenBody(r.cfg.Tokens.TTL, 0)
	ids, err := r.createTokens(ctx, "mixed", r.cfg.poolSize(), parent, body)
	if err != nil {
		return plan{}, err
	}
	limited, err := r.createTokens(ctx, "mixed", max(1, r.cfg.poolSize()/4), parent,
		tokenBody(r.cfg.Tokens.TTL, manyUses))
	m := &mix{parent: parent, body: body, ids: ids, limited: limited}
	return plan{op: m.sendRandom}, err
}

// mix holds the tokens that the clients of the mixed workload share.
type mix struct {
	parent       string
	body         []byte
	ids, limited []string
}

func (m *mix) sendRandom(ctx context.Context, c *client) error {
	n := c.random.IntN(100)
	switch {
	case n < 90:
		return c.lookupSelf(ctx, m.ids[c.random.IntN(len(m.ids))])
	case n < 95:
		return c.lookupSelf(ctx, m.limited[c.random.IntN(len(m.limited))])
	case n < 96:
		return c.renewSelf(ctx, m.ids[c.random.IntN(len(m.ids))])
	case n < 97 && len(c.created) > 0:
		last := len(c.created) - 1
		id := c.created[last]
		c.created = c.created[:last]
		return c.revokeSelf(ctx, id)
	}
	id, err := c.create(ctx, m.parent, m.body)
	if err == nil {
		c.created = append(c.created, string(id))
	}
	return err
}
