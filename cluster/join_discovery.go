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

// clusterLocation is the response to GET /v1/sys/grove/cluster.
type clusterLocation struct {
	Initialized bool   `json:"initialized"`
	ClusterID   string `json:"cluster_id"`
	Leader      string `json:"leader_cluster_address"`
	untrusted   error  // set if the API's TLS certificate failed verification
}

// locateCluster asks a member's API for the cluster ID and the leader's address.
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
	// Redirects are not followed: only the given address may answer.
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
	return p, p.checkJoinable(api)
}

// checkJoinable returns an error unless the node at api reported a cluster with a leader.
func (p clusterLocation) checkJoinable(api string) error {
	if !p.Initialized || p.ClusterID == "" {
		return fmt.Errorf("%s is not initialized", api)
	}
	if p.Leader == "" {
		return fmt.Errorf("%s knows no leader", api)
	}
	return nil
}

// joinDiscoveryTimeout bounds queryJoinAddresses.
const joinDiscoveryTimeout = time.Second

// queryJoinAddresses queries the other nodes' retry_join addresses concurrently and yields the
// answers as they arrive. An address that does not answer in time yields an empty location.
func (j *joiner) queryJoinAddresses(ctx context.Context, addresses []string) iter.Seq2[string, clusterLocation] {
	return func(yield func(api string, p clusterLocation) bool) {
		ctx, cancel := context.WithTimeout(ctx, joinDiscoveryTimeout)
		defer cancel()
		type answer struct {
			api string
			p   clusterLocation
		}
		answers := make(chan answer, len(addresses))
		asked := 0
		for _, api := range addresses {
			if strings.TrimRight(api, "/") != j.raft.Self().APIAddr && j.tasks.Go(func() {
				// p can be valid despite an error, if the cluster has no leader.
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

// checkForeignCluster refuses the data directory if all retry_join addresses report a different
// cluster. If some do not answer, it only logs an error: a single address may be a mistake, and
// members that start together cannot answer each other yet.
func (j *joiner) checkForeignCluster() error {
	var other error
	unsure := false
	// Discovered addresses are left out, so that a member starts without the provider.
	for api, p := range j.queryJoinAddresses(j.tasks.Context(), j.cfg.Join.Addresses) {
		switch p.ClusterID {
		case j.identity.current.ClusterID:
			return nil
		case "":
			unsure = true
		default:
			other = fmt.Errorf("data directory %s belongs to cluster %s, but %s is in cluster %s",
				j.cfg.DataDir, j.identity.current.ClusterID, api, p.ClusterID)
		}
	}
	if unsure && other != nil {
		j.cfg.Logger.Error("retry_join names a node of another cluster", "error", other)
		return nil
	}
	return other
}

// checkNoExistingCluster refuses to create a cluster if a retry_join address is already in one.
// This node has then lost its data or has not joined yet. Addresses that do not answer are ignored:
// at the first init the other nodes may not be running.
func (j *joiner) checkNoExistingCluster(ctx context.Context) error {
	if j.identity.clusterID() != "" {
		return nil // bootstrap resumes or refuses
	}
	for api, p := range j.queryJoinAddresses(ctx, j.cfg.Join.currentAddresses(ctx)) {
		if p.Initialized {
			return fsm.Errorf(fsm.Invalid, "retry_join names %s, which is in a cluster: this node should join it. "+
				"To create a separate cluster, remove the address from the configuration", api)
		}
		if p.untrusted != nil {
			return fsm.Errorf(fsm.Invalid,
				"retry_join names %s, and this node cannot ask it whether there is a cluster to join: %v. "+
					"Set its CA with leader_ca_cert_file, or remove the address from the configuration",
				api, p.untrusted)
		}
	}
	return nil
}
