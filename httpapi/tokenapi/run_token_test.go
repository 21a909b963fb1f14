package tokenapi_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/wire"
)

func TestOnlyItsRunExtendsARunToken(t *testing.T) {
	t.Parallel()
	for _, route := range []string{"create", "create/periodic"} {
		s := apitest.NewServer(t)
		s.RaiseClusterVersion()
		s.Post(rootID, "auth/token/roles/periodic", obj{"token_period": "1m", "orphan": true}).Want(204)
		made := s.Call("POST", rootID, "auth/token/"+route, obj{"ttl": "1m"}, wire.RunHeader, "secret").Want(200)
		id, day := made.Text("auth.client_token"), obj{"increment": "24h"}
		child := s.ChildOf(id, obj{"ttl": "1h"})

		s.Clock = s.Clock.Add(20 * time.Second)
		s.Call("POST", id, "auth/token/renew-self", obj{"increment": "1m"}, wire.RunHeader, "secret").Is("auth.lease_duration", 60)
		s.Clock = s.Clock.Add(20 * time.Second)
		for _, a := range []*apitest.Response{
			s.Post(id, "auth/token/renew-self", day),
			s.Call("POST", id, "auth/token/renew-self", day, wire.RunHeader, "other"),
			s.Call("POST", id, "auth/token/renew-self", day, wire.RunHeader, made.Text("auth.metadata.grove_run")),
			s.Call("POST", id, "auth/token/renew-self", day, apitest.KeyHeader, "k"),
			s.Post(child, "auth/token/renew", obj{"token": id, "increment": "24h"}),
			s.Post(child, "auth/token/renew-accessor", obj{"accessor": made.Text("auth.accessor"), "increment": "24h"}),
		} {
			a.Want(200).Is("auth.lease_duration", 40)
		}
		s.Post(child, "auth/token/renew-self", day).Want(200)
		s.Clock = s.Clock.Add(41 * time.Second)
		s.Get(id, lookupSelf).Want(403)
		s.Get(child, lookupSelf).Want(403)
	}
}
