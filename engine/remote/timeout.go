package remote

import (
	"context"
	"time"
)

// Timeout limits one step of a call to another system. A request's deadline bounds everything else, so an engine has
// only the constants below and the timeouts that its user has configured. Zero sets no limit.
type Timeout time.Duration

const (
	// Connect is the default for connecting to a server and logging in there, with TLS.
	Connect = Timeout(10 * time.Second)
	// NextServer replaces Connect while another server is left to try.
	NextServer = Timeout(5 * time.Second)
	// Background is the deadline of a call that belongs to no request.
	Background = Timeout(20 * time.Second)
	// Aside is for a question whose answer the caller can do without.
	Aside = Timeout(3 * time.Second)
	// Replica lets a replica that hangs leave time for the others.
	Replica = Timeout(2 * time.Second)
	// AllReplicas is for a step at each of them.
	AllReplicas = Timeout(5 * time.Second)
	// OCSP is the silence after which a responder has failed, which may admit a certificate.
	OCSP = Timeout(10 * time.Second)
	// Rotation ends a request that changes a password, before another node takes it for interrupted.
	Rotation = Timeout(40 * time.Second)
	// PodFile is for reading a file that Kubernetes mounts.
	PodFile = Timeout(5 * time.Second)
)

// Configured returns a timeout that a user has set.
func Configured(d time.Duration) Timeout { return Timeout(d) }

// Duration returns t in the form that libraries accept.
func (t Timeout) Duration() time.Duration { return time.Duration(t) }

// Start returns a context that ends after t.
func (t Timeout) Start(ctx context.Context) (context.Context, context.CancelFunc) {
	return t.Since(ctx, time.Now())
}

// Since is Start for a step that has begun earlier.
func (t Timeout) Since(ctx context.Context, begin time.Time) (context.Context, context.CancelFunc) {
	if t <= 0 {
		return context.WithCancel(ctx)
	}
	return context.WithDeadline(ctx, begin.Add(t.Duration()))
}
