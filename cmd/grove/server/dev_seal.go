package server

import (
	"context"
	"net/http"
	"sync/atomic"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/sealedapi"
)

// devSeal lets test suites seal a development node, and unseal it with the key of the banner. Only the API closes:
// the node keeps its state and its vote. It implements sealedapi.SealedNode.
type devSeal struct {
	node   *cluster.Node
	api    http.Handler
	closed http.Handler
	sealed atomic.Bool
	keys   seal.Collector
}

// wrap returns the handler of a node whose API is api while it is unsealed.
func (s *devSeal) wrap(c *nodeConfig, node *cluster.Node, api http.Handler) http.Handler {
	s.node, s.api = node, api
	s.closed = &sealedapi.Handler{
		Log: c.api.Logger, Version: c.api.Version, Type: fsm.ShamirSeal, Initialized: true, DisableUI: c.disableUI,
		Reason: func() string { return "the node waits for its unseal keys" }, Keys: sealedapi.NewUnsealer(s, false),
	}
	return s
}

func (s *devSeal) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.sealed.Load() {
		s.closed.ServeHTTP(w, r)
	} else {
		s.api.ServeHTTP(w, r)
	}
}

func (s *devSeal) seal() { s.sealed.Store(true) }

func (s *devSeal) keySet() (set fsm.UnsealKeySet) {
	s.node.View(func(m *fsm.Machine) { set = m.UnsealKeys().Set() })
	return set
}

func (s *devSeal) Progress() (st fsm.AdmissionStatus) {
	s.keys.Describe(&st, s.keySet())
	return st
}

func (s *devSeal) ResetKeys() { s.keys.Reset() }

func (s *devSeal) SubmitKey(_ context.Context, key, _ string) (http.Handler, error) {
	if shares, err := s.keys.Add(key, s.keySet()); shares == nil {
		return nil, err
	}
	s.keys.Reset()
	s.sealed.Store(false)
	return s.api, nil
}
