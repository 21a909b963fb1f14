// Package tracing sends the phases of requests to an OpenTelemetry collector.
//
// Contract: nothing runs unless the environment names an OTLP endpoint. No request waits for the collector: spans
// that find the queue full are dropped. The node that receives a request draws lots for it, because the samplers
// of the SDK obey the flag or the trace ID that a client sends. The provider is not registered globally, so
// libraries that would trace their URLs stay silent.
package tracing

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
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
	tuned, warnings := readTuning(cfg.Getenv)
	for _, warning := range warnings {
		cfg.Logger.Warn("tracing ignores a mistake in a variable", "error", warning)
	}
	// The SDK reads the variables too. Its complaints repeat those above, and quote values that may be secrets.
	otel.SetLogger(logr.Discard())
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(error) {}))
	defer logLostSpans(cfg.Logger)
	ctx := context.Background()
	node, err := resource.New(ctx, resource.WithTelemetrySDK(), resource.WithAttributes(
		attribute.String("service.name", "grove"), attribute.String("service.version", cfg.Version),
		attribute.String("service.instance.id", cfg.Node),
	), resource.WithFromEnv())
	if err != nil && !errors.Is(err, resource.ErrPartialResource) {
		return nil, fmt.Errorf("reading OTEL_RESOURCE_ATTRIBUTES: %w", err)
	}
	exporter, err := newExporter(ctx, s, tuned)
	if err != nil {
		return nil, fmt.Errorf("creating the OTLP exporter: %w", err)
	}
	// Samples has decided before a span is started.
	provider := sdk.NewTracerProvider(sdk.WithBatcher(exporter, tuned.batchOptions()...), sdk.WithResource(node),
		sdk.WithRawSpanLimits(tuned.spanLimits()), sdk.WithSampler(sdk.AlwaysSample()))
	cfg.Logger.Info("tracing requests", "endpoint", s.endpoint, "grpc", s.grpc, "ratio", s.ratio,
		"turn_off_with", "OTEL_SDK_DISABLED=true")
	lacksSampler := trimValue(cfg.Getenv(samplerVariable)) == ""
	if lacksSampler {
		cfg.Logger.Warn("the environment names an OpenTelemetry collector but no sampler, so every request is traced: " +
			"set OTEL_SDK_DISABLED=true to trace none, or set " + samplerVariable)
	}
	return &Tracer{provider, provider.Tracer("github.com/tokengrove/grove"), s.ratio, lacksSampler}, nil
}

func newExporter(ctx context.Context, s *settings, t tuning) (sdk.SpanExporter, error) {
	if s.grpc {
		options := []otlptracegrpc.Option{otlptracegrpc.WithEndpointURL(s.endpoint), otlptracegrpc.WithTimeout(t.timeout)}
		if t.gzip {
			options = append(options, otlptracegrpc.WithCompressor("gzip"))
		}
		return otlptracegrpc.New(ctx, options...)
	}
	options := []otlptracehttp.Option{otlptracehttp.WithEndpointURL(s.endpoint), otlptracehttp.WithTimeout(t.timeout)}
	if t.gzip {
		options = append(options, otlptracehttp.WithCompression(otlptracehttp.GzipCompression))
	}
	return otlptracehttp.New(ctx, options...)
}

// logLostSpans replaces the global handler with which the SDK would write to standard error.
func logLostSpans(log hclog.Logger) {
	once := &rate.Sometimes{Interval: time.Minute}
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
		once.Do(func() {
			log.Warn("spans are lost: check the OpenTelemetry collector, and that OTEL_EXPORTER_OTLP_PROTOCOL "+
				"fits its port, usually grpc for 4317 and http/protobuf for 4318", "error", err)
		})
	}))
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
