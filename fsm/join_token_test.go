package fsm

import (
	"reflect"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

func TestJoinTokens(t *testing.T) {
	b := newFixture(t)
	root := b.as(b.root)
	put := func(n byte, ttl time.Duration) *PutJoinToken {
		return &PutJoinToken{Caller: root, Hash: JoinHash{n}, TTL: ttl}
	}
	use := func(n, node byte) *UseJoinToken { return &UseJoinToken{Hash: JoinHash{n}, Node: NodeKey{node}} }
	b.mustApply(put(1, time.Minute))
	b.mustApply(put(2, time.Hour))
	b.wantRefused(Invalid, "there already", put(1, time.Minute))
	b.wantRefused(Invalid, "needs a hash", put(0, time.Minute))
	b.wantRefused(Invalid, "at most 24h", put(3, MaxJoinTTL+1))
	b.wantRefused(Invalid, "more than nothing", put(3, 0))
	b.wantRefused(Forbidden, "permission denied", &PutJoinToken{Caller: Caller{Token: token.Hash{7}}, Hash: JoinHash{3}, TTL: 1})
	b.wantRefused(Forbidden, "unknown", use(3, 1))
	b.wantRefused(Invalid, "key of a node", use(1, 0))
	b.mustApply(use(1, 1))
	b.mustApply(use(1, 1)) // the answer was lost
	b.wantRefused(Forbidden, "used already", use(1, 2))
	if got, ok := b.m.Membership().JoinToken(JoinHash{1}, b.at); !ok || got.UsedBy != (NodeKey{1}) {
		t.Errorf("the used token: %+v, %v", got, ok)
	}
	b.at = b.at.Add(time.Minute)
	b.wantRefused(Forbidden, "its time is over", use(1, 1))
	if _, ok := b.m.Membership().JoinToken(JoinHash{1}, b.at); ok {
		t.Error("a token is there at its deadline")
	}
	if _, ok := b.m.Membership().JoinToken(JoinHash{2}, b.at.Add(time.Hour)); ok {
		t.Error("a reader whose clock is ahead sees a token past its deadline")
	}
	b.mustApply(put(1, time.Minute)) // the expired token was dropped
	b.mustApply(use(1, 2))
}

func TestJoinTokensAreBounded(t *testing.T) {
	b := newFixture(t)
	var all []Command
	for n := range maxJoinTokens {
		all = append(all, &PutJoinToken{Caller: b.as(b.root), Hash: JoinHash{1, byte(n), byte(n >> 8)}, TTL: time.Minute})
	}
	b.mustApplyAll(all)
	one := &PutJoinToken{Caller: b.as(b.root), Hash: JoinHash{2}, TTL: time.Minute}
	b.wantRefused(Invalid, "are open", one)
	b.at = b.at.Add(time.Minute)
	b.mustApply(one)
	if n := len(b.m.membership.joinTokens); n != 1 {
		t.Errorf("%d tokens are kept, want the open one", n)
	}
}

func TestTrust(t *testing.T) {
	b := newFixture(t)
	one, two := [][]byte{[]byte("a")}, [][]byte{[]byte("a"), []byte("b")}
	put := func(version uint64, issuer uint32, as [][]byte) *PutTrust {
		return &PutTrust{Trust{Version: version, Authorities: as, Issuer: issuer}}
	}
	b.wantRefused(Invalid, "at version 0", put(2, 0, two))
	b.wantRefused(Invalid, "at version 0", put(0, 0, nil))
	b.wantRefused(Invalid, "number 2 signs", put(1, 2, two))
	b.wantRefused(Invalid, "0 authorities", put(1, 0, nil))
	b.mustApply(put(1, 0, two))
	b.wantRefused(Invalid, "at version 1", put(1, 1, two)) // the other leader's step
	b.mustApply(put(2, 1, two))
	b.mustApply(put(3, 0, one))
	if got := b.m.Membership().Trust(); !reflect.DeepEqual(got, put(3, 0, one).Trust) {
		t.Errorf("trust %+v", got)
	}
}
