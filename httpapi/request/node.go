package request

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/internal/slowlog"
)

// Keys encrypts data with the cluster's keyring. Errors that a client may see are *fsm.Error.
type Keys interface {
	// Seal encrypts plain with context as associated data.
	Seal(plain, context []byte) ([]byte, error)
	// Open decrypts data that this cluster has sealed with the same context.
	Open(sealed, context []byte) ([]byte, error)
	// Mint generates the encrypted data key for the next key term.
	Mint() (keyring.Key, error)
	// Check returns an error if this node cannot decrypt one of the data keys.
	Check() error
}

// Archive is the archive of the cluster.
type Archive interface {
	// CheckServing returns an error if this node must not serve clients.
	CheckServing(ctx context.Context) error
	// AdmitRequest is CheckServing for a request that needs a leader.
	AdmitRequest(ctx context.Context) error
	// FlushArchive returns when the archive has all acknowledged writes.
	FlushArchive(ctx context.Context) error
	// VerifyArchive is FlushArchive, but also reads all objects again that a restore of those writes needs.
	VerifyArchive(ctx context.Context) error
	// CatchUpStandby returns when a standby has read the archive to its end, and has revoked the
	// root tokens that are dead in the archive. It fails if root, the hash of a token or zero, is
	// locked in the archive.
	CatchUpStandby(ctx context.Context, root token.Hash) error
	// NoteUnloggedToken makes the archive cover a new batch token or JWT soon. It does not wait.
	NoteUnloggedToken()
}

// Node holds the dependencies and caches that all requests on this node share. NewCluster makes
// one. Its methods answer questions about a token, and those questions about the cluster on which
// every scope depends.
type Node struct {
	Keys  Keys          // nil if the node has no keyring
	Audit *audit.Broker // nil disables auditing
	Log   hclog.Logger
	Now   func() time.Time
	Rand  io.Reader
	// DefaultTTL and MaxTTL apply to mounts that do not set their own.
	DefaultTTL, MaxTTL time.Duration
	Engines            Engines
	Adopter            Adopter
	Archive            Archive // nil if the node cannot write one
	RateLimits         RateLimits
	CanonicalPaths     []CanonicalPath
	StoreHasClock      bool              // see SteadyNow
	MemoryLimit        int64             // the memory of the node
	WaitMemory         *limit.BodyMemory // accounts for the requests that wait for another system
	BodyMemory         *limit.BodyMemory // accounts for large bodies and large responses
	TeamRates          limit.TeamRates
	LintRoutes         func() []acl.Route // the routes outside of mounts
	KeyCounts          KeyCounts
	SlowRequests       *slowlog.Log
	// MaskTokens replaces the tokens in a text that is stored in clear.
	MaskTokens func(rq *Context, text string) string
	// CheckOwnJWT reports whether this cluster has signed the JWT of a login. It then also returns a refusal
	// if an introspection would call the JWT inactive.
	CheckOwnJWT func(rq *Context, l *engine.Login) (own bool, err error)

	// Undos counts the undos of this node.
	Undos UndoCounts

	store   *replica
	history History // nil if the node cannot read archives

	acls           aclCache
	ownWrites      ownWrites
	memoryRefusals atomic.Uint64
	limitRefusals  atomic.Uint64
	gateRefusals   gateRefusals
	bindingReports bindingReports
	mfaCounts      mfaCounts
	keyPrefixes    atomic.Pointer[keyPrefixes]
	cachedHasher   atomic.Pointer[tokencrypto.Hasher]
	emergencyRoot  atomic.Pointer[token.Hash] // see NoteEmergencyRoot

	tokenBudgetRefusals tokenBudgetRefusals
	namespaceRefusals   namespaceRefusals
}

// SteadyNow returns the time for rate limits. Unlike cluster time, it does not go back when a
// standby is promoted. If the store has no clock of its own, it returns Node.Now.
func (n *Node) SteadyNow() time.Time {
	if n.StoreHasClock {
		return time.Now()
	}
	return n.Now()
}

// LocalInstant returns the cluster time as this node knows it.
func (n *Node) LocalInstant() token.Instant { return token.InstantOf(n.Now()) }

// SupportsVersion reports whether all servers of the cluster support a cluster version.
func (n *Node) SupportsVersion(version uint32) (ok bool) {
	n.root().View(func(v fsm.ScopeView) { ok = v.ClusterVersion() >= version })
	return ok
}

// InRehearsal reports whether the last restore of the local replica has begun a rehearsal.
func (n *Node) InRehearsal() (ok bool) {
	n.root().View(func(v fsm.ScopeView) { ok = v.InRehearsal() })
	return ok
}

// IsCopy reports whether the state of the local replica comes from another cluster that may still run.
func (n *Node) IsCopy() (ok bool) {
	n.root().View(func(v fsm.ScopeView) { ok = v.IsCopy() })
	return ok
}

// ClusterIdentity returns the identity that the local replica has now.
func (n *Node) ClusterIdentity() (id fsm.ClusterIdentity) {
	n.root().View(func(v fsm.ScopeView) { id = v.ClusterIdentity() })
	return id
}

// Archives reports whether the cluster has an archive. A revocation must then reach the log even if its
// token is dead, because a restore to an earlier moment may bring that token back.
func (n *Node) Archives() (ok bool) {
	n.cluster().View(func(v fsm.ClusterView) { ok = v.Maintenance().Archive().Enabled() })
	return ok
}

// CheckServing returns an error unless the cluster is known to be the primary. The tokens of any
// other cluster are out of date.
func (n *Node) CheckServing(ctx context.Context) error {
	if n.Archive == nil {
		return nil
	}
	return apierror.AsUnavailable(n.Archive.CheckServing(ctx))
}

// IsPrimary reports whether the local replica shows a cluster that serves clients.
func (n *Node) IsPrimary() (ok bool) {
	n.cluster().View(func(v fsm.ClusterView) { ok = v.Maintenance().Archive().Role == fsm.RolePrimary })
	return ok
}

// IsSiteRoot is fsm.ClusterView.IsSiteRoot on the local replica.
func (n *Node) IsSiteRoot(t *token.Record) (ok bool) {
	n.cluster().View(func(v fsm.ClusterView) { ok = v.IsSiteRoot(t) })
	return ok
}

// AuditTable returns the audit configuration of the local replica.
func (n *Node) AuditTable() (t *table.Table) {
	n.root().View(func(v fsm.ScopeView) { t = v.Audit() })
	return t
}

// SyncAudit makes the broker load the current audit table, unless it already uses seen.
func (n *Node) SyncAudit(seen *table.Table) {
	if n.Audit.Table() != seen {
		n.Audit.Sync(n.AuditTable)
	}
}

// tokenHasher returns the hasher for a salt. The salt is constant once the cluster is initialized,
// so one cached hasher is enough.
func (n *Node) tokenHasher(s token.Salt) *tokencrypto.Hasher {
	h := n.cachedHasher.Load()
	if h == nil || h.Salt != s {
		h = &tokencrypto.Hasher{Salt: s}
		n.cachedHasher.Store(h)
	}
	return h
}

// randomRequestID generates a request ID. The ID is not secret, so an error of the random source
// does not fail the request.
func (n *Node) randomRequestID() string {
	var b [16]byte
	if _, err := io.ReadFull(n.Rand, b[:]); err != nil {
		n.Log.Error("failed to generate a request ID", "error", err)
	}
	return tokencrypto.FormatUUID(b)
}
