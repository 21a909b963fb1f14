package peertls

import (
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/tokengrove/grove/cluster/pki"
)

// The ALPN protocols of the cluster port. On the first three, both sides present certificates
// signed by the cluster's CA. The other two are for enrollment. With ProtoKey, both sides prove a
// key derived from the cluster key. With ProtoToken, the new node proves a key derived from its
// join token, and the member presents its certificate.
const (
	ProtoRaft  = "grove-raft/2"
	ProtoCalls = "grove-calls/2"
	ProtoMux   = "grove-pipe/1"
	ProtoKey   = "grove-join-key/1"
	ProtoToken = "grove-join-token/1"
)

// sessionCache is the number of TLS sessions that are kept for resumption.
const sessionCache = 64

var (
	// ErrOtherNode means that a dial reached a member other than the expected one.
	ErrOtherNode = errors.New("another node answers")
	// errWrongKey means that the peer did not prove the cluster key.
	errWrongKey = errors.New("the peer failed to authenticate with the cluster key: its key is different or missing")
)

// activate builds the TLS configurations for new connections. Sessions of the previous
// configurations are not resumed, so old credentials last only as long as their open connections.
func (t *Store) activate(c *pki.Credentials) error {
	s := &State{Credentials: c, SignedBy: c.Signer().String()}
	s.client = &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{c.TLS()},
		DynamicRecordSizingDisabled: true,
		ClientSessionCache:          tls.NewLRUClientSessionCache(sessionCache),
		// Peers are identified by node ID, not by host name. ClientConfig adds a VerifyConnection
		// that checks the chain and the ID.
		InsecureSkipVerify: true,
	}
	s.server = &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{c.TLS()},
		DynamicRecordSizingDisabled: true,
		NextProtos:                  []string{ProtoRaft, ProtoCalls, ProtoMux, ProtoReplaced},
		ClientAuth:                  tls.RequireAnyClientCert,
		VerifyConnection: func(cs tls.ConnectionState) error {
			_, err := c.Bundle.Verify(c.Name.Cluster, cs.PeerCertificates[0])
			return err // Port.accept checks the incarnation, so that the peer learns the reason
		},
	}
	byKey, err := t.clusterKeyConfig(c)
	if err != nil {
		return err
	}
	byToken := &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{c.TLSChain()},
		NextProtos: []string{ProtoToken}, ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true,
	}
	forOffer := &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{c.TLS()},
		NextProtos: []string{ProtoOffer}, SessionTicketsDisabled: true,
	}
	s.server.GetConfigForClient = func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		switch {
		case len(h.SupportedProtos) != 1:
			return nil, errors.New("the peer offers no protocol that the cluster port supports")
		case h.SupportedProtos[0] == ProtoKey:
			return byKey, nil
		case h.SupportedProtos[0] == ProtoToken:
			return byToken, nil
		case h.SupportedProtos[0] == ProtoOffer:
			return forOffer, nil
		case h.SupportedProtos[0] == ProtoUnseal, h.SupportedProtos[0] == ProtoSeal:
			return t.memberProofConfig(h.SupportedProtos[0])
		}
		return nil, nil // s.server serves members and refuses unknown protocols
	}
	t.current.Store(s)
	return nil
}

// clusterKeyConfig returns the server configuration for ProtoKey. A member without a cluster key
// presents its node certificate, which clients reject.
func (t *Store) clusterKeyConfig(c *pki.Credentials) (*tls.Config, error) {
	cfg := &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{c.TLS()},
		NextProtos: []string{ProtoKey}, ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true,
		VerifyConnection: t.verifyClusterKey,
	}
	if t.clusterKey != nil {
		cert, err := pki.SelfSigned(t.cfg.Rand, t.clusterKey)
		if err != nil {
			return nil, err
		}
		cfg.Certificates = []tls.Certificate{cert}
	}
	return cfg, nil
}

// verifyClusterKey checks that the peer holds the key derived from the cluster key.
func (t *Store) verifyClusterKey(cs tls.ConnectionState) error {
	key, err := pki.KeyOf(cs.PeerCertificates[0])
	if err == nil && (t.clusterKey == nil || !key.Equal(t.clusterKey.Public())) {
		err = errWrongKey
	}
	return err
}

// noClusterTLS refuses all connections while the node has no credentials.
var noClusterTLS = &tls.Config{
	MinVersion: tls.VersionTLS13,
	GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return nil, errors.New("this node is not in a cluster yet")
	},
}

// serverConfig returns the current configuration for accepting connections.
func (t *Store) serverConfig() *tls.Config {
	if s := t.current.Load(); s != nil {
		return s.server
	}
	return noClusterTLS
}

// ClientConfig returns the configuration for dialing the member with ID expect, or any member if
// expect is empty.
func (t *Store) ClientConfig(proto, expect string) (*tls.Config, error) {
	s := t.current.Load()
	if s == nil {
		return nil, errors.New("this node is not in a cluster yet")
	}
	c := s.client.Clone()
	c.NextProtos = []string{proto}
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		n, err := s.Bundle.Verify(s.Name.Cluster, cs.PeerCertificates[0])
		if err == nil {
			err = t.checkIncarnation(n)
		}
		if err == nil && expect != "" && n.Node != expect {
			err = fmt.Errorf("%w: the address belongs to node %s, but node %s answers", ErrOtherNode, expect, n.Node)
		}
		return err
	}
	return c, nil
}

// EnrollConfig returns the configuration for enrolling with token, or with the cluster key if token
// is nil.
func (t *Store) EnrollConfig(token *pki.JoinToken) (*tls.Config, error) {
	c := &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{ProtoKey},
		// VerifyConnection authenticates the peer by its key instead of its host name.
		InsecureSkipVerify: true, VerifyConnection: t.verifyClusterKey,
	}
	key := t.clusterKey
	if token != nil {
		key = token.Key()
		c.NextProtos = []string{ProtoToken}
		c.VerifyConnection = func(cs tls.ConnectionState) error {
			_, err := token.VerifyMember(cs.PeerCertificates)
			return err
		}
	}
	cert, err := pki.SelfSigned(t.cfg.Rand, key)
	c.Certificates = []tls.Certificate{cert}
	return c, err
}
