package server

import (
	"bytes"
	"encoding/json"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/wire"
)

// listenerRestrictions are the options of a listener that refuse requests or change responses. They apply
// in front of the API, so they also hold while the node is sealed. The zero value restricts nothing.
type listenerRestrictions struct {
	RequiresHeader, NoReplicationStatus                  bool
	RedactsVersion, RedactsAddresses, RedactsClusterName bool
	Headers                                              responseHeaders

	closed      bool // refuses all but the probes
	servesJoins bool // keeps the addresses that a joining node needs
}

const joinRoute = "/v1/sys/grove/cluster"

// probeRoutes are read by load balancers, and by nodes that look for their cluster. Neither sends the
// header of Vault's clients.
var probeRoutes = []string{"/v1/sys/health", "/v1/sys/seal-status", "/v1/sys/init", joinRoute}

// redactedRoutes describe the node without a token. A namespace may precede them in the path.
var redactedRoutes = []string{
	"/sys/health", "/sys/seal-status", "/sys/unseal", "/sys/leader", "/sys/grove/cluster", "/sys/internal/specs/openapi",
}

// wrap returns a handler that applies the restrictions to api.
func (l listenerRestrictions) wrap(api http.Handler) http.Handler {
	redacts := l.RedactsVersion || l.RedactsAddresses || l.RedactsClusterName
	if !redacts && !l.closed && !l.RequiresHeader && !l.NoReplicationStatus {
		return l.Headers.wrap(api)
	}
	return l.Headers.wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		route := path.Clean(r.URL.Path)
		reads := r.Method == http.MethodGet || r.Method == http.MethodHead
		isProbe := reads && slices.Contains(probeRoutes, r.URL.Path)
		switch {
		case l.closed && !isProbe:
			refuse(w, r, http.StatusForbidden, "this listener is closed, because Grove cannot enforce its "+
				"chroot_namespace: use another listener, or remove the option")
		case l.RequiresHeader && !isProbe && r.Header.Get("X-Vault-Request") != "true":
			refuse(w, r, http.StatusPreconditionFailed, "missing 'X-Vault-Request' header: "+
				"this listener has require_request_header, so send it with the value true")
		case l.NoReplicationStatus && route == "/v1/sys/replication/status":
			refuse(w, r, http.StatusNotFound, "this listener has disable_replication_status_endpoints: use another one")
		case redacts && slices.ContainsFunc(redactedRoutes, func(end string) bool { return strings.HasSuffix(route, end) }):
			held := &heldResponse{ResponseWriter: w, status: http.StatusOK}
			api.ServeHTTP(held, r)
			w.Header().Del("Content-Length")
			w.WriteHeader(held.status)
			w.Write(l.redact(route, held.body.Bytes()))
		default:
			api.ServeHTTP(w, r)
		}
	}))
}

func refuse(w http.ResponseWriter, r *http.Request, status int, message string) {
	wire.SetCommonHeaders(w.Header(), r.URL.Path)
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(map[string][]string{"errors": {message}})
}

// redact empties the texts that the listener hides, and drops the numbers.
func (l listenerRestrictions) redact(route string, body []byte) []byte {
	var fields map[string]any
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber()
	if decoder.Decode(&fields) != nil {
		return body
	}
	empty := func(object map[string]any, names ...string) {
		for _, name := range names {
			if _, isText := object[name].(string); isText {
				object[name] = ""
			} else {
				delete(object, name)
			}
		}
	}
	if l.RedactsVersion {
		empty(fields, "version", "build_date", "grove_version", "cluster_version", "max_cluster_version")
		info, _ := fields["info"].(map[string]any) // of OpenAPI
		empty(info, "version")
	}
	if l.RedactsClusterName {
		empty(fields, "cluster_name")
	}
	if l.RedactsAddresses {
		empty(fields, "leader_address", "leader_api_address", "unhealthy_reason") // the reason may name a peer
		if route != joinRoute || !l.servesJoins {
			empty(fields, "leader_cluster_address", "cluster_address")
		}
	}
	redacted, _ := json.Marshal(fields) // they were decoded from JSON
	return append(redacted, '\n')
}

// heldResponse keeps the status and the body of a response from the client.
type heldResponse struct {
	http.ResponseWriter
	status int
	body   bytes.Buffer
}

func (h *heldResponse) WriteHeader(status int)      { h.status = status }
func (h *heldResponse) Write(p []byte) (int, error) { return h.body.Write(p) }

// FlushError serves http.ResponseController, which would otherwise send the headers too early.
func (h *heldResponse) FlushError() error { return nil }

// Unwrap serves http.ResponseController.
func (h *heldResponse) Unwrap() http.ResponseWriter { return h.ResponseWriter }
