package gateway

import (
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

func TestMain(m *testing.M) { e2etest.Main(m) }

// cluster adds the steps of this package's tests to the driver.
type cluster struct{ *e2etest.Driver }

func start(t *testing.T, n int, options ...string) *cluster {
	t.Helper()
	return &cluster{e2etest.Start(t, n, options...)}
}

func newCluster(t *testing.T, n int, options ...string) *cluster {
	t.Helper()
	return &cluster{e2etest.New(t, n, options...)}
}
