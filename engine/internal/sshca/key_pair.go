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

	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/engine"
)

type keyPair struct {
	private []byte // in PEM
	public  ssh.PublicKey
}

// generateKeyPair returns a new key, which is the same if the handler runs again after a conflict.
func generateKeyPair(ctx context.Context, rq *engine.Request, spec keySpec) (keyPair, error) {
	return engine.Once(rq, "key", func() (keyPair, error) {
		if spec.family == familyRSA {
			leave, err := rq.AwaitCPU(ctx, engine.KeyWork(spec.bits))
			if err != nil {
				return keyPair{}, err
			}
			defer leave()
		}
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
