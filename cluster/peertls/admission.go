package peertls

import (
	"crypto/tls"
	"errors"

	"github.com/tokengrove/grove/cluster/pki"
)

// The ALPN protocols for nodes that have neither a cluster key nor a join token. On ProtoOffer a
// member tells anybody how to be admitted, and neither side is authenticated. On the other two, both
// sides present the keys of a pki.Proof.
const (
	ProtoOffer  = "grove-join-offer/1"
	ProtoUnseal = "grove-join-unseal/1"
	ProtoSeal   = "grove-join-seal/1"
)

// OfferConfig returns the configuration for fetching an offer. The client sends nothing, and trusts
// nothing that it receives.
func OfferConfig() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS13, NextProtos: []string{ProtoOffer}, InsecureSkipVerify: true}
}

// ProofConfig returns the configuration of either side of ProtoUnseal or ProtoSeal. In TLS 1.3 the
// client presents its key only after it has verified the server's, and both signatures cover this
// connection. A false member therefore receives nothing, and cannot relay a proof.
func (t *Store) ProofConfig(proto string, p pki.Proof) (*tls.Config, error) {
	cert, err := pki.SelfSigned(t.cfg.Rand, p.Key)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{proto}, Certificates: []tls.Certificate{cert},
		ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true,
		// VerifyConnection authenticates the peer by its key instead of its host name.
		InsecureSkipVerify: true,
		VerifyConnection:   func(cs tls.ConnectionState) error { return p.Verify(cs.PeerCertificates[0]) },
	}, nil
}

// memberProofConfig returns the server configuration for ProtoUnseal or ProtoSeal.
func (t *Store) memberProofConfig(proto string) (*tls.Config, error) {
	if t.cfg.MemberProof == nil {
		return nil, errors.New("this node admits others only by the cluster key or a join token")
	}
	p, err := t.cfg.MemberProof(proto)
	if err != nil {
		return nil, err
	}
	return t.ProofConfig(proto, p)
}
