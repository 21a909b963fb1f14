package enginetest

import (
	"context"
	"crypto/ed25519"
	_ "embed"
	"encoding/base64"
	"encoding/hex"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Notary is a small secrets engine that signs texts. It uses each thing that an engine without
// leases can declare, and is the example to copy for a new one.
type Notary struct {
	// Signed counts the runs of the handler of sign, for tests.
	Signed atomic.Int64
}

//go:embed notary.yaml
var notaryReference string

// MountType implements engine.Typed.
func (*Notary) MountType() engine.MountType {
	return engine.MountType{
		Name: "notary", ClusterVersion: 7, Reference: notaryReference,
		Layout: &storage.Layout{Objects: []storage.Object{{Prefix: keyEntry, Class: storage.Credential}}},
	}
}

// Description implements engine.Described.
func (*Notary) Description() string { return "Signs texts with a key that rotates." }

// Paths implements engine.SecretsEngine.
func (n *Notary) Paths() []engine.Path {
	type ops = map[engine.Operation]engine.Handler
	return []engine.Path{
		{Pattern: "rotate", Fields: engine.Fields{"period": engine.Seconds}, Ops: ops{engine.Write: rotateKey}},
		{Pattern: "sign", Computes: true, Fields: engine.Fields{"text": engine.Text}, Ops: ops{engine.Write: n.sign}},
		{Pattern: "public-key", Public: true, Ops: ops{engine.Read: readPublicKey}},
		{
			Pattern: "verify/{signature}", Public: true, BodyType: "application/octet-stream",
			Fields: engine.Fields{engine.BodyField: engine.Text}, Ops: ops{engine.Write: verify},
		},
		{Pattern: "revoke", EndsCredentials: true, Ops: ops{engine.Write: revokeKey}},
	}
}

// Due implements engine.Periodic: it replaces a key that is older than its period.
func (*Notary) Due(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	k, err := engine.LoadOrNil(rq.Storage, keyEntry, &notaryKey{})
	if k == nil || k.Period == 0 || rq.Now.Sub(k.Created) < k.Period {
		return nil, err
	}
	_, err = generateKey(rq, k.Period)
	return nil, err
}

const keyEntry = "key"

type notaryKey struct {
	Public  ed25519.PublicKey `json:"public"`
	Sealed  []byte            `json:"sealed"` // the private key
	Created token.Instant     `json:"created"`
	Period  time.Duration     `json:"period"`
}

func generateKey(rq *engine.Request, period time.Duration) (*notaryKey, error) {
	public, private, err := ed25519.GenerateKey(rq.Rand)
	if err != nil {
		return nil, err
	}
	k := &notaryKey{Public: public, Created: rq.Now, Period: period}
	if k.Sealed, err = rq.Seal(keyEntry, private); err != nil {
		return nil, err
	}
	return k, rq.Storage.Save(keyEntry, k)
}

func loadKey(rq *engine.Request) (*notaryKey, error) {
	k, err := engine.LoadOrNil(rq.Storage, keyEntry, &notaryKey{})
	if k == nil && err == nil {
		err = engine.Missing("the notary has no key")
	}
	return k, err
}

func rotateKey(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	_, err := generateKey(rq, rq.Seconds("period"))
	return nil, err
}

func revokeKey(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	rq.Storage.Delete(keyEntry)
	return nil, nil
}

// sign stores nothing, except that the first signature creates the key.
func (n *Notary) sign(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	n.Signed.Add(1)
	k, err := engine.LoadOrNil(rq.Storage, keyEntry, &notaryKey{})
	if k == nil && err == nil {
		k, err = generateKey(rq, 0)
	}
	if err != nil {
		return nil, err
	}
	private, err := rq.Open(keyEntry, k.Sealed)
	if err != nil {
		return nil, err
	}
	signature := ed25519.Sign(private, []byte(rq.Text("text")))
	return &engine.Response{Data: map[string]any{"signature": hex.EncodeToString(signature)}}, nil
}

func readPublicKey(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	k, err := loadKey(rq)
	if err != nil {
		return nil, err
	}
	return &engine.Response{Data: map[string]any{"public_key": hex.EncodeToString(k.Public)}}, nil
}

func verify(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	k, err := loadKey(rq)
	if err != nil {
		return nil, err
	}
	text, err := base64.StdEncoding.DecodeString(rq.Text(engine.BodyField))
	if err != nil {
		return nil, engine.Invalid("the field body must be base64")
	}
	signature, err := hex.DecodeString(rq.Text("signature"))
	valid := err == nil && ed25519.Verify(k.Public, text, signature)
	return &engine.Response{Data: map[string]any{"valid": valid}}, nil
}
