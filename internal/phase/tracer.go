package phase

import "time"

// Tracer turns phases into the spans of a tracing system. Its methods never wait.
type Tracer interface {
	// Samples decides whether the next request is traced. It sees nothing of the request, so that no client
	// can influence it.
	Samples() bool
	// StartRequest starts the span of a request. traceParent is the client's header, and may be invalid.
	StartRequest(traceParent string, start time.Time) RequestSpan
	// Continue starts a span below one of another node, which has decided to trace its request.
	Continue(traceParent string, kind Kind, start time.Time) Span
}

// Span is the span of a phase.
type Span interface {
	// Child starts a span below this one.
	Child(kind Kind, start time.Time) Span
	// TraceParent identifies the span for Tracer.Continue.
	TraceParent() string
	// End ends the span. subject may be "".
	End(at time.Time, subject string)
}

// RequestSpan is the span of a whole request.
type RequestSpan interface {
	Span
	// TraceID returns the ID under which the tracing system shows the request.
	TraceID() string
	// Describe names the span. It precedes End.
	Describe(r *Report)
}
