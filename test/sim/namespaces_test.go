package sim

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// modelNamespace is a namespace of the model. It has tables of its own, and knows nothing of keys.
type modelNamespace struct {
	id       namespace.ID
	parent   *modelNamespace // nil for the root namespace
	path     string
	lock     byte // the first byte of its key, 0 without a lock
	deleted  bool
	limits   namespace.Limits
	policies map[string]string // their texts
	hook     string            // the UUID of the mount hookMount, "" without one
}

func (n *modelNamespace) contains(inner *modelNamespace) bool {
	return inner != nil && !inner.deleted && (inner == n || n.contains(inner.parent))
}

// lockedAbove reports whether an ancestor has a lock.
func (n *modelNamespace) lockedAbove() bool {
	return n.parent != nil && (n.parent.lock != 0 || n.parent.lockedAbove())
}

type homedToken struct {
	modelToken
	home *modelNamespace
}

type homedLease struct {
	id      string
	home    *modelNamespace
	owner   *homedToken
	end     token.Instant
	revoked bool
}

// namespaceRun simulates a tree of namespaces with equal names (P25). Any token sends commands to any namespace,
// and names the objects of all of them, as a faulty handler would let it.
type namespaceRun struct {
	*run
	r       *rand.Rand
	all     []*modelNamespace // the first is the root namespace
	tokens  []*homedToken     // the first is the root token
	leases  []*homedLease
	serial  uint64
	results map[string]int
}

// attempt is a command, with the effect that it has on the model if its caller is admitted.
type attempt struct {
	command fsm.Command
	effect  func() outcome
	// opensOwnLock marks the only command that a locked namespace admits.
	opensOwnLock bool
}

var (
	accepted = outcome{}
	invalid  = outcome{code: fsm.Invalid}
)

var namespaceRuns = flag.Int("sim.namespaces", 8, "seeds of TestNamespacesAgreeWithAModel")

func TestNamespacesAgreeWithAModel(t *testing.T) {
	t.Parallel()
	first, last, results := uint64(1), uint64(*namespaceRuns), map[string]int{}
	if *seed != 0 {
		first, last = *seed, *seed
	}
	for s := first; s <= last; s++ {
		m := newModel()
		n := &namespaceRun{
			run: &run{machine: fsm.New(), model: m, gen: newGenerator(s, m)}, r: rand.New(rand.NewPCG(s, 25)), results: results,
		}
		if err := n.simulate(300); err != nil {
			t.Fatalf("seed %d, entry %d: %v", s, n.index, err)
		}
	}
	for _, want := range []string{
		"CreateNamespace 0", "LockNamespace 0", "UnlockNamespace 0", "DeleteNamespace 0", "CreateToken 0", "IssueLease 0",
		"CreateToken stale", fmt.Sprint("CreateToken ", fsm.Forbidden), fmt.Sprint("DeleteNamespace ", fsm.Invalid),
		fmt.Sprint("LockNamespace ", fsm.NotFound), "removed", fmt.Sprint("CreateToken ", fsm.TooMany),
		fmt.Sprint("CreateNamespace ", fsm.TooMany),
	} {
		if results[want] == 0 && last-first >= 7 {
			t.Errorf("no command had the result %q", want)
		}
	}
}

func (n *namespaceRun) simulate(steps int) error {
	if err := n.start(); err != nil {
		return err
	}
	n.all = []*modelNamespace{{id: namespace.Root, policies: map[string]string{policy.Default: "default"}}}
	n.tokens = []*homedToken{{*n.model.tokens[n.gen.root], n.all[0]}}
	if err := n.applyAndCompare(&fsm.SetClusterVersion{Version: fsm.ClusterVersion}, accepted); err != nil {
		return err
	}
	var backup checkpoint
	for i := range steps {
		if n.r.IntN(10) == 0 {
			n.model.at = n.model.at.Add(time.Duration(n.r.IntN(120)) * time.Second)
			if err := n.applyAndCompare(&fsm.ExpireTokens{Limit: 1000}, accepted); err != nil {
				return err
			}
		}
		if err := n.step(); err != nil {
			return err
		}
		if i == steps*3/4 {
			backup = n.before
		}
	}
	return cmp.Or(n.replay(), n.rewind(), n.compareRestore(backup))
}

func pickOf[T any](r *rand.Rand, values []T) T { return values[r.IntN(len(values))] }

// pickWhere returns a value that fits, but now and then any.
func pickWhere[T any](r *rand.Rand, values []T, fits func(T) bool) T {
	if fitting := slices.DeleteFunc(slices.Clone(values), func(v T) bool { return !fits(v) }); len(fitting) > 0 && r.IntN(8) != 0 {
		values = fitting
	}
	return pickOf(r, values)
}

// revocationQueue returns the first lease that awaits its revocation, if there is one.
func (n *namespaceRun) revocationQueue() []fsm.LeaseRevocation {
	return n.machine.Leases().Revocations("", 1, n.model.at, func(*lease.Lease) bool { return true })
}

// step sends one command of a random token to a random namespace.
func (n *namespaceRun) step() error {
	if queue := n.revocationQueue(); len(queue) > 0 && n.r.IntN(4) == 0 {
		return n.applyAndCompare(&fsm.FinishRevocation{ID: queue[0].ID, Turn: queue[0].Revocation.Turn}, accepted)
	}
	at := pickWhere(n.r, n.all, func(at *modelNamespace) bool { return !at.deleted && at.lock == 0 && !at.lockedAbove() })
	by := pickWhere(n.r, n.tokens, func(t *homedToken) bool { return t.alive(n.model.at) && t.home.contains(at) })
	a := n.draw(at, by)
	c, want := a.command, outcome{}
	switch {
	case at.deleted || at.lockedAbove() || at.lock != 0 && !a.opensOwnLock:
		want.stale = true
	case !by.alive(n.model.at) || !by.home.contains(at):
		want.code = fsm.Forbidden
	default:
		want = a.effect()
	}
	result := fmt.Sprint(want.code)
	if want.stale {
		result = "stale"
	}
	n.results[strings.SplitN(fmt.Sprintf("%T ", c), ".", 2)[1]+result]++
	if at.parent != nil {
		var err error
		if c, err = fsm.NewInNamespace(at.id, c); err != nil {
			return err
		}
	}
	if err := n.applyAndCompare(c, want); err != nil {
		return fmt.Errorf("%T by a token of %q at %q: %w", a.command, by.home.path, at.path, err)
	}
	return nil
}

func (n *namespaceRun) draw(at *modelNamespace, by *homedToken) attempt {
	n.serial++
	caller := fsm.Caller{Token: by.rec.Hash, Epoch: n.machine.Epoch()}
	target := pickWhere(n.r, n.all, func(t *modelNamespace) bool { return t.parent != nil && at.contains(t) })
	switch kind := n.r.IntN(43); {
	case kind < 6 && strings.Count(at.path, "/") < 3:
		return n.createNamespace(at, caller)
	case kind < 8:
		return n.lock(at, target, caller)
	case kind < 12:
		return n.unlock(at, pickWhere(n.r, n.all, func(t *modelNamespace) bool { return t.lock != 0 && !t.deleted }), caller)
	case kind < 14:
		return n.deleteNamespace(at, target, caller)
	case kind < 23:
		return n.createToken(at, by, caller)
	case kind < 28:
		return n.revoke(at, caller)
	case kind < 31:
		return n.limit(at, pickWhere(n.r, n.all, func(t *modelNamespace) bool { return t.parent == at && !t.deleted }), caller)
	case kind < 35:
		return n.changePolicy(at, caller)
	}
	return n.useHook(at, by, caller)
}

func (n *namespaceRun) createNamespace(at *modelNamespace, caller fsm.Caller) attempt {
	name, uuid := pickOf(n.r, []string{"a", "a", "b", "b", "ab", "root"}), fmt.Sprint("u", n.serial)
	c := &fsm.CreateNamespace{
		Caller: caller, ID: namespace.ID(fmt.Sprintf("%016x", n.r.Uint64())), Name: name,
		Default:    policy.Policy{Name: policy.Default, Text: "default"},
		TokenStore: mount.Mount{Path: "auth/token/", Type: "token", UUID: uuid, Accessor: "auth_" + uuid},
	}
	return attempt{command: c, effect: func() outcome {
		child := &modelNamespace{id: c.ID, parent: at, path: at.path + name + "/", policies: map[string]string{policy.Default: "default"}}
		switch _, full := n.lacksRoom(at); {
		case slices.ContainsFunc(n.all, func(o *modelNamespace) bool { return !o.deleted && o.path == child.path }):
			return outcome{stale: true}
		case name == "root":
			return invalid
		case full:
			return overLimit
		}
		n.all = append(n.all, child)
		return accepted
	}}
}

func (n *namespaceRun) lock(at, target *modelNamespace, caller fsm.Caller) attempt {
	key := byte(1 + n.r.IntN(2))
	return attempt{command: &fsm.LockNamespace{Caller: caller, ID: target.id, Key: namespace.KeyDigest{key}}, effect: func() outcome {
		switch {
		case target.parent == nil || !at.contains(target):
			return outcome{code: fsm.NotFound}
		case target.lock != 0 || target.lockedAbove():
			return invalid
		}
		target.lock = key
		return accepted
	}}
}

func (n *namespaceRun) unlock(at, target *modelNamespace, caller fsm.Caller) attempt {
	key := byte(n.r.IntN(3)) // 0 stands for sudo
	c := &fsm.UnlockNamespace{Caller: caller, ID: target.id, Key: namespace.KeyDigest{key}}
	return attempt{command: c, opensOwnLock: target == at, effect: func() outcome {
		switch {
		case target.parent == nil || !at.contains(target):
			return outcome{code: fsm.NotFound}
		case target.lock == 0 || target.lockedAbove() || key != 0 && key != target.lock:
			return invalid
		}
		target.lock = 0
		return accepted
	}}
}

func (n *namespaceRun) deleteNamespace(at, target *modelNamespace, caller fsm.Caller) attempt {
	return attempt{command: &fsm.DeleteNamespace{Caller: caller, ID: target.id}, effect: func() outcome {
		switch {
		case target.parent == nil || !at.contains(target):
			return accepted
		case slices.ContainsFunc(n.all, func(o *modelNamespace) bool { return !o.deleted && o.parent == target }):
			return invalid
		}
		target.deleted = true
		n.revokeTokensOf(target)
		n.revokeLeasesOf(target)
		return accepted
	}}
}

func (n *namespaceRun) revokeTokensOf(home *modelNamespace) {
	for _, t := range n.tokens[1:] {
		t.revoked = t.revoked || t.home == home
	}
}

func (n *namespaceRun) revokeLeasesOf(home *modelNamespace) {
	for _, l := range n.leases {
		l.revoked = l.revoked || l.home == home
	}
}

func (n *namespaceRun) createToken(at *modelNamespace, by *homedToken, caller fsm.Caller) attempt {
	c := &fsm.CreateToken{Caller: caller, Elevated: n.r.IntN(8) != 0, Token: token.Record{
		Hash: hashOf(n.serial), Accessor: accessorOf(n.serial), Type: token.Service, Path: at.id.Key("auth/token/create"),
		Policies: []string{policy.Default}, TTL: time.Duration(1+n.r.IntN(30)) * time.Minute,
	}}
	t := &homedToken{home: at}
	if n.r.IntN(3) != 0 {
		c.Token.Parent, t.parent = caller.Token, &by.modelToken
	}
	return attempt{command: c, effect: func() outcome {
		if by.home != at && !c.Elevated {
			return invalid
		}
		if full, _ := n.lacksRoom(at); full {
			return overLimit
		}
		t.rec = c.Token
		t.rec.Deadline = n.model.at.Add(c.Token.TTL)
		n.tokens = append(n.tokens, t)
		return accepted
	}}
}

// revoke names a token or a lease of any namespace. Only the root namespace reaches the tokens of the others.
func (n *namespaceRun) revoke(at *modelNamespace, caller fsm.Caller) attempt {
	switch kind := n.r.IntN(8); {
	case kind < 4 && len(n.tokens) > 1:
		t := pickWhere(n.r, n.tokens[1:], func(t *homedToken) bool { return t.alive(n.model.at) })
		return attempt{command: &fsm.RevokeToken{Caller: caller, Target: fsm.Target{Accessor: t.rec.Accessor}}, effect: func() outcome {
			t.revoked = t.revoked || t.home == at || at.parent == nil
			return accepted
		}}
	case kind < 7 && len(n.leases) > 0:
		l := pickOf(n.r, n.leases[max(0, len(n.leases)-4):])
		return attempt{command: &fsm.RevokeLease{Caller: caller, ID: l.id}, effect: func() outcome {
			l.revoked = l.revoked || l.home == at
			return accepted
		}}
	}
	return attempt{command: &fsm.RevokePrefix{Caller: caller, Prefix: "auth/token/create"}, effect: func() outcome {
		n.revokeTokensOf(at)
		return accepted
	}}
}

func (n *namespaceRun) changePolicy(at *modelNamespace, caller fsm.Caller) attempt {
	name, text := pickOf(n.r, []string{"p", "a/p", "../p"}), fmt.Sprint(n.serial)
	if other := pickOf(n.r, n.all); at.parent != nil && n.r.IntN(3) == 0 {
		name = other.id.Key("p")
	}
	if n.r.IntN(3) == 0 {
		return attempt{command: &fsm.DeletePolicy{Caller: caller, Name: name}, effect: func() outcome {
			delete(at.policies, name)
			return accepted
		}}
	}
	return attempt{command: &fsm.PutPolicy{Caller: caller, Policy: policy.Policy{Name: name, Text: text}}, effect: func() outcome {
		at.policies[name] = text
		return accepted
	}}
}

// useHook enables the mount hookMount, disables it, or obtains a lease from it.
func (n *namespaceRun) useHook(at *modelNamespace, by *homedToken, caller fsm.Caller) attempt {
	switch {
	case at.hook == "":
		mt := newMount(hookMount, fmt.Sprint("u", n.serial))
		return attempt{command: &fsm.EnableMount{Caller: caller, Mount: mt}, effect: func() outcome {
			if _, full := n.lacksRoom(at); full {
				return overLimit
			}
			at.hook = mt.UUID
			return accepted
		}}
	case n.r.IntN(6) == 0:
		return attempt{command: &fsm.DisableMount{Caller: caller, Path: hookMount}, effect: func() outcome {
			at.hook = ""
			n.revokeLeasesOf(at)
			return accepted
		}}
	}
	const ttl = 10 * time.Minute
	l := &homedLease{id: fmt.Sprint(hookMount, "a/", n.serial), home: at, owner: by, end: n.model.at.Add(ttl)}
	c := &fsm.IssueLease{
		Step: fsm.Transact{Caller: caller, Mount: hookMount, UUID: at.hook}, Draft: fsm.LeaseDraft{ID: l.id, TTL: ttl, MaxTTL: ttl},
	}
	return attempt{command: c, effect: func() outcome {
		n.leases = append(n.leases, l)
		return accepted
	}}
}

// applyAndCompare applies c twice under one sequence number, as after the loss of a leader.
func (n *namespaceRun) applyAndCompare(c fsm.Command, want outcome) error {
	n.seq++
	it, err := item(n.seq, c)
	if err != nil {
		return err
	}
	g := fsm.Group{Session: session, Low: n.seq, Items: []fsm.Item{it}}
	results, err := n.apply(g, g)
	if err != nil {
		return err
	}
	want.uses = -1
	return cmp.Or(compare(want, results[0]), compare(want, results[1]), n.compareNamespaces(), n.compareCredentials(),
		n.compareUsage(), n.machine.Check(), n.compareReplica())
}

func (n *namespaceRun) compareNamespaces() error {
	table := n.machine.Namespaces()
	for _, want := range n.all {
		got, scope := table.Get(want.id), n.machine.View().In(want.id)
		texts := map[string]string{}
		for _, p := range scope.Rules().Policies() {
			texts[p.Name] = p.Text
		}
		hook, _ := scope.MountTable().Get(hookMount)
		switch {
		case (got == nil) != want.deleted:
			return fmt.Errorf("namespace %q is %+v, want it deleted: %t", want.path, got, want.deleted)
		case want.deleted && table.Used(want.id): // its content is being removed
		case want.deleted && (len(texts) > 0 || hook.UUID != ""):
			return fmt.Errorf("the deleted namespace %q has left the policies %v and the mount %+v", want.path, texts, hook)
		case want.deleted:
			n.results["removed"]++
		case got.Path != want.path || got.Limits != want.limits ||
			got.Lock[0] != want.lock || hook.UUID != want.hook || !maps.Equal(texts, want.policies):
			return fmt.Errorf("got %+v with the mount %q and the policies %v, want %+v", got, hook.UUID, texts, want)
		}
	}
	return nil
}

// compareCredentials asks each namespace for each token and lease, of which it must find only its own.
func (n *namespaceRun) compareCredentials() error {
	now := n.model.at
	for _, at := range n.all {
		scope := n.machine.View().In(at.id)
		for _, t := range n.tokens {
			if _, found := scope.LookupAccessor(t.rec.Accessor, now); found != (t.home == at && t.alive(now)) {
				return fmt.Errorf("%q finds the token %s of %q: %t, want the opposite", at.path, t.rec.Accessor, t.home.path, found)
			}
		}
		for _, l := range n.leases {
			if _, found := scope.Leases().Get(l.id, now); found != (l.home == at && !l.revoked && now < l.end && l.owner.alive(now)) {
				return fmt.Errorf("%q finds the lease %s of %q: %t, want the opposite", at.path, l.id, l.home.path, found)
			}
		}
	}
	return nil
}

// compareRestore requires that the restore of a backup keeps the present lock of each namespace.
func (n *namespaceRun) compareRestore(backup checkpoint) error {
	m, err := backup.restore()
	if err != nil {
		return err
	}
	m.MergeClusterState(n.machine)
	for _, want := range n.all {
		if got := m.Namespaces().Get(want.id); got != nil && !want.deleted && got.Lock[0] != want.lock {
			return fmt.Errorf("after a restore, %q has the lock %d, want %d", want.path, got.Lock[0], want.lock)
		}
	}
	_, err = thaw(m)
	return cmp.Or(m.Check(), err)
}
