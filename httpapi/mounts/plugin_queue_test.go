package mounts_test

import (
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/test/poll"
)

func TestStrangersLeaveRoomAtAPlugin(t *testing.T) {
	const strangers, places = 90, 32
	s := newPluginServer(t)
	s.Post(rootID, "sys/auth/p/tune", obj{"user_lockout_config": obj{"lockout_disable": true}}).Want(204)
	s.Post(rootID, "auth/p/config", obj{"directory": s.outside, "password": "unused"}).Want(204)
	s.Post(rootID, "auth/p/users/amy", obj{"password": "secret"}).Want(204)
	token := s.Post("", "auth/p/login/amy", obj{"password": "secret"}).Want(200).Text("auth.client_token")

	var answered atomic.Int32
	for range strangers {
		go func() {
			s.Post("", "auth/p/login/amy", obj{"password": "secret", "fault": "hold"})
			answered.Add(1)
		}()
	}
	defer poll.Until(t, "the end of the logins", func() bool {
		s.outside.Release()
		return answered.Load() == strangers
	})
	poll.Until(t, "the held logins", func() bool { return len(s.outside.Held()) >= places })
	s.Post(rootID, "auth/p/users/bob", obj{"password": "secret"}).Want(204)
	s.Post(token, "auth/token/renew-self", nil).Want(200)
	if got := len(s.outside.Held()); got != places {
		t.Errorf("the plugin has %d requests of strangers, want %d", got, places)
	}
}

func TestHoldersWaitForTheirTurnAtAPlugin(t *testing.T) {
	const holders, places = 140, 128
	s := newPluginServer(t)
	var answered atomic.Int32
	for range holders {
		go func() {
			s.Get(rootID, "p/fault?fault=hold")
			answered.Add(1)
		}()
	}
	defer poll.Until(t, "the end of the requests", func() bool {
		s.outside.Release()
		return answered.Load() == holders
	})
	poll.Until(t, "the held requests", func() bool { return len(s.outside.Held()) >= places })
	s.Get("", "p/public/echo").Want(200)
	if got := len(s.outside.Held()); got != places {
		t.Errorf("the plugin has %d requests with a token, want %d", got, places)
	}
}
