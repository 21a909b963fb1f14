package cluster

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/internal/keys"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
)

// A node without a cluster key or join token first reads the leader's offer. It then obtains a random
// secret, by opening the offer's envelope with its seal or by combining unseal keys, and enrolls on a
// connection on which both sides prove that secret. This file has the member's side, and
// join_admission_client.go that of the new node.

const (
	// secretLength is the length of the secret in an offer's envelope, and of a challenge.
	secretLength = 32
	// offerPurpose is the purpose of the envelope in an offer.
	offerPurpose = "join"
)

// admissionOffer tells a new node how it can be admitted. Anybody may read it. The JSON names are on
// the wire.
type admissionOffer struct {
	Threshold    int                    `json:"threshold,omitempty"` // 0 without unseal keys
	Fingerprints []fsm.ShareFingerprint `json:"fingerprints,omitempty"`
	Seal         *seal.Envelope         `json:"seal,omitempty"` // nil without a seal
}

// admissionService is a member's side of the admission by unseal keys or by a seal.
type admissionService struct {
	cfg        *Config
	unsealKeys *keys.UnsealKeys
	// sealSecret returns the secret in this node's offers. It exists only in memory.
	sealSecret func() ([]byte, error)
	admitted   atomic.Uint64
}

func newAdmissionService(cfg *Config, unsealKeys *keys.UnsealKeys) *admissionService {
	return &admissionService{
		cfg: cfg, unsealKeys: unsealKeys,
		sealSecret: sync.OnceValues(func() ([]byte, error) { return newSecret(cfg.Rand) }),
	}
}

func newSecret(random io.Reader) ([]byte, error) {
	secret := make([]byte, secretLength)
	if _, err := io.ReadFull(random, secret); err != nil {
		return nil, fmt.Errorf("generating a secret: %w", err)
	}
	return secret, nil
}

// hasSeal reports whether this node admits others by its seal. A disabled seal admits nobody.
func (s *admissionService) hasSeal() bool {
	return s.cfg.Seal.Type() != "" && s.cfg.Seal.HasKey() && len(s.cfg.Seal.KeySets()) == 0
}

// serveOffer sends the offer. It never calls the key service, because the peer is a stranger.
func (s *admissionService) serveOffer(conn *tls.Conn) {
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(peertls.DialTimeout))
	out, err := s.encodeOffer()
	rpc.WriteOutcome(conn, out, err)
}

func (s *admissionService) encodeOffer() ([]byte, error) {
	k := s.unsealKeys.Present()
	offer := admissionOffer{Threshold: int(k.Threshold), Fingerprints: k.Fingerprints}
	if s.hasSeal() {
		secret, err := s.sealSecret()
		if err != nil {
			return nil, err
		}
		if offer.Seal, err = s.cfg.Seal.Seal(offerPurpose, secret); err != nil {
			return nil, err
		}
	}
	return json.Marshal(offer)
}

// memberProof returns this node's side of a handshake on ProtoSeal or ProtoUnseal.
func (s *admissionService) memberProof(proto string) (pki.Proof, error) {
	if proto == peertls.ProtoSeal {
		return s.sealProof()
	}
	return s.unsealKeys.MemberProof()
}

func (s *admissionService) sealProof() (pki.Proof, error) {
	if !s.hasSeal() {
		return pki.Proof{}, errors.New("this node has no seal")
	}
	secret, err := s.sealSecret()
	if err != nil {
		return pki.Proof{}, err
	}
	_, member := pki.DeriveProofs(secret)
	return member, nil
}

// checkUnsealProof refuses a peer whose unseal keys were replaced after its handshake, or before
// this node had caught up.
func (s *admissionService) checkUnsealProof(st tls.ConnectionState) error {
	if (pki.Proof{Peer: s.unsealKeys.Present().Applicant}).Verify(st.PeerCertificates[0]) != nil {
		return rpc.RefusedError("the unseal keys were replaced")
	}
	return nil
}

// AdmissionStatus describes the unseal keys of this node's cluster, or its progress towards one.
func (n *Node) AdmissionStatus() fsm.AdmissionStatus {
	var st fsm.AdmissionStatus
	if n.raft.Get() == nil {
		st = n.joiner.candidates.status()
	} else {
		st = n.keys.Unseal.Status()
		if st.Threshold == 0 && n.reads.StateAge() == fsm.UnknownAge { // a new member has not received the state yet
			offered := n.joiner.candidates.status()
			st.Shares, st.Threshold = offered.Shares, offered.Threshold
		}
	}
	st.WrongKeys, st.Admitted = n.joiner.wrongKeys.Load()+n.keys.Unseal.WrongKeys(), n.admission.admitted.Load()
	return st
}
