package members_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

func TestJoinTokens(t *testing.T) {
	b := fsmtest.NewFixture(t)
	root := b.As(b.Root)
	put := func(n byte, ttl time.Duration) *members.PutJoinToken {
		return &members.PutJoinToken{Caller: root, Hash: members.JoinHash{n}, TTL: ttl}
	}
	use := func(n, node byte) *members.UseJoinToken {
		return &members.UseJoinToken{Hash: members.JoinHash{n}, Node: members.NodeKey{node}}
	}
	b.MustApply(put(1, time.Minute))
	b.MustApply(put(2, time.Hour))
	b.WantRefused(core.Invalid, "there already", put(1, time.Minute))
	b.WantRefused(core.Invalid, "needs a hash", put(0, time.Minute))
	b.WantRefused(core.Invalid, "at most 24h", put(3, members.MaxJoinTTL+1))
	b.WantRefused(core.Invalid, "more than nothing", put(3, 0))
	b.WantRefused(core.Forbidden, "permission denied", &members.PutJoinToken{Caller: core.Caller{Token: token.Hash{7}}, Hash: members.JoinHash{3}, TTL: 1})
	b.WantRefused(core.Forbidden, "unknown", use(3, 1))
	b.WantRefused(core.Invalid, "key of a node", use(1, 0))
	b.MustApply(use(1, 1))
	b.MustApply(use(1, 1)) // the answer was lost
	b.WantRefused(core.Forbidden, "used already", use(1, 2))
	if got, ok := members.Of(b.M).JoinToken(members.JoinHash{1}, b.At); !ok || got.UsedBy != (members.NodeKey{1}) {
		t.Errorf("the used token: %+v, %v", got, ok)
	}
	b.At = b.At.Add(time.Minute)
	b.WantRefused(core.Forbidden, "its time is over", use(1, 1))
	if _, ok := members.Of(b.M).JoinToken(members.JoinHash{1}, b.At); ok {
		t.Error("a token is there at its deadline")
	}
	if _, ok := members.Of(b.M).JoinToken(members.JoinHash{2}, b.At.Add(time.Hour)); ok {
		t.Error("a reader whose clock is ahead sees a token past its deadline")
	}
	b.MustApply(put(1, time.Minute)) // the expired token was dropped
	b.MustApply(use(1, 2))
}

func TestJoinTokensAreBounded(t *testing.T) {
	b := fsmtest.NewFixture(t)
	var all []core.Command
	for n := range members.MaxJoinTokens {
		all = append(all, &members.PutJoinToken{Caller: b.As(b.Root), Hash: members.JoinHash{1, byte(n), byte(n >> 8)}, TTL: time.Minute})
	}
	b.MustApplyAll(all)
	one := &members.PutJoinToken{Caller: b.As(b.Root), Hash: members.JoinHash{2}, TTL: time.Minute}
	b.WantRefused(core.Invalid, "are open", one)
	b.At = b.At.Add(time.Minute)
	b.MustApply(one)
	if n := members.Of(b.M).CountJoinTokens(); n != 1 {
		t.Errorf("%d tokens are kept, want the open one", n)
	}
}

func TestTrust(t *testing.T) {
	b := fsmtest.NewFixture(t)
	one, two := [][]byte{[]byte("a")}, [][]byte{[]byte("a"), []byte("b")}
	put := func(version uint64, issuer uint32, as [][]byte) *members.PutTrust {
		return &members.PutTrust{members.Trust{Version: version, Authorities: as, Issuer: issuer}}
	}
	b.WantRefused(core.Invalid, "at version 0", put(2, 0, two))
	b.WantRefused(core.Invalid, "at version 0", put(0, 0, nil))
	b.WantRefused(core.Invalid, "number 2 signs", put(1, 2, two))
	b.WantRefused(core.Invalid, "0 authorities", put(1, 0, nil))
	b.MustApply(put(1, 0, two))
	b.WantRefused(core.Invalid, "at version 1", put(1, 1, two)) // the other leader's step
	b.MustApply(put(2, 1, two))
	b.MustApply(put(3, 0, one))
	if got := members.Of(b.M).Trust(); !reflect.DeepEqual(got, put(3, 0, one).Trust) {
		t.Errorf("trust %+v", got)
	}
}
