package clusterapi_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestRotateCA(t *testing.T) {
	t.Parallel()
	f := &fakeTrust{}
	s := apitest.NewServer(t, func(c *httpapi.Config) { c.Trust = f })
	authorities := arr{obj{"fingerprint": "ab", "signs": true, "expire_time": "2030-03-17T17:46:40Z"}}
	s.Get(rootID, "sys/grove/rotate-ca").Want(200).Is("data", obj{"rotating": false, "version": 0, "authorities": authorities, "waiting_for": arr{"n2"}})
	s.Post(rootID, "sys/grove/rotate-ca", nil).Want(200).Is("data.rotating", true).Is("data.version", 1)
	weak := s.TokenWithPolicy(`path "sys/grove/*" { capabilities = ["read", "update"] }`)
	s.Get(weak, "sys/grove/rotate-ca").Refused(403, "permission denied")
	s.Post(weak, "sys/grove/rotate-ca", nil).Refused(403, "permission denied")
	s.Post("", "sys/grove/rotate-ca", nil).Refused(403, "permission denied")
	s.Delete(rootID, "sys/grove/rotate-ca").Refused(405, "unsupported operation")
	if f.rotated != 1 {
		t.Errorf("rotated %d times, want once", f.rotated)
	}
	f.err = fsm.Errorf(fsm.Unavailable, "no leader")
	s.Post(rootID, "sys/grove/rotate-ca", nil).Refused(503, "no leader")
	s.Get(rootID, "sys/grove/rotate-ca").Refused(503, "no leader")
	for _, method := range []string{"GET", "POST"} {
		apitest.NewServer(t).Call(method, rootID, "sys/grove/rotate-ca", nil).Refused(404, "unsupported path")
	}
}
