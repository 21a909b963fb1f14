package cluster

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// Enrollment gives a new node its certificate and the cluster's shared secrets. It uses a dedicated
// connection: the node sends one frame with a certificate request, and the leader answers with a
// status and the grant. The TLS handshake has already proved one of three things:
//   - Both sides know the cluster key.
//   - The new node holds a join token, and the member has a certificate of the CA that the token
//     names.
//   - Both sides know a secret that comes from unseal keys or from a seal; see join_admission.go.

const (
	// tagCertificateRequest is the tag of the request frame.
	tagCertificateRequest byte = 7
	// tagRequestIfVacant replaces it for a node that must not take the place of a member with its ID.
	tagRequestIfVacant byte = 10
	// maxCertificateRequest limits the request, because its sender is not a member yet.
	maxCertificateRequest = 16 << 10
	// maxEnrollments limits concurrent enrollments.
	maxEnrollments = 8
)

// joinSecret authenticates a joining node: by a join token, the cluster key, or a proof.
type joinSecret struct {
	token      *pki.JoinToken
	clusterKey bool
	proto      string // of proof: peertls.ProtoUnseal or peertls.ProtoSeal; "" without one
	proof      pki.Proof
	anonymous  bool // neither side proves anything, which suffices only for a membershipQuery
}

// errNoJoinSecret refuses a node that has no way to be admitted.
const errNoJoinSecret rpc.RefusedError = "this node has no credentials to join the cluster: give it a join token " +
	"(run `grove operator join-token` on a member), set cluster_key to the key of the members, give it their seal, " +
	"or create unseal keys with `grove operator rekey`"

// errNoUnsealKeys refuses a node with the seal "shamir" whose cluster has no unseal keys.
const errNoUnsealKeys rpc.RefusedError = "a node with the seal \"shamir\" joins only with unseal keys, " +
	"and the cluster has none: " +
	"create them with `grove operator rekey`, or remove the seal block"

// empty reports whether there is no token, cluster key or proof.
func (t *joinSecret) empty() bool { return t.token == nil && !t.clusterKey && t.proto == "" }

// canRetry reports whether a node can enroll again after its credentials failed with err. Unlike a
// join token, the cluster key and a seal can be used repeatedly.
func (t *joinSecret) canRetry(err error, hasSeal bool) bool {
	var refused rpc.RefusedError
	var unsent rpc.NotSentError
	return (t.clusterKey || t.empty() && hasSeal) && (errors.As(err, &refused) || errors.As(err, &unsent))
}

// tlsConfig returns the configuration of a connection on which both sides prove the secret.
func (t *joinSecret) tlsConfig(store *peertls.Store) (*tls.Config, error) {
	if t.anonymous { // a member checks a join token only when it issues a certificate
		c, err := store.EnrollConfig(new(pki.JoinToken))
		c.VerifyConnection = nil
		return c, err
	}
	if t.proto != "" {
		return store.ProofConfig(t.proto, t.proof)
	}
	return store.EnrollConfig(t.token)
}

// findJoinSecret selects the secret or token of the request, else the cluster key, else the
// configured token.
func (j *joiner) findJoinSecret(req joinRequest) (*joinSecret, error) {
	if req.secret != nil {
		return req.secret, nil
	}
	if j.cfg.Seal.WantsUnsealKeys() {
		return new(joinSecret), nil // only unseal keys can encrypt the credentials that it will get
	}
	token := req.token
	if token == "" && !j.peers.tls.HasClusterKey() {
		token = j.cfg.Join.Token
	}
	if token == "" {
		return &joinSecret{clusterKey: j.peers.tls.HasClusterKey()}, nil
	}
	t, err := pki.ParseJoinToken(token)
	return &joinSecret{token: &t}, err
}

// requestCertificate obtains credentials from the leader of p and stores them.
// If by is empty, the node answers the offer of the candidate.
func (j *joiner) requestCertificate(
	ctx context.Context, p clusterLocation, found *candidate, by *joinSecret,
) (err error) {
	if by.empty() {
		if by, err = j.findOfferedSecret(ctx, found, p.Leader); err != nil {
			return err
		}
	}
	a, err := j.peers.tls.LoadApplicant(j.raft.ID(), j.identity.incarnation())
	if err != nil {
		return err
	}
	request, err := a.Request(j.cfg.Rand)
	if err != nil {
		return err
	}
	tag := tagCertificateRequest
	if j.duplicates.waitsIn(p.ClusterID) {
		tag = tagRequestIfVacant
	}
	grant, err := j.callEnrollment(ctx, p.Leader, by, tag, request)
	if err != nil {
		return err
	}
	c, err := a.Accept(grant)
	switch {
	case err != nil:
		return err
	case c.Name.Cluster != p.ClusterID:
		return rpc.RefusedError(fmt.Sprintf("the API address reports cluster %s, "+
			"but the issued certificate belongs to cluster %s", p.ClusterID, c.Name.Cluster))
	}
	return j.peers.tls.StoreIssued(c)
}

// callEnrollment sends one request on an enrollment connection to the leader at addr, and returns its
// response.
func (j *joiner) callEnrollment(
	ctx context.Context, addr string, by *joinSecret, tag byte, request []byte,
) ([]byte, error) {
	cfg, err := by.tlsConfig(j.peers.tls)
	if err != nil {
		return nil, err
	}
	conn, err := j.peers.port.DialTLS(addr, peertls.DialTimeout, cfg)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	conn.SetDeadline(deadline)
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if by.proto == peertls.ProtoSeal {
		if err := j.challengeMember(conn, addr); err != nil {
			return nil, err
		}
	}
	if err := rpc.WriteFrame(conn, tag, request); err != nil {
		return nil, err
	}
	return rpc.ReadOutcome(conn, addr)
}

// serveEnrollment answers a node that asks for a certificate.
func (ca *caService) serveEnrollment(conn *tls.Conn, st tls.ConnectionState) {
	defer conn.Close()
	if !ca.enrollSem.TryAcquire() {
		rpc.WriteOutcome(conn, nil, rpc.ErrBusy)
		return
	}
	defer ca.enrollSem.Release()
	conn.SetDeadline(time.Now().Add(membership.ChangeTimeout))
	ctx, cancel := context.WithTimeout(ca.tasks.Context(), membership.ChangeTimeout)
	defer cancel()
	if st.NegotiatedProtocol == peertls.ProtoSeal {
		answer, err := ca.admission.answerChallenge(ctx, conn)
		rpc.WriteOutcome(conn, answer, err)
		if err != nil {
			return
		}
	}
	tag, frame, err := rpc.ReadFrame(bufio.NewReader(io.LimitReader(conn, maxCertificateRequest)))
	var out []byte
	switch {
	case err == nil && tag == tagMembershipQuery:
		out, err = ca.answerMembershipQuery(ctx, frame)
		rpc.WriteOutcome(conn, out, err)
		return
	case err == nil && (tag == tagCertificateRequest || tag == tagRequestIfVacant):
		out, err = ca.issueCertificate(ctx, frame, st, tag == tagRequestIfVacant)
	default:
		err = rpc.RefusedError("malformed certificate request")
	}
	if err != nil {
		ca.cfg.Logger.Warn("refused a join request", "from", conn.RemoteAddr(), "error", err)
	} else {
		ca.admission.admitted.Add(1)
	}
	rpc.WriteOutcome(conn, out, err)
}

// issueCertificate returns the grant for a new node. Only the leader issues grants, because it
// knows the current members.
func (ca *caService) issueCertificate(
	ctx context.Context, der []byte, st tls.ConnectionState, onlyIfVacant bool,
) ([]byte, error) {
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
	if err := ca.members.CheckMemberGone(ctx, ra, node, onlyIfVacant); err != nil {
		return nil, err
	}
	if st.NegotiatedProtocol == peertls.ProtoToken {
		if err := ca.useJoinToken(ctx, st, pki.HashKey(key)); err != nil {
			return nil, err
		}
	}
	if st.NegotiatedProtocol == peertls.ProtoUnseal {
		if err := ca.admission.checkUnsealProof(st); err != nil {
			return nil, err
		}
	}
	if err := ca.members.ReplaceIncarnation(ctx, ra, node); err != nil {
		return nil, err
	}
	ca.cfg.Logger.Info("issuing a certificate to a joining node", "id", node.Node, "by", st.NegotiatedProtocol)
	s := ca.peers.tls.Current()
	if s.Bundle.Version < ca.agreedTrust().Version {
		return nil, rpc.ErrBusy // this node has not completed the last rotation step yet
	}
	return s.Grant(ca.cfg.Rand, node, key)
}

// useJoinToken consumes the token that the peer presented, and binds it to the hash of the node's
// key.
func (ca *caService) useJoinToken(ctx context.Context, st tls.ConnectionState, node [32]byte) error {
	key, err := pki.KeyOf(st.PeerCertificates[0])
	if err != nil {
		return rpc.RefusedError(err.Error())
	}
	c := &fsm.UseJoinToken{Hash: pki.HashKey(key), Node: node}
	now := token.InstantOf(ca.now())
	pause, _ := ca.timeInDoubt()
	var known, certain bool
	ca.replica.View(func(m *fsm.Machine) {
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
	_, err = ca.proposer.Apply(ctx, c)
	var refused *fsm.Error
	if errors.As(err, &refused) {
		return rpc.RefusedError(refused.Message)
	}
	return err
}

// MintJoinToken generates a join token and its hash. The token is valid only after a PutJoinToken
// command with that hash is applied.
func (n *Node) MintJoinToken() (text string, h fsm.JoinHash, err error) {
	s := n.peers.tls.Current()
	if s == nil {
		return "", h, localraft.NoClusterError()
	}
	t, err := pki.NewJoinToken(n.cfg.Rand, s.Bundle.Issuing().Fingerprint())
	if err != nil {
		return "", h, err
	}
	return t.Text(), t.Hash(), nil
}
