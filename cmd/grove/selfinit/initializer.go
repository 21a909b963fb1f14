package selfinit

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// Config configures New.
type Config struct {
	Plan    Plan // must be valid
	DataDir string
	Getenv  func(string) string
	Logger  hclog.Logger
	// Peers are the retry_join addresses, and HTTP is the client for them. They may include APIAddr,
	// the address of this node.
	Peers    []string
	APIAddr  string
	HTTP     *http.Client
	NonVoter bool // such a node is no candidate
}

// Node is the part of cluster.Node that an Initializer observes.
type Node interface {
	Status() fsm.ClusterStatus
	View(func(*fsm.Machine))
}

// Keys encrypts data with the keyring of the cluster.
type Keys interface {
	Seal(plain, context []byte) ([]byte, error)
	Open(sealed, context []byte) ([]byte, error)
}

// Initializer runs a plan. It is also the http.Handler in front of the node's API.
type Initializer struct {
	cfg       Config
	progress  progress
	founding  atomic.Bool // the API is closed
	node      Node
	keys      Keys
	api       http.Handler
	candidate string
	vote      atomic.Pointer[string]
	nodeAt    map[string]string // the ID of the node that has answered at each address
}

// New returns an Initializer. It continues the work of an earlier start, if that is unfinished.
func New(cfg Config) (*Initializer, error) {
	p, err := loadProgress(cfg.DataDir)
	if err != nil {
		return nil, err
	}
	si := &Initializer{cfg: cfg, progress: p, nodeAt: map[string]string{}}
	si.founding.Store(p.RootToken != "")
	random := tokencrypto.Random{Source: rand.Reader}
	if p.RootToken == "" {
		si.progress.RootToken = string(random.TokenID())
	}
	return si, random.Err
}

// RootToken returns the ID that sys/init must give to the root token.
func (si *Initializer) RootToken() string { return si.progress.RootToken }

// Attach connects the open node and its API. It precedes all calls but RootToken.
func (si *Initializer) Attach(node Node, keys Keys, api http.Handler) {
	si.node, si.keys, si.api = node, keys, api
	if !si.cfg.NonVoter {
		// The random part tells nodes apart that have the same ID by mistake.
		si.candidate = node.Status().NodeID + " " + rand.Text()
	}
}

// ServeHTTP passes a request to the API, unless this node is creating the cluster.
func (si *Initializer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !si.founding.Load() {
		si.api.ServeHTTP(w, r)
		return
	}
	wire.SetCommonHeaders(w.Header(), r.URL.Path)
	w.Header().Set("Retry-After", "1")
	w.WriteHeader(foundingStatus(r))
	io.WriteString(w, `{"errors":["this node is running its initialize blocks; nothing was done; try again"]}`+"\n")
}

// foundingStatus returns the status with which the founder refuses r. A health check can choose it
// with uninitcode, so that a liveness probe does not restart the founder.
func foundingStatus(r *http.Request) int {
	code, err := strconv.Atoi(r.URL.Query().Get("uninitcode"))
	if r.URL.Path != "/v1/sys/health" || err != nil || code < 200 || code > 599 {
		return http.StatusServiceUnavailable
	}
	return code
}

// Run returns when the cluster is created, by this node or by another. After an error the API stays
// closed.
func (si *Initializer) Run(ctx context.Context) error {
	if !si.founding.Load() {
		if !si.awaitElection(ctx) {
			return nil
		}
		si.founding.Store(true)
		if si.node.Status().Initialized { // by an operator, during the last round
			si.founding.Store(false)
			return nil
		}
	}
	switch err := si.found(ctx); {
	case errors.Is(err, ErrNeedsSeal):
		return err
	case err != nil:
		return fmt.Errorf("%w. Correct the cause and start the node again: "+
			"it continues with the first request that has not succeeded", err)
	}
	si.founding.Store(false)
	return nil
}

// ErrNeedsSeal refuses to create a cluster whose seal would be the unseal keys.
var ErrNeedsSeal = errors.New("initialize blocks give the unseal keys to nobody, so they cannot be the seal. " +
	diagnosis.SealChoices)

// found creates the cluster, sends the requests and revokes the root token.
func (si *Initializer) found(ctx context.Context) error {
	si.cfg.Logger.Info("running the initialize blocks")
	if err := si.progress.save(si.cfg.DataDir); err != nil {
		return fmt.Errorf("initialize: %w", err)
	}
	if err := si.createCluster(ctx); err != nil {
		if !cluster.HasCluster(si.cfg.DataDir) { // the init was refused, so the node is no founder at its next start
			err = errors.Join(err, removeProgress(si.cfg.DataDir))
		}
		if strings.Contains(err.Error(), "invalid seal configuration") { // that refusal is worded for an operator
			return ErrNeedsSeal
		}
		return fmt.Errorf("initialize: creating the cluster: %w", err)
	}
	root := si.progress.RootToken
	_, err := si.send(ctx, &call{Operation: "read", Path: "auth/token/lookup-self", Token: &root}, "")
	if statusOf(err) == http.StatusForbidden { // the node has stopped just before it removed the file
		si.cfg.Logger.Warn("the root token of the initialize blocks is revoked, so no more of their requests are sent")
		return removeProgress(si.cfg.DataDir)
	}
	if err != nil {
		return fmt.Errorf("initialize: checking the root token: %w", err)
	}
	if err := si.runPlan(ctx); err != nil {
		return err
	}
	// The last request may have revoked the token.
	_, err = si.send(ctx, &call{Operation: "update", Path: "auth/token/revoke-self", Token: &root}, "")
	if err != nil && statusOf(err) != http.StatusForbidden {
		return fmt.Errorf("initialize: revoking the root token: %w", err)
	}
	si.cfg.Logger.Info("initialized the cluster and revoked the root token")
	return removeProgress(si.cfg.DataDir)
}

// createCluster calls sys/init if necessary, and waits until all features can be used.
func (si *Initializer) createCluster(ctx context.Context) error {
	if !si.node.Status().Initialized {
		_, err := si.send(ctx, &call{Operation: "update", Path: "sys/init"}, "")
		// After a restart, the node may learn from its log only now that the cluster exists.
		if err != nil && !(statusOf(err) == http.StatusBadRequest && si.hasState((*fsm.Machine).Initialized)) {
			return err
		}
	}
	ready := func(m *fsm.Machine) bool {
		return m.ClusterVersion() == fsm.ClusterVersion && len(m.Keyring().Keys) > 0
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for !si.hasState(ready) {
		if task.Sleep(ctx, retryInterval); ctx.Err() != nil {
			return errors.New("the node has not become the leader")
		}
	}
	return nil
}

func (si *Initializer) hasState(condition func(*fsm.Machine) bool) (ok bool) {
	si.node.View(func(m *fsm.Machine) { ok = condition(m) })
	return ok
}

// runPlan sends the requests that have not succeeded yet.
func (si *Initializer) runPlan(ctx context.Context) error {
	h, err := si.progress.history(si.keys)
	if err != nil {
		return fmt.Errorf("initialize: %w", err)
	}
	e := &evaluator{getenv: si.cfg.Getenv, history: h, files: map[string]string{}}
	for _, b := range si.cfg.Plan {
		run, err := e.condition(b.When)
		if err != nil {
			return fmt.Errorf("initialize %q: %w", b.Name, err)
		}
		for _, r := range b.Requests {
			id := requestID{b.Name, r.Name}
			if _, done := h.Responses[b.Name][r.Name]; done || !run {
				continue
			}
			if err := si.runRequest(ctx, e, id, r.Fields); err != nil {
				return fmt.Errorf("%s: %w", id, err)
			}
		}
	}
	return nil
}

// runRequest sends one request and records it.
func (si *Initializer) runRequest(ctx context.Context, e *evaluator, id requestID, fields map[string]any) error {
	if run, err := e.condition(fields["when"]); err != nil || !run {
		return err
	}
	c, record, err := e.call(fields)
	if err != nil {
		return err
	}
	var key string
	if c.Token == nil {
		c.Token = &si.progress.RootToken
		key = idempotencyKey(id, si.progress.Failures, record)
	}
	response, err := si.send(ctx, c, key)
	switch {
	case err == nil:
		si.cfg.Logger.Info("initialize: request succeeded", "block", id.block, "request", id.request)
		// A misspelled parameter is only a warning, and nobody else sees the response.
		if warnings, _ := response["warnings"].([]any); len(warnings) > 0 {
			si.cfg.Logger.Warn("initialize: the response has warnings", "block", id.block, "request", id.request,
				"warnings", warnings)
		}
	case c.AllowFailure && ctx.Err() == nil:
		si.cfg.Logger.Warn("initialize: request failed, which is allowed", "block", id.block, "request", id.request,
			"error", err)
	case statusOf(err) < http.StatusInternalServerError && ctx.Err() == nil:
		si.progress.Failures++
		return errors.Join(err, si.progress.save(si.cfg.DataDir))
	default:
		return err // the outcome may be unknown, so the next start uses the same key
	}
	e.history.Requests.put(id, record)
	e.history.Responses.put(id, response)
	if err := si.progress.setHistory(si.keys, e.history); err != nil {
		return err
	}
	return si.progress.save(si.cfg.DataDir)
}
