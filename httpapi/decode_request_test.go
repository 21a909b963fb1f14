package httpapi_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestIgnoredInputHasAdvice(t *testing.T) {
	t.Parallel()
	s, id := apitest.NewServer(t, apitest.AllEngines), apitest.RootID
	s.RaiseClusterVersion()
	s.Post(id, "sys/mounts/secret", apitest.Obj{"type": "kv-v2"}).Want(204)

	s.Post(id, "auth/token/create?ttl=1m&num_uses=1&trace=a", nil).Want(200).
		Advises("The query's num_uses, ttl had no effect")
	s.Post(id, "auth/token/create?ttl=1m", apitest.Obj{"ttl": "1m"}).Want(200).Advises()
	s.Post(id, "secret/metadata/a?max_versions=1", nil).Want(204).Advises("max_versions")
	s.Post(id, "secret/data/a", apitest.Obj{"data": apitest.Obj{}, "options": apitest.Obj{"CAS": 9}}).
		Want(200).Advises(`"CAS"`)
	s.Call("DELETE", id, "secret/data/a", apitest.Obj{"versions": []int{7}}).Want(204).Advises("The body was ignored")
	s.Call("DELETE", id, "secret/data/a", apitest.Obj{}).Want(204).Advises()
}
