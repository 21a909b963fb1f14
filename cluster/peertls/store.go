package peertls

import (
	"crypto/ed25519"
	"crypto/tls"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/seal"
)

// Config holds the settings of a Store.
type Config struct {
	DataDir         string
	Now             func() time.Time
	Rand            io.Reader
	CertificateLife time.Duration
	// ClusterKey is the shared secret that admits new nodes. It may be empty.
	ClusterKey string
	// SealKey is the seal key that Bootstrap uses. If it is zero, Bootstrap generates one.
	SealKey seal.Key
	// CheckIncarnation returns an error if the peer with this certificate name was replaced.
	CheckIncarnation func(pki.Name) error
}

// Owner identifies the node and the cluster of a data directory.
type Owner struct {
	NodeID, ClusterID string
	// Bootstrapping is true until the node has finished creating its cluster.
	Bootstrapping bool
}

// Store is what a node shows to its peers, and whom it believes. Credentials change while
// links are open: a link keeps what it was made with, new ones take what is current.
type Store struct {
	cfg        Config
	clusterKey ed25519.PrivateKey // derived from the cluster key; nil without one

	mu               sync.Mutex     // guards changes
	applicant        *pki.Applicant // of this node, until it is a member
	pendingAuthority *pki.Authority // made by this leader, not followed yet
	current          atomic.Pointer[State]
}

// State is credentials, and what crypto/tls makes of them.
type State struct {
	*pki.Credentials
	SignedBy       string // fingerprint of the authority that has signed the certificate
	server, client *tls.Config
}

// loadPeerTLS reads the credentials of a data directory, which has none before its node is in a
// cluster.
func Load(cfg Config, id Owner) (*Store, error) {
	t := &Store{cfg: cfg}
	if cfg.ClusterKey != "" {
		var err error
		if t.clusterKey, err = pki.ClusterKey(cfg.ClusterKey); err != nil {
			return nil, err
		}
	}
	c, err := pki.Load(cfg.DataDir)
	switch {
	case err != nil:
		return nil, err
	case c == nil && id.ClusterID != "" && !id.Bootstrapping:
		return nil, fmt.Errorf("data directory %s belongs to cluster %s, but has no credentials.json: put a copy back, or take the node out of the cluster and join it again with an empty data directory", cfg.DataDir, id.ClusterID)
	case c == nil:
		return t, nil
	case id.ClusterID != "" && c.Name.Cluster != id.ClusterID && !id.Bootstrapping:
		return nil, fmt.Errorf("the credentials in %s are of cluster %s, the data directory is of cluster %s", cfg.DataDir, c.Name.Cluster, id.ClusterID)
	case c.Name.Node != id.NodeID:
		return nil, fmt.Errorf("the credentials in %s are of node %s, the data directory is of node %s", cfg.DataDir, c.Name.Node, id.NodeID)
	}
	if err := t.activate(c); err != nil {
		return nil, err
	}
	_, err = t.Renew() // it may have ended while the node was down
	return t, err
}

// Bootstrap makes the cluster's authority, and the credentials of its first node, unless they are
// there: of an Init that a crash has ended.
func (t *Store) Bootstrap(n pki.Name) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.current.Load(); s != nil && s.Name == n {
		return nil
	}
	c, err := pki.Bootstrap(t.cfg.Rand, n, t.cfg.Now(), t.cfg.CertificateLife, t.cfg.SealKey)
	if err != nil {
		return err
	}
	return t.store(c)
}

// Renew makes a new certificate when that is due, and reports whether it was.
func (t *Store) Renew() (bool, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.current.Load()
	if s == nil || !s.RenewalDue(t.cfg.Now()) {
		return false, nil
	}
	c, err := s.Renew(t.cfg.Rand, t.cfg.Now(), t.cfg.CertificateLife)
	if err != nil {
		return false, fmt.Errorf("renewing the certificate: %w", err)
	}
	return true, t.store(c)
}

// UpdateBundle takes a later bundle, with a certificate of its issuer.
func (t *Store) UpdateBundle(b pki.Bundle) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.current.Load()
	c := now.WithBundle(b)
	if c.RenewalDue(t.cfg.Now()) {
		var err error
		if c, err = c.Renew(t.cfg.Rand, t.cfg.Now(), t.cfg.CertificateLife); err != nil {
			return fmt.Errorf("renewing the certificate: %w", err)
		}
	}
	if err := t.store(c); err != nil {
		return err
	}
	t.pendingAuthority = nil
	return nil
}

// SetPendingAuthority keeps an authority that the cluster does not believe yet.
func (t *Store) SetPendingAuthority(a pki.Authority) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pendingAuthority = &a
}

// FindPendingAuthority returns the spare authority if it has the fingerprint.
func (t *Store) FindPendingAuthority(f pki.Fingerprint) (pki.Authority, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pendingAuthority == nil || t.pendingAuthority.Fingerprint() != f {
		return pki.Authority{}, false
	}
	return *t.pendingAuthority, true
}

// HeldAuthorities returns all authorities that the node has the keys of.
func (t *Store) HeldAuthorities() []pki.Authority {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := slices.Clone(t.current.Load().Bundle.Authorities)
	if t.pendingAuthority != nil {
		all = append(all, *t.pendingAuthority)
	}
	return all
}

// store keeps and uses new credentials. t.mu is held.
func (t *Store) store(c *pki.Credentials) error {
	if err := c.Save(t.cfg.DataDir); err != nil {
		return err
	}
	return t.activate(c)
}

// Current returns the credentials in use, or nil if the node has none yet.
func (t *Store) Current() *State { return t.current.Load() }

// HasClusterKey reports whether a cluster key is configured.
func (t *Store) HasClusterKey() bool { return t.clusterKey != nil }

// SealKey is the seal key of the cluster, zero before the node is in one.
func (t *Store) SealKey() seal.Key {
	if s := t.current.Load(); s != nil {
		return s.Bundle.SealKey
	}
	return seal.Key{}
}

// ClusterID is the cluster that the credentials are of, "" without any.
func (t *Store) ClusterID() string {
	if s := t.current.Load(); s != nil {
		return s.Name.Cluster
	}
	return ""
}

// version counts the steps of rotations that the node has followed.
func (t *Store) version() uint64 {
	if s := t.current.Load(); s != nil {
		return s.Bundle.Version
	}
	return 0
}

// LoadApplicant returns the applicant that this node is: the same one at every attempt, because a
// join token that was used up lets in the key that used it.
func (t *Store) LoadApplicant(node, incarnation string) (*pki.Applicant, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var err error
	if t.applicant == nil {
		t.applicant, err = pki.NewApplicant(t.cfg.Rand, node, incarnation)
	}
	return t.applicant, err
}

// StoreIssued keeps and uses what a member has handed over.
func (t *Store) StoreIssued(c *pki.Credentials) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.store(c)
}

// ClearApplicant forgets the applicant: the next time that this node joins a cluster, it is another
// one.
func (t *Store) ClearApplicant() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.applicant = nil
}
