// Package kubeapi calls the API server of the Kubernetes cluster in which the process runs, with
// the service account of its pod. It lists pods and sets their labels. Two requests do not justify
// client-go with its many dependencies.
package kubeapi

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/textfile"
	"github.com/tokengrove/grove/internal/detach"
)

const (
	serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"
	requestTimeout    = 5 * time.Second
	maxResponseBytes  = 16 << 20
	maxPages          = 1000
	podsPerPage       = 100
)

// Client sends requests to the API server. It reads its files for each request, because Kubernetes
// replaces the token every hour.
type Client struct {
	// Address is the host and port of the API server; "" outside a pod.
	Address string
	// Dir holds the files token and ca.crt.
	Dir string

	calls *detach.Detacher // shared by the copies of a Client; may be nil
}

// InCluster returns the client that the variables and files of a pod describe.
func InCluster(getenv func(string) string) Client {
	c := Client{Dir: serviceAccountDir, calls: new(detach.Detacher)}
	if host := getenv("KUBERNETES_SERVICE_HOST"); host != "" {
		c.Address = net.JoinHostPort(host, getenv("KUBERNETES_SERVICE_PORT"))
	}
	return c
}

// Pod has the fields of a pod by which other nodes reach it.
type Pod struct {
	Status struct{ Phase, PodIP, HostIP string }
}

// ListPods returns the pods of a namespace that match both selectors. An empty selector matches all.
func (c Client) ListPods(ctx context.Context, namespace, labels, fields string) ([]Pod, error) {
	query := url.Values{"labelSelector": {labels}, "fieldSelector": {fields}, "limit": {fmt.Sprint(podsPerPage)}}
	var pods []Pod
	for range maxPages {
		var page struct {
			Metadata struct{ Continue string }
			Items    []Pod
		}
		body, err := c.call(ctx, http.MethodGet, podsPath(namespace)+"?"+query.Encode(), nil)
		if err == nil {
			err = json.Unmarshal(body, &page)
		}
		if err != nil {
			return nil, fmt.Errorf("listing the pods of the namespace %q: %w", namespace, err)
		}
		// The server may filter a page after it has cut it, so a short page is not the last one.
		if pods = append(pods, page.Items...); page.Metadata.Continue == "" {
			return pods, nil
		}
		query.Set("continue", page.Metadata.Continue)
	}
	return nil, fmt.Errorf("listing the pods of the namespace %q: the list has more than %d pages", namespace, maxPages)
}

// LabelPod sets labels of a pod, and keeps its other ones.
func (c Client) LabelPod(ctx context.Context, namespace, name string, labels map[string]string) error {
	patch, err := json.Marshal(map[string]map[string]map[string]string{"metadata": {"labels": labels}})
	if err == nil {
		_, err = c.call(ctx, http.MethodPatch, podsPath(namespace)+"/"+url.PathEscape(name), patch)
	}
	if err != nil {
		return fmt.Errorf("labelling the pod %s/%s: %w", namespace, name, err)
	}
	return nil
}

func podsPath(namespace string) string {
	return "/api/v1/namespaces/" + url.PathEscape(namespace) + "/pods"
}

// call is send with a deadline that also covers the files of the service account.
func (c Client) call(ctx context.Context, method, path string, patch []byte) ([]byte, error) {
	place := cmp.Or(c.calls, new(detach.Detacher)).At(c.Dir)
	return detach.Call(ctx, place, requestTimeout, func(ctx context.Context) ([]byte, error) {
		return c.send(ctx, method, path, patch)
	})
}

func (c Client) send(ctx context.Context, method, path string, patch []byte) ([]byte, error) {
	if c.Address == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST is not set: this process does not run in a pod")
	}
	token, err := os.ReadFile(filepath.Join(c.Dir, "token"))
	if err != nil {
		return nil, fmt.Errorf("the pod needs the token of its service account (automountServiceAccountToken): %w", err)
	}
	roots, err := textfile.ReadCertPool(filepath.Join(c.Dir, "ca.crt"))
	if err != nil {
		return nil, err
	}
	rq, err := http.NewRequestWithContext(ctx, method, "https://"+c.Address+path, bytes.NewReader(patch))
	if err != nil {
		return nil, err
	}
	rq.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	if patch != nil {
		rq.Header.Set("Content-Type", "application/merge-patch+json")
	}
	client := http.Client{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true},
	}
	r, err := client.Do(rq)
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	body, err := io.ReadAll(io.LimitReader(r.Body, maxResponseBytes+1))
	if len(body) > maxResponseBytes {
		return nil, fmt.Errorf("the answer of the API server has more than %d MiB", maxResponseBytes>>20)
	}
	if err != nil || r.StatusCode == http.StatusOK {
		return body, err
	}
	var status struct{ Message string }
	json.Unmarshal(body, &status) // the answer of a proxy has no message
	return nil, fmt.Errorf("the API server answers %s: %.500q", r.Status, status.Message)
}
