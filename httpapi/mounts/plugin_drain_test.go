package mounts_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/plugintest"
	"github.com/tokengrove/grove/test/poll"
)

// inBackground starts a request of the root token.
func (s *pluginServer) inBackground(method, path string, body any) <-chan *apitest.Response {
	answer := make(chan *apitest.Response, 1)
	go func() { answer <- s.Call(method, rootID, path, body) }()
	return answer
}

func TestDisabledPluginMountRevokesTheLeaseOfARunningCall(t *testing.T) {
	s := newPluginServer(t)
	s.Get(rootID, "p/creds/r").Want(200)
	finish := s.hold(rootID)
	disabled := s.inBackground("DELETE", "sys/mounts/p", nil)
	poll.Until(t, "the mount to refuse new calls", func() bool { return s.Get(rootID, "p/echo").Status == 404 })
	finish().Refused(400, "revoked at once")
	(<-disabled).Want(204)
	s.revokeAll(0)
}

// mountInRed mounts the plugin in the namespace red/dev, and gets a user from it.
func (s *pluginServer) mountInRed() {
	addNamespaces(s.Server)
	s.Post(rootID, redAllowance, obj{"plugins": "secret/example"}).Want(200)
	s.Post(rootID, "red/dev/sys/mounts/p", obj{"type": "example"}).Want(204)
	s.Post(rootID, "red/dev/p/config", obj{"directory": s.outside, "password": plugintest.RootPassword}).Want(204)
	s.Get(rootID, "red/dev/p/creds/r").Want(200)
}

func TestDeletedNamespaceEndsItsTokensAtOnceAndFinishesItsRotation(t *testing.T) {
	s := newPluginServer(t)
	s.mountInRed()
	token := s.Post(rootID, "red/dev/auth/token/create", obj{"policies": "default"}).Want(200).Text("auth.client_token")
	rotation := s.inBackground("POST", "red/dev/p/rotate-root", obj{"fault": "hold"})
	poll.Until(t, "the held rotation", func() bool { return len(s.outside.Held()) == 1 })
	deleted := s.inBackground("DELETE", "red/sys/namespaces/dev", nil)
	poll.Until(t, "the end of the token", func() bool { return s.Get(token, "auth/token/lookup-self").Status == 403 })
	for s.Store.Leader.ReclaimPending() {
		s.Apply(&fsm.Tick{})
	}
	s.outside.Release()
	(<-rotation).Want(204)
	(<-deleted).Want(200)
	s.revokeAll(0) // it needs the new password
}

func TestLeaseEndsWithoutAnAllowanceForItsPlugin(t *testing.T) {
	s := newPluginServer(t)
	s.mountInRed()
	s.Delete(rootID, redAllowance).Want(204)
	s.Post(rootID, "red/dev/sys/leases/revoke-prefix/p", obj{"sync": false})
	s.revokeAll(0)
	s.Get(rootID, "red/dev/p/creds/r").Refused(503, "is allowed in this namespace")
}
