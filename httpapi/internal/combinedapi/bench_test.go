package combinedapi_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/client"
)

// BenchmarkPart measures the CPU time and the allocations of one call among 256 concurrent ones, in the client
// and in the node together. The store is in memory, and applies each command to two machines.
func BenchmarkPart(b *testing.B) {
	check := func(c *client.Client, key string) error {
		allowed, err := c.Allowed(context.Background(), key, "read", "app/shop/orders/7")
		if err == nil && !allowed {
			err = errors.New("a valid key was refused")
		}
		return err
	}
	require := func(c *client.Client, key string) error {
		w, r := httptest.NewRecorder(), &http.Request{Header: http.Header{"X-Vault-Token": {key}}}
		c.Require("read", "app/shop/orders/7", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).ServeHTTP(w, r)
		if w.Code != http.StatusOK {
			return errors.New(w.Body.String())
		}
		return nil
	}
	create := func(c *client.Client, _ string) error {
		_, err := c.Write(context.Background(), "auth/token/create", json.RawMessage(`{"policies":["default"],"ttl":"1h"}`), "")
		return err
	}
	for _, bc := range []struct {
		name    string
		audited bool
		terms   obj // of the key
		call    func(c *client.Client, key string) error
	}{
		{"check", false, nil, check}, {"require", false, nil, require}, {"audited-check", true, nil, check},
		{"budget", false, obj{"budget_requests": 1_000_000_000}, check}, {"create", false, nil, create},
	} {
		b.Run(bc.name, func(b *testing.B) {
			s, c := startForBenchmark(b, bc.audited)
			key := s.TokenWithPolicy(`path "app/shop/orders/*" { capabilities = ["read"] }`, bc.terms)
			b.SetParallelism(max(1, 256/runtime.GOMAXPROCS(0)))
			b.ReportAllocs()
			b.ResetTimer()
			before := cpuTime(b)
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					if err := bc.call(c, key); err != nil {
						b.Error(err)
						return
					}
				}
			})
			b.ReportMetric(float64(cpuTime(b)-before)/float64(b.N), "cpu-ns/op")
		})
	}
}

func startForBenchmark(b *testing.B, audited bool) (*apitest.Server, *client.Client) {
	trail := audit.New(audit.Config{})
	b.Cleanup(trail.Close)
	s := apitest.NewServer(new(testing.T), func(c *httpapi.Config) { c.Audit = trail })
	s.RaiseClusterVersion()
	if audited {
		s.Put(root, "sys/audit/f", obj{"type": "file", "options": obj{"file_path": filepath.Join(b.TempDir(), "log")}}).Want(204)
	}
	node := httptest.NewServer(s.Handler)
	b.Cleanup(node.Close)
	c, err := client.New(client.Config{Addresses: []string{node.URL}, Token: root, Combine: true})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(c.Close)
	return s, c
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
