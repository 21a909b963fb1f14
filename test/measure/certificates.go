package main

import (
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/tokengrove/grove/test/grovetest"
)

// pkiMount has a root with a P-256 key, and the roles bench and tied.
const pkiMount = "pki"

// measureCertificates compares the rates of issuing on an empty cluster, on a full one and on the peer.
// It then revokes a tree with tied certificates on the full cluster.
func measureCertificates(ctx context.Context, l *lab) (*table, error) {
	full, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	targets, err := l.issuingTargets(ctx, full)
	if err != nil {
		return nil, err
	}
	size, err := fillCertificates(ctx, full, l.size)
	if err != nil {
		return nil, err
	}
	if err := l.awaitRest(ctx, full); err != nil {
		return nil, err
	}
	r, err := l.alternate(ctx, load{"issue", 32}, targets, "-pki-mount="+pkiMount)
	if err != nil {
		return nil, err
	}
	t := &table{header: []string{"3 nodes, 32 clients", "measured", "ratio"}}
	many, none := r[0].rate, r[1].rate
	t.add("certificates per second, starting with none", medianWithRange(none), "")
	t.add("the same with "+count(l.size)+" stored", medianWithRange(many), ratio(many, none)+" of the first row")
	if l.peer != "" {
		t.add("the peer, starting with none", medianWithRange(r[2].rate), "Grove: "+ratio(none, r[2].rate)+" times")
	}
	tied := l.size / 20
	answered, listed, err := revokeTiedTree(ctx, full, tied)
	if err != nil {
		return nil, err
	}
	t.add("revoke a tree with "+count(tied)+" tied certificates", millis(answered), "")
	t.add("until a client has the CRL with all of them", millis(listed), "")
	t.add(fmt.Sprintf("heap for one certificate of %d bytes", size.encoded), count(size.heap)+" B", "")
	t.caption = l.roundsCaption() + " The other rows are single measurements."
	return t, nil
}

// issuingTargets returns c, a new cluster and, if there is one, the peer, each with pkiMount.
func (l *lab) issuingTargets(ctx context.Context, c *grovetest.Cluster) ([]target, error) {
	other, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	targets := []target{targetOf(c), targetOf(other)}
	if l.peer != "" {
		peer, _, err := l.startPeer(ctx)
		if err != nil {
			return nil, err
		}
		peer.unprofiled, targets = true, append(targets, peer)
	}
	for _, t := range targets {
		if err := l.mountPKI(ctx, t); err != nil {
			return nil, err
		}
	}
	return targets, nil
}

// mountPKI sets up pkiMount.
func (l *lab) mountPKI(ctx context.Context, t target) error {
	role := []string{"allow_any_name=true", "key_type=ec", "key_bits=256", "ttl=24h"}
	for _, args := range [][]string{
		{"secrets", "enable", "-path=" + pkiMount, "pki"},
		{"write", path.Join(pkiMount, "root/generate/internal"), "common_name=bench", "key_type=ec", "ttl=240h"},
		slices.Concat([]string{"write", pkiMount + "/roles/bench"}, role),
		slices.Concat([]string{"write", pkiMount + "/roles/tied", "revoke_with_token=true"}, role),
	} {
		if _, err := output(l.client(ctx, t, args...)); err != nil {
			return err
		}
	}
	return nil
}

// post sends a request that must succeed.
func post(ctx context.Context, n *grovetest.Node, token, path string, body map[string]string) (grovetest.Response, error) {
	r, err := n.Call(ctx, http.MethodPost, path, token, body)
	if err == nil && r.Status >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %d %s", path, r.Status, strings.TrimSpace(r.Raw))
	}
	return r, err
}
