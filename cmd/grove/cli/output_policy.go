package cli

import (
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apidoc"
)

// routePermission looks a request up in the route table of this build, so -output-policy needs no
// server. The paths of mounted engines are not in it; none of them needs sudo.
func routePermission(method, path string) (client.Permission, error) {
	catalog, err := httpapi.Describe(httpapi.Engines{})
	if err != nil {
		return client.Permission{}, err
	}
	if method == http.MethodPut {
		method = apidoc.Post
	}
	p, found := catalog.BuiltinPermission(method, strings.TrimSuffix(path, "/"))
	tunesBuiltin := method == apidoc.Post && slices.ContainsFunc(mount.Reserved, func(builtin string) bool {
		return path == "sys/mounts/"+builtin+"tune"
	})
	open := []apidoc.Access{apidoc.Public, apidoc.AnyToken, apidoc.OptionalToken}
	needed := client.Permission{NoRule: found && slices.Contains(open, p.Access), Sudo: p.Sudo || tunesBuiltin}
	if p.Access == apidoc.AnyToken {
		needed.Further = p.Further
	}
	return needed, nil
}
