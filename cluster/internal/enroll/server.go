// Package enroll gives a new node its certificate and the cluster's shared secrets. Client is the side
// of the new node, and Server that of a member.
//
// An enrollment has its own connection. The node sends one frame with a certificate request, and the
// leader answers with a status and the grant. The TLS handshake has already proved one of three things:
//   - Both sides know the cluster key.
//   - The new node holds a join token, and the member has a certificate of the CA that the token names.
//   - Both sides know a random secret. The node has read the leader's Offer, and has then opened its
//     envelope with the same seal, or has combined unseal keys.
//
// Contract: only the leader issues certificates. A Client stores nothing that it has received before
// the member has proved the secret. Enrollment does not make the node a member: package join does.
package enroll

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/internal/keys"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// tagCertificateRequest is the tag of the request frame.
	tagCertificateRequest byte = 7
	// tagRequestIfVacant replaces that tag if the node must not take the place of a member with its
	// ID.
	tagRequestIfVacant byte = 10
	// maxCertificateRequest limits the request, because its sender is not a member yet.
	maxCertificateRequest = 16 << 10
	// maxEnrollments limits concurrent enrollments.
	maxEnrollments = 8
)

// ServerConfig holds the dependencies of a Server.
type ServerConfig struct {
	Logger     hclog.Logger
	Tasks      *task.Group
	Replica    *replica.Replica
	Raft       *localraft.Handle
	Leader     *leadership.Tracker
	Members    *membership.Service
	Proposer   *propose.Proposer
	TLS        *peertls.Store
	Seal       *seal.Keeper
	UnsealKeys *keys.UnsealKeys
	Rand       io.Reader
	// Now is cluster time, which decides the expiry of join tokens.
	Now func() time.Time
	// TimeInDoubt returns how far Now may lag behind the true cluster time, after all voters were
	// off.
	TimeInDoubt func() (time.Duration, token.Instant)
}

// Server is a member's side of an enrollment: it sends offers, issues certificates and answers
// membership queries. It is safe for concurrent use.
type Server struct {
	cfg ServerConfig
	// sealSecret returns the secret in this node's offers. It exists only in memory.
	sealSecret  func() ([]byte, error)
	enrollments task.Semaphore
	admitted    atomic.Uint64
}

// NewServer returns a Server.
func NewServer(cfg ServerConfig) *Server {
	return &Server{
		cfg:         cfg,
		sealSecret:  sync.OnceValues(func() ([]byte, error) { return RandomBytes(cfg.Rand) }),
		enrollments: make(task.Semaphore, maxEnrollments),
	}
}

// Admitted returns the number of certificates that this process has issued to new nodes.
func (s *Server) Admitted() uint64 { return s.admitted.Load() }

// ServeEnrollment answers a node that asks for a certificate.
func (s *Server) ServeEnrollment(conn *tls.Conn, st tls.ConnectionState) {
	defer conn.Close()
	if !s.enrollments.TryAcquire() {
		rpc.WriteOutcome(conn, nil, rpc.ErrBusy)
		return
	}
	defer s.enrollments.Release()
	conn.SetDeadline(time.Now().Add(membership.ChangeTimeout))
	ctx, cancel := context.WithTimeout(s.cfg.Tasks.Context(), membership.ChangeTimeout)
	defer cancel()
	if st.NegotiatedProtocol == peertls.ProtoSeal {
		answer, err := s.answerChallenge(ctx, conn)
		rpc.WriteOutcome(conn, answer, err)
		if err != nil {
			return
		}
	}
	tag, frame, err := rpc.ReadFrame(bufio.NewReader(io.LimitReader(conn, maxCertificateRequest)))
	var out []byte
	switch {
	case err == nil && tag == tagMembershipQuery:
		out, err = s.answerMembershipQuery(ctx, frame)
		rpc.WriteOutcome(conn, out, err)
		return
	case err == nil && (tag == tagCertificateRequest || tag == tagRequestIfVacant):
		out, err = s.issueCertificate(ctx, frame, st, tag == tagRequestIfVacant)
	default:
		err = rpc.RefusedError("malformed certificate request")
	}
	if err != nil {
		s.cfg.Logger.Warn("refused a join request", "from", conn.RemoteAddr(), "error", err)
	} else {
		s.admitted.Add(1)
	}
	rpc.WriteOutcome(conn, out, err)
}

// issueCertificate returns the grant for a new node. Only the leader issues grants, because it
// knows the current members.
func (s *Server) issueCertificate(
	ctx context.Context, der []byte, st tls.ConnectionState, onlyIfVacant bool,
) ([]byte, error) {
	node, key, err := pki.ParseRequest(der)
	if err != nil {
		return nil, rpc.RefusedError(err.Error())
	}
	if _, err := s.cfg.Leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	ra, err := s.cfg.Raft.Leading()
	if err != nil {
		return nil, err
	}
	if err := s.cfg.Members.CheckMemberGone(ctx, ra, node, onlyIfVacant); err != nil {
		return nil, err
	}
	if st.NegotiatedProtocol == peertls.ProtoToken {
		if err := s.useJoinToken(ctx, st, pki.HashKey(key)); err != nil {
			return nil, err
		}
	}
	if st.NegotiatedProtocol == peertls.ProtoUnseal {
		if err := s.checkUnsealProof(st); err != nil {
			return nil, err
		}
	}
	if err := s.cfg.Members.ReplaceIncarnation(ctx, ra, node); err != nil {
		return nil, err
	}
	s.cfg.Logger.Info("issuing a certificate to a joining node", "id", node.Node, "by", st.NegotiatedProtocol)
	credentials := s.cfg.TLS.Current()
	var agreed fsm.Trust
	s.cfg.Replica.View(func(m *fsm.Machine) { agreed = m.Membership().Trust() })
	if credentials.Bundle.Version < agreed.Version {
		return nil, rpc.ErrBusy // this node has not completed the last rotation step yet
	}
	return credentials.Grant(s.cfg.Rand, node, key)
}

// useJoinToken consumes the token that the peer presented, and binds it to the hash of the node's
// key.
func (s *Server) useJoinToken(ctx context.Context, st tls.ConnectionState, node [32]byte) error {
	key, err := pki.KeyOf(st.PeerCertificates[0])
	if err != nil {
		return rpc.RefusedError(err.Error())
	}
	c := &fsm.UseJoinToken{Hash: pki.HashKey(key), Node: node}
	now := token.InstantOf(s.cfg.Now())
	pause, _ := s.cfg.TimeInDoubt()
	var known, certain bool
	s.cfg.Replica.View(func(m *fsm.Machine) {
		_, known = m.Membership().JoinToken(c.Hash, now)
		_, certain = m.Membership().JoinToken(c.Hash, now.Add(pause))
	})
	if !known { // an unknown token must not cause a log entry
		return rpc.RefusedError(fsm.UnknownJoinToken)
	}
	if !certain { // not a refusal, so the node tries again
		return errors.New("the join token may have expired while the cluster was off, and the clocks of the " +
			"voters disagree: correct the clock that sys/health names, or start the other voters")
	}
	_, err = s.cfg.Proposer.Apply(ctx, c)
	var refused *fsm.Error
	if errors.As(err, &refused) {
		return rpc.RefusedError(refused.Message)
	}
	return err
}

// MintJoinToken generates a join token for the signing CA, and its hash.
func (s *Server) MintJoinToken() (text string, h fsm.JoinHash, err error) {
	credentials := s.cfg.TLS.Current()
	if credentials == nil {
		return "", h, localraft.NoClusterError()
	}
	t, err := pki.NewJoinToken(s.cfg.Rand, credentials.Bundle.Issuing().Fingerprint())
	if err != nil {
		return "", h, err
	}
	return t.Text(), t.Hash(), nil
}
