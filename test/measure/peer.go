package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/grovetest"
)

// measurePeer compares three nodes of Grove with three of Vault or OpenBao. Its rates are those of
// measureRequests, and Grove's write gap is that of measureFailover.
func measurePeer(ctx context.Context, l *lab) (*table, error) {
	if l.peer == "" {
		return nil, errNoBinary
	}
	workloads := []string{"lookup", "create", "login"}
	if slices.ContainsFunc(workloads, func(w string) bool { return l.requestRates[load{w, 32}] == nil }) {
		return nil, errors.New("the table has the rates of the experiment requests: name that one first")
	}
	ours := l.busyFailovers
	if len(ours.gaps) == 0 {
		return nil, errors.New("the table has the write gap of the experiment failover: name that one first")
	}
	name, err := l.peerName(ctx)
	if err != nil {
		return nil, err
	}
	peer, leaderPID, err := l.startPeer(ctx)
	if err != nil {
		return nil, err
	}
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	targets := []target{targetOf(c), peer}
	t := &table{header: []string{"", "Grove", name}, caption: fmt.Sprintf(
		"%s Grove's write gap is the median of %d kills, and the other times are single measurements.",
		l.roundsCaption(), len(ours.gaps))}
	for _, workload := range workloads {
		r := l.requestRates[load{workload, 32}]
		t.add(workload+"s a second", count(r[plainColumn].rate.median()), count(r[peerColumn].rate.median()))
		t.add("the same with an audit file", count(r[auditedColumn].rate.median()), "")
	}
	row := []string{"revoke a parent of 500 tokens"}
	for _, server := range targets {
		r, err := l.bench(ctx, server, "tree", "-children=500", "-clients=4", "-tokens=10", "-keep")
		if err != nil {
			return nil, err
		}
		row = append(row, millis(r.Tree.RevokeMillis))
	}
	t.add(row...)
	theirs, err := l.killUnderLoad(ctx, peer, peer.addresses[0], leaderPID, 25*time.Second)
	if err != nil {
		return nil, err
	}
	t.add("leader killed: write gap", millis(ours.gaps.median()), millis(theirs.Failover.LongestGap))
	t.add("leader killed: failed requests", count(ours.failed), count(theirs.Errors))
	return t, nil
}

// peerName returns the product and the version of the peer.
func (l *lab) peerName(ctx context.Context) (string, error) {
	version, err := output(exec.CommandContext(ctx, l.peer, "version"))
	name, _, _ := strings.Cut(string(version), " (")
	return strings.TrimSpace(name), err
}

// startPeer starts three nodes of the peer. The first one leads.
func (l *lab) startPeer(ctx context.Context) (t target, leaderPID int, err error) {
	t, pids, err := l.startPeerWith(ctx, grovetest.Options{})
	if err != nil {
		return t, 0, err
	}
	return t, pids[0], nil
}

// startPeerWith uses the options Hosts, Server, Link, CertificateFile and KeyFile.
func (l *lab) startPeerWith(ctx context.Context, o grovetest.Options) (t target, pids []int, err error) {
	for range 3 {
		pid, err := l.startPeerNode(ctx, &t, o)
		if err != nil {
			return t, nil, err
		}
		pids = append(pids, pid)
	}
	nodes := t.nodes()
	r, err := nodes[0].Call(ctx, "POST", "sys/init", "", map[string]int{"secret_shares": 1, "secret_threshold": 1})
	keys, _ := r.Body["keys"].([]any)
	if err != nil || len(keys) != 1 {
		return t, nil, fmt.Errorf("initializing the peer: %s (%v)", r.Raw, err)
	}
	t.token = r.Text("root_token")
	for _, n := range nodes {
		if err := grovetest.Await(ctx, "the peer is unsealed", func() bool {
			r, _ := n.Call(ctx, "POST", "sys/unseal", "", map[string]any{"key": keys[0]})
			return r.Status == 200
		}); err != nil {
			return t, nil, err
		}
	}
	return t, pids, grovetest.Await(ctx, "all nodes of the peer vote", func() bool {
		r, _ := nodes[0].Call(ctx, "GET", "sys/storage/raft/configuration", t.token, nil)
		return strings.Count(r.Raw, `"voter":true`) == len(nodes)
	})
}

// startPeerNode starts a node that joins the first node of t, adds it to t, and returns its process ID.
func (l *lab) startPeerNode(ctx context.Context, t *target, o grovetest.Options) (int, error) {
	dir, err := os.MkdirTemp(l.dir, "peer")
	if err != nil {
		return 0, err
	}
	port, err := freeport.Get(4) // each of the two listeners has a cluster port
	if err != nil {
		return 0, err
	}
	advertised, err := o.AdvertisedPort(port + 1)
	if err != nil {
		return 0, err
	}
	join := ""
	if len(t.addresses) > 0 {
		join = fmt.Sprintf("retry_join { leader_api_addr = %q }", t.addresses[0])
	}
	config := filepath.Join(dir, "server.hcl")
	host := o.Hosts.At(len(t.addresses))
	text := fmt.Appendf(nil, peerConfig, port, advertised, dir, join, host.IP, strings.Join(o.Server, "\n"))
	if o.CertificateFile != "" {
		text = fmt.Appendf(text, peerTLSListener, host.IP, port+2, o.CertificateFile, o.KeyFile)
	}
	if err := os.WriteFile(config, text, 0o600); err != nil {
		return 0, err
	}
	pid, err := l.startCommand(host.Command(l.peer, "server", "-config="+config))
	if err != nil {
		return 0, err
	}
	n := &grovetest.Node{URL: fmt.Sprintf("http://%s:%d", host.IP, port)}
	t.addresses = append(t.addresses, n.URL)
	t.tlsAddresses = append(t.tlsAddresses, fmt.Sprintf("https://%s:%d", host.IP, port+2))
	return pid, awaitAnswer(ctx, n)
}

const peerTLSListener = `
listener "tcp" {
  address       = "%s:%d"
  tls_cert_file = %q
  tls_key_file  = %q
}
`

const peerConfig = `
api_addr      = "http://%[5]s:%[1]d"
cluster_addr  = "https://%[5]s:%[2]d"
disable_mlock = true
listener "tcp" {
  address     = "%[5]s:%[1]d"
  tls_disable = true
}
storage "raft" {
  path    = %[3]q
  node_id = "n%[1]d"
  %[4]s
}
%[6]s
`
