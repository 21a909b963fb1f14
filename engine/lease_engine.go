package engine

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// LeaseEngine issues resources in external systems and revokes each one when its lease or the
// owning token ends. One value serves all mounts of its type and is safe for concurrent use.
//
// A handler issues a lease by returning Response.Secret, and must create the resource only in
// Secret.Make. Grove replicates the input for Revoke before Make runs, so the resource is revoked
// even if the node crashes.
type LeaseEngine interface {
	// Paths returns the engine's paths. It is called once, and the result must not vary. A Login path
	// may check a credential other than a token, but must not return a Login.
	Paths() []Path
	// Revoke deletes the resource of a lease. It runs on the leader, outside any client request,
	// until ctx ends. rq provides Sealer, Rand, Now and the mount's current storage, even if the
	// mount has been disabled. Its writes are committed before the lease is removed.
	//
	// Revoke must be idempotent and treat a missing resource as success. It is retried until it
	// returns nil, may run on two nodes at once, and is also called when Make created only part of
	// the resource or nothing. Operators see its errors, which must not contain secrets.
	Revoke(ctx context.Context, rq *Request, l *Lease) error
	// Renew returns the lease's TTLs under the current role and mount settings. An error refuses
	// the renewal.
	Renew(ctx context.Context, rq *Request, l *Lease) (*Renewal, error)
}

// RetryLater is returned by Revoke when the external service is unavailable, or asks for a delay before a retry.
// As after Unreachable, Grove never gives up such a revocation.
type RetryLater struct {
	Err  error
	Wait time.Duration // minimum delay, capped by the maximum backoff
}

// Error implements error.
func (e *RetryLater) Error() string { return e.Err.Error() }

// Unwrap returns the cause of the failure.
func (e *RetryLater) Unwrap() error { return e.Err }

// Targeted is implemented by lease engines that use several external services in one mount.
type Targeted interface {
	// Target names the service that Revoke calls for a lease, or returns "" if it is unknown. An
	// unresponsive service does not delay revocations at other services.
	Target(l *Lease) string
}

// Pooled is implemented by lease engines whose services have a setting for the number of connections.
type Pooled interface {
	// Connections returns how many concurrent calls of Revoke the service of a lease takes, or 0 for the
	// default of eight. rq is as for Revoke. Connections must not call the service.
	Connections(rq *Request, l *Lease) int
}

// Movable is implemented by lease engines whose resources can move to another address. If that happens during a
// call of Revoke, the call has missed the new address, so its success does not count and Revoke is called again.
type Movable interface {
	// Addresses returns a text that changes when Revoke must call other addresses for a lease. rq is as for
	// Revoke. Addresses must not call the service.
	Addresses(rq *Request, l *Lease) string
}

// Secret describes a lease to issue and its external resource.
type Secret struct {
	// TTL and MaxTTL are the requested TTLs. The mount's TTLs supply the defaults and the limit.
	TTL, MaxTTL time.Duration
	// Name, if set, is the last segment of the lease's ID, which follows the path of the request. It
	// must be random. An engine sets it to know the ID in advance; see Request.LeaseAlive.
	Name string
	// NotRenewable forbids renewal of the lease.
	NotRenewable bool
	// Internal identifies the resource to Revoke and Renew. It is encoded as JSON of at most
	// MaxInternal bytes, encrypted, and never shown. It is stored before Make runs, so the engine
	// must choose the resource's name in advance.
	Internal any
	// Resource, if set, orders revocations. Leases of a mount with the same Resource are revoked
	// one at a time, in the order in which they ended. Each waits until the previous revocation has
	// succeeded or been given up.
	Resource string
	// Make creates the resource after the intent is replicated. It runs at most once. until is the
	// lease's expiry time. If Make fails, the client gets the error and the resource is revoked.
	// Make is nil if the resource already exists.
	Make func(ctx context.Context, until time.Time) error
	// Amend is set by Grove, for a Make that learns the resource's name only from the other system. Make changes
	// Internal and Response.Data, and then calls Amend to store them. If Amend fails, or is nil because a server
	// runs an earlier release, Make must remove the resource itself.
	Amend func(ctx context.Context) error
}

// MaxInternal bounds Secret.Internal, as JSON.
const MaxInternal = 64 << 10

// Lease is an engine's view of a lease that it revokes or renews.
type Lease struct {
	// ID, such as "database/creds/reader/…", is never reused and can serve as an idempotency key.
	ID              string
	Path            string // of the issuing request, relative to the mount at that time
	Issued, Expires token.Instant
	Renewed         token.Instant // 0 before the first renewal
	TTL             time.Duration // as it was issued
	// Increment is the TTL that a renewal requests, or 0 for the default.
	Increment time.Duration
	// Attempt counts calls of Revoke for this lease, from 1.
	Attempt int
	// Inherited marks a lease of a restored copy's original that no request has revoked.
	Inherited bool
	// Internal is Secret.Internal as JSON; see Load.
	Internal []byte
	// Notices are added by a Revoke that has ended all access, but leaves something to an operator.
	// The leader logs them, so they must not contain secrets.
	Notices []string
}

// Load decodes Secret.Internal into v.
func (l *Lease) Load(v any) error {
	if err := json.Unmarshal(l.Internal, v); err != nil {
		return fmt.Errorf("decoding the data of lease %s: %w", l.ID, err)
	}
	return nil
}

// Renewal holds the TTLs of a renewed lease. Zero values select the mount's settings. A lease never
// outlives the MaxTTL that it was issued with.
type Renewal struct {
	TTL, MaxTTL time.Duration
	// Make, if set, extends the external resource before the lease is renewed.
	Make func(ctx context.Context, until time.Time) error
	// Last forbids further renewals.
	Last bool
	// Data, a JSON object or empty, and Warnings go to the client.
	Data     json.RawMessage
	Warnings []string
}

// LeaseContext returns the Sealer context that binds encrypted data to its lease.
func LeaseContext(id string) []byte { return []byte("lease " + namespace.NameOf(id)) }

// OpenLease decrypts a stored lease and returns the engine's view of it.
func OpenLease(row *lease.Lease, mountPath string, s Sealer) (*Lease, error) {
	l := &Lease{
		ID: namespace.NameOf(row.ID), Path: strings.TrimPrefix(row.Path(), mountPath), Issued: row.Issued,
		Expires: row.Expires, Renewed: row.Renewed, TTL: row.TTL,
		Attempt: int(row.Revocation.Attempts) + 1, Inherited: row.Inherited,
	}
	if len(row.Data) == 0 {
		return l, nil
	}
	if s == nil {
		return nil, Unreachable("this node has no key yet to decrypt lease %s", row.ID)
	}
	var err error
	if l.Internal, err = s.Open(row.Data, LeaseContext(row.ID)); err != nil {
		return nil, fmt.Errorf("decrypting the data of lease %s: %w", row.ID, err)
	}
	return l, nil
}
