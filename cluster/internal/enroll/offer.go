package enroll

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"time"

	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
)

const (
	// secretLength is the length of the secret in an offer's envelope, and of a challenge.
	secretLength = 32
	// offerPurpose is the purpose of the envelope in an offer.
	offerPurpose = "join"
)

// Offer tells a new node how it can be admitted. Anybody may read it. The JSON names are on
// the wire.
type Offer struct {
	Threshold    int                    `json:"threshold,omitempty"` // 0 without unseal keys
	Fingerprints []fsm.ShareFingerprint `json:"fingerprints,omitempty"`
	Seal         *seal.Envelope         `json:"seal,omitempty"` // nil without a seal
}

// validate checks the numbers in an offer, whose sender is not authenticated.
func (o Offer) validate() error {
	keys := len(o.Fingerprints)
	if o.Threshold < 0 || o.Threshold > keys || keys > fsm.MaxUnsealKeys {
		return errors.New("the number of unseal keys is invalid")
	}
	return nil
}

// hasSeal reports whether this node admits nodes that have the same seal. A disabled seal admits
// nobody.
func (s *Server) hasSeal() bool {
	return s.cfg.Seal.Type() != "" && s.cfg.Seal.HasKey() && len(s.cfg.Seal.KeySets()) == 0
}

// ServeOffer sends the offer. It never calls the key service, because the peer is not
// authenticated.
func (s *Server) ServeOffer(conn *tls.Conn) {
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(peertls.DialTimeout))
	out, err := s.encodeOffer()
	rpc.WriteOutcome(conn, out, err)
}

func (s *Server) encodeOffer() ([]byte, error) {
	k := s.cfg.UnsealKeys.Present()
	offer := Offer{Threshold: int(k.Threshold), Fingerprints: k.Fingerprints}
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

// MemberProof returns this node's side of a handshake on ProtoSeal or ProtoUnseal.
func (s *Server) MemberProof(proto string) (pki.Proof, error) {
	if proto == peertls.ProtoSeal {
		return s.sealProof()
	}
	return s.cfg.UnsealKeys.MemberProof()
}

func (s *Server) sealProof() (pki.Proof, error) {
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

// checkUnsealProof refuses a peer whose handshake has proved unseal keys that are no longer the
// present ones. The keys may have been replaced after the handshake, or this node may not have
// caught up with their replacement at that time.
func (s *Server) checkUnsealProof(st tls.ConnectionState) error {
	present := pki.Proof{Peer: s.cfg.UnsealKeys.Present().Applicant}
	if present.Verify(st.PeerCertificates[0]) != nil {
		return rpc.RefusedError("the unseal keys were replaced")
	}
	return nil
}
