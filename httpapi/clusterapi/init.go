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
	"github.com/tokengrove/grove/internal/diagnosis"
	"github.com/tokengrove/grove/internal/pgpkey"
)

var initFields = engine.Fields{
	"secret_shares": engine.Integer, "secret_threshold": engine.Integer, "pgp_keys": engine.Strings,
	"root_token_pgp_key": engine.Text, "stored_shares": engine.Integer,
	"recovery_shares": engine.Integer, "recovery_threshold": engine.Integer, "recovery_pgp_keys": engine.Strings,
}

func (a *API) readInit(rq *request.Context) (*wire.Response, error) {
	return &wire.Response{
		PlainBody: map[string]any{"initialized": a.Cluster.Status().Initialized || a.admissionStatus().Waiting},
	}, nil
}

// initialize creates the cluster, and returns the root token and the requested unseal keys.
func (a *API) initialize(rq *request.Context) (*wire.Response, error) {
	if a.admissionStatus().Waiting { // readInit reports such a node as initialized
		return nil, errInitialized()
	}
	sealType := a.Cluster.Status().Seal.Configured
	hasSeal := sealType != "" && sealType != fsm.ShamirSeal
	wanted, err := a.parseInitRequest(rq, hasSeal)
	if err != nil {
		return nil, err
	}
	id, c, err := newClusterState(rq.Cluster(), a.Genesis)
	if err != nil {
		return nil, err
	}
	root := string(id)
	if wanted.rootHolder != nil {
		if root, err = encryptToken(wanted.rootHolder, root); err != nil {
			return nil, err
		}
	}
	if a.takesUnsealKeys() && !a.Cluster.Status().Initialized {
		return a.initializeSealed(rq, root, c, wanted)
	}
	if err := a.Cluster.Init(rq.Ctx, *c); err != nil {
		return nil, err
	}
	body := map[string]any{"keys": []string{}, "keys_base64": []string{}, "root_token": root}
	if wanted.shares > 0 && a.Admission != nil {
		a.addFirstKeys(rq, body, wanted, hasSeal)
	}
	return &wire.Response{PlainBody: body}, nil
}

// takesUnsealKeys reports whether the configuration of this node has or implies the seal "shamir".
func (a *API) takesUnsealKeys() bool {
	return a.impliesSeal() || a.Cluster.Status().Seal.Configured == fsm.ShamirSeal
}

func (a *API) impliesSeal() bool { return a.ImpliesSeal != nil && a.ImpliesSeal() }

// initializeSealed creates a cluster whose unseal keys are its seal. As in Vault, the node is sealed
// afterwards.
func (a *API) initializeSealed(
	rq *request.Context, root string, c *fsm.Initialize, wanted initRequest,
) (*wire.Response, error) {
	if wanted.shares == 0 {
		return nil, apierror.BadRequest("invalid seal configuration: unseal keys are the seal of this node, "+
			"so it needs secret_shares from 1 to %d, and you must keep the keys. Without keys, as with "+
			"-field=root_token or initialize blocks, it needs another seal. %s", fsm.MaxUnsealKeys, diagnosis.SealChoices)
	}
	keys, err := a.UnsealKeys.InitSealed(rq.Ctx, *c, wanted.shares, wanted.threshold)
	if keys == nil {
		return nil, err
	}
	body := map[string]any{"root_token": root, "note": sealingKeysNote, "sealed_by_keys": true}
	if err != nil {
		rq.Node.Log.Error("failed to store the description of the unseal keys", "error", err)
		body["warnings"] = []string{
			"these keys unseal this node, but admit no other and open no snapshot: " +
				"run `grove operator rekey -lost-keys`",
		}
	}
	body["keys"], body["keys_base64"], err = wanted.holders.encode(keys)
	if a.SealNode != nil { // nil if the node has resumed an init that began without a seal
		a.SealNode()
	}
	return &wire.Response{PlainBody: body}, err
}

func errInitialized() error { return fsm.Errorf(fsm.Invalid, "Vault is already initialized") }

// initRequest describes the unseal keys of a new cluster, and who gets them and the root token.
type initRequest struct {
	keySplit
	holders    shareHolders
	rootHolder *pgpkey.Recipient // nil returns the root token in clear
}

// parseInitRequest reads the request for keys. With a seal, Vault calls them recovery keys.
func (a *API) parseInitRequest(rq *request.Context, hasSeal bool) (r initRequest, err error) {
	f := rq.Fields
	prefix, field, otherField := "secret", "pgp_keys", "recovery_pgp_keys"
	if hasSeal && (f.Has("recovery_shares") || len(f.Strings("recovery_pgp_keys")) > 0) {
		prefix, field, otherField = "recovery", otherField, field
	}
	if r.keySplit, err = parseKeySplit(rq, prefix); err != nil {
		return r, err
	}
	if err := checkKeyList(rq, otherField); err != nil {
		return r, err
	}
	switch hasKeys := len(f.Strings(field)) > 0; {
	case a.Cluster.Status().Initialized && (hasKeys || f.Text("root_token_pgp_key") != ""):
		return r, errInitialized() // this route has no rate limit, so a running cluster checks no keys
	case !hasKeys && len(f.Strings(otherField)) > 0:
		return r, apierror.BadRequest("%s would not encrypt the keys, because this node makes them from %s_shares: "+
			"use %s", otherField, prefix, field)
	}
	if r.holders, err = parseShareHolders(rq, field, r.shares); err != nil {
		return r, err
	}
	r.rootHolder, err = parseTokenHolder(rq, "root_token_pgp_key")
	return r, err
}

// addFirstKeys adds the keys of a new cluster to the body. A failure is only a warning, because an
// error would lose the root token.
func (a *API) addFirstKeys(rq *request.Context, body map[string]any, wanted initRequest, hasSeal bool) {
	var inHex, inBase64 []string
	keys, err := a.Admission.InitUnsealKeys(rq.Ctx, wanted.shares, wanted.threshold)
	if err == nil {
		inHex, inBase64, err = wanted.holders.encode(keys)
	}
	if err != nil {
		rq.Node.Log.Error("failed to create the unseal keys", "error", err)
		body["warnings"] = []string{
			"the cluster is initialized, but creating its unseal keys failed: run `grove operator rekey`",
		}
		return
	}
	field := "keys"
	if hasSeal {
		field = "recovery_keys"
	}
	body[field], body[field+"_base64"] = inHex, inBase64
	body["note"] = keysNote
}

// newClusterState generates the root token and the command that initializes a cluster.
func newClusterState(n request.Cluster, genesis Genesis) (token.ID, *fsm.Initialize, error) {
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
		Path: request.TokenMount, Type: "token", Accessor: "auth_token_" + hex.EncodeToString(suffix[:]),
		UUID:        m.UUID(),
		Description: "token based credentials", TokenType: "default-service",
	}}
	return id, c, m.Err
}
