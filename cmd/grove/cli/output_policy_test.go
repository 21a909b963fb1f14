package cli

import (
	"net/http"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/client"
)

func TestRoutePermission(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		method, path string
		want         client.Permission
	}{
		{http.MethodPut, "sys/auth/team/ci", client.Permission{Sudo: true}},
		{http.MethodPost, "sys/mounts/identity/tune", client.Permission{Sudo: true}},
		{http.MethodPost, "sys/mounts/secret/tune", client.Permission{}},
		{"LIST", "auth/token/accessors/", client.Permission{Sudo: true}},
		{http.MethodGet, "sys/internal/ui/mounts/secret/a", client.Permission{
			NoRule: true, Further: "It must have some capability below the mount. The request consumes no use.",
		}},
	} {
		if got, err := routePermission(c.method, c.path); got != c.want || err != nil {
			t.Errorf("%s %s: got %+v, %v, want %+v", c.method, c.path, got, err, c.want)
		}
	}
}
