package peertls

import (
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tokengrove/grove/cluster/pki"
)

// A node has no link with a data directory that another one has replaced, and tells that directory so,
// whichever side dials. If the replaced directory dials, the status byte after the handshake is
// linkReplaced. If the node dials, it connects again with ProtoReplaced. Both sides are authenticated, and
// the replaced one calls PortConfig.OnReplaced.

// ProtoReplaced is the ALPN protocol of a handshake that tells the server that it was replaced.
const ProtoReplaced = "grove-replaced/1"

var (
	// ErrReplaced means that a member knows a later data directory of this node.
	ErrReplaced = errors.New("this node was replaced by another with the same ID")
	// errPeerReplaced means that this node knows a later data directory of the peer.
	errPeerReplaced = errors.New("was replaced by another with the same ID")
)

// checkIncarnation returns an error if the peer with this name was replaced. The stored list answers
// before the node has applied its log, which takes a leader.
func (t *Store) checkIncarnation(peer pki.Name) error {
	if slices.Contains(t.current.Load().Replaced, peer) || t.cfg.IsReplaced(peer) {
		return fmt.Errorf("node %s %w", peer.Node, errPeerReplaced)
	}
	return nil
}

// SetReplaced stores the names of the replaced peers. The node must have credentials.
func (t *Store) SetReplaced(peers []pki.Name) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := *t.current.Load().Credentials
	c.Replaced = peers
	return t.store(&c)
}

// memberOf returns the peer of a connection on which both sides have presented their node certificates.
func memberOf(cs tls.ConnectionState) (peer pki.Name, ok bool) {
	switch cs.NegotiatedProtocol {
	case ProtoRaft, ProtoCalls, ProtoMux, ProtoReplaced:
		peer, err := pki.NameOf(cs.PeerCertificates[0])
		return peer, err == nil
	}
	return peer, false
}

// checkPeer records the member at the other end of a link, and returns an error if it was replaced.
func (c *link) checkPeer(cs tls.ConnectionState) error {
	peer, ok := memberOf(cs)
	if !ok {
		return nil
	}
	c.peer.Store(&peer)
	return c.port.cfg.TLS.checkIncarnation(peer)
}

// CloseReplaced closes the links with peers that were replaced after the handshake.
func (p *Port) CloseReplaced() {
	p.mu.Lock()
	links := slices.Collect(maps.Keys(p.open))
	p.mu.Unlock()
	for _, c := range links {
		if peer := c.peer.Load(); peer != nil && p.cfg.TLS.checkIncarnation(*peer) != nil {
			c.Conn.Close()
		}
	}
}

// tellReplaced tells the node at addr that it was replaced, if that is so. Another process may have taken
// over the address since the last dial.
func (p *Port) tellReplaced(addr string, timeout time.Duration) {
	s := p.cfg.TLS.Current()
	cfg := s.client.Clone()
	cfg.NextProtos = []string{ProtoReplaced}
	cfg.VerifyConnection = func(cs tls.ConnectionState) error {
		peer, err := s.Bundle.Verify(s.Name.Cluster, cs.PeerCertificates[0])
		if err == nil && p.cfg.TLS.checkIncarnation(peer) == nil {
			err = ErrOtherNode
		}
		return err
	}
	if conn, err := p.dialTLS(addr, timeout, cfg); err == nil { // after an error, the next dial tries again
		conn.Close()
	}
}
