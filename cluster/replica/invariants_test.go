package replica

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/fsm"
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
