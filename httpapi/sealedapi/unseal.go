package sealedapi

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	// maxUnsealBody limits a request to sys/unseal, whose sender is not authenticated.
	maxUnsealBody = 4 << 10
	// wrongKeyRate is the number of wrong keys of one client that are logged in a second.
	wrongKeyRate = 1
)

// SealedNode is a node that waits for unseal keys.
type SealedNode interface {
	// Progress describes the keys that the node needs and has.
	Progress() fsm.AdmissionStatus
	// SubmitKey takes one key. With the last required one, it returns the API of the started node. A
	// wrong key is Invalid. So is a key whose confirmedPeers is not the checksum of a pending recovery.
	SubmitKey(ctx context.Context, key, confirmedPeers string) (http.Handler, error)
	// ResetKeys discards the submitted keys.
	ResetKeys()
}

// Unsealer passes unseal keys to a node. Create it with NewUnsealer.
type Unsealer struct {
	Node SealedNode
	// Migrating is true if the node leaves this seal once it is unsealed.
	Migrating bool

	wrongKeys atomic.Uint64
	wrongRate *limit.Rate
}

// NewUnsealer returns the Unsealer of a node.
func NewUnsealer(node SealedNode, migrating bool) *Unsealer {
	return &Unsealer{Node: node, Migrating: migrating, wrongRate: limit.NewRate(wrongKeyRate)}
}

func (h *Handler) serveUnseal(out wire.Writer, r *http.Request) {
	api, err := h.unseal(out.HTTP, r)
	switch {
	case err != nil:
		out.WriteError(apierror.From(err))
	case api == nil:
		out.WritePlain(&wire.Response{PlainBody: h.sealStatus()}, r.URL.Path)
	default:
		status := r.Clone(r.Context())
		status.Method, status.URL.Path, status.Body, status.ContentLength = http.MethodGet, "/v1/sys/seal-status",
			http.NoBody, 0
		api.ServeHTTP(out.HTTP, status)
	}
}

// unseal returns the API of the node if the request has unsealed it.
func (h *Handler) unseal(w http.ResponseWriter, r *http.Request) (http.Handler, error) {
	if r.Method != http.MethodPut && r.Method != http.MethodPost {
		return nil, apierror.New(http.StatusMethodNotAllowed)
	}
	var body struct {
		Key          string `json:"key"`
		Reset        bool   `json:"reset"`
		ConfirmPeers string `json:"confirm_peers"`
	}
	var text json.RawMessage
	err := json.NewDecoder(limit.MaxBytesReader(w, r.Body, maxUnsealBody)).Decode(&text)
	if err == nil {
		err = json.Unmarshal(text, &body)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, apierror.BadRequest("failed to parse JSON input: want an object with the text key or the " +
			"boolean reset")
	}
	if err := refuseDryRun(r, text); err != nil {
		return nil, err
	}
	switch {
	case body.Reset:
		h.Keys.Node.ResetKeys()
		return nil, nil
	case strings.TrimSpace(body.Key) == "":
		return nil, apierror.BadRequest("'key' must be specified in request body as JSON, or 'reset' set to true")
	}
	api, err := h.Keys.Node.SubmitKey(r.Context(), body.Key, body.ConfirmPeers)
	if e := new(fsm.Error); !errors.As(err, &e) || e.Code != fsm.Invalid {
		if err == nil {
			h.Log.Info("accepted an unseal key", "client", r.RemoteAddr)
		}
		return api, err
	}
	// Only wrong keys are limited, so a stranger behind the same proxy cannot keep the node sealed.
	if h.Keys.wrongKeys.Add(1); !h.Keys.wrongRate.Allow(r.URL.Path, r.RemoteAddr, time.Now()) {
		return nil, apierror.New(http.StatusTooManyRequests, "too many wrong unseal keys from this address")
	}
	h.Log.Warn("an unseal key has failed", "client", r.RemoteAddr, "error", err)
	return nil, err
}

// refuseDryRun looks for dry_run in the query and in a body that has been decoded once.
func refuseDryRun(r *http.Request, body []byte) error {
	values, err := field.DryRunValuesInQuery(r.URL.RawQuery)
	if err != nil {
		return err
	}
	data, _ := field.ReadJSON(body) // an empty body has no fields
	return field.RefuseDryRun(append(values, field.DryRunValues(data)...))
}
