package httpapi_test

import (
	"maps"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// answersAboutToken returns each entrance, and each further request that tells whether the token works.
func answersAboutToken() map[string]func(*matrixServer) observation {
	all := maps.Clone(otherEntrances)
	delete(all, "repeat") // a stored answer has its own lifetime
	all["lookup-self"] = func(s *matrixServer) observation { return s.try("GET", "auth/token/lookup-self", nil) }
	all["revoke-self"] = func(s *matrixServer) observation { return s.try("POST", "auth/token/revoke-self", nil) }
	for _, path := range []string{"auth/token/lookup", "auth/token/renew"} {
		all[path] = func(s *matrixServer) observation { return s.ask(path, obj{"token": s.token}, "") }
		all[path+"-accessor"] = func(s *matrixServer) observation {
			return s.ask(path+"-accessor", obj{"accessor": s.accessor}, "")
		}
	}
	all["capabilities"] = func(s *matrixServer) observation {
		return s.ask("sys/capabilities", obj{"token": s.token, "path": "kv/a"}, "")
	}
	all["capabilities-accessor"] = func(s *matrixServer) observation {
		return s.ask("sys/capabilities-accessor", obj{"accessor": s.accessor, "path": "kv/a"}, "")
	}
	return all
}

// TestAdmissionOfATokenWhoseRenewalIsLate: the leader has stamped a renewal before the deadline, and the
// request arrives after the deadline but before the commit. No entrance may call that token invalid.
func TestAdmissionOfATokenWhoseRenewalIsLate(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name     string
		ofParent bool
		stalls   bool
		want     string
	}{
		{name: "the renewal commits", want: "ok"},
		{name: "the renewal of the parent commits", ofParent: true, want: "ok"},
		{name: "the log stalls", stalls: true, want: "503"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newMatrixServerWith(t, "valid", unmetered)
			renewed := s.accessor
			if tc.ofParent {
				renewed = s.Post(rootID, "auth/token/lookup", obj{"token": s.parent}).Text("data.accessor")
			}
			s.Post(rootID, "auth/token/renew-accessor", obj{"accessor": renewed, "increment": "10s"}).Want(200)
			s.enter("valid")
			stamped, late := s.Clock.Add(9*time.Second), s.Clock.Add(11*time.Second)
			commitRenewal := func() {
				s.Clock = stamped
				target := fsm.Target{Accessor: token.Accessor(renewed)}
				s.Apply(&fsm.RenewToken{Target: target, Increment: time.Minute, DefaultTTL: time.Hour, MaxTTL: time.Hour})
				s.Clock = late
			}
			s.Clock = late
			for name, send := range answersAboutToken() {
				if tc.stalls {
					s.Store.ProposeError = func() error { return fsm.Errorf(fsm.OutcomeUnknown, "the disk hangs") }
				} else {
					s.Store.BeforePropose = commitRenewal
				}
				if got := send(s); got.status != tc.want {
					t.Errorf("%s: got %s, want %s: %.200q", name, got.status, tc.want, got.response.Raw)
				}
			}
		})
	}
}

// TestRefusalAsExpiredIsFinal: after a refusal, not even an entry with an earlier stamp renews the token.
func TestRefusalAsExpiredIsFinal(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	id := s.Post(rootID, "auth/token/create", obj{"ttl": "10s", "policies": "default"}).Want(200).Text("auth.client_token")
	s.Clock = s.Clock.Add(11 * time.Second)
	s.Get(id, "auth/token/lookup-self").Want(403)

	logged := s.Store.Index
	s.Get(id, "auth/token/lookup-self").Want(403)
	s.Get("hvs.unknown", "auth/token/lookup-self").Want(403)
	if s.Store.Index != logged {
		t.Errorf("further refusals have added %d log entries, want none", s.Store.Index-logged)
	}

	s.Clock = s.Clock.Add(-2 * time.Second) // a new leader whose clock is behind
	s.Post(id, "auth/token/renew-self", obj{"increment": "1h"}).Want(403)
}
