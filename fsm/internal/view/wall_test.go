package view_test

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/ticket"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/view"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// populate fills the nth namespace, or root for 0. It returns the IDs, keys and values that name the new objects.
func populate(f *fsmtest.Fixture, n int) (arguments []any) {
	f.Helper()
	home, name := namespace.Root, fmt.Sprint("of", n)
	if n > 0 {
		home = fsmtest.NamespaceID(n)
		create := fsmtest.NewNamespace(n)
		create.Caller = f.As(f.Root)
		f.MustApply(create)
	}
	apply := func(c core.Command) core.Result {
		f.Helper()
		if n > 0 {
			c = f.InNamespace(home, c)
		}
		return f.MustApply(c)
	}
	enable := func(path, kind, uuid string) mount.Mount {
		mt := mount.Mount{Path: path, Type: kind, UUID: uuid, Accessor: uuid}
		mt.Tuning.AuditRequestKeys = []string{name}
		apply(&core.EnableMount{Caller: f.As(f.Root), Mount: mt})
		return mt
	}
	rules := []policy.Rule{{Path: name, Capabilities: 1, AllowedParameters: map[string][]string{"a": {`"b"`}}}}
	apply(&core.PutPolicy{Caller: f.As(f.Root), Policy: policy.Policy{Name: name, Text: name, Rules: rules}})
	apply(&core.PutRole{Caller: f.As(f.Root), Role: role.Role{Name: name, AllowedPolicies: []string{name}}})

	method := enable("auth/users/", "userpass", "users-"+name)
	apply(f.Transaction(method, fsmtest.Put(name, name)))
	secrets := enable("secret/", core.SecretsMountType, "kv-"+name)
	write := f.WriteSecret(name)
	write.Path.UUID = secrets.UUID
	apply(write)

	person, group := fsmtest.NthID(2*n+1), fsmtest.NthID(2*n+2)
	apply(&entity.PutEntity{Caller: f.As(f.Root), Change: identity.EntityChange{ID: person, Create: true, Name: &name}})
	apply(&entity.PutGroup{Caller: f.As(f.Root), Change: identity.GroupChange{
		ID: group, Create: true, Name: &name, Policies: &[]string{name}, Members: &[]identity.ID{person},
	}})

	login := f.Login(method, name)
	login.Login.Token.Path, login.Login.Token.Login.Entity = home.Key(login.Login.Token.Path), person.String()
	login.Login.Token.Login.Proof = token.Proof{Mount: method.Accessor, Account: name}.Pack()
	top := *apply(login).Token
	offer := ticket.Offer{Name: name, Policies: []string{name}, MaxTTL: time.Hour, Approvals: 1}
	apply(&ticket.PutOffer{Caller: f.As(f.Root), Offer: offer})
	request := apply(f.RequestAccess(top.Hash, offer)).Token.Accessor
	create := f.CreateCommand(top.Hash, func(r *token.Record) { r.Path, r.NumUses = home.Key(r.Path), 5 })
	create.Budgets = []budget.Limits{{Requests: 100}}
	child := *apply(create).Token
	apply(&wrapping.WriteCubbyhole{Caller: f.As(top.Hash), Path: name, Value: []byte(name)})
	wrap := f.Wrap(nil)
	apply(wrap)

	engine := enable("pki/", "webhook", "pki-"+name)
	step, draft := f.Draft(engine, top.Hash, name, name)
	apply(&leases.IssueLease{Step: step, Draft: draft})
	apply(fsmtest.Authority{Fixture: f, Mount: engine}.Issue(top.Hash, name))

	storedEntity, _ := f.M.Identities().Entity(person)
	storedGroup := *f.M.Identities().Group(group)
	return []any{
		name, home.Key(name), method.UUID, secrets.UUID, engine.UUID, engine.Path, home.Key(engine.Path), draft.ID,
		home.Key(draft.ID), person.String(), home, &namespace.Namespace{ID: home}, person, group, []identity.ID{person},
		&storedEntity, &storedGroup, top.Hash, child.Hash, wrap.Hash, top.Accessor, child.Accessor, child.Budget, top.Login,
		&top, &child, core.Target{Token: child.Hash}, core.Target{Accessor: child.Accessor},
		core.OwnTrees{Token: top.Hash, Entity: true}, &method, []mount.Mount{method},
		&lease.Lease{ID: home.Key(draft.ID), Mount: engine.UUID},
		&core.BatchToken{Parent: top.Accessor, Path: top.Path, Login: top.Login, Budget: child.Budget, Created: f.At, TTL: time.Hour},
		request, "", 10, f.At,
	}
}

// clusterFacts lists the methods whose answers change with the work of other namespaces, each with the reason.
var clusterFacts = map[string]string{
	"Index":                           "a request waits for a log index",
	"Epoch":                           "a command names the epoch of its authorization",
	"StateVersion":                    "a batch token names the state in which it was issued",
	"Origin":                          "a signed token names the state in which it was issued",
	"Identities.Used":                 "a new ID must be unique in the cluster",
	"Frozen.StoredTokens":             "it bounds the cost of a scan, and no answer shows it",
	"Frozen.Search.Index":             "a handler shows it only in the root namespace",
	"Frozen.Search":                   "its forest is confined, but has the counts of the cluster",
	"Frozen.Search.CertificateStatus": "the preview of a revocation counts the certificates of its tokens",
	"Tokens.MayCreate":                "it refuses a foreign entity, and accepts one that is not stored",
	"TokenCounter.InBudget":           "a token may have inherited its budget from a namespace above",
}

func answersOf(f *fsmtest.Fixture, in namespace.ID, arguments []any) map[string]string {
	answers := callAll(view.Of(f.M).In(in), arguments, nil)
	for method, answer := range callAll(view.OfFrozen(f.M.Freeze()).In(in), arguments, nil) {
		answers["Frozen."+method] = answer
	}
	return answers
}

// firstDifference returns the first answers that differ.
func firstDifference(a, b string) (string, string) {
	linesA, linesB := strings.Split(a, "\n"), strings.Split(b, "\n")
	for i := range min(len(linesA), len(linesB)) {
		if linesA[i] != linesB[i] {
			return linesA[i], linesB[i]
		}
	}
	return a, b
}

// A team's view answers each question about foreign objects as it did before they existed.
func TestTeamFindsNothingOfOthers(t *testing.T) {
	for name, n := range map[string]int{"sibling": 2, "root": 0} {
		t.Run(name, func(t *testing.T) {
			empty, f := fsmtest.NewCurrentFixture(t), fsmtest.NewCurrentFixture(t)
			populate(empty, 1)
			populate(f, 1)
			foreign, team := populate(f, n), fsmtest.NamespaceID(1)

			want, got := answersOf(empty, team, foreign), answersOf(f, team, foreign)
			for _, method := range slices.Sorted(maps.Keys(got)) {
				if got[method] != want[method] && clusterFacts[method] == "" {
					got, want := firstDifference(got[method], want[method])
					t.Errorf("%s: got %.200q, want %.200q", method, got, want)
				}
			}

			// The root scope reaches the objects, which shows that the arguments name them.
			want, got = answersOf(empty, namespace.Root, foreign), answersOf(f, namespace.Root, foreign)
			for _, method := range []string{
				"Tokens.Chain", "Tokens.Status", "Tokens.OwnTokens", "HomeOf", "LookupCaller", "Leases.OwnedBy",
				"Certificates.Find", "CubbyholeStore.Wrapped", "TokenBudgets.Chain", "Identities.Members",
				"MountTable.Storage.Len", "Secrets.Table.Secret",
			} {
				if got[method] == want[method] {
					t.Errorf("%s finds nothing in the root scope either", method)
				}
			}
		})
	}
}

func TestTreeEndsAtTheTopOfTheScope(t *testing.T) {
	f := fsmtest.NewCurrentFixture(t)
	populate(f, 1)
	team := fsmtest.NamespaceID(1)
	create := f.CreateCommand(f.Root, func(r *token.Record) { r.Path = team.Key(r.Path) })
	create.Elevated = true
	rec := f.MustApply(f.InNamespace(team, create)).Token

	v := view.Of(f.M).In(team)
	if chain := v.Tokens().Chain(rec.Accessor, 10); len(chain) != 1 || chain[0].Accessor() != rec.Accessor {
		t.Errorf("got a chain of %d tokens, want only the team's token", len(chain))
	}
	if top := v.Tokens().Root(rec.Hash); !top.IsZero() || !v.Tokens().RootHash(rec.Hash).IsZero() {
		t.Errorf("got the top %q, want none", top.Accessor())
	}
	if v.Tokens().HasAncestor(rec.Hash, "root") {
		t.Error("the team finds root's token among the ancestors")
	}
	if chain := view.AcrossNamespaces(v).Tokens().Chain(rec.Accessor, 10); len(chain) != 2 {
		t.Errorf("the admission got a chain of %d tokens, want 2", len(chain))
	}
}

func TestAssigningToResultsChangesNothing(t *testing.T) {
	// test/arch has the reasons.
	shared := []string{"Audit", "MountTable.Get", "MountTable.Containing", "MountTable.Paths.Get", "Identities.Groups"}
	for _, n := range []int{0, 1} {
		f, twin := fsmtest.NewCurrentFixture(t), fsmtest.NewCurrentFixture(t)
		in := map[int]namespace.ID{0: namespace.Root, 1: fsmtest.NamespaceID(1)}[n]
		arguments := populate(twin, n)
		want := callAll(view.Of(twin.M).In(in), arguments, nil)

		callAll(view.Of(f.M).In(in), populate(f, n), func(method string, result reflect.Value) {
			if !slices.Contains(shared, method) {
				overwrite(result)
			}
		})
		if n > 0 {
			view.Of(f.M).In(in).Namespaces().Get(in).Limits.Tokens = 1
		}
		got := callAll(view.Of(f.M).In(in), arguments, nil)
		for _, method := range slices.Sorted(maps.Keys(got)) {
			if got[method] != want[method] {
				got, want := firstDifference(got[method], want[method])
				t.Errorf("%s in %s: got %.200q, want %.200q", method, in, got, want)
			}
		}
	}
}
