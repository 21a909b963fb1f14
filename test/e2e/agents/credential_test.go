package agents

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/testservices"
)

// terms are the lifetimes of a role.
type terms struct{ ttl, max time.Duration }

func (t terms) String() string { return fmt.Sprintf("%s/%s", t.ttl, t.max) }

// credential is a kind of credential. Each kind has a role and a file of its own in a trial.
type credential struct {
	name string
	// rolePath and issuePath lead to the name of the role.
	rolePath, issuePath string
	roleFields          func(t terms) map[string]any
	// template has a %s for the path that issues the credential.
	template string
	// fromListener replaces the template: an application asks the agent's listener, and writes the file.
	fromListener *listenerRequest
	// isAlive asks the server about the content of the file.
	isAlive func(s server, content string) (bool, error)
	// revokePath revokes the credential whose file has the value of revokeField. It may be empty.
	revokePath, revokeField string
}

// listenerRequest is the method of a request, and the keys that lead to the credential in its answer.
type listenerRequest struct {
	method string
	keys   []string
}

var (
	// loginToken is the agent's own token, in a sink.
	loginToken = &credential{
		name: "login", rolePath: "auth/approle/role/",
		roleFields: func(t terms) map[string]any {
			return map[string]any{"token_policies": "agent", "token_ttl": t.ttl.String(), "token_max_ttl": t.max.String()}
		},
		isAlive: server.hasToken, revokePath: "auth/token/revoke", revokeField: "token",
	}
	databaseUser = &credential{
		name: "user", rolePath: "database/roles/", issuePath: "database/creds/",
		roleFields: func(t terms) map[string]any {
			return map[string]any{
				"db_name": "redis", "creation_statements": `["+ping"]`, "default_ttl": t.ttl.String(), "max_ttl": t.max.String(),
			}
		},
		template: `{{ with secret "%s" }}{{ .LeaseID }}{{ end }}`,
		isAlive:  server.hasLease, revokePath: "sys/leases/revoke", revokeField: "lease_id",
	}
	childToken = &credential{
		name: "child", rolePath: "auth/token/roles/", issuePath: "auth/token/create/",
		roleFields: func(t terms) map[string]any {
			return map[string]any{"token_period": t.ttl.String(), "token_explicit_max_ttl": t.max.String()}
		},
		template: `{{ with secret "%s" "policies=default" }}{{ .Auth.ClientToken }}{{ end }}`,
		isAlive:  server.hasToken, revokePath: "auth/token/revoke", revokeField: "token",
	}
	certificate = &credential{
		name: "certificate", rolePath: "pki/roles/", issuePath: "pki/issue/", roleFields: certificateRole(false),
		template: `{{ with pkiCert "%s" "common_name=shop" }}{{ .Cert }}{{ end }}`, isAlive: server.hasCertificate,
	}
	tiedCertificate = &credential{
		name: "tied-certificate", rolePath: "pki/roles/", issuePath: "pki/issue/", roleFields: certificateRole(true),
		template: `{{ with secret "%s" "common_name=shop" }}{{ .Data.certificate }}{{ end }}`, isAlive: server.hasCertificate,
	}
	identityToken = &credential{
		name: "identity-token", rolePath: "identity/oidc/role/", issuePath: "identity/oidc/token/",
		roleFields: func(t terms) map[string]any { return map[string]any{"key": "main", "ttl": t.ttl.String()} },
		template:   `{{ with secret "%s" }}{{ .Data.token }}{{ end }}`, isAlive: server.hasIdentityToken,
	}
	cachedUser  = databaseUser.throughListener("GET", "lease_id")
	cachedChild = childToken.throughListener("POST", "auth", "client_token")
)

func certificateRole(isTied bool) func(terms) map[string]any {
	return func(t terms) map[string]any {
		return map[string]any{
			"allow_any_name": true, "key_type": "ec", "ttl": t.ttl.String(), "revoke_with_token": isTied,
			"not_before_duration": "1s", // the default of 30 s would be most of the certificate's lifetime
		}
	}
}

func (c credential) throughListener(method string, keys ...string) *credential {
	c.name, c.template, c.fromListener = "cached-"+c.name, "", &listenerRequest{method, keys}
	return &c
}

// server is the Grove server of all trials.
type server struct{ *e2etest.Driver }

// mountEngines prepares everything but the roles.
func (s server) mountEngines() {
	redis := testservices.NewRedis(s.T, false)
	s.Write("sys/auth/approle", map[string]any{"type": "approle"})
	s.Write("sys/mounts/database", map[string]any{"type": "database"})
	s.Write("database/config/redis", map[string]any{
		"plugin_name": "redis-database-plugin", "allowed_roles": "*",
		"host": redis.Host, "port": redis.Port, "username": redis.Username, "password": redis.Password,
	})
	s.Write("sys/mounts/pki", map[string]any{"type": "pki"})
	s.Write("pki/root/generate/internal", map[string]any{"common_name": "Root", "key_type": "ec", "ttl": "48h"})
	s.Write("identity/oidc/key/main", map[string]any{"allowed_client_ids": "*", "algorithm": "ES256"})
	var policy string
	for _, c := range []*credential{databaseUser, childToken, certificate, identityToken} {
		policy += fmt.Sprintf("path %q { capabilities = [\"read\", \"update\"] }\n", c.issuePath+"*")
	}
	s.Write("sys/policies/acl/agent", map[string]any{"policy": policy})
}

// ask sends a request with the root token. Any status but a success and refusal is an error.
func (s server) ask(method, path string, body any, refusal int) (r grovetest.Response, ok bool, err error) {
	r, err = e2etest.Call(s.Nodes[0], method, path, s.Root, body)
	if err == nil && r.Status >= 300 && r.Status != refusal {
		err = fmt.Errorf("%s: %d %s", path, r.Status, r.Raw)
	}
	return r, err == nil && r.Status < 300, err
}

func (s server) hasToken(token string) (bool, error) {
	_, ok, err := s.ask("POST", "auth/token/lookup", map[string]any{"token": token}, http.StatusForbidden)
	return ok, err
}

func (s server) hasLease(id string) (bool, error) {
	_, ok, err := s.ask("POST", "sys/leases/lookup", map[string]any{"lease_id": id}, http.StatusBadRequest)
	return ok, err
}

func (s server) hasIdentityToken(jwt string) (bool, error) {
	r, _, err := s.ask("POST", "identity/oidc/introspect", map[string]any{"token": jwt}, 0)
	return r.Body["active"] == true, err
}

func (s server) hasCertificate(text string) (bool, error) {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return false, nil
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil || time.Now().After(cert.NotAfter) {
		return false, err
	}
	serial := strings.ReplaceAll(fmt.Sprintf("% x", cert.SerialNumber.Bytes()), " ", ":")
	r, ok, err := s.ask("GET", "pki/cert/"+serial, nil, http.StatusNotFound)
	return ok && r.Text("data", "revocation_time_rfc3339") == "", err
}
