package enroll

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"golang.org/x/time/rate"

	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
)

const (
	// maxOffer limits an offer, because its sender is not authenticated.
	maxOffer = 64 << 10
	// OfferInterval is the least time between two offers that retry_join fetches from one cluster.
	OfferInterval = 2 * time.Second
	// sealCallBurst is the number of offers that a node opens at once. After that it opens one in
	// each OfferInterval, so that strangers cannot make it flood its key service.
	sealCallBurst = 3
)

// ClientConfig holds the dependencies of a Client.
type ClientConfig struct {
	Raft     *localraft.Handle
	Peers    *peernet.Network
	Identity *nodeid.Store
	Seal     *seal.Keeper
	Rand     io.Reader
	// JoinToken is the token in the node's configuration, or "".
	JoinToken string
}

// Client requests a certificate for this node, and sends its membership queries. It is safe for
// concurrent use.
type Client struct {
	cfg       ClientConfig
	sealCalls *rate.Limiter
}

// NewClient returns a Client.
func NewClient(cfg ClientConfig) *Client {
	return &Client{cfg: cfg, sealCalls: rate.NewLimiter(rate.Every(OfferInterval), sealCallBurst)}
}

// FindSecret selects the given join token, else the cluster key, else the configured token. The
// result is empty if the node has to answer an offer instead.
func (c *Client) FindSecret(token string) (*Secret, error) {
	if c.cfg.Seal.WantsUnsealKeys() {
		return new(Secret), nil // only unseal keys can encrypt the credentials that it will get
	}
	if token == "" && !c.cfg.Peers.TLS.HasClusterKey() {
		token = c.cfg.JoinToken
	}
	if token == "" {
		return &Secret{clusterKey: c.cfg.Peers.TLS.HasClusterKey()}, nil
	}
	t, err := pki.ParseJoinToken(token)
	return &Secret{token: &t}, err
}

// FetchOffer reads the offer of the leader at addr.
func (c *Client) FetchOffer(addr string) (offer Offer, err error) {
	conn, err := c.cfg.Peers.Port.DialTLS(addr, peertls.DialTimeout, peertls.OfferConfig())
	if err != nil {
		return offer, fmt.Errorf(
			"asking how to be admitted, which releases before 0.4.0 do only by a cluster key or a join token: %w", err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(peertls.DialTimeout))
	out, err := rpc.ReadOutcome(io.LimitReader(conn, maxOffer), addr)
	if err == nil {
		err = json.Unmarshal(out, &offer)
	}
	if err == nil {
		err = offer.validate()
	}
	if err != nil {
		// The error is not wrapped: the sender is not authenticated, so its refusal is not final.
		return Offer{}, fmt.Errorf("the offer of %s: %v", addr, err)
	}
	return offer, nil
}

// AnswerOffer returns the secret with which this node's seal answers an offer. If there is none, the
// error says what the node needs instead.
func (c *Client) AnswerOffer(ctx context.Context, offer Offer) (*Secret, error) {
	switch {
	case offer.Seal != nil && offer.Seal.Type == c.cfg.Seal.Type():
		if err := c.sealCalls.Wait(ctx); err != nil {
			return nil, err
		}
		secret, err := c.cfg.Seal.Open(ctx, offerPurpose, offer.Seal)
		if err != nil {
			return nil, fmt.Errorf("the seal of this node does not have the key of the leader's seal: %w", err)
		}
		return proofSecret(peertls.ProtoSeal, secret), nil
	case offer.Threshold > 0:
		return nil, fsm.ErrAwaitsUnsealKeys
	case c.cfg.Seal.WantsUnsealKeys():
		return nil, errNoUnsealKeys
	}
	return nil, errNoJoinSecret
}

// RequestCertificate obtains credentials from the leader of a cluster, and stores them. If onlyIfVacant
// returns true, the request cannot replace a member with this node's ID.
func (c *Client) RequestCertificate(
	ctx context.Context, leader, cluster string, by *Secret, onlyIfVacant func() bool,
) error {
	a, err := c.cfg.Peers.TLS.LoadApplicant(c.cfg.Raft.ID(), c.cfg.Identity.Incarnation())
	if err != nil {
		return err
	}
	request, err := a.Request(c.cfg.Rand)
	if err != nil {
		return err
	}
	tag := tagCertificateRequest
	if onlyIfVacant() {
		tag = tagRequestIfVacant
	}
	grant, err := c.callEnrollment(ctx, leader, by, tag, request)
	if err != nil {
		return err
	}
	issued, err := a.Accept(grant)
	switch {
	case err != nil:
		return err
	case issued.Name.Cluster != cluster:
		return rpc.RefusedError(fmt.Sprintf("the API address reports cluster %s, "+
			"but the issued certificate belongs to cluster %s", cluster, issued.Name.Cluster))
	}
	return c.cfg.Peers.TLS.StoreIssued(issued)
}

// callEnrollment sends one request on an enrollment connection to the leader at addr, and returns its
// response.
func (c *Client) callEnrollment(
	ctx context.Context, addr string, by *Secret, tag byte, request []byte,
) ([]byte, error) {
	cfg, err := by.tlsConfig(c.cfg.Peers.TLS)
	if err != nil {
		return nil, err
	}
	conn, err := c.cfg.Peers.Port.DialTLS(addr, peertls.DialTimeout, cfg)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	conn.SetDeadline(deadline)
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if by.proto == peertls.ProtoSeal {
		if err := c.challengeMember(conn, addr); err != nil {
			return nil, err
		}
	}
	if err := rpc.WriteFrame(conn, tag, request); err != nil {
		return nil, err
	}
	return rpc.ReadOutcome(conn, addr)
}
