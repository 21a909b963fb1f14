package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"

	"github.com/tokengrove/grove/test/grovetest"
)

// measureTracing compares a cluster that traces one request in a hundred with one that traces none.
func measureTracing(ctx context.Context, l *lab) (*table, error) {
	var exports atomic.Int64
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		exports.Add(1)
	}))
	defer collector.Close()
	var targets []target
	for _, env := range [][]string{nil, {
		"OTEL_EXPORTER_OTLP_ENDPOINT=" + collector.URL, "OTEL_TRACES_SAMPLER=traceidratio", "OTEL_TRACES_SAMPLER_ARG=0.01",
	}} {
		c, err := l.startClusterWith(ctx, l.grove, 3, grovetest.Options{Env: env})
		if err != nil {
			return nil, err
		}
		targets = append(targets, targetOf(c))
	}
	t, err := l.compareRates(ctx, targets, "tracing off", "1 % sampled")
	return t, errors.Join(err, grovetest.Await(ctx, "the collector gets spans", func() bool { return exports.Load() > 0 }))
}
