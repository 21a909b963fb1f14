package clusterapi

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// raftConfiguration lists the current members. Without a quorum, when operators need the list most,
// it returns the local view with a warning.
func (a *API) raftConfiguration(rq *request.Context) (*wire.Response, error) {
	if err := rq.Node.Barrier(rq.Ctx); err != nil {
		rq.Warnings = append(rq.Warnings,
			fmt.Sprintf("this is the local view of this node and may be out of date: %v", err))
	}
	st := a.Cluster.Status()
	servers := []map[string]any{}
	for _, s := range st.Servers {
		servers = append(servers, map[string]any{
			"node_id": s.ID, "address": s.Address, "leader": s.Leader, "voter": s.Voter, "protocol_version": "3",
			"version": releaseOf(rq.Cluster(), s.ID),
		})
	}
	return wire.System(map[string]any{"config": map[string]any{"index": st.ConfigIndex, "servers": servers}}), nil
}

// stepDown hands leadership to another node.
func (a *API) stepDown(rq *request.Context) (*wire.Response, error) {
	return nil, a.Cluster.StepDown(rq.Ctx)
}

var joinFields = engine.Fields{
	"leader_api_addr": engine.Text, "leader_ca_cert": engine.Text, "leader_client_cert": engine.Text,
	"leader_client_key": engine.Text, "leader_tls_servername": engine.Text,
	"auto_join": engine.Text, "auto_join_scheme": engine.Text, "auto_join_port": engine.Integer,
	"retry": engine.Boolean, "non_voter": engine.Boolean, "join_token": engine.Text,
}

// errNotJoined hides why a join failed. The route is unauthenticated, and a detailed error would
// reveal which addresses this node can reach.
var errNotJoined = apierror.New(http.StatusServiceUnavailable,
	"this node has not joined: there is no cluster at leader_api_addr, or no member accepted its credentials. "+
		"See the log of this node")

// joinRaft joins this node to a cluster.
func (a *API) joinRaft(rq *request.Context) (*wire.Response, error) {
	addr := rq.Fields.Text("leader_api_addr")
	if addr == "" {
		return nil, apierror.BadRequest("leader_api_addr must be specified")
	}
	ctx, err := withJoinTLS(rq)
	if err != nil {
		return nil, err
	}
	token, nonVoter := rq.Fields.Text("join_token"), rq.Fields.Boolean("non_voter")
	err = a.Cluster.Join(ctx, addr, token, nonVoter)
	var e *fsm.Error
	switch {
	case err == nil:
		return &wire.Response{PlainBody: map[string]any{"joined": true}}, nil
	case errors.Is(err, fsm.ErrAwaitsUnsealKeys): // Vault's runbooks expect "joined" before they unseal
		return &wire.Response{PlainBody: map[string]any{
			"joined": true, "warnings": []string{fsm.ErrAwaitsUnsealKeys.Message},
		}}, nil
	case errors.As(err, &e) && e.Code == fsm.Invalid && a.hasPeers(rq): // set-up scripts join at every start
		return &wire.Response{PlainBody: map[string]any{"joined": true, "warnings": []string{e.Message}}}, nil
	case errors.As(err, &e) && e.Code == fsm.Invalid:
		return nil, err
	case rq.Fields.Boolean("retry") && a.Admission != nil:
		a.Admission.RetryJoin(ctx, addr, token, nonVoter)
		return &wire.Response{PlainBody: map[string]any{"joined": false}}, nil
	}
	rq.Node.Log.Warn("failed to join a cluster", "leader_api_addr", addr, "error", err)
	return nil, errNotJoined
}

// hasPeers reports whether this node is one of several members. A single member that is told to join
// was usually initialized by mistake.
func (a *API) hasPeers(rq *request.Context) (has bool) {
	rq.Cluster().View(func(v fsm.ClusterView) { has = len(v.Membership().All()) > 1 })
	st := a.Cluster.Status()
	return has && !st.IsRemoved()
}

var removePeerFields = engine.Fields{"server_id": engine.Text, "dr_operation_token": engine.Text}

func (a *API) removePeer(rq *request.Context) (*wire.Response, error) {
	id := rq.Fields.Text("server_id")
	if id == "" {
		return nil, apierror.New(http.StatusBadRequest, "no server id provided")
	}
	return nil, a.Cluster.RemovePeer(rq.Ctx, id)
}

type joinTLSKey struct{}

// JoinTLS returns the TLS configuration of a join request, or nil if it has none. ctx is the
// context passed to Cluster.Join.
func JoinTLS(ctx context.Context) *tls.Config {
	c, _ := ctx.Value(joinTLSKey{}).(*tls.Config)
	return c
}

// withJoinTLS returns a context that carries the request's TLS settings for JoinTLS.
func withJoinTLS(rq *request.Context) (context.Context, error) {
	ca := rq.Fields.Text("leader_ca_cert")
	cert := rq.Fields.Text("leader_client_cert")
	key := rq.Fields.Text("leader_client_key")
	name := rq.Fields.Text("leader_tls_servername")
	if ca+cert+key+name == "" {
		return rq.Ctx, nil
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: name}
	if ca != "" {
		if c.RootCAs = x509.NewCertPool(); !c.RootCAs.AppendCertsFromPEM([]byte(ca)) {
			return nil, apierror.BadRequest("leader_ca_cert has no certificate: want the content of a PEM file")
		}
	}
	if cert+key != "" {
		pair, err := tls.X509KeyPair([]byte(cert), []byte(key))
		if err != nil {
			return nil, apierror.BadRequest("leader_client_cert and leader_client_key are not a valid key pair: %v",
				err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return context.WithValue(rq.Ctx, joinTLSKey{}, c), nil
}
