package tracing

import (
	"context"
	"net/http"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/tokengrove/grove/internal/phase"
)

const traceParentKey = "traceparent"

// span implements phase.RequestSpan.
type span struct {
	spans trace.Tracer
	ctx   context.Context // has only the SDK's span
}

// StartRequest implements phase.Tracer.
func (t *Tracer) StartRequest(traceParent string, start time.Time) phase.RequestSpan {
	return t.remote(traceParent).start("request", trace.SpanKindServer, start)
}

// Continue implements phase.Tracer.
func (t *Tracer) Continue(traceParent string, kind phase.Kind, start time.Time) phase.Span {
	return t.remote(traceParent).start(kind.String(), trace.SpanKindInternal, start)
}

// remote stands for the span of another process, or for none if traceParent is invalid. It takes no tracestate
// and no baggage, which are texts of the client.
func (t *Tracer) remote(traceParent string) span {
	carrier := propagation.MapCarrier{traceParentKey: traceParent}
	return span{t.spans, propagation.TraceContext{}.Extract(context.Background(), carrier)}
}

func (s span) start(name string, kind trace.SpanKind, at time.Time) span {
	ctx, _ := s.spans.Start(s.ctx, name, trace.WithSpanKind(kind), trace.WithTimestamp(at))
	return span{s.spans, ctx}
}

func (s span) Child(kind phase.Kind, start time.Time) phase.Span {
	if kind == phase.Outside {
		return s.start(kind.String(), trace.SpanKindClient, start)
	}
	return s.start(kind.String(), trace.SpanKindInternal, start)
}

func (s span) TraceParent() string {
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(s.ctx, carrier)
	return carrier[traceParentKey]
}

func (s span) TraceID() string { return trace.SpanContextFromContext(s.ctx).TraceID().String() }

// Describe follows the semantic conventions for HTTP servers, but omits the path and the client's address.
func (s span) Describe(r *phase.Report) {
	own, route := trace.SpanFromContext(s.ctx), "/v1/"+r.Route
	own.SetName(r.Method + " " + route)
	own.SetAttributes(
		attribute.String("http.request.method", r.Method), attribute.String("http.route", route),
		attribute.Int("http.response.status_code", r.Status), attribute.String("grove.request_id", r.ID),
	)
	if r.Namespace != "" {
		own.SetAttributes(attribute.String("grove.namespace", r.Namespace))
	}
	if r.Status >= http.StatusInternalServerError {
		own.SetStatus(codes.Error, "") // the text of an error may quote the request
	}
}

func (s span) End(at time.Time, subject string) {
	own := trace.SpanFromContext(s.ctx)
	if subject != "" {
		own.SetAttributes(attribute.String("grove.subject", subject))
	}
	own.End(trace.WithTimestamp(at))
}
