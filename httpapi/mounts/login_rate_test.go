package mounts_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/limit"
)

func TestOnlyAnExplicitLoginRateCountsCorrectLogins(t *testing.T) {
	t.Parallel()
	const defaultBurst = 100 * limit.BurstSeconds
	for _, tc := range []struct {
		name                    string
		rate, logins, afterward int
	}{
		{"default", 0, defaultBurst, 200},
		{"explicit", 1, limit.BurstSeconds, 429},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := apitest.NewServer(t, apitest.AllEngines, func(c *httpapi.Config) { c.Limits.LoginRate = tc.rate })
			s.Post(rootID, "sys/auth/approle", obj{"type": "approle"}).Want(204)
			s.Post(rootID, "auth/approle/role/web", obj{"role_id": "web", "token_type": "batch"}).Want(204)
			secret := s.Post(rootID, "auth/approle/role/web/secret-id", obj{}).Want(200).Text("data.secret_id")
			correct := obj{"role_id": "web", "secret_id": secret}
			for range tc.logins {
				s.Post("", "auth/approle/login", correct).Want(200)
			}
			s.Post("", "auth/approle/login", correct).Want(tc.afterward)
			for range tc.logins {
				s.Post("", "auth/approle/login", obj{}).Want(400)
			}
			s.Post("", "auth/approle/login", obj{}).Refused(429, "too many logins")
			s.Post("", "auth/approle/login", correct).Want(tc.afterward)
		})
	}
}
