// Package tracing sends the phases of requests to an OpenTelemetry collector.
//
// Contract: nothing runs unless the environment names an OTLP endpoint. No request waits for the collector: spans
// that find the queue full are dropped. The node that receives a request draws lots for it, because the samplers
// of the SDK obey the flag or the trace ID that a client sends. The provider is not registered globally, so
// libraries that would trace their URLs stay silent.
package tracing

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/go-logr/logr"
	"github.com/hashicorp/go-hclog"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"golang.org/x/time/rate"
)

// closeTimeout is how long a collector that does not answer may delay a shutdown.
const closeTimeout = 2 * time.Second

// Config configures Start. All fields are required.
type Config struct {
	Getenv        func(name string) string
	Logger        hclog.Logger
	Node, Version string
}

// Tracer implements phase.Tracer.
type Tracer struct {
	provider     *sdk.TracerProvider
	spans        trace.Tracer
	ratio        float64
	lacksSampler bool
}

// Start returns nil if tracing is off. It does not wait for the collector.
func Start(cfg Config) (*Tracer, error) {
	s, err := readSettings(cfg.Getenv)
	if s == nil || err != nil {
		return nil, err
	}
	redirectErrors(cfg.Logger)
	ctx := context.Background()
	node, err := resource.New(ctx, resource.WithTelemetrySDK(), resource.WithAttributes(
		attribute.String("service.name", "grove"), attribute.String("service.version", cfg.Version),
		attribute.String("service.instance.id", cfg.Node),
	), resource.WithFromEnv())
	if err != nil {
		return nil, fmt.Errorf("reading OTEL_RESOURCE_ATTRIBUTES: %w", err)
	}
	var exporter sdk.SpanExporter
	if s.grpc {
		exporter, err = otlptracegrpc.New(ctx, otlptracegrpc.WithEndpointURL(s.endpoint))
	} else {
		exporter, err = otlptracehttp.New(ctx, otlptracehttp.WithEndpointURL(s.endpoint))
	}
	if err != nil {
		return nil, fmt.Errorf("creating the OTLP exporter: %w", err)
	}
	// Samples has decided before a span is started.
	provider := sdk.NewTracerProvider(sdk.WithBatcher(exporter), sdk.WithResource(node), sdk.WithSampler(sdk.AlwaysSample()))
	cfg.Logger.Info("tracing requests", "endpoint", s.endpoint, "grpc", s.grpc, "ratio", s.ratio)
	lacksSampler := strings.TrimSpace(cfg.Getenv(samplerVariable)) == ""
	return &Tracer{provider, provider.Tracer("github.com/tokengrove/grove"), s.ratio, lacksSampler}, nil
}

// redirectErrors replaces the two global handlers with which the SDK would write to standard error.
func redirectErrors(log hclog.Logger) {
	once := &rate.Sometimes{Interval: time.Minute}
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
		once.Do(func() {
			log.Warn("spans are lost: check the OpenTelemetry collector, and that OTEL_EXPORTER_OTLP_PROTOCOL "+
				"fits its port, usually grpc for 4317 and http/protobuf for 4318", "error", err)
		})
	}))
	// Its own messages quote the variables, which may be secrets. readSettings has checked them.
	otel.SetLogger(logr.Discard())
}

// Samples implements phase.Tracer.
func (t *Tracer) Samples() bool { return rand.Float64() < t.ratio }

// LacksSampler reports whether every request is traced because no sampler is set.
func (t *Tracer) LacksSampler() bool { return t.lacksSampler }

// Close sends the remaining spans. t may be nil.
func (t *Tracer) Close() {
	if t == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if err := t.provider.Shutdown(ctx); err != nil {
		otel.Handle(err)
	}
}
