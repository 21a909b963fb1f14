package clusterapi_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// fakeTrust makes join tokens that can be told apart, and rotates at once.
type fakeTrust struct {
	made    byte
	rotated uint64
	err     error
}

func (f *fakeTrust) RotateCA(context.Context) error {
	f.rotated++
	return f.err
}

func (f *fakeTrust) TrustStatus(context.Context) (fsm.TrustStatus, error) {
	return fsm.TrustStatus{
		Version: f.rotated, Rotating: f.rotated > 0, Waiting: []string{"n2"},
		Authorities: []fsm.AuthorityStatus{{Fingerprint: "ab", Signs: true, End: time.Unix(1_900_000_000, 0)}},
	}, f.err
}

func (f *fakeTrust) MintJoinToken() (string, fsm.JoinHash, error) {
	f.made++
	return "gjt." + strings.Repeat(string('a'+rune(f.made)), 4), fsm.JoinHash{f.made}, nil
}

func TestJoinTokens(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, func(c *httpapi.Config) { c.Trust = &fakeTrust{} })
	s.Post(rootID, "sys/grove/join-token", nil).Want(200).Is("data.join_token", "gjt.bbbb").Is("data.ttl", 3600).
		Is("data.expire_time", s.Clock.Add(time.Hour).Format(time.RFC3339Nano))
	s.Put(rootID, "sys/grove/join-token", obj{"ttl": "10m"}).Want(200).Is("data.ttl", 600)
	s.Put(rootID, "sys/grove/join-token", obj{"ttl": "25h"}).Refused(400, "at most 24h")
	s.Put(rootID, "sys/grove/join-token", obj{"ttl": 0}).Refused(400, "at most 24h")
	s.Put(rootID, "sys/grove/join-token", obj{"ttl": "soon"}).Refused(400, `for field "ttl"`)
	s.Get(rootID, "sys/grove/join-token").Refused(405, "unsupported operation")
	s.Post("", "sys/grove/join-token", nil).Refused(403, "permission denied")
	weak := s.TokenWithPolicy(`path "sys/grove/*" { capabilities = ["update"] }`)
	s.Post(weak, "sys/grove/join-token", nil).Refused(403, "permission denied")
	strong := s.TokenWithPolicy(`path "sys/grove/join-token" { capabilities = ["update", "sudo"] }`, obj{"num_uses": 1})
	s.Post(strong, "sys/grove/join-token", nil).Want(200)
	s.Post(strong, "sys/grove/join-token", nil).Refused(403, "permission denied")
	open := 0
	for n := range byte(10) {
		if _, ok := s.Store.Leader.Membership().JoinToken(fsm.JoinHash{n}, 0); ok {
			open++
		}
	}
	if open != 3 {
		t.Errorf("%d join tokens are open, want 3", open)
	}
	apitest.NewServer(t).Post(rootID, "sys/grove/join-token", nil).Refused(404, "unsupported path")
}
