package cluster

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// A newcomer gets its certificate, and what all members hold, over a connection of its own: a frame
// with its certificate request there, a frame with a status and the grant back. TLS has proved
// before that both sides know the cluster key; or that the newcomer holds a join token, and that
// the member has a certificate of the authority which the token names.

const (
	// tagCertificateRequest is the tag of a newcomer's frame.
	tagCertificateRequest byte = 7
	// maxCertificateRequest bounds it: who sends it is nobody yet.
	maxCertificateRequest = 16 << 10
	// maxEnrollments is how many are served at the same time.
	maxEnrollments = 8
)

// joinSecret is what lets this node into a cluster: the join token, or, if that is nil, the cluster
// key.
type joinSecret struct {
	token      *pki.JoinToken
	clusterKey bool
}

// errNoJoinSecret refuses a node that has neither a join token nor a cluster key.
const errNoJoinSecret rpc.RefusedError = "this node has nothing that lets it in: give it a join token (`grove operator join-token` on a member makes one), or the cluster key that the members have"

// empty reports whether there is nothing in t that lets a node in.
func (t *joinSecret) empty() bool { return t.token == nil && !t.clusterKey }

// canRetry reports whether a node whose credentials were not taken can get others: the cluster key
// lets it in as often as it likes.
func (t *joinSecret) canRetry(err error) bool {
	var refused rpc.RefusedError
	var unsent rpc.NotSentError
	return t.clusterKey && (errors.As(err, &refused) || errors.As(err, &unsent))
}

// findJoinSecret returns what the node has: the given token, else the cluster key, else the
// configured token.
func (j *joiner) findJoinSecret(token string) (*joinSecret, error) {
	if token == "" && !j.peers.tls.HasClusterKey() {
		token = j.cfg.Join.Token
	}
	if token == "" {
		return &joinSecret{clusterKey: j.peers.tls.HasClusterKey()}, nil
	}
	t, err := pki.ParseJoinToken(token)
	return &joinSecret{token: &t}, err
}

// requestCertificate asks the member that p points to for credentials.
func (j *joiner) requestCertificate(ctx context.Context, p clusterLocation, by *joinSecret) error {
	if by.empty() {
		return errNoJoinSecret
	}
	a, err := j.peers.tls.LoadApplicant(j.raft.ID(), j.identity.incarnation())
	if err != nil {
		return err
	}
	request, err := a.Request(j.cfg.Rand)
	if err != nil {
		return err
	}
	cfg, err := j.peers.tls.EnrollConfig(by.token)
	if err != nil {
		return err
	}
	conn, err := j.peers.port.DialTLS(p.Leader, peertls.DialTimeout, cfg)
	if err != nil {
		return err
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	conn.SetDeadline(deadline)
	if err := rpc.WriteFrame(conn, tagCertificateRequest, request); err != nil {
		return err
	}
	grant, err := rpc.ReadOutcome(conn, p.Leader)
	if err != nil {
		return err
	}
	c, err := a.Accept(grant)
	switch {
	case err != nil:
		return err
	case c.Name.Cluster != p.ClusterID:
		return rpc.RefusedError(fmt.Sprintf("the address is of cluster %s, but the member is of cluster %s", p.ClusterID, c.Name.Cluster))
	}
	return j.peers.tls.StoreIssued(c)
}

// serveEnrollment answers a node that asks for a certificate.
func (ca *caManager) serveEnrollment(conn *tls.Conn, st tls.ConnectionState) {
	defer conn.Close()
	if !ca.enrollSem.TryAcquire() {
		rpc.WriteOutcome(conn, nil, rpc.ErrBusy)
		return
	}
	defer ca.enrollSem.Release()
	conn.SetDeadline(time.Now().Add(membership.ChangeTimeout))
	ctx, cancel := context.WithTimeout(ca.tasks.Context(), membership.ChangeTimeout)
	defer cancel()
	out, err := ca.issueCertificate(ctx, io.LimitReader(conn, maxCertificateRequest), st)
	if err != nil {
		ca.cfg.Logger.Warn("refused a node that wants to join", "from", conn.RemoteAddr(), "error", err)
	}
	rpc.WriteOutcome(conn, out, err)
}

// issueCertificate makes the grant for a newcomer. Only the leader does: it knows who is a member.
func (ca *caManager) issueCertificate(ctx context.Context, r io.Reader, st tls.ConnectionState) ([]byte, error) {
	tag, der, err := rpc.ReadFrame(bufio.NewReader(r))
	if err != nil || tag != tagCertificateRequest {
		return nil, rpc.RefusedError("malformed request for a certificate")
	}
	node, key, err := pki.ParseRequest(der)
	if err != nil {
		return nil, rpc.RefusedError(err.Error())
	}
	if _, err := ca.leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	ra, err := ca.raft.Leading()
	if err != nil {
		return nil, err
	}
	if err := ca.members.CheckMemberGone(ctx, ra, node); err != nil {
		return nil, err
	}
	if st.NegotiatedProtocol == peertls.ProtoToken {
		if err := ca.useJoinToken(ctx, st, pki.HashKey(key)); err != nil {
			return nil, err
		}
	}
	if err := ca.members.ReplaceIncarnation(ctx, ra, node); err != nil {
		return nil, err
	}
	ca.cfg.Logger.Info("a certificate for a node that joins", "id", node.Node, "by", st.NegotiatedProtocol)
	s := ca.peers.tls.Current()
	if s.Bundle.Version < ca.agreedTrust().Version {
		return nil, rpc.ErrBusy // a rotation goes on, and this node is about to follow
	}
	return s.Grant(ca.cfg.Rand, node, key, ca.cfg.Now(), ca.cfg.Tune.CertificateLife)
}

// useJoinToken uses up the token that the peer has proved to hold, for the key of a node.
func (ca *caManager) useJoinToken(ctx context.Context, st tls.ConnectionState, node [32]byte) error {
	key, err := pki.KeyOf(st.PeerCertificates[0])
	if err != nil {
		return rpc.RefusedError(err.Error())
	}
	c := &fsm.UseJoinToken{Hash: pki.HashKey(key), Node: node}
	known := false
	ca.replica.View(func(m *fsm.Machine) { _, known = m.JoinToken(c.Hash, token.InstantOf(ca.cfg.Now())) })
	if !known { // strangers do not get at the log
		return rpc.RefusedError(fsm.UnknownJoinToken)
	}
	_, err = ca.proposer.Apply(ctx, c)
	var refused *fsm.Error
	if errors.As(err, &refused) {
		return rpc.RefusedError(refused.Message)
	}
	return err
}
