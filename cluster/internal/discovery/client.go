// Package discovery asks API addresses which cluster they belong to. It finds the leader for a join,
// settles which of several nodes may create a cluster, and notices a cluster that this node
// should belong to.
//
// Contract: the answer of an API is not authenticated. It can keep this node from founding or serving,
// but it admits nobody, and this package stores nothing.
package discovery

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/task"
)

const (
	// RetryInterval is the pause between two rounds of questions to the retry_join addresses.
	RetryInterval = 250 * time.Millisecond
	// locateTimeout bounds one request to an API address.
	locateTimeout = 5 * time.Second
)

// Config holds the dependencies of a Client.
type Config struct {
	Logger   hclog.Logger
	Tasks    *task.Group
	Raft     *localraft.Handle
	Identity *nodeid.Store
	Claim    *Claim
	HTTP     *http.Client
	// Addresses are the configured retry_join addresses. Discover, if set, returns further ones.
	Addresses []string
	Discover  func(context.Context) []string
	// ProbeTimeout is how long a member may take to answer a probe.
	ProbeTimeout time.Duration
}

// Client asks the APIs of other nodes for their cluster. It is safe for concurrent use.
type Client struct{ cfg Config }

// New returns a Client.
func New(cfg Config) *Client { return &Client{cfg: cfg} }

// Automatic reports whether the node can look for its cluster without an operator.
func (c *Client) Automatic() bool { return len(c.cfg.Addresses) > 0 || c.cfg.Discover != nil }

// Addresses returns the configured addresses and the discovered ones.
func (c *Client) Addresses(ctx context.Context) []string {
	if c.cfg.Discover == nil {
		return c.cfg.Addresses
	}
	return slices.Concat(c.cfg.Addresses, c.cfg.Discover(ctx))
}

// AskConfigured asks each configured address once, and yields the answers as they arrive.
func (c *Client) AskConfigured(ctx context.Context) iter.Seq2[string, Location] {
	return c.queryJoinAddresses(ctx, c.cfg.Addresses, c.askAddress)
}

// errAPIUnavailable is the status 503, with which a sealed node answers.
var errAPIUnavailable = errors.New("503 Service Unavailable")

// unreadableError is a response that is neither the status of a node nor a sign that the node is down.
type unreadableError struct{ error }

// Locate asks a member's API for the cluster ID and the leader's address.
func (c *Client) Locate(ctx context.Context, api string) (Location, error) {
	var p Location
	ctx, cancel := context.WithTimeout(ctx, max(locateTimeout, c.discoveryTimeout()))
	defer cancel()
	err := c.readLocation(ctx, api, "sys/grove/cluster", &p)
	// The 503 of a sealed node of 0.7.0 does not say whether the node is initialized. That takes a
	// second request, which a load balancer may send to another node.
	if errors.Is(err, errAPIUnavailable) {
		answered := p.Initialized || c.readLocation(ctx, api, "sys/init", &p) == nil
		if answered && p.Initialized {
			p.sealed = true
			err = nil
		}
	}
	if err == nil {
		return p, p.checkJoinable(api)
	}
	var network *net.OpError
	switch {
	case errors.As(err, new(*tls.CertificateVerificationError)):
		p.unreadable, p.untrusted = err, true
	case errors.As(err, &network) && network.Op == "remote error": // crypto/tls has no type for a received alert
		p.unreadable, p.untrusted = err, strings.Contains(network.Err.Error(), "certificate")
	case errors.As(err, new(unreadableError)), errors.Is(err, http.ErrSchemeMismatch):
		p.unreadable = err
	}
	return p, err
}

// healthShowsCluster reports whether sys/health at api answers as a member of a Grove cluster; a
// Vault does not count. That route may be the only one that answers, behind a proxy or on a node of
// 0.7.0 that expects X-Forwarded-For.
func (c *Client) healthShowsCluster(ctx context.Context, api string) bool {
	ctx, cancel := context.WithTimeout(ctx, c.discoveryTimeout())
	defer cancel()
	var health struct {
		Initialized bool   `json:"initialized"`
		Version     string `json:"version"`
	}
	_ = c.readLocation(ctx, api, "sys/health", &health) // the body is valid with any status
	return health.Initialized && strings.Contains(health.Version, "+grove.")
}

// readLocation decodes the response of a status route into p, whatever its status is.
func (c *Client) readLocation(ctx context.Context, api, route string, p any) error {
	url := strings.TrimRight(api, "/") + "/v1/" + route
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return fmt.Errorf("address %q: %w", api, err)
	}
	req.Close = true // a load balancer chooses a node for each connection
	client := *c.cfg.HTTP
	// Redirects are not followed: only the given address may answer.
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	err = json.NewDecoder(http.MaxBytesReader(nil, resp.Body, 1<<16)).Decode(p)
	switch {
	case resp.StatusCode == http.StatusServiceUnavailable:
		return fmt.Errorf("%s answers %w", url, errAPIUnavailable)
	case resp.StatusCode >= http.StatusInternalServerError: // as a proxy does while the node is down
		return fmt.Errorf("%s answers %s", url, resp.Status)
	case resp.StatusCode != http.StatusOK:
		return unreadableError{fmt.Errorf("%s answers %s", url, resp.Status)}
	case err != nil:
		return unreadableError{fmt.Errorf("%s: %w", url, err)}
	}
	return nil
}

// discoveryTimeout bounds queryJoinAddresses. It allows for a TLS handshake with a busy node, and is
// never shorter than the time that a member has for a probe.
func (c *Client) discoveryTimeout() time.Duration { return max(3*time.Second, c.cfg.ProbeTimeout) }

// balancerQuestions is how often searchAddress asks. A balancer that chooses at random among three
// nodes sends all these questions to one given node in one of 59,000 cases.
const balancerQuestions = 10

// askAddress asks another node once. It reports false for this node's own address.
func (c *Client) askAddress(ctx context.Context, api string) (Location, bool) {
	if c.isOwnAddress(api) {
		return Location{}, false
	}
	p, _ := c.Locate(ctx, api) // p can be valid despite an error, if the cluster has no leader
	return p, true
}

// searchAddress asks api repeatedly, until another node shows a cluster or a Claim. The address may
// be a load balancer, which also leads to this node, to empty nodes and to dead ones. If no node
// shows either, searchAddress returns the most informative answer. It then reports false if api is
// this node's own api_addr, so that failures there are ignored.
func (c *Client) searchAddress(ctx context.Context, api string) (found Location, ok bool) {
	for range balancerQuestions {
		p, _ := c.Locate(ctx, api)
		if !c.isSelf(p) && (p.Initialized || p.InitClaim != "") {
			return p, true
		}
		// A refused certificate outranks other unreadable answers, and those outrank an empty node.
		isBestNode := p.NodeID != "" && found.unreadable == nil
		isBestFailure := p.unreadable != nil && !found.untrusted
		if isBestNode || isBestFailure {
			found = p
		}
	}
	return found, !c.isOwnAddress(api)
}

func (c *Client) isOwnAddress(api string) bool {
	return strings.TrimRight(api, "/") == c.cfg.Raft.Self().APIAddr
}

// isSelf reports whether this node has given the answer p.
func (c *Client) isSelf(p Location) bool {
	own := c.cfg.Identity.ClusterID()
	if own == "" {
		return !p.Initialized && p.InitClaim == c.cfg.Claim.Current()
	}
	return p.NodeID == c.cfg.Raft.ID() && (p.ClusterID == own || p.ClusterID == "")
}

// addressQuery is askAddress or searchAddress.
type addressQuery func(ctx context.Context, api string) (p Location, ok bool)

// queryJoinAddresses queries the retry_join addresses concurrently and yields the answers as they
// arrive. An address that does not answer in time yields an empty location.
func (c *Client) queryJoinAddresses(
	ctx context.Context, addresses []string, query addressQuery,
) iter.Seq2[string, Location] {
	return func(yield func(api string, p Location) bool) {
		ctx, cancel := context.WithTimeout(ctx, c.discoveryTimeout())
		defer cancel()
		type answer struct {
			api string
			p   Location
			ok  bool
		}
		answers := make(chan answer, len(addresses))
		asked := 0
		for _, api := range addresses {
			started := c.cfg.Tasks.Go(func() {
				p, ok := query(ctx, api)
				answers <- answer{api, p, ok}
			})
			if started {
				asked++
			}
		}
		for range asked {
			if a := <-answers; a.ok && !yield(a.api, a.p) {
				return
			}
		}
	}
}
