package pki

import (
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"fmt"
	"io"
)

// Applicant is a node that requests a certificate. Its private key never leaves it.
type Applicant struct {
	Node        string
	Incarnation string
	key         ed25519.PrivateKey
}

// NewApplicant makes a key pair for an incarnation of a node.
func NewApplicant(random io.Reader, node, incarnation string) (*Applicant, error) {
	key, err := newKey(random)
	return &Applicant{Node: node, Incarnation: incarnation, key: key}, err
}

// Request returns the certificate request of the node, in DER.
func (a *Applicant) Request(random io.Reader) ([]byte, error) {
	der, err := x509.CreateCertificateRequest(random,
		&x509.CertificateRequest{Subject: pkix.Name{CommonName: a.Node, SerialNumber: a.Incarnation}}, a.key)
	if err != nil {
		return nil, fmt.Errorf("creating a certificate request: %w", err)
	}
	return der, nil
}

// ParseRequest returns the node and the public key of a certificate request. Its signature proves
// that the node holds the private key. The returned name has no cluster.
func ParseRequest(der []byte) (node Name, key ed25519.PublicKey, err error) {
	r, err := x509.ParseCertificateRequest(der)
	if err == nil {
		err = r.CheckSignature()
	}
	if err != nil {
		return node, nil, fmt.Errorf("certificate request: %w", err)
	}
	key, ok := r.PublicKey.(ed25519.PublicKey)
	if !ok || r.Subject.CommonName == "" {
		return node, nil, fmt.Errorf("certificate request: want an Ed25519 key and the name of a node")
	}
	return Name{Node: r.Subject.CommonName, Incarnation: r.Subject.SerialNumber}, key, nil
}

// Grant returns the answer of a member to a new node: a certificate, and the bundle of the cluster
// with its private keys.
func (c *Credentials) Grant(random io.Reader, node Name, key ed25519.PublicKey) ([]byte, error) {
	n := Name{Cluster: c.Name.Cluster, Node: node.Node, Incarnation: node.Incarnation}
	cert, err := c.Bundle.Issuing().Issue(random, n, key)
	if err != nil {
		return nil, err
	}
	return json.Marshal((&Credentials{Name: n, Certificate: cert, Bundle: c.Bundle}).grant())
}

// Accept makes credentials from the grant of a member.
func (a *Applicant) Accept(grant []byte) (*Credentials, error) {
	var g grantJSON
	err := json.Unmarshal(grant, &g)
	if err == nil && (g.NodeID != a.Node || g.Incarnation != a.Incarnation) {
		err = fmt.Errorf("issued for node %q, want %q", g.NodeID, a.Node)
	}
	var c *Credentials
	if err == nil {
		c, err = g.credentials(a.key.Seed())
	}
	if err != nil {
		return nil, fmt.Errorf("credentials granted by the member: %w", err)
	}
	return c, nil
}
