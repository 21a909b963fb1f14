package httpapi_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// storeWithClock has a cluster time of its own, as a node of a cluster has.
type storeWithClock struct {
	*apitest.Store
	ahead *time.Duration
}

func (s storeWithClock) Now() time.Time { return time.Now().Add(*s.ahead) }

func TestRatesRefillAfterClusterTimeHasGoneBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := apitest.NewServer(t)
		s.RaiseClusterVersion()
		s.Post(apitest.RootID, "sys/quotas/rate-limit/q", apitest.Obj{"path": "auth/token/", "rate": 1}).Want(204)
		id := s.Token(apitest.Obj{"policies": "default"})
		ahead := time.Minute
		s.Configure(func(c *httpapi.Config) { c.Store, c.Now = storeWithClock{s.Store, &ahead}, nil })
		s.Get(id, "auth/token/lookup-self").Want(200)
		s.Get(id, "auth/token/lookup-self").Want(429)

		ahead = 0
		<-time.After(time.Second)
		s.Get(id, "auth/token/lookup-self").Want(200)
	})
}
