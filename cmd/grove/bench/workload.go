package bench

import (
	"context"
	"sync/atomic"
)

// workload is a named way to load servers.
type workload struct {
	name, about string
	comparable  bool // with a null server
	run         func(ctx context.Context, r *run) (Result, error)
}

// workloads are all there are.
var workloads = []workload{
	{"create", "make tokens", true, steady("create", createPlan)},
	{"lookup", "look up tokens with themselves", true, steady("lookup", lookupPlan)},
	{"use", "the same with tokens of limited uses: each request is a replicated write", true, steady("use", usePlan)},
	{"renew", "renew tokens with themselves", true, steady("renew", renewPlan)},
	{"revoke", "revoke tokens made before; ends when they are used up", true, steady("revoke", revokePlan)},
	{"mixed", "90 % lookup, 5 % use, 3 % create, 1 % renew, 1 % revoke", true, steady("mixed", mixedPlan)},
	{"tree", "revoke a parent of many while others look up tokens; nothing of it may live", false, runTree},
	{"fill", "make tokens that stay", true, runFill},
	{"failover", "create while a node is killed; what was acknowledged must be there", false, runFailover},
}

// Workloads are the names of all workloads.
func Workloads() []string {
	names := make([]string, len(workloads))
	for i, w := range workloads {
		names[i] = w.name
	}
	return names
}

// Describe says in a line what a workload does.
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

// prepare makes what a load needs.
type prepare func(ctx context.Context, r *run, l Load) (plan, error)

// steady is a workload that is nothing but load.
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

// runFill makes children of the operator's own token, which outlive the run.
func runFill(ctx context.Context, r *run) (Result, error) {
	l := r.cfg.Load
	l.Warmup = 0 // what it made would not be counted
	if l.Duration == 0 && l.Count == 0 {
		l.Count = fillCount
	}
	return r.runLoad(ctx, "fill", l, plan{op: createOperation(r.cfg.Token, tokenBody(r.cfg.Tokens.TTL, 0))}), nil
}

func lookupPlan(ctx context.Context, r *run, _ Load) (plan, error) {
	return poolPlan(ctx, r, "lookup", 0, (*client).lookupSelf)
}

// manyUses of uses: no load uses a token up.
const manyUses = 100_000_000

func usePlan(ctx context.Context, r *run, _ Load) (plan, error) {
	return poolPlan(ctx, r, "use", manyUses, (*client).lookupSelf)
}

func renewPlan(ctx context.Context, r *run, _ Load) (plan, error) {
	return poolPlan(ctx, r, "renew", 0, (*client).renewSelf)
}

// poolPlan does something with one of many tokens, at random.
func poolPlan(ctx context.Context, r *run, what string, uses int, do func(*client, context.Context, string) error) (plan, error) {
	parent, err := r.parentToken(ctx)
	if err != nil {
		return plan{}, err
	}
	ids, err := r.createTokens(ctx, what, r.cfg.poolSize(), parent, tokenBody(r.cfg.Tokens.TTL, uses))
	return plan{op: func(ctx context.Context, c *client) error {
		return do(c, ctx, ids[c.random.IntN(len(ids))])
	}}, err
}

// revokePlan warms up with creates: they take the same way through the servers, and use nothing up.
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

// revocable is how many tokens a load can revoke at most, if that is known.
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

// mixedPlan is what a service asks of its token store: mostly whether tokens are good. Shares in
// percent:
//
//	lookup 90, use 5, create 3, renew 1, revoke 1
//
// A client revokes tokens that it made itself, so there are three creates to a revocation; its
// first revocations are creates as well, as long as it has made none.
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
	limited, err := r.createTokens(ctx, "mixed", max(1, r.cfg.poolSize()/4), parent, tokenBody(r.cfg.Tokens.TTL, manyUses))
	m := &mix{parent: parent, body: body, ids: ids, limited: limited}
	return plan{op: m.sendRandom}, err
}

// mix is what the clients of the mixed workload share.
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
