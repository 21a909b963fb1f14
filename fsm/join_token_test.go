package fsm

import (
	"reflect"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/token"
)

func TestJoinTokens(t *testing.T) {
	b := newFixture(t)
	root := b.as(b.root)
	put := func(n byte, ttl time.Duration) *members.PutJoinToken {
		return &members.PutJoinToken{Caller: root, Hash: members.JoinHash{n}, TTL: ttl}
	}
	use := func(n, node byte) *members.UseJoinToken {
		return &members.UseJoinToken{Hash: members.JoinHash{n}, Node: members.NodeKey{node}}
	}
	b.mustApply(put(1, time.Minute))
	b.mustApply(put(2, time.Hour))
	b.wantRefused(core.Invalid, "there already", put(1, time.Minute))
	b.wantRefused(core.Invalid, "needs a hash", put(0, time.Minute))
	b.wantRefused(core.Invalid, "at most 24h", put(3, members.MaxJoinTTL+1))
	b.wantRefused(core.Invalid, "more than nothing", put(3, 0))
	b.wantRefused(core.Forbidden, "permission denied", &members.PutJoinToken{Caller: core.Caller{Token: token.Hash{7}}, Hash: members.JoinHash{3}, TTL: 1})
	b.wantRefused(core.Forbidden, "unknown", use(3, 1))
	b.wantRefused(core.Invalid, "key of a node", use(1, 0))
	b.mustApply(use(1, 1))
	b.mustApply(use(1, 1)) // the answer was lost
	b.wantRefused(core.Forbidden, "used already", use(1, 2))
	if got, ok := members.Of(b.m).JoinToken(members.JoinHash{1}, b.at); !ok || got.UsedBy != (members.NodeKey{1}) {
		t.Errorf("the used token: %+v, %v", got, ok)
	}
	b.at = b.at.Add(time.Minute)
	b.wantRefused(core.Forbidden, "its time is over", use(1, 1))
	if _, ok := members.Of(b.m).JoinToken(members.JoinHash{1}, b.at); ok {
		t.Error("a token is there at its deadline")
	}
	if _, ok := members.Of(b.m).JoinToken(members.JoinHash{2}, b.at.Add(time.Hour)); ok {
		t.Error("a reader whose clock is ahead sees a token past its deadline")
	}
	b.mustApply(put(1, time.Minute)) // the expired token was dropped
	b.mustApply(use(1, 2))
}

func TestJoinTokensAreBounded(t *testing.T) {
	b := newFixture(t)
	var all []core.Command
	for n := range members.maxJoinTokens {
		all = append(all, &members.PutJoinToken{Caller: b.as(b.root), Hash: members.JoinHash{1, byte(n), byte(n >> 8)}, TTL: time.Minute})
	}
	b.mustApplyAll(all)
	one := &members.PutJoinToken{Caller: b.as(b.root), Hash: members.JoinHash{2}, TTL: time.Minute}
	b.wantRefused(core.Invalid, "are open", one)
	b.at = b.at.Add(time.Minute)
	b.mustApply(one)
	if n := len(members.Of(b.m).joinTokens); n != 1 {
		t.Errorf("%d tokens are kept, want the open one", n)
	}
}

func TestTrust(t *testing.T) {
	b := newFixture(t)
	one, two := [][]byte{[]byte("a")}, [][]byte{[]byte("a"), []byte("b")}
	put := func(version uint64, issuer uint32, as [][]byte) *members.PutTrust {
		return &members.PutTrust{members.Trust{Version: version, Authorities: as, Issuer: issuer}}
	}
	b.wantRefused(core.Invalid, "at version 0", put(2, 0, two))
	b.wantRefused(core.Invalid, "at version 0", put(0, 0, nil))
	b.wantRefused(core.Invalid, "number 2 signs", put(1, 2, two))
	b.wantRefused(core.Invalid, "0 authorities", put(1, 0, nil))
	b.mustApply(put(1, 0, two))
	b.wantRefused(core.Invalid, "at version 1", put(1, 1, two)) // the other leader's step
	b.mustApply(put(2, 1, two))
	b.mustApply(put(3, 0, one))
	if got := members.Of(b.m).Trust(); !reflect.DeepEqual(got, put(3, 0, one).Trust) {
		t.Errorf("trust %+v", got)
	}
}
