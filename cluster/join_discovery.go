package cluster

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
)

// clusterLocation is what a node answers to GET /v1/sys/grove/cluster.
type clusterLocation struct {
	Initialized bool   `json:"initialized"`
	ClusterID   string `json:"cluster_id"`
	Leader      string `json:"leader_cluster_address"`
	untrusted   error  // the certificate of the address was not accepted
}

// locateCluster asks a member's API where its cluster is.
func (j *joiner) locateCluster(ctx context.Context, api string) (clusterLocation, error) {
	var p clusterLocation
	ctx, cancel := context.WithTimeout(ctx, locateTimeout)
	defer cancel()
	url := strings.TrimRight(api, "/") + "/v1/sys/grove/cluster"
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return p, fmt.Errorf("address %q: %w", api, err)
	}
	client := *j.cfg.Join.HTTP
	// an address answers for itself only
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, err := client.Do(req)
	if err != nil {
		return p, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return p, fmt.Errorf("%s answers %s", url, resp.Status)
	}
	if err := json.NewDecoder(http.MaxBytesReader(nil, resp.Body, 1<<16)).Decode(&p); err != nil {
		return p, fmt.Errorf("%s: %w", url, err)
	}
	if !p.Initialized || p.ClusterID == "" {
		return p, fmt.Errorf("%s is not initialized", api)
	}
	if p.Leader == "" {
		return p, fmt.Errorf("%s knows no leader", api)
	}
	return p, nil
}

// joinDiscoveryTimeout bounds one question to all configured API addresses.
const joinDiscoveryTimeout = time.Second

// queryJoinAddresses asks all configured addresses but this node's own at once, and yields the
// answers as they come: an empty one of those that say nothing within a moment.
func (j *joiner) queryJoinAddresses(ctx context.Context) iter.Seq2[string, clusterLocation] {
	return func(yield func(api string, p clusterLocation) bool) {
		ctx, cancel := context.WithTimeout(ctx, joinDiscoveryTimeout)
		defer cancel()
		type answer struct {
			api string
			p   clusterLocation
		}
		answers := make(chan answer, len(j.cfg.Join.Addresses))
		asked := 0
		for _, api := range j.cfg.Join.Addresses {
			if strings.TrimRight(api, "/") != j.raft.Self().APIAddr && j.tasks.Go(func() {
				// an error may come with an answer: there is no leader
				p, err := j.locateCluster(ctx, api)
				if untrusted := new(tls.CertificateVerificationError); errors.As(err, &untrusted) {
					p.untrusted = untrusted
				}
				answers <- answer{api, p}
			}) {
				asked++
			}
		}
		for range asked {
			if a := <-answers; !yield(a.api, a.p) {
				return
			}
		}
	}
}

// checkForeignCluster refuses a data directory that is of another cluster than the one which the
// configuration names: all its addresses answer, and none that it is in this one. One alone may be
// a mistake, and members that start at the same time do not answer yet: each would wait for the
// others to start.
func (j *joiner) checkForeignCluster() error {
	var other error
	unsure := false
	for api, p := range j.queryJoinAddresses(j.tasks.Context()) {
		switch p.ClusterID {
		case j.identity.current.ClusterID:
			return nil
		case "":
			unsure = true
		default:
			other = fmt.Errorf("data directory %s belongs to cluster %s, but %s is in cluster %s", j.cfg.DataDir, j.identity.current.ClusterID, api, p.ClusterID)
		}
	}
	if unsure && other != nil {
		j.cfg.Logger.Error("retry_join names a node of another cluster", "error", other)
		return nil
	}
	return other
}

// checkNoExistingCluster refuses to make a cluster beside the one that the configuration names:
// this node has lost its data, or has not joined yet. Who does not answer hinders nobody: at the
// first Init the others may be down.
func (j *joiner) checkNoExistingCluster(ctx context.Context) error {
	if j.identity.clusterID() != "" {
		return nil // found knows what to do
	}
	for api, p := range j.queryJoinAddresses(ctx) {
		if p.Initialized {
			return fsm.Errorf(fsm.Invalid, "retry_join names %s, which is in a cluster: this node is to join that. For a cluster of its own, take the address out of the configuration", api)
		}
		if p.untrusted != nil {
			return fsm.Errorf(fsm.Invalid, "retry_join names %s, and this node cannot ask it whether there is a cluster to join: %v. Name its authority with leader_ca_cert_file, or take the address out of the configuration", api, p.untrusted)
		}
	}
	return nil
}
