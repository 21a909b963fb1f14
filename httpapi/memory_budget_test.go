package httpapi_test

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestFullBudgetRefusesWrappingBeforeTheEffect(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	limited := s.Token(obj{"policies": arr{"default"}, "num_uses": 5, "ttl": "1h"})
	s.Post(rootID, "cubbyhole/large", obj{"text": strings.Repeat("x", 1<<20)}).Want(204)
	s.Post(rootID, "sys/grove/memory", obj{"budget": "1MiB"})

	s.Call("POST", limited, "auth/token/renew-self", nil, "X-Vault-Wrap-TTL", "60").Refused(503, "memory budget")
	s.Call("GET", limited, "auth/token/lookup-self", nil, "X-Vault-Wrap-TTL", "60").Refused(503, "memory budget")
	s.WantUses(limited, 5)
	s.Delete(rootID, "cubbyhole/large").Want(204)
	s.Call("POST", limited, "auth/token/renew-self", nil, "X-Vault-Wrap-TTL", "60").Want(200)
}
