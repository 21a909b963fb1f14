package cluster

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
)

// clusterLocation is the response to GET /v1/sys/grove/cluster. A member that has had no leader since
// its start may not know its ClusterID yet.
type clusterLocation struct {
	Initialized bool            `json:"initialized"`
	ClusterID   string          `json:"cluster_id"`
	Leader      string          `json:"leader_cluster_address"`
	NodeID      string          `json:"node_id"`
	Address     string          `json:"cluster_address"` // of the node that answers; earlier releases omit it
	Cause       fsm.HealthCause `json:"unhealthy_cause"`
	InitClaim   string          `json:"init_claim"`
	sealed      bool            // the node has data, but serves only its seal status
	unreadable  error           // set if something answers, but not with the status of a node
	untrusted   bool            // the reason is that one side has refused the other's TLS certificate
}

// isMember reports whether the node that answers acts as the member id of its cluster.
func (p clusterLocation) isMember(id string) bool {
	return p.ClusterID != "" && p.NodeID == id && p.Cause != fsm.CauseRemoved && p.Cause != fsm.CauseDuplicate
}

// errAPIUnavailable is the status 503, with which a sealed node answers.
var errAPIUnavailable = errors.New("503 Service Unavailable")

// unreadableError is a response that is neither the status of a node nor a sign that the node is down.
type unreadableError struct{ error }

// locateCluster asks a member's API for the cluster ID and the leader's address.
func (j *joiner) locateCluster(ctx context.Context, api string) (clusterLocation, error) {
	var p clusterLocation
	ctx, cancel := context.WithTimeout(ctx, max(locateTimeout, j.discoveryTimeout()))
	defer cancel()
	err := j.readLocation(ctx, api, "sys/grove/cluster", &p)
	// A sealed node of 0.7.0 needs a second question, which a load balancer may send to another node.
	if errors.Is(err, errAPIUnavailable) &&
		(p.Initialized || j.readLocation(ctx, api, "sys/init", &p) == nil && p.Initialized) {
		p.sealed, err = true, nil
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

// healthShowsCluster reports whether sys/health at api is that of a member. A proxy may pass only that
// route, and so does a node of 0.7.0 that expects X-Forwarded-For. A Vault does not count.
func (j *joiner) healthShowsCluster(ctx context.Context, api string) bool {
	ctx, cancel := context.WithTimeout(ctx, j.discoveryTimeout())
	defer cancel()
	var health struct {
		Initialized bool   `json:"initialized"`
		Version     string `json:"version"`
	}
	_ = j.readLocation(ctx, api, "sys/health", &health) // the body is valid with any status
	return health.Initialized && strings.Contains(health.Version, "+grove.")
}

// readLocation decodes the response of a status route into p, whatever its status is.
func (j *joiner) readLocation(ctx context.Context, api, route string, p any) error {
	url := strings.TrimRight(api, "/") + "/v1/" + route
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return fmt.Errorf("address %q: %w", api, err)
	}
	req.Close = true // a load balancer chooses a node for each connection
	client := *j.cfg.Join.HTTP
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

// checkJoinable returns an error unless the node at api reported a cluster with a leader.
func (p clusterLocation) checkJoinable(api string) error {
	switch {
	case !p.Initialized && p.InitClaim != "":
		return fmt.Errorf("%s is creating a cluster", api)
	case !p.Initialized:
		return fmt.Errorf("%s is not initialized", api)
	case p.sealed:
		return fmt.Errorf("%s has the data of a cluster, but is sealed: unseal it", api)
	case p.Leader == "" || p.ClusterID == "":
		return fmt.Errorf("%s has the data of a cluster, but knows no leader: start its other voters, "+
			"or recover the quorum there if they are lost", api)
	case p.Cause == fsm.CauseSecondCluster:
		return fmt.Errorf("%s is in a second cluster that init has created beside an older one", api)
	}
	return nil
}

// discoveryTimeout bounds queryJoinAddresses. It allows for a TLS handshake with a busy node, and is
// never shorter than the time that a member has for a probe.
func (j *joiner) discoveryTimeout() time.Duration { return max(3*time.Second, j.cfg.Tune.ProbeTimeout) }

// balancerQuestions is how often searchAddress asks. A balancer that chooses at random among three
// nodes picks the same given one that often in one of 59,000 cases.
const balancerQuestions = 10

// askAddress asks another node once. It reports false for this node's own address.
func (j *joiner) askAddress(ctx context.Context, api string) (clusterLocation, bool) {
	if j.isOwnAddress(api) {
		return clusterLocation{}, false
	}
	p, _ := j.locateCluster(ctx, api) // p can be valid despite an error, if the cluster has no leader
	return p, true
}

// searchAddress allows for a load balancer at api, which may also lead to this node, to empty nodes and
// to dead ones. It asks until another node shows a cluster or a claim. This node's own api_addr may be
// such a balancer too, but its failures count for nothing.
func (j *joiner) searchAddress(ctx context.Context, api string) (found clusterLocation, ok bool) {
	for range balancerQuestions {
		p, _ := j.locateCluster(ctx, api)
		if !j.isSelf(p) && (p.Initialized || p.InitClaim != "") {
			return p, true
		}
		if p.NodeID != "" && found.unreadable == nil || p.unreadable != nil && !found.untrusted {
			found = p
		}
	}
	return found, !j.isOwnAddress(api)
}

func (j *joiner) isOwnAddress(api string) bool {
	return strings.TrimRight(api, "/") == j.raft.Self().APIAddr
}

// isSelf reports whether this node has given the answer p.
func (j *joiner) isSelf(p clusterLocation) bool {
	own := j.identity.clusterID()
	if own == "" {
		return !p.Initialized && p.InitClaim == j.claim.current()
	}
	return p.NodeID == j.raft.ID() && (p.ClusterID == own || p.ClusterID == "")
}

// addressQuery is askAddress or searchAddress.
type addressQuery func(ctx context.Context, api string) (p clusterLocation, ok bool)

// queryJoinAddresses queries the retry_join addresses concurrently and yields the answers as they
// arrive. An address that does not answer in time yields an empty location.
func (j *joiner) queryJoinAddresses(
	ctx context.Context, addresses []string, query addressQuery,
) iter.Seq2[string, clusterLocation] {
	return func(yield func(api string, p clusterLocation) bool) {
		ctx, cancel := context.WithTimeout(ctx, j.discoveryTimeout())
		defer cancel()
		type answer struct {
			api string
			p   clusterLocation
			ok  bool
		}
		answers := make(chan answer, len(addresses))
		asked := 0
		for _, api := range addresses {
			if j.tasks.Go(func() {
				p, ok := query(ctx, api)
				answers <- answer{api, p, ok}
			}) {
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
