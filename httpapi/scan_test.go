package httpapi_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestScan(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/v1", obj{"type": "kv"}).Want(204)
	s.Post(rootID, "sys/mounts/v2", obj{"type": "kv-v2"}).Want(204)
	for _, name := range []string{"a/b", "hidden/c"} {
		s.Post(rootID, "v1/"+name, obj{"k": "v"}).Want(204)
		s.Post(rootID, "v2/data/"+name, obj{"data": obj{"k": "v"}}).Want(200)
	}
	for _, top := range []string{"v1/", "v2/metadata/", "v2/detailed-metadata/"} {
		all := arr{"a/b", "hidden/c"}
		s.Call("SCAN", rootID, top, nil).Want(200).Is("data.keys", all)
		s.Call("SCAN", rootID, top+"a?scan=false", nil).Want(200).Is("data.keys", arr{"b"})
		s.Get(rootID, top+"?list=false&scan=true").Want(200).Is("data.keys", all)

		partial := s.TokenWithPolicy(`path "` + top + `*" { capabilities = ["list"] }
			path "` + top + `hidden/*" { capabilities = ["deny"] }`)
		s.Call("SCAN", partial, top, nil).Want(200).Is("data.keys", arr{"a/b"})
		s.Call("SCAN", partial, top+"hidden", nil).Want(403)

		flat := s.TokenWithPolicy(`path "` + top + `*" {
			capabilities = ["list"]
			allowed_parameters = { recursive = [false], scan = [false] } }`)
		s.List(flat, top+"?recursive=false").Want(200)
		s.Call("SCAN", flat, top+"?recursive=false", nil).Want(403)
		s.List(flat, top+"?recursive=false&scan=true").Want(403)
	}
	s.Post(rootID, "cubbyhole/a/b", obj{"k": "v"}).Want(204)
	s.Call("SCAN", rootID, "cubbyhole/", nil).Refused(405, "only the folders of KV")
	s.Get(rootID, "auth/token/roles?scan=true").Refused(405, "only the folders of KV")
	s.Call("SCAN", rootID, "v2//metadata", nil).Want(307)
}
