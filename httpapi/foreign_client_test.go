package httpapi_test

import (
	"encoding/base64"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestEmptyListIsAnEmptyObject(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/kv", obj{"type": "kv-v2", "options": arr{}, "config": arr{}}).Want(204)
	s.Post(rootID, "sys/auth/jwt", obj{"type": "jwt", "config": obj{"user_lockout_config": arr{}}}).Want(204)
	s.Post(rootID, "kv/data/a", obj{"data": obj{"list": arr{}}, "options": arr{}}).Want(200)
	s.Get(rootID, "kv/data/a").Is("data.data", obj{"list": arr{}})
	s.Post(rootID, "kv/data/a", obj{"data": arr{}}).Want(200)
	s.Get(rootID, "kv/data/a").Is("data.data", obj{})
	s.Post(rootID, "kv/metadata/a", obj{"custom_metadata": arr{}}).Want(204)
	s.Post(rootID, "kv/data/a", obj{"data": arr{"x"}}).Refused(400, "expected a map")
}

func TestIndexOfVaultIsIgnored(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	state := base64.StdEncoding.EncodeToString([]byte("v1:cluster:1200:0:00ff"))
	s.Call("GET", rootID, "auth/token/lookup-self", nil, "X-Vault-Index", state).Want(200)
	written := s.Call("POST", rootID, "auth/token/create", nil, "X-Vault-Index", state).Want(200)
	if written.Header.Get("X-Vault-Index") == "" {
		t.Error("the write has no index with which the client could replace the old one")
	}
}

func TestUnservedPathsDoNotLookEmpty(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/auth/ci", obj{"type": "jwt"}).Want(204)
	s.Post(rootID, "sys/auth/apps", obj{"type": "approle"}).Want(204)
	for _, path := range []string{"sys/plugins/runtimes/catalog", "sys/internal/inspect", "auth/ci/cel/role"} {
		s.Get(rootID, path).Refused(405, "Grove does not serve")
		s.List(rootID, path).Refused(405, "Grove does not serve")
		s.Post(rootID, path, nil).Refused(404, "Grove does not serve")
		s.Get(s.Token(obj{"policies": "default"}), path).Want(403)
	}
	s.Get(rootID, "sys/rekey/backup").Refused(400, "no backed-up keys")
	for _, path := range []string{"sys/pluginsx", "sys/license/status", "identity/unknown", "auth/apps/cel/role"} {
		s.Get(rootID, path).Refused(404, "* unsupported path\n")
	}
}
