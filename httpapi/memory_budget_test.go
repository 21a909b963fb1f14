package httpapi

import (
	"strings"
	"testing"
)

func TestFullBudgetRefusesWrappingBeforeTheEffect(t *testing.T) {
	t.Parallel()
	s := newLockServer(t)
	limited := s.token(obj{"policies": arr{"default"}, "num_uses": 5, "ttl": "1h"})
	s.post(rootID, "cubbyhole/large", obj{"text": strings.Repeat("x", 1<<20)}).want(204)
	s.post(rootID, "sys/grove/memory", obj{"budget": "1MiB"})

	s.call("POST", limited, "auth/token/renew-self", nil, "X-Vault-Wrap-TTL", "60").refused(503, "memory budget")
	s.call("GET", limited, "auth/token/lookup-self", nil, "X-Vault-Wrap-TTL", "60").refused(503, "memory budget")
	s.wantUses(limited, 5)
	s.delete(rootID, "cubbyhole/large").want(204)
	s.call("POST", limited, "auth/token/renew-self", nil, "X-Vault-Wrap-TTL", "60").want(200)
}
