package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// probingContext calls probe whenever its user asks whether to continue.
type probingContext struct {
	context.Context
	probe func()
}

func (c probingContext) Err() error {
	c.probe()
	return c.Context.Err()
}

func TestEntriesAreAppliedDuringACheck(t *testing.T) {
	t.Parallel()
	const tokens = 3000
	r := New(Config{Logger: hclog.NewNullLogger()})
	root := token.Record{Hash: token.Hash{1}, Accessor: "root", Type: token.Service, Policies: []string{policy.Root}, Path: "auth/token/root"}
	r.Apply(entryLog(t, 1, &fsm.Initialize{ClusterID: "c", Root: root, Policies: []policy.Policy{{Name: policy.Default}}}))
	create := func() {
		i := r.Applied() + 1
		r.ApplyBatch([]*raft.Log{entryLog(t, i, &fsm.CreateToken{Token: token.Record{
			Hash: token.Hash{2, byte(i), byte(i >> 8)}, Accessor: token.Accessor(fmt.Sprint("a", i)), Type: token.Service,
			Path: "auth/token/create", TTL: 1e12, Policies: []string{policy.Default},
		}})})
	}
	for range tokens {
		create()
	}

	before := r.machine.Tokens().Count(1)
	if err := r.VerifyInvariants(probingContext{t.Context(), create}); err != nil {
		t.Fatal(err)
	}
	if got := r.machine.Tokens().Count(1) - before; got < tokens {
		t.Errorf("got %d writes during the check, want one for each of %d tokens", got, tokens)
	}

	ctx, cancel := context.WithCancel(t.Context())
	if err := r.VerifyInvariants(probingContext{ctx, cancel}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v from a canceled check, want %v", err, context.Canceled)
	}
}

func TestCheckNamesWhatDiffersFromAFreshDerivation(t *testing.T) {
	t.Parallel()
	root, parent, child, other := token.Hash{1}, token.Hash{2}, token.Hash{3}, token.Hash{4}
	create := func(h, parent token.Hash, name string) fsm.Command {
		return &fsm.CreateToken{Caller: fsm.Caller{Token: parent, Epoch: 1}, Token: token.Record{
			Hash: h, Parent: parent, Accessor: token.Accessor(name), DisplayName: name, Type: token.Service,
			Path: "auth/token/create", TTL: 1e12, Policies: []string{policy.Default},
		}}
	}
	toggleCover := func(ts *fsm.Tokens, h token.Hash) {
		l := ts.FilterLocks[0]
		l.Selector = l.Selector.ToggleCover(ts.Forest.Token(ts.Forest.Find(h)))
	}
	for name, c := range map[string]struct {
		damage func(*fsm.Tokens)
		want   string
	}{
		"no damage": {func(*fsm.Tokens) {}, ""},
		"a cover lacks a token": {
			func(ts *fsm.Tokens) { toggleCover(ts, child) },
			`the cover of lock "l" has the token with the accessor child: false, derived anew: true`,
		},
		"a cover has a bystander": {
			func(ts *fsm.Tokens) { toggleCover(ts, other) },
			`the cover of lock "l" has the token with the accessor other: true, derived anew: false`,
		},
		"a quota misses a token": {func(ts *fsm.Tokens) { ts.Forest.OnActive(nil) }, ".total is 3, derived anew: 4"},
	} {
		t.Run(name, func(t *testing.T) {
			r := New(Config{Logger: hclog.NewNullLogger()})
			r.Apply(entryLog(t, 1,
				&fsm.Initialize{ClusterID: "c", Policies: []policy.Policy{{Name: policy.Default}}, Root: token.Record{
					Hash: root, Accessor: "root", Type: token.Service, Policies: []string{policy.Root}, Path: "auth/token/root",
				}},
				&fsm.SetClusterVersion{Version: fsm.ClusterVersion},
				create(parent, root, "parent"), create(child, parent, "child"), create(other, root, "other"),
				&fsm.PutLock{Lock: fsm.Lock{Name: "l", Filter: `accessor == "parent"`, Dialect: filter.Current, Descendants: true}},
				&fsm.PutLeaseQuota{Name: "q", Max: new(100)},
			))
			c.damage(r.machine.Tokens())
			r.Apply(entryLog(t, 2, create(token.Hash{5}, root, "late")))

			err := r.VerifyInvariants(t.Context())
			if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}
