package enroll

import (
	"bufio"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/seal"
)

// The handshake of ProtoSeal shows that the new node can decrypt with the seal's key. Of the
// member, it shows only that it can encrypt, which anybody can do with an asymmetric key. So before
// its certificate request, the new node sends an envelope that the member must open.

const (
	// tagSealChallenge is the tag of the frame with the envelope.
	tagSealChallenge byte = 8
	// challengePurpose is the purpose of that envelope.
	challengePurpose = "join challenge"
)

// challengeAnswer binds the content of a challenge to a connection. The content itself is never sent,
// so a member does not decrypt anything for its peer.
func challengeAnswer(conn *tls.Conn, challenge []byte) ([]byte, error) {
	st := conn.ConnectionState()
	binding, err := st.ExportKeyingMaterial("EXPORTER-grove-seal-challenge", nil, sha256.Size)
	if err != nil {
		return nil, err
	}
	mac := hmac.New(sha256.New, challenge)
	mac.Write(binding)
	return mac.Sum(nil), nil
}

// challengeMember returns nil if the member on conn can decrypt with the key of this node's seal.
func (c *Client) challengeMember(conn net.Conn, addr string) error {
	challenge, err := RandomBytes(c.cfg.Rand)
	if err != nil {
		return err
	}
	want, err := challengeAnswer(conn.(*tls.Conn), challenge)
	if err != nil {
		return err
	}
	envelope, err := c.cfg.Seal.Seal(challengePurpose, challenge)
	if err != nil {
		return err
	}
	frame, err := json.Marshal(envelope)
	if err != nil {
		return err
	}
	if err := rpc.WriteFrame(conn, tagSealChallenge, frame); err != nil {
		return err
	}
	got, err := rpc.ReadOutcome(io.LimitReader(conn, maxOffer), addr)
	if err != nil || !hmac.Equal(got, want) {
		// The error is not wrapped: the peer is not trusted yet, so its refusal is not final.
		return fmt.Errorf("%s failed to prove access to the key of this node's seal (error: %v)", addr, err)
	}
	return nil
}

// answerChallenge opens the envelope of a new node, which has proved its own access to the key.
func (s *Server) answerChallenge(ctx context.Context, conn *tls.Conn) ([]byte, error) {
	var envelope seal.Envelope
	tag, frame, err := rpc.ReadFrame(bufio.NewReader(io.LimitReader(conn, maxCertificateRequest)))
	if err != nil || tag != tagSealChallenge || json.Unmarshal(frame, &envelope) != nil {
		return nil, rpc.RefusedError("malformed challenge")
	}
	challenge, err := s.cfg.Seal.Open(ctx, challengePurpose, &envelope)
	if err != nil {
		s.cfg.Logger.Warn("failed to open the challenge of a joining node", "from", conn.RemoteAddr(), "error", err)
		return nil, rpc.RefusedError("the member's seal does not open the challenge: its log has the cause")
	}
	return challengeAnswer(conn, challenge)
}
