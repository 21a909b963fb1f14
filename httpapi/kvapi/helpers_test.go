package kvapi_test

import (
	"fmt"
	"testing"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

type (
	obj      = apitest.Obj
	arr      = apitest.Arr
	response = apitest.Response
)

const root = apitest.RootID

// server has KV version 2 at secret/ and version 1 at plain/.
type server struct{ *apitest.Server }

func newServer(t *testing.T, change ...func(*httpapi.Config)) server {
	t.Parallel()
	return mountKV(apitest.NewServer(t, change...))
}

func mountKV(s *apitest.Server) server {
	s.RaiseClusterVersion()
	s.Post(root, "sys/mounts/secret", obj{"type": "kv-v2"}).Want(204)
	s.Post(root, "sys/mounts/plain", obj{"type": "kv"}).Want(204)
	return server{s}
}

// write adds a version to each name in secret/. Its field "name" has the name.
func (s server) write(names ...string) {
	s.Helper()
	for _, name := range names {
		s.Post(root, "secret/data/"+name, obj{"data": obj{"name": name}}).Want(200)
	}
}

func (s server) patch(id, path string, body obj) *apitest.Response {
	s.Helper()
	return s.Call("PATCH", id, path, body, "Content-Type", "application/merge-patch+json")
}

// wantSecrets checks the names of all secrets in secret/.
func (s server) wantSecrets(names ...string) {
	s.Helper()
	s.List(root, "secret/metadata?recursive=true").Want(200).Is("data.keys", names)
}

// rule returns one rule of a policy.
func rule(path string, capabilities ...string) string {
	text := ""
	for _, c := range capabilities {
		text += fmt.Sprintf("%q,", c)
	}
	return fmt.Sprintf("path %q { capabilities = [%s] }\n", path, text)
}
