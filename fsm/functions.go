package fsm

import (
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/adoption"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/token"
)

// NewAdoptionBar returns a command that prevents the adoption of the old server's token with that
// hash. The command ends no token of the cluster.
func NewAdoptionBar(h token.Hash) Command { return adoption.NewAdoptionBar(h) }

// OwedTokenKey returns the OwedRevocation.Key of an old server's token whose accessor is not known.
func OwedTokenKey(h token.Hash) token.Accessor { return adoption.OwedTokenKey(h) }

// EncodeBatchToken returns the bytes to seal.
func EncodeBatchToken(b *BatchToken) ([]byte, error) { return core.EncodeBatchToken(b) }

// DecodeBatchToken is the inverse of EncodeBatchToken.
func DecodeBatchToken(body []byte) (*BatchToken, error) { return core.DecodeBatchToken(body) }

// NewByBatch wraps c as a command that the batch token b sends. The Caller of c must have an epoch
// and no token.
func NewByBatch(b *BatchToken, c Command) (*ByBatch, error) { return core.NewByBatch(b, c) }

// HeaderVersion returns the cluster version in the body of a HeaderRow.
func HeaderVersion(body []byte) (version uint32, err error) { return core.HeaderVersion(body) }

// AppendResults appends the CBOR form of rs to dst.
func AppendResults(dst []byte, rs []Result) ([]byte, error) { return core.AppendResults(dst, rs) }

// DecodeResults is the inverse of AppendResults.
func DecodeResults(b []byte) ([]Result, error) { return core.DecodeResults(b) }

// DecodeTokenRow decodes the body of a row of kind RowToken into row, whose texts share the memory of body.
func DecodeTokenRow(body string, row *forest.TokenRow) error { return core.DecodeTokenRow(body, row) }

// RevokesOtherTokens reports whether c may revoke tokens other than its caller.
func RevokesOtherTokens(c Command) bool { return core.RevokesOtherTokens(c) }

// NewForRequest wraps c with the ID of the request that sends it.
func NewForRequest(request string, c Command) (*ForRequest, error) {
	return core.NewForRequest(request, c)
}

// Errorf returns an Error with a formatted message.
func Errorf(c Code, format string, args ...any) *Error { return core.Errorf(c, format, args...) }

// PreselectionOf returns the request that prepares the filter of c, or of the command that c wraps.
// It returns "" if there is no filter to prepare.
func PreselectionOf(c Command) PreselectionRequest { return core.PreselectionOf(c) }

// NewOnce wraps c with the idempotency key k. c must have a caller.
func NewOnce(k idempotency.Key, request idempotency.Digest, memo []byte, c Command) (*Once, error) {
	return core.NewOnce(k, request, memo, c)
}

// LeaseID returns the ID of the lease of a token that was issued at path.
func LeaseID(path string, h token.Hash) string { return core.LeaseID(path, h) }

// ParseLeaseID is the inverse of LeaseID.
func ParseLeaseID(id string) (path string, h token.Hash, ok bool) { return core.ParseLeaseID(id) }

// AppendEntry appends the binary form of e to dst.
func AppendEntry(dst []byte, e Entry) []byte { return core.AppendEntry(dst, e) }

// AppendGroup appends the binary form of g to dst.
func AppendGroup(dst []byte, g Group) []byte { return core.AppendGroup(dst, g) }

// DecodeEntry is the inverse of AppendEntry.
func DecodeEntry(b []byte) (Entry, error) { return core.DecodeEntry(b) }

// EntryTime returns the time stamp of an entry without decoding its groups.
func EntryTime(b []byte) token.Instant { return core.EntryTime(b) }

// DecodeGroup reads one group and returns the remaining bytes.
func DecodeGroup(b []byte) (Group, []byte, error) { return core.DecodeGroup(b) }

// FormatBytes returns a size in MiB with at most one decimal.
func FormatBytes(n int64) string { return core.FormatBytes(n) }

// SummarizeChanges joins the summaries of some changes.
func SummarizeChanges(changes []RestoreChange) string { return core.SummarizeChanges(changes) }

// Switches returns the names of all switches.
func Switches() []Switch { return core.Switches() }

// CostOf returns the units that the token budget of the caller must have left to pay for c.
func CostOf(c Command) uint64 { return core.CostOf(c) }

// RefuseSpending returns the refusal by a budget that has less than cost units left.
func RefuseSpending(b *budget.Budget, cost uint64, now token.Date) Result {
	return core.RefuseSpending(b, cost, now)
}

// LockNames returns the names of the locks, nil if there are none.
func LockNames(locks []Lock) (names []string) { return core.LockNames(locks) }

// DetachedFilter returns the filter that selects the tokens that an entity has detached, and that its
// offboarding therefore spares.
func DetachedFilter(id identity.ID) string { return entity.DetachedFilter(id) }

// OwnerFilter returns the filter that selects the tokens of an entity.
func OwnerFilter(id identity.ID) string { return entity.OwnerFilter(id) }

// ExpectVersion returns the CheckAndSet that only that version satisfies.
func ExpectVersion(version uint64) CheckAndSet { return kvstore.ExpectVersion(version) }

// RowsOfTable returns the secrets of a table for RecoverSecrets and RecoverMount.
func RowsOfTable(t kv.Table) (rows []SecretRow) { return kvstore.RowsOfTable(t) }

// SerialText returns the bytes of a serial number in the form "3f:0a:91".
func SerialText(serial string) string { return leases.SerialText(serial) }

// CountUnrevocableLeases returns how many leases of the present state, now, could no longer be
// revoked if the snapshot replaced that state.
func CountUnrevocableLeases(snapshot, now *Machine) (n int) {
	return leases.CountUnrevocableLeases(snapshot.core, now.core)
}

// MFALockoutError returns the refusal of a passcode during a lockout.
func MFALockoutError(l mfa.Lockout, now token.Instant) error { return loginmfa.MFALockoutError(l, now) }

// DefaultAutopilot returns the settings that apply until PutAutopilot changes them.
func DefaultAutopilot() Autopilot { return members.DefaultAutopilot() }

// VersionSteps returns the commands that put versions back into the secret at p. s is that secret
// with its complete history.
func VersionSteps(caller Caller, p SecretPath, s kv.Secret, versions []kv.Version) []Command {
	return recovery.VersionSteps(caller, p, s, versions)
}

// RecoveredSize returns the size that content with these bytes and rows counts for in a command of a
// recovery. Each row adds a fixed amount, because it causes work regardless of its length.
func RecoveredSize(bytes, rows int) int { return recovery.RecoveredSize(bytes, rows) }

// EncodeCommand returns the kind and the CBOR body of c.
func EncodeCommand(c Command) (Kind, []byte, error) { return registry.EncodeCommand(c) }

// DecodeCommand is the inverse of EncodeCommand.
func DecodeCommand(k Kind, body []byte) (Command, error) { return registry.DecodeCommand(k, body) }

// RowNames returns the display name of each kind of snapshot rows.
func RowNames() map[RowKind]string { return registry.RowNames() }

// OriginMismatch returns the reason why the snapshot does not come from the cluster whose present
// state is now. It returns "" if the snapshot does come from that cluster.
func OriginMismatch(snapshot, now *Machine) string {
	return restore.OriginMismatch(snapshot.core, now.core)
}

// EntryHasRequest reports whether a log entry has a command of the request with that ID.
func EntryHasRequest(entry []byte, id string) bool { return restore.EntryHasRequest(entry, id) }

// ParseChangeName is the inverse of ChangeName.String.
func ParseChangeName(text string) (n ChangeName, ok bool) { return restore.ParseChangeName(text) }

// S3SecretContext returns the associated data of the secret of a schedule.
func S3SecretContext(schedule string) []byte { return site.S3SecretContext(schedule) }

// MayMatchBatchTokens is false for a filter that only service tokens can match.
func MayMatchBatchTokens(f *filter.Filter, calendar token.Calendar, now token.Instant) bool {
	return core.MayMatchBatchTokens(f, calendar, now)
}
