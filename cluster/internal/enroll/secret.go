package enroll

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"

	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/rpc"
)

// Secret authenticates a joining node: by a join token, the cluster key, or a proof.
type Secret struct {
	token      *pki.JoinToken
	clusterKey bool
	proto      string // peertls.ProtoUnseal or peertls.ProtoSeal if proof is set, otherwise ""
	proof      pki.Proof
	anonymous  bool // neither side proves anything, which suffices only for a membershipQuery
}

// errNoJoinSecret refuses a node that has no way to be admitted.
const errNoJoinSecret rpc.RefusedError = "this node has no credentials to join the cluster: give it a join token " +
	"(run `grove operator join-token` on a member), set cluster_key to the key of the members, give it their seal, " +
	"or create unseal keys with `grove operator rekey`"

// errNoUnsealKeys refuses a node with the seal "shamir" whose cluster has no unseal keys.
const errNoUnsealKeys rpc.RefusedError = "a node with the seal \"shamir\" joins only with unseal keys, " +
	"and the cluster has none: " +
	"create them with `grove operator rekey`, or remove the seal block"

// IsEmpty reports whether there is no token, cluster key or proof.
func (t *Secret) IsEmpty() bool { return t.token == nil && !t.clusterKey && t.proto == "" }

// CanRetry reports whether a node can enroll again after its credentials failed with err. Unlike a
// join token, the cluster key and a seal can be used repeatedly.
func (t *Secret) CanRetry(err error, hasSeal bool) bool {
	reusable := t.clusterKey || (t.IsEmpty() && hasSeal)
	if !reusable {
		return false
	}
	var refused rpc.RefusedError
	var unsent rpc.NotSentError
	return errors.As(err, &refused) || errors.As(err, &unsent)
}

// tlsConfig returns the configuration of a connection on which both sides prove the secret.
func (t *Secret) tlsConfig(store *peertls.Store) (*tls.Config, error) {
	// An anonymous connection presents an empty join token. The member accepts it, because it checks
	// a join token only when it issues a certificate.
	if t.anonymous {
		c, err := store.EnrollConfig(new(pki.JoinToken))
		c.VerifyConnection = nil
		return c, err
	}
	if t.proto != "" {
		return store.ProofConfig(t.proto, t.proof)
	}
	return store.EnrollConfig(t.token)
}

func proofSecret(proto string, secret []byte) *Secret {
	applicant, _ := pki.DeriveProofs(secret)
	return &Secret{proto: proto, proof: applicant}
}

// UnsealSecret returns the Secret with which a node proves that it has enough unseal keys. combined
// is the result of combining them.
func UnsealSecret(combined []byte) *Secret { return proofSecret(peertls.ProtoUnseal, combined) }

// RandomBytes returns 32 random bytes, for a secret or a challenge.
func RandomBytes(random io.Reader) ([]byte, error) {
	secret := make([]byte, secretLength)
	if _, err := io.ReadFull(random, secret); err != nil {
		return nil, fmt.Errorf("generating a secret: %w", err)
	}
	return secret, nil
}
