package peertls

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/tokengrove/grove/cluster/pki"
)

// The protocols of the cluster port, chosen by ALPN. Both sides of raft and calls are members, and
// show certificates that the cluster's authority signed. On the other two a new node asks
// for one: there both sides prove a key that they derive from the cluster key, or the new node one
// that it derives from its join token, and the member its membership.
const (
	ProtoRaft  = "grove-raft/2"
	ProtoCalls = "grove-calls/2"
	ProtoMux   = "grove-pipe/1"
	ProtoKey   = "grove-join-key/1"
	ProtoToken = "grove-join-token/1"
)

// sessionCache is how many peers' TLS sessions a node keeps, to resume them.
const sessionCache = 64

var (
	// ErrOtherNode is returned by a dial that reached another member than the one which the
	// address belongs to.
	ErrOtherNode = errors.New("another node answers")
	// errWrongKey is returned by a dial to a member that does not prove the cluster key.
	errWrongKey = errors.New("the peer does not prove the cluster key: it has another one, or none")
)

// activate makes the configurations for new links. Sessions of the former ones are not resumed, so
// that nothing outlives the credentials that it was agreed under by more than its link.
func (t *Store) activate(c *pki.Credentials) error {
	s := &State{Credentials: c, SignedBy: c.Signer().String()}
	s.client = &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{c.TLS()}, Time: t.cfg.Now, DynamicRecordSizingDisabled: true,
		ClientSessionCache: tls.NewLRUClientSessionCache(sessionCache),
		// A peer is known by its node, not by its host: VerifyConnection looks at the chain and the
		// name.
		InsecureSkipVerify: true,
	}
	s.server = &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{c.TLS()}, Time: t.cfg.Now, DynamicRecordSizingDisabled: true,
		NextProtos: []string{ProtoRaft, ProtoCalls, ProtoMux}, ClientAuth: tls.RequireAnyClientCert,
		VerifyConnection: func(cs tls.ConnectionState) error {
			n, err := c.Bundle.Verify(c.Name.Cluster, cs.PeerCertificates[0], x509.ExtKeyUsageClientAuth, t.cfg.Now())
			if err == nil {
				err = t.cfg.CheckIncarnation(n)
			}
			return err
		},
	}
	byKey, err := t.clusterKeyConfig(c)
	if err != nil {
		return err
	}
	byToken := &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{c.TLSChain()}, Time: t.cfg.Now,
		NextProtos: []string{ProtoToken}, ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true,
	}
	s.server.GetConfigForClient = func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		switch {
		case len(h.SupportedProtos) != 1:
			return nil, errors.New("the peer names no protocol of the cluster port")
		case h.SupportedProtos[0] == ProtoKey:
			return byKey, nil
		case h.SupportedProtos[0] == ProtoToken:
			return byToken, nil
		}
		return nil, nil // a member, or refused for want of a protocol
	}
	t.current.Store(s)
	return nil
}

// clusterKeyConfig is how a member serves those that have the cluster key. Without one it shows its
// own certificate, which nobody takes for the key.
func (t *Store) clusterKeyConfig(c *pki.Credentials) (*tls.Config, error) {
	cfg := &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{c.TLS()}, Time: t.cfg.Now,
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

// verifyClusterKey reports whether the peer holds the key that is derived from the cluster key.
func (t *Store) verifyClusterKey(cs tls.ConnectionState) error {
	key, err := pki.KeyOf(cs.PeerCertificates[0])
	if err == nil && (t.clusterKey == nil || !key.Equal(t.clusterKey.Public())) {
		err = errWrongKey
	}
	return err
}

// noClusterTLS serves while the node is in no cluster.
var noClusterTLS = &tls.Config{
	MinVersion: tls.VersionTLS13,
	GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return nil, errors.New("this node is in no cluster yet")
	},
}

// serverConfig is how the node takes links now.
func (t *Store) serverConfig() *tls.Config {
	if s := t.current.Load(); s != nil {
		return s.server
	}
	return noClusterTLS
}

// ClientConfig is how the node dials a member: any, or the one with ID expect.
func (t *Store) ClientConfig(proto, expect string) (*tls.Config, error) {
	s := t.current.Load()
	if s == nil {
		return nil, errors.New("this node is in no cluster yet")
	}
	c := s.client.Clone()
	c.NextProtos = []string{proto}
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		n, err := s.Bundle.Verify(s.Name.Cluster, cs.PeerCertificates[0], x509.ExtKeyUsageServerAuth, t.cfg.Now())
		if err == nil && expect != "" && n.Node != expect {
			err = fmt.Errorf("%w: the address belongs to node %s, but node %s answers", ErrOtherNode, expect, n.Node)
		}
		if err == nil {
			err = t.cfg.CheckIncarnation(n)
		}
		return err
	}
	return c, nil
}

// EnrollConfig is how a node without credentials dials a member that is to let it in.
func (t *Store) EnrollConfig(token *pki.JoinToken) (*tls.Config, error) {
	c := &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{ProtoKey}, Time: t.cfg.Now,
		// The peer is known by what it proves, not by its host: VerifyConnection looks at that.
		InsecureSkipVerify: true, VerifyConnection: t.verifyClusterKey,
	}
	key := t.clusterKey
	if token != nil {
		key = token.Key()
		c.NextProtos = []string{ProtoToken}
		c.VerifyConnection = func(cs tls.ConnectionState) error {
			_, err := token.VerifyMember(cs.PeerCertificates, t.cfg.Now())
			return err
		}
	}
	cert, err := pki.SelfSigned(t.cfg.Rand, key)
	c.Certificates = []tls.Certificate{cert}
	return c, err
}
