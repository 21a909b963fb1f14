package request

import (
	"encoding/base64"
	"errors"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// BatchTokens decrypts the batch token of the caller, and makes new ones.
type BatchTokens struct{ rq *Context }

// BatchTokens returns the BatchTokens of the request.
func (rq *Context) BatchTokens() BatchTokens { return BatchTokens{rq} }

// ErrNoKeys refuses an operation that needs the keyring on a node without one.
var ErrNoKeys = fsm.Errorf(fsm.Unavailable, "this node has no keyring")

// batchEncoding is strict and unpadded, so that each batch token has exactly one spelling.
var batchEncoding = base64.RawURLEncoding.Strict()

// maxBatchID is the length limit of a batch token. Encryption adds less than 100 bytes.
var maxBatchID = len(token.BatchPrefix) + batchEncoding.EncodedLen(fsm.MaxBatchContent+100)

// IsBatchToken reports whether id has the prefix of a batch token. It does not validate id.
func IsBatchToken(id token.ID) bool { return strings.HasPrefix(string(id), token.BatchPrefix) }

// AcceptsCredential reports whether the data key of a credential that a client presents is still
// trusted. A rotation of the seal key can end that trust, because an old disk reveals the old keys.
func (n *Node) AcceptsCredential(sealed []byte) (ok bool) {
	n.cluster().View(func(v fsm.ClusterView) { ok = v.Keyring().AcceptsCredential(sealed) })
	return ok
}

// openBatch decrypts a batch token. It returns nil if neither this cluster nor a predecessor has
// issued id, and an error if this node cannot tell.
func (n *Node) openBatch(id token.ID) (*fsm.BatchToken, error) {
	text, ok := strings.CutPrefix(string(id), token.BatchPrefix)
	if !ok || n.Keys == nil || len(id) > maxBatchID {
		return nil, nil
	}
	var ring *keyring.Ring
	var issuers []fsm.BatchIssuer
	n.cluster().View(func(v fsm.ClusterView) { ring, issuers = v.Keyring(), v.BatchIssuers() })
	sealed, err := batchEncoding.DecodeString(text)
	if err != nil || !ring.AcceptsCredential(sealed) {
		return nil, nil
	}
	for _, issuer := range issuers {
		plain, err := n.Keys.Open(sealed, issuer.SealContext())
		if e, ok := errors.AsType[*fsm.Error](err); ok {
			return nil, e
		} else if err != nil {
			continue
		}
		b, err := fsm.DecodeBatchToken(plain)
		if err == nil && !issuer.Covers(b) {
			return nil, nil
		}
		return b, err
	}
	return nil, nil
}

// openCaller decrypts the caller's token if it is a batch token.
func (bt BatchTokens) openCaller() error {
	rq := bt.rq
	if rq.Auth.batch != nil || !IsBatchToken(rq.Input.Token) {
		return nil
	}
	var err error
	rq.Auth.batch, err = rq.Node.openBatch(rq.Input.Token)
	return err
}

// Seal encrypts rec into a batch token. at is the state version at issue; only later
// revocations affect the token.
func (bt BatchTokens) Seal(rec *token.Record, parent token.Accessor, at revokedpath.Version) (token.ID, error) {
	rq := bt.rq
	if rq.Node.Keys == nil {
		return "", ErrNoKeys
	} else if rec.Namespace() != rq.Namespace.ID {
		return "", errors.New("a batch token was drafted outside of the namespace of its request")
	}
	limits, elevated := bt.limitsFor(rec)
	login := rec.Login
	if parent != "" && login.Entity == rq.Caller.Login.Entity {
		login.Proof = "" // follows from the parent
	}
	var issuer fsm.BatchIssuer
	var version uint32
	resumed := rq.Clock().NoteDeadline(rec.Created.Add(rec.TTL))
	rq.Scope().View(func(v fsm.ScopeView) { issuer, version = v.BatchIssuer(), v.ClusterVersion() })
	if version < fsm.CalendarVersion {
		resumed = 0 // earlier releases refuse the field
	}
	content := &fsm.BatchToken{
		Limits: limits, Elevated: elevated,
		Parent: parent, Policies: rec.Policies, Path: rec.Path, DisplayName: rec.DisplayName, Meta: rec.Meta,
		BoundCIDRs: rec.BoundCIDRs,
		Created:    rec.Created, TTL: rec.TTL, Role: rec.Role, Issued: at, Login: login, Settled: rec.Settled,
		Inherited: rec.Inherited,
		Budget:    rec.Budget, Constraints: rec.Constraints, Resumed: resumed,
	}
	plain, err := fsm.EncodeBatchToken(content)
	if err != nil {
		return "", err
	}
	if err := content.CheckSize(len(plain), version); err != nil {
		return "", err
	}
	sealed, err := rq.Node.Keys.Seal(plain, issuer.SealContext())
	if err != nil {
		return "", err
	}
	if err := rq.Node.AdmitUnloggedToken(rq.Ctx); err != nil {
		return "", err
	}
	return token.ID(token.BatchPrefix + batchEncoding.EncodeToString(sealed)), nil
}

// CapTTL limits the TTL of rec to the maximum for batch tokens.
func (bt BatchTokens) CapTTL(rec *token.Record) {
	if rec.TTL > fsm.MaxBatchTTL {
		bt.rq.Responder().WarnCapped(rec.TTL, fsm.MaxBatchTTL, false)
		rec.TTL = fsm.MaxBatchTTL
	}
}

// ParentOfCaller returns the accessor of the caller's parent if the caller is a batch token with one.
func (bt BatchTokens) ParentOfCaller() token.Accessor {
	if bt.rq.Auth.batch == nil {
		return ""
	}
	return bt.rq.Auth.batch.Parent
}

// referenceContext is the associated data with which ReferenceToCaller encrypts a batch token. It
// keeps the resulting reference from working as a token.
const referenceContext = "reference to a batch token"

// ReferenceToCaller returns a text with which Resolve finds the caller's batch token, which has no
// accessor. It returns "" for any other caller.
func (bt BatchTokens) ReferenceToCaller() (string, error) {
	rq := bt.rq
	if rq.Auth.batch == nil {
		return "", nil
	}
	content, err := batchEncoding.DecodeString(strings.TrimPrefix(string(rq.Input.Token), token.BatchPrefix))
	if err != nil {
		return "", err
	}
	sealed, err := rq.Node.Keys.Seal(content, []byte(referenceContext))
	return batchEncoding.EncodeToString(sealed), err
}

// Resolve is Tokens.Inspect for the result of ReferenceToCaller.
func (bt BatchTokens) Resolve(reference string) (*InspectedToken, error) {
	rq := bt.rq
	if rq.Node.Keys == nil {
		return nil, ErrNoKeys
	}
	sealed, err := batchEncoding.DecodeString(reference)
	if err != nil {
		return nil, nil
	}
	content, err := rq.Node.Keys.Open(sealed, []byte(referenceContext))
	if e, ok := errors.AsType[*fsm.Error](err); ok {
		return nil, e
	} else if err != nil {
		return nil, nil
	}
	return rq.Tokens().Inspect(token.ID(token.BatchPrefix+batchEncoding.EncodeToString(content)), "")
}
