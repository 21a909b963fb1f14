package migrationapi_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// newFullPair is newPair with all login methods, and with a token that may do everything at the old server.
func newFullPair(t *testing.T) *pair {
	p := newPair(t)
	p.Configure(apitest.AllEngines)
	p.old.Configure(apitest.AllEngines)
	p.operator = root
	p.start()
	return p
}

func TestAdoptedTokenGainsNoPolicy(t *testing.T) {
	p := newFullPair(t)
	wide := obj{"policy": `path "sys/*" { capabilities = ["read"] }`}
	p.Post(root, "sys/policies/acl/admin", wide).Want(204)
	id := p.oldToken(obj{"policies": "admin"})
	p.Get(id, "sys/mounts").Want(403)
	p.Get(id, lookupSelf).Want(200).Is("data.policies", apitest.Arr{"default"})

	narrow := obj{"policy": `path "sys/auth" { capabilities = ["list"] }`}
	p.old.Post(root, "sys/policies/acl/admin", wide).Want(204)
	p.old.Post(root, "sys/policies/acl/narrow", narrow).Want(204)
	id = p.oldToken(obj{"policies": []string{"admin", "narrow"}})
	p.Get(id, "sys/mounts").Want(403)
	p.Post(root, "sys/policies/acl/narrow", narrow).Want(204)
	p.advance(time.Minute)
	p.Get(id, "sys/mounts").Want(200)
	p.Get(id, "sys/auth").Want(403)
}

func TestHiddenPoliciesAdoptOnlyWhatWasCopied(t *testing.T) {
	p := newPair(t)
	p.operator = p.old.TokenWithPolicy(`path "auth/token/*" { capabilities = ["update"] }`, obj{"ttl": "500h"})
	p.Post(root, adoptionPath, obj{"address": p.url, "token": p.operator, "duration": "10h"})
	for _, name := range []string{"copied", "own"} {
		p.Post(root, "sys/policies/acl/"+name, obj{"policy": `path "sys/*" { capabilities = ["read"] }`}).Want(204)
	}
	found := obj{"sys/policies/acl/copied": "old", "sys/policies/acl/stopped": "old"}
	p.Post(root, "sys/grove/migration/inventory", obj{"names": found}).Want(204)
	for names, status := range map[string]int{"copied": 200, "own": 403, "copied,stopped": 403, "copied,later": 403} {
		p.Get(p.oldToken(obj{"policies": strings.Split(names, ",")}), "sys/mounts").Want(status)
	}
	p.Delete(root, "sys/grove/migration/inventory").Want(204)
	p.Get(p.oldToken(obj{"policies": "copied"}), "sys/mounts").Want(403)
}

func TestTokenWithLimitsIsNotAdopted(t *testing.T) {
	p := newFullPair(t)
	p.Get(p.oldToken(obj{"audience": "shop"}), lookupSelf).Want(403)
	p.Get(p.oldToken(obj{"max_depth": 0}), lookupSelf).Want(403)
	p.Get(root, adoptionPath).Is("data.node_last_problem", "tokens with a budget or with limits are not adopted")
}

func TestOnlyTokensOfTheNamespaceAreAdopted(t *testing.T) {
	p := newPair(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("X-Vault-Namespace"); got != "team" {
			t.Errorf("got the namespace %q, want team", got)
		}
		var body struct{ Token string }
		_ = json.NewDecoder(r.Body).Decode(&body)
		if body.Token == "parent" {
			w.WriteHeader(http.StatusInternalServerError)
		}
		namespace, _ := strings.CutPrefix(body.Token, "of-")
		_ = json.NewEncoder(w).Encode(obj{"data": obj{
			"type": "service", "accessor": "a-" + namespace, "namespace_path": namespace + "/", "policies": []string{"default"},
			"path": "auth/token/create", "creation_time": p.Clock.Unix(), "expire_time": p.Clock.Add(2 * time.Hour), "ttl": 7200,
		}})
	}))
	defer server.Close()
	config := obj{"address": server.URL, "token": "operator", "duration": "1h", "namespace": "team/"}
	p.Post(root, adoptionPath, config).Want(204)
	p.Get("of-team", lookupSelf).Want(200)
	p.Get("of-other", lookupSelf).Want(403)
	p.Get("of-", lookupSelf).Want(403)
	p.Post(root, adoptionPath, apitest.Merged(config, obj{"token": "parent"})).Refused(400, "not in a parent")
	p.Post(root, adoptionPath, apitest.Merged(config, obj{"client_cert": "no PEM"})).Refused(400, "client_cert")
}
