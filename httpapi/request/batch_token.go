package request

import (
	"encoding/base64"
	"errors"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// ErrNoKeys refuses an operation that needs the keyring on a node without one.
var ErrNoKeys = fsm.Errorf(fsm.Unavailable, "this node has no keyring")

// batchSealContext is the associated data for encrypting batch tokens.
var batchSealContext = []byte("batch token")

// batchEncoding is strict and unpadded, so that each batch token has exactly one spelling.
var batchEncoding = base64.RawURLEncoding.Strict()

// maxBatchID is the length limit of a batch token. Encryption adds less than 100 bytes.
var maxBatchID = len(token.BatchPrefix) + batchEncoding.EncodedLen(fsm.MaxBatchBytes+100)

// IsBatchToken reports whether id has the prefix of a batch token. It does not validate id.
func IsBatchToken(id token.ID) bool { return strings.HasPrefix(string(id), token.BatchPrefix) }

// AcceptsCredential reports whether the data key of a credential that a client presents is still
// trusted. A rotation of the seal key can end that trust, because an old disk reveals the old keys.
func (n *Node) AcceptsCredential(sealed []byte) (ok bool) {
	n.Store.View(func(m *fsm.Machine) { ok = m.Keyring().AcceptsCredential(sealed) })
	return ok
}

// openBatch decrypts a batch token. It returns nil if this cluster did not issue id, and an error
// if this node cannot tell.
func (n *Node) openBatch(id token.ID) (*fsm.BatchToken, error) {
	text, ok := strings.CutPrefix(string(id), token.BatchPrefix)
	if !ok || n.Keys == nil || len(id) > maxBatchID {
		return nil, nil
	}
	sealed, err := batchEncoding.DecodeString(text)
	if err != nil || !n.AcceptsCredential(sealed) {
		return nil, nil
	}
	plain, err := n.Keys.Open(sealed, batchSealContext)
	if err != nil {
		var e *fsm.Error
		if errors.As(err, &e) {
			return nil, e
		}
		return nil, nil
	}
	return fsm.DecodeBatchToken(plain)
}

// openCallerBatchToken decrypts the caller's token if it is a batch token.
func (rq *Context) openCallerBatchToken() error {
	if rq.Auth.batch != nil || !IsBatchToken(rq.Input.Token) {
		return nil
	}
	var err error
	rq.Auth.batch, err = rq.Node.openBatch(rq.Input.Token)
	return err
}

// SealBatchToken encrypts rec into a batch token. at is the state version at issue; only later
// revocations affect the token.
func (rq *Context) SealBatchToken(rec *token.Record, parent token.Accessor, at revokedpath.Version) (token.ID, error) {
	if rq.Node.Keys == nil {
		return "", ErrNoKeys
	}
	limits, elevated := rq.batchLimits(rec)
	plain, err := fsm.EncodeBatchToken(&fsm.BatchToken{
		Limits: limits, Elevated: elevated,
		Parent: parent, Policies: rec.Policies, Path: rec.Path, DisplayName: rec.DisplayName, Meta: rec.Meta, BoundCIDRs: rec.BoundCIDRs,
		Created: rec.Created, TTL: rec.TTL, Role: rec.Role, Issued: at, Login: rec.Login, Settled: rec.Settled, Inherited: rec.Inherited,
		Budget: rec.Budget,
	})
	if err != nil {
		return "", err
	}
	sealed, err := rq.Node.Keys.Seal(plain, batchSealContext)
	if err != nil {
		return "", err
	}
	return token.ID(token.BatchPrefix + batchEncoding.EncodeToString(sealed)), nil
}

// CapBatchTTL limits the TTL of rec to the maximum for batch tokens.
func (rq *Context) CapBatchTTL(rec *token.Record) {
	if rec.TTL > fsm.MaxBatchTTL {
		rq.WarnCapped(rec.TTL, fsm.MaxBatchTTL, false)
		rec.TTL = fsm.MaxBatchTTL
	}
}

// BatchParent returns the accessor of the caller's parent if the caller is a batch token with one.
func (rq *Context) BatchParent() token.Accessor {
	if rq.Auth.batch == nil {
		return ""
	}
	return rq.Auth.batch.Parent
}
