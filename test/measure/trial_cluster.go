package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/grovetest"
)

// product is the server that a trial runs.
type product string

const (
	groveProduct product = "grove"
	etcdProduct  product = "etcd"
	peerProduct  product = "peer"
)

func (l *lab) binaryOf(p product) string {
	return map[product]string{groveProduct: l.grove, etcdProduct: l.etcd, peerProduct: l.peer}[p]
}

// trialCluster is three nodes of any product, each on its own host.
type trialCluster struct {
	target
	product    product
	hosts      grovetest.Hosts
	pids       []int
	auditPipes []*os.File // only for the fault that blocks one
}

func startTrialCluster(ctx context.Context, t trial) (c *trialCluster, err error) {
	c = &trialCluster{product: t.Product}
	if c.hosts, err = makeHosts(); err != nil {
		return nil, err
	}
	if t.Fault == auditFault {
		if err := c.drainAuditPipes(); err != nil {
			return nil, err
		}
	}
	switch t.Product {
	case groveProduct:
		err = c.startGrove(ctx, &lab{dir: t.Dir, grove: t.Binary})
	case peerProduct:
		err = c.startPeer(ctx, &lab{dir: t.Dir, peer: t.Binary})
	case etcdProduct:
		err = c.startEtcd(&lab{dir: t.Dir, etcd: t.Binary}, grovetest.Options{})
	}
	if err != nil {
		return c, err
	}
	return c, c.awaitService(ctx)
}

// awaitService waits until every node takes a write and a read.
func (c *trialCluster) awaitService(ctx context.Context) (err error) {
	for node := 0; err == nil && node < len(c.hosts); node++ {
		err = grovetest.Await(ctx, c.addresses[node]+" serves", func() bool {
			return c.send(ctx, node, writeRequest) == nil && c.send(ctx, node, readRequest) == nil
		})
	}
	return err
}

func (c *trialCluster) drainAuditPipes() error {
	for node := range c.hosts {
		pipe, err := os.OpenFile(auditPipeOf(node), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		c.auditPipes = append(c.auditPipes, pipe)
		go io.Copy(io.Discard, pipe) // ends with the fault or with the process
	}
	return nil
}

func (c *trialCluster) startGrove(ctx context.Context, l *lab) error {
	started, err := l.startClusterWith(ctx, l.grove, len(c.hosts),
		grovetest.Options{Hosts: c.hosts, Server: []string{fmt.Sprintf("audit_directory = %q", auditFolder)}})
	if err != nil {
		return err
	}
	c.target = targetOf(started)
	for _, n := range started.Nodes {
		c.pids = append(c.pids, n.PID())
	}
	if c.auditPipes == nil {
		return nil
	}
	return c.call(ctx, 0, "/v1/sys/audit/file", fmt.Sprintf(`{"type":"file","options":{"file_path":%q}}`, auditPath), nil)
}

func (c *trialCluster) startPeer(ctx context.Context, l *lab) (err error) {
	o := grovetest.Options{Hosts: c.hosts}
	if c.auditPipes != nil {
		o.Server = []string{fmt.Sprintf(`audit "file" "file" { options { file_path = %q } }`, auditPath)}
	}
	c.target, c.pids, err = l.startPeerWith(ctx, o)
	return err
}

// startEtcd uses the option Link.
func (c *trialCluster) startEtcd(l *lab, o grovetest.Options) error {
	url := func(node, port int) string { return fmt.Sprintf("http://%s:%d", c.hosts[node].IP, port) }
	var members []string
	ports, advertised := make([]int, len(c.hosts)), make([]int, len(c.hosts))
	for i := range c.hosts {
		var err error
		if ports[i], err = freeport.Get(3); err != nil {
			return err
		}
		if advertised[i], err = o.AdvertisedPort(ports[i] + 1); err != nil {
			return err
		}
		members = append(members, fmt.Sprintf("etcd%d=%s", i, url(i, advertised[i])))
	}
	for i, h := range c.hosts {
		name, api := fmt.Sprint("etcd", i), url(i, ports[i])
		pid, err := l.startCommand(h.Command(l.etcd, "--name="+name, "--data-dir="+filepath.Join(l.dir, name),
			"--listen-client-urls="+api, "--advertise-client-urls="+api, "--listen-peer-urls="+url(i, ports[i]+1),
			"--initial-advertise-peer-urls="+url(i, advertised[i]), "--initial-cluster="+strings.Join(members, ",")))
		if err != nil {
			return err
		}
		c.addresses, c.pids = append(c.addresses, api), append(c.pids, pid)
	}
	return nil
}

// The requests of a trial, for Vault's API.
const (
	createPath, createBody = "auth/token/create", `{"ttl":"10m","policies":["default"]}`
	lookupPath             = "auth/token/lookup-self"
)

// send makes one request at one node, and never repeats it.
func (c *trialCluster) send(ctx context.Context, node int, kind requestKind) error {
	switch {
	case c.product == etcdProduct && kind == writeRequest: // keys and values are in Base64
		return c.call(ctx, node, "/v3/kv/put", fmt.Sprintf(`{"key":%[1]q,"value":%[1]q}`, rand.Text()[:24]), nil)
	case c.product == etcdProduct:
		return c.call(ctx, node, "/v3/kv/range", `{"key":"a2V5"}`, nil)
	case kind == writeRequest:
		return c.call(ctx, node, "/v1/"+createPath, createBody, nil)
	}
	return c.call(ctx, node, "/v1/"+lookupPath, "", nil)
}

// call sends a POST, or a GET if the body is empty. It decodes the answer unless into is nil.
func (c *trialCluster) call(ctx context.Context, node int, path, body string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	method := http.MethodPost
	if body == "" {
		method = http.MethodGet
	}
	rq, err := http.NewRequestWithContext(ctx, method, c.addresses[node]+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	rq.Header.Set("X-Vault-Token", c.token)
	rs, err := grovetest.Client.Do(rq)
	if err != nil {
		return err
	}
	defer rs.Body.Close()
	text, err := io.ReadAll(rs.Body)
	if err != nil || rs.StatusCode/100 != 2 {
		return cmp.Or(err, fmt.Errorf("status %d: %.200s", rs.StatusCode, text))
	}
	if into == nil {
		return nil
	}
	return json.Unmarshal(text, into)
}

// awaitLeader returns a node that claims to lead.
func (c *trialCluster) awaitLeader(ctx context.Context) (node int, err error) {
	err = grovetest.Await(ctx, "a node leads", func() bool {
		node = (node + 1) % len(c.hosts)
		return c.leads(ctx, node)
	})
	return node, err
}

func (c *trialCluster) leads(ctx context.Context, node int) bool {
	var r grovetest.Response
	if c.product == etcdProduct {
		return c.call(ctx, node, "/v3/maintenance/status", "{}", &r.Body) == nil &&
			r.Text("leader") == r.Text("header", "member_id")
	}
	return c.call(ctx, node, "/v1/sys/leader", "", &r.Body) == nil && r.Body["is_self"] == true
}
