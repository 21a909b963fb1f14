package proxy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/credential"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

var errRevoked = fmt.Errorf("%w: a client of the listener has revoked it", keepalive.ErrEnded)

type selector = func(*credential.Entry) bool

func filter(entries []*credential.Entry, selects selector) []*credential.Entry {
	return slices.DeleteFunc(entries, func(e *credential.Entry) bool { return !selects(e) })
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
		if text, _ := peek(&response.Body, maxBuffered); strings.Contains(string(text), keepalive.InvalidToken) {
			p.cfg.Store.Suspect(tokenOf(r))
		}
	case http.StatusNoContent, http.StatusAccepted: // a dry run answers 200
		if revoked := p.revokedBy(r, body); len(revoked) > 0 {
			p.cfg.Store.End(errRevoked, revoked...)
		}
	}
}

// revokedBy returns the entries that a successful request has revoked.
func (p *Proxy) revokedBy(r *http.Request, body []byte) []*credential.Entry {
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
		return p.cfg.Store.WithToken(tokenOf(r))
	case "auth/token/revoke":
		return p.cfg.Store.WithToken(fields.Token)
	case "auth/token/revoke-orphan":
		p.cfg.Store.Orphan(fields.Token)
		return p.cfg.Store.WithToken(fields.Token)
	case "auth/token/revoke-accessor":
		return p.cfg.Store.WithAccessor(fields.Accessor)
	}
	isLocal := within(path.Join(namespaceOf(r), below))
	rest, isSystem := strings.CutPrefix(route, "sys/")
	switch verb, argument, _ := strings.Cut(rest, "/"); {
	case isSystem && verb == "revoke":
		return filter(p.cfg.Store.WithLease(cmp.Or(fields.LeaseID, argument)), isLocal)
	case isSystem && (verb == "revoke-prefix" || verb == "revoke-force"):
		return filter(p.cfg.Store.Select(byLeasePrefix(argument)), isLocal)
	}
	return nil
}

// clearCache stops serving and renewing cached responses, and those below a cleared token. It revokes
// nothing, and leaves the agent's own token and the secrets of its templates.
func (p *Proxy) clearCache(w http.ResponseWriter, r *http.Request) {
	var request struct{ Type, Value, Namespace string }
	err := json.NewDecoder(io.LimitReader(r.Body, maxBuffered)).Decode(&request)
	store := p.cfg.Store
	selects := map[string]func(value string) []*credential.Entry{
		"all":   func(string) []*credential.Entry { return store.Select(isCached) },
		"token": store.WithToken, "token_accessor": store.WithAccessor, "lease": store.WithLease,
		"request_path": func(prefix string) []*credential.Entry {
			namespace := p.resolveNamespace(request.Namespace)
			return store.Select(func(e *credential.Entry) bool {
				return isCached(e) && e.Namespace == namespace && strings.HasPrefix("/v1/"+e.Path, prefix)
			})
		},
	}[request.Type]
	if err != nil || selects == nil || request.Type != "all" && request.Value == "" {
		respondWithError(w, http.StatusBadRequest,
			`want the "type" all, or a "value" with the "type" token, token_accessor, lease or request_path`)
		return
	}
	var cleared []*credential.Entry
	for _, selected := range selects(request.Value) {
		tied := filter(store.RequestedBy(selected), func(e *credential.Entry) bool { return e.Tied })
		cleared = append(append(cleared, selected), tied...)
	}
	store.Release(filter(cleared, isCached)...)
}
