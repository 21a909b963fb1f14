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

	s.Post(id, "auth/token/create?display_name=a&num_uses=0&trace=a", nil).Want(200).
		Advises("The query's display_name, num_uses had no effect")
	s.Post(id, "auth/token/create?ttl=1m", apitest.Obj{"ttl": "1m"}).Want(200).Advises()
	s.Post(id, "secret/metadata/a?max_versions=1", nil).Want(204).Advises("max_versions")
	s.Post(id, "secret/data/a", apitest.Obj{"data": apitest.Obj{}, "options": apitest.Obj{"mode": 9}}).
		Want(200).Advises(`"mode"`)
	s.Call("DELETE", id, "secret/data/a", apitest.Obj{"versions": []int{7}}).Want(204).Advises("The body was ignored")
	s.Call("DELETE", id, "secret/data/a", apitest.Obj{}).Want(204).Advises()
}

func TestRestrictionInTheQueryOfAWriteIsRefused(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/secret", obj{"type": "kv-v2"}).Want(204)
	for _, target := range []string{
		"sys/policies/acl/a?ttl=1h", "sys/policies/acl/a?cas=0", "sys/policy/a?expiration=1900000000",
		"auth/token/create?num_uses=1", "auth/token/create?policies=a", "secret/data/a?cas=7",
		"auth/token/roles/a?token_bound_cidrs=10.0.0.0/8", "auth/token/roles/a?token_strictly_bind_ip=true",
		"auth/token/create?renewable=false", "auth/token/create?lease=1m", "auth/token/create?period=1m",
		"auth/token/create?audience=shop", "identity/entity/name/amy?disabled=true",
	} {
		s.Post(rootID, target, obj{"rules": "# empty", "data": obj{}}).Refused(400, "would have no effect")
	}
	s.Post(rootID, "auth/token/create?num_uses=1", obj{"num_uses": 0}).Refused(400, "would have no effect")
	s.Post(rootID, "auth/token/create?ttl=60s&policies=a&renewable=true&display_name=x", obj{"ttl": "1m", "policies": []string{"a"}}).Want(200)
	s.Post(rootID, "secret/data/a?cas=0", obj{"data": obj{}, "options": obj{"cas": 0}}).Want(200)
}
