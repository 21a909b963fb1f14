package proxy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/credential"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

var errRevoked = fmt.Errorf("%w: a client of the listener has revoked it", keepalive.ErrEnded)

type selector = func(*credential.Entry) bool

func byToken(token string) selector {
	return func(e *credential.Entry) bool { return e.IsToken(token) }
}

func byAccessor(accessor string) selector {
	return func(e *credential.Entry) bool {
		return accessor != "" && e.Secret.Auth != nil && e.Secret.Auth.Accessor == accessor
	}
}

func byLease(id string) selector {
	return func(e *credential.Entry) bool { return id != "" && e.Secret.LeaseID == id }
}

// byLeasePrefix matches whole segments. The lease of a token begins with the path of its request.
func byLeasePrefix(prefix string) selector {
	return func(e *credential.Entry) bool {
		_, route := credential.SplitRoute(e.Path)
		return e.Secret.LeaseID != "" && strings.HasPrefix(e.Secret.LeaseID+"/", prefix+"/") ||
			e.Secret.Auth != nil && strings.HasPrefix(route+"/", prefix+"/")
	}
}

// observe tells the store at once what a response says about its credentials. The periodic checks find
// all other revocations.
func (p *Proxy) observe(r *http.Request, body []byte, response *http.Response) {
	switch response.StatusCode {
	case http.StatusForbidden:
		if text, _ := peek(&response.Body); strings.Contains(string(text), keepalive.InvalidToken) {
			p.cfg.Store.Suspect(tokenOf(r))
		}
	case http.StatusNoContent, http.StatusAccepted: // a dry run answers 200
		if revoked := p.revokedBy(r, body); revoked != nil {
			p.cfg.Store.End(errRevoked, p.cfg.Store.Select(revoked)...)
		}
	}
}

// revokedBy selects the entries that a successful request has revoked, or returns nil.
func (p *Proxy) revokedBy(r *http.Request, body []byte) selector {
	below, route := credential.SplitRoute(strings.Replace(routeOf(r), "sys/leases/", "sys/", 1))
	if !strings.Contains(route, "/revoke") {
		return nil
	}
	var fields struct {
		Token, Accessor string
		LeaseID         string `json:"lease_id"`
	}
	_ = json.Unmarshal(body, &fields) // some routes have no body
	switch route {
	case "auth/token/revoke-self":
		return byToken(tokenOf(r))
	case "auth/token/revoke":
		return byToken(fields.Token)
	case "auth/token/revoke-orphan":
		p.cfg.Store.Orphan(fields.Token)
		return byToken(fields.Token)
	case "auth/token/revoke-accessor":
		return byAccessor(fields.Accessor)
	}
	rest, isSystem := strings.CutPrefix(route, "sys/")
	switch verb, argument, _ := strings.Cut(rest, "/"); {
	case isSystem && verb == "revoke":
		return within(path.Join(namespaceOf(r), below), byLease(cmp.Or(fields.LeaseID, argument)))
	case isSystem && (verb == "revoke-prefix" || verb == "revoke-force"):
		return within(path.Join(namespaceOf(r), below), byLeasePrefix(argument))
	}
	return nil
}

// clearCache stops serving and renewing cached responses, and those below a cleared token. It revokes
// nothing, and leaves the agent's own token and the secrets of its templates.
func (p *Proxy) clearCache(w http.ResponseWriter, r *http.Request) {
	var request struct{ Type, Value, Namespace string }
	err := json.NewDecoder(io.LimitReader(r.Body, maxBuffered)).Decode(&request)
	selects := map[string]selector{
		"all": isCached, "token": byToken(request.Value), "token_accessor": byAccessor(request.Value),
		"lease": byLease(request.Value),
		"request_path": func(e *credential.Entry) bool {
			return isCached(e) && e.Namespace == p.resolveNamespace(request.Namespace) &&
				strings.HasPrefix("/v1/"+e.Path, request.Value)
		},
	}[request.Type]
	if err != nil || selects == nil || request.Type != "all" && request.Value == "" {
		respondWithError(w, http.StatusBadRequest,
			`want the "type" all, or a "value" with the "type" token, token_accessor, lease or request_path`)
		return
	}
	for _, selected := range p.cfg.Store.Select(selects) {
		p.cfg.Store.Release(p.cfg.Store.Select(func(e *credential.Entry) bool {
			return isCached(e) && (e == selected || e.Tied && selected.IsToken(e.Token))
		})...)
	}
}
