package proxy

import (
	"errors"
	"net/http"
	"regexp"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/credential"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// namespacedSystemRoute matches the routes that return an existing lease, after the path of a namespace.
var namespacedSystemRoute = regexp.MustCompile(`/sys/(leases|renew|wrapping)(/|$)`)

// namespaceOf returns the namespace in the header of a request. The server refuses several different ones.
func namespaceOf(r *http.Request) string {
	return process.NamespacePath(r.Header.Get(api.NamespaceHeaderName))
}

// resolveNamespace returns the full path of the namespace that a client names. It does not clean the path,
// because ".." must not lead out of the agent's namespace.
func (p *Proxy) resolveNamespace(named string) string {
	if named = process.NamespacePath(named); p.cfg.PrependsNamespace {
		return strings.Trim(p.cfg.Namespace+"/"+named, "/")
	}
	return named
}

// prependNamespace applies prepend_configured_namespace to the header of a request.
func (p *Proxy) prependNamespace(h http.Header) {
	if !p.cfg.PrependsNamespace || p.cfg.Namespace == "" {
		return
	}
	values := h[api.NamespaceHeaderName]
	if len(values) == 0 {
		h.Set(api.NamespaceHeaderName, p.cfg.Namespace)
	}
	for i, named := range values {
		values[i] = p.resolveNamespace(named)
	}
}

// within selects the entries of one namespace, because two can have equal paths.
func within(namespace string) selector {
	return func(e *credential.Entry) bool { return e.Issuer() == namespace }
}

// isLocked reports whether err says that a namespace is locked. The cache must not answer in its place.
func isLocked(err error) bool {
	refusal, ok := errors.AsType[*api.ResponseError](err)
	return ok && refusal.StatusCode == http.StatusLocked
}
