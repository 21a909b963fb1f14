package mounts_test

import (
	"testing"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/github"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestEnginesGetTheConfiguredOutside(t *testing.T) {
	t.Parallel()
	network, address := enginetest.NewNoNetwork(), enginetest.ClosedPort(t)
	s := apitest.NewServer(t, func(c *httpapi.Config) {
		c.Engines.Methods["github"], c.Engines.Outside = github.New(), network.Outside
	})
	s.Post(apitest.RootID, "sys/auth/github", apitest.Obj{"type": "github"}).Want(204)
	s.Post(apitest.RootID, "auth/github/config", apitest.Obj{"organization": "acme", "base_url": "https://" + address}).Want(503)
	network.WantDialed(t, address)
}
