package sshca

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"runtime"
	"sync/atomic"

	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/engine"
)

type keyPair struct {
	private []byte // in PEM
	public  ssh.PublicKey
}

// maxWaitingKeys bounds the requests that generate an RSA key or wait for their turn. Each holds one of
// the node's request slots.
const maxWaitingKeys = 32

var errTooManyKeys = engine.Unreachable("too many RSA keys are being generated on this node: try again, " +
	"or use the key_type ed25519")

// keyGenerator generates RSA keys on at most half of the processors. One takes up to seconds, for which
// logins and signatures would otherwise find all CPU slots taken.
type keyGenerator struct {
	turns   chan struct{}
	waiting atomic.Int32
}

func newKeyGenerator() *keyGenerator {
	return &keyGenerator{turns: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))}
}

// generate returns a new key, which is the same if the handler runs again after a conflict.
func (g *keyGenerator) generate(ctx context.Context, rq *engine.Request, spec keySpec) (keyPair, error) {
	return engine.Once(rq, "key", func() (keyPair, error) {
		if spec.family == familyRSA {
			defer g.waiting.Add(-1)
			if g.waiting.Add(1) > maxWaitingKeys {
				return keyPair{}, errTooManyKeys
			}
			select {
			case g.turns <- struct{}{}:
				defer func() { <-g.turns }()
			case <-ctx.Done():
				return keyPair{}, errTooManyKeys
			}
		}
		leave, err := waitForRSA(ctx, rq, spec.family == familyRSA)
		if err != nil {
			return keyPair{}, err
		}
		defer leave()
		block, err := generatePEM(rq.Rand, spec)
		if err != nil {
			return keyPair{}, fmt.Errorf("generating a key of the type %s: %w", spec, err)
		}
		private := pem.EncodeToMemory(block)
		signer, err := ssh.ParsePrivateKey(private)
		if err != nil {
			return keyPair{}, fmt.Errorf("parsing a generated key: %w", err)
		}
		return keyPair{private, signer.PublicKey()}, nil
	})
}

// generatePEM uses the formats in which Vault returns private keys.
func generatePEM(random io.Reader, spec keySpec) (*pem.Block, error) {
	switch spec.family {
	case familyRSA:
		key, err := rsa.GenerateKey(random, spec.bits)
		if err != nil {
			return nil, err
		}
		return &pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}, nil
	case familyECDSA:
		key, err := ecdsa.GenerateKey(curves[spec.bits], random)
		if err != nil {
			return nil, err
		}
		der, err := x509.MarshalECPrivateKey(key)
		return &pem.Block{Type: "EC PRIVATE KEY", Bytes: der}, err
	}
	_, key, err := ed25519.GenerateKey(random)
	if err != nil {
		return nil, err
	}
	return ssh.MarshalPrivateKey(key, "")
}

// waitForRSA takes a slot for CPU-heavy work if isRSA is true. Other keys take microseconds.
func waitForRSA(ctx context.Context, rq *engine.Request, isRSA bool) (leave func(), err error) {
	if !isRSA || rq.Client.WaitForCPU == nil {
		return func() {}, nil
	}
	return rq.Client.WaitForCPU(ctx)
}
