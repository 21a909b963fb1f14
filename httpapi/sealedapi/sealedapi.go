// Package sealedapi answers requests while a starting node waits for its key service or for
// unseal keys.
//
// Contract: the node has no state yet, so it can check no token. The status routes, one metric and
// the web page report that the node is sealed and why. sys/unseal takes unseal keys. Every other
// request gets a 503 and has no effect.
package sealedapi

import (
	_ "embed"
	"html/template"
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/internal/nodestatus"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Handler is the API of a sealed node. All fields but DisableUI and Keys are required.
type Handler struct {
	Log     hclog.Logger
	Version string
	Type    string // of the seal that the node waits for
	// Initialized is true if the data directory holds the keys of a cluster.
	Initialized bool
	// Reason returns why the node is sealed, in words that any client may read.
	Reason    func() string
	DisableUI bool
	Keys      *Unsealer // nil unless the node waits for unseal keys
}

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	wire.SetCommonHeaders(w.Header(), r.URL.Path)
	if h.Keys == nil {
		w.Header().Set("Connection", "close") // the server of the unsealed node replaces this one
	}
	out, path := wire.Writer{HTTP: w, Log: h.Log}, r.URL.Path
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	switch queryErr := field.CheckQuery(r.URL.RawQuery); {
	case queryErr != nil && !wire.IsCheckPath(path): // the query of a gateway is that of its application
		out.WriteError(apierror.From(queryErr))
	case reads && path == "/v1/sys/seal-status":
		out.WritePlain(&wire.Response{PlainBody: h.sealStatus()}, path)
	case h.Keys != nil && path == "/v1/sys/unseal":
		h.serveUnseal(out, r)
	case h.Keys != nil && !reads && path == "/v1/sys/seal":
		w.WriteHeader(http.StatusNoContent)
	case h.Keys != nil && !reads && path == "/v1/sys/init":
		out.WriteError(apierror.New(http.StatusBadRequest, "Vault is already initialized"))
	case reads && path == "/v1/sys/health":
		h.serveHealth(out, r)
	case reads && path == "/v1/sys/init":
		out.WritePlain(&wire.Response{PlainBody: map[string]bool{"initialized": h.Initialized}}, path)
	case reads && path == "/v1/sys/metrics":
		h.serveMetrics(out, r)
	case reads && !h.DisableUI && (path == "/" || path == "/ui" || strings.HasPrefix(path, "/ui/")):
		h.servePage(w)
	case reads && path == "/v1/sys/grove/cluster":
		// Another node must learn from one answer that a cluster exists: a load balancer would send its
		// second question elsewhere.
		w.Header().Set("Retry-After", apierror.DefaultRetryAfter)
		body := map[string]any{"errors": []string{h.refusal()}, "initialized": h.Initialized}
		out.WritePlain(&wire.Response{Status: http.StatusServiceUnavailable, PlainBody: body}, path)
	default:
		out.WriteError(apierror.New(http.StatusServiceUnavailable, h.refusal()))
	}
}

// refusal returns the error of a request that needs the state. Vault's clients recognize the first words.
func (h *Handler) refusal() string {
	if h.Keys != nil {
		return "Vault is sealed"
	}
	return "Vault is sealed: " + h.Reason()
}

func (h *Handler) sealStatus() map[string]any {
	body := nodestatus.SealBody(h.Version, fsm.ClusterStatus{Initialized: h.Initialized})
	body["type"], body["sealed"] = h.Type, true
	if h.Keys == nil {
		body["recovery_seal"], body["warnings"] = true, []string{h.Reason()}
		return body
	}
	st := h.Keys.Node.Progress()
	body["t"], body["n"], body["progress"], body["nonce"] = st.Threshold, st.Shares, st.Progress, st.Nonce
	body["sealed_by_keys"], body["migration"] = true, h.Keys.Migrating
	return body
}

// serveHealth answers sys/health. As in Vault, the status of a node that is not initialized takes
// precedence.
func (h *Handler) serveHealth(out wire.Writer, r *http.Request) {
	condition := "sealedcode"
	if !h.Initialized {
		condition = "uninitcode"
	}
	code, err := nodestatus.HealthCode(r, condition)
	if err != nil {
		out.WriteError(apierror.New(http.StatusBadRequest))
		return
	}
	body := nodestatus.HealthBody(h.Version, fsm.ClusterStatus{Initialized: h.Initialized}, time.Now())
	body["sealed"], body["standby"], body["warnings"] = true, true, []string{h.Reason()}
	out.WritePlain(&wire.Response{Status: code, PlainBody: body}, r.URL.Path)
}

// serveMetrics reports that the node is sealed. That needs no token, because sys/seal-status tells
// the same.
func (h *Handler) serveMetrics(out wire.Writer, r *http.Request) {
	registry := metric.NewWithoutRuntime(func(yield func(metric.Metric)) {
		yield(metric.Metric{ID: metric.Sealed, Value: 1})
		if h.Keys != nil {
			yield(metric.Metric{ID: metric.WrongUnsealKeys, Value: float64(h.Keys.wrongKeys.Load())})
		}
	})
	rs, err := nodestatus.RenderMetrics(registry, r.URL.Query().Get("format"), r.Header.Get("Accept"), time.Now())
	if err != nil {
		out.WriteError(apierror.New(http.StatusBadRequest, err.Error()))
		return
	}
	out.WritePlain(rs, r.URL.Path)
}

//go:embed sealed.html
var pageSource string

var page = template.Must(template.New("sealed").Parse(pageSource))

func (h *Handler) servePage(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Referrer-Policy", "same-origin")
	w.WriteHeader(http.StatusServiceUnavailable)
	var content struct {
		Reason string
		Keys   fsm.AdmissionStatus
	}
	if content.Reason = h.Reason(); h.Keys != nil {
		content.Keys = h.Keys.Node.Progress()
	}
	if err := page.Execute(w, content); err != nil {
		h.Log.Debug("failed to send the page of a sealed node", "error", err)
	}
}
