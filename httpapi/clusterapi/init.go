package clusterapi

import (
	"cmp"
	"encoding/hex"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

var initFields = engine.Fields{
	"secret_shares": engine.Integer, "secret_threshold": engine.Integer, "pgp_keys": engine.Strings,
	"root_token_pgp_key": engine.Text, "stored_shares": engine.Integer,
	"recovery_shares": engine.Integer, "recovery_threshold": engine.Integer, "recovery_pgp_keys": engine.Strings,
}

func (a *API) readInit(rq *request.Context) (*wire.Response, error) {
	return &wire.Response{PlainBody: map[string]any{"initialized": a.Cluster.Status().Initialized}}, nil
}

// initialize creates the cluster and returns the root token. Grove is never sealed, so there are no
// unseal keys.
func (a *API) initialize(rq *request.Context) (*wire.Response, error) {
	if rq.Fields.Text("root_token_pgp_key") != "" || len(rq.Fields.Strings("pgp_keys")) > 0 {
		return nil, apierror.BadRequest("PGP keys are not supported: there are no unseal keys, and the root token is shown once")
	}
	id, c, err := newClusterState(rq.Node, a.Genesis)
	if err != nil {
		return nil, err
	}
	if err := a.Cluster.Init(rq.Ctx, *c); err != nil {
		return nil, err
	}
	return &wire.Response{PlainBody: map[string]any{"keys": []string{}, "keys_base64": []string{}, "root_token": id}}, nil
}

// newClusterState generates the root token and the command that initializes a cluster.
func newClusterState(n *request.Node, genesis Genesis) (token.ID, *fsm.Initialize, error) {
	p, err := acl.Parse(policy.Default, acl.DefaultPolicyText)
	if err != nil {
		return "", nil, err
	}
	m := tokencrypto.Random{Source: n.Rand}
	c := &fsm.Initialize{ClusterName: genesis.ClusterName, ClusterID: m.UUID(), Policies: []policy.Policy{p}}
	m.Fill(c.Salt[:])
	if c.ClusterName == "" {
		c.ClusterName = "grove-cluster-" + c.ClusterID[:8]
	}
	id := cmp.Or(token.ID(genesis.RootTokenID), m.TokenID())
	c.Root = token.Record{
		Hash: c.Salt.Hash(id), Accessor: m.Accessor(), Type: token.Service, DisplayName: "root",
		Policies: []string{policy.Root}, Path: wire.RootTokenPath,
	}
	var suffix [4]byte
	m.Fill(suffix[:])
	c.Mounts = []mount.Mount{{
		Path: request.TokenMount, Type: "token", Accessor: "auth_token_" + hex.EncodeToString(suffix[:]), UUID: m.UUID(),
		Description: "token based credentials", TokenType: "default-service",
	}}
	return id, c, m.Err
}
