package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// publicStatusTimeout is how long a node may take for all of its public status.
const publicStatusTimeout = 20 * time.Second

// publicRoutes are the routes that describe a node to anybody, by the name of their file.
var publicRoutes = []struct{ file, path string }{
	{"health.json", "sys/health"}, {"seal-status.json", "sys/seal-status"}, {"leader.json", "sys/leader"},
	{"cluster.json", "sys/grove/cluster"},
}

// failedNode is a node that could not gather a bundle.
type failedNode struct {
	client client.Client
	err    error
}

// publicStatus is what a node tells without a token.
type publicStatus struct {
	id      string   // of the node, or else its address
	members []string // as far as the node knows them
	files   map[string][]byte
	errors  []string
}

// writePublicBundle writes a bundle of what the nodes tell without a token. It fails if none of them answers.
func writePublicBundle(ctx context.Context, out io.Writer, nodes []failedNode) (*diagnosis.BundleIndex, error) {
	index := &diagnosis.BundleIndex{Start: time.Now().UTC(), Duration: "0s", Targets: []string{}, PublicOnly: true}
	statuses, files := make([]publicStatus, len(nodes)), map[string][]byte{}
	var calls sync.WaitGroup
	for i, n := range nodes {
		calls.Go(func() { statuses[i] = readPublicStatus(ctx, n) })
	}
	calls.Wait()
	isListed := func(id string) bool {
		return slices.ContainsFunc(index.Nodes, func(n diagnosis.BundleNode) bool { return n.ID == id })
	}
	for _, st := range statuses {
		if !isListed(st.id) { // two addresses may lead to one node
			index.AddNode(files, st.id, st.files, st.errors)
		}
	}
	if len(files) == 0 || ctx.Err() != nil {
		return nil, nodes[0].err
	}
	for _, st := range statuses {
		for _, id := range st.members {
			if !isListed(id) {
				index.AddNode(files, id, nil, []string{
					"no address has answered as this member: unless it is down or sealed, add its API address to the command",
				})
			}
		}
	}
	return index, diagnosis.WriteBundle(out, index, files)
}

func readPublicStatus(ctx context.Context, n failedNode) publicStatus {
	ctx, cancel := context.WithTimeout(ctx, publicStatusTimeout)
	defer cancel()
	anonymous := n.client.Preparatory()
	anonymous.SetToken("")
	st := publicStatus{id: hostOf(anonymous.Addr), files: map[string][]byte{}}
	for _, route := range publicRoutes {
		a, err := anonymous.Call(ctx, http.MethodGet, route.path, nil, nil)
		if a == nil && len(st.files) == 0 {
			st.errors = []string{"it does not answer: " + oneLineReason(err)}
			return st
		} else if a == nil || a.Fields == nil {
			st.errors = append(st.errors, fmt.Sprintf("%s is missing: %s", route.file, oneLineReason(err)))
			continue
		}
		st.files[route.file] = a.Body // an unhealthy node describes itself with an error status
		st.noteMembers(a.Fields)
	}
	missing := "logs, profiles, requests and the configuration"
	if text, err := readPublicMetrics(ctx, anonymous); err == nil {
		st.files["metrics.txt"] = text
	} else {
		missing = "metrics, " + missing
	}
	st.errors = append(st.errors, fmt.Sprintf("%s are missing, because %s", missing, oneLineReason(n.err)))
	return st
}

// noteMembers takes the IDs from an answer that has them.
func (st *publicStatus) noteMembers(fields map[string]any) {
	if id, _ := fields["node_id"].(string); id != "" {
		st.id = id
	}
	for _, field := range []string{"voters", "non_voters"} {
		ids, _ := fields[field].([]any)
		for _, id := range ids {
			st.members = append(st.members, fmt.Sprint(id))
		}
	}
}

// readPublicMetrics succeeds only at a listener with unauthenticated_metrics_access.
func readPublicMetrics(ctx context.Context, c *client.Client) ([]byte, error) {
	body, err := c.Download(ctx, "sys/metrics", url.Values{"format": {"prometheus"}})
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return client.ReadBody(body)
}

// hostOf returns the host and port of an address, whose other parts may hold a password.
func hostOf(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return u.Host
}

func oneLineReason(err error) string {
	text := fmt.Sprint(err)
	if refusal, answered := errors.AsType[*client.APIError](err); answered {
		text = fmt.Sprintf("the node answers %d: %s", refusal.Status, strings.Join(refusal.Messages, "; "))
	}
	return strings.Join(strings.Fields(text), " ")
}
