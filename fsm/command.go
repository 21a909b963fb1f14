package fsm

import (
	"fmt"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// Kind is the number of a command on the wire and on disk: never renumber or reuse one.
type Kind uint16

// Command is one change of the state. It is plain data: the proposer has generated everything that
// is random or comes from a clock.
type Command interface {
	Kind() Kind
	// apply changes the state. It runs on the machine's only writer and must be deterministic. It
	// returns a refusal as a Result and never panics for one.
	apply(m *Machine, c *applyContext) Result
}

// Caller is the token that a command is authorised by. In the same step as the effect, apply checks
// that the token is alive and that nothing relevant has changed since Epoch, and charges one use of
// a limited token. The zero Caller is the system itself (expiry, sessions, login).
type Caller struct {
	Token token.Hash `cbor:"1,keyasint,omitzero"`
	Epoch uint64     `cbor:"2,keyasint,omitempty"`
}

// Target names a token by its hash or its accessor.
type Target struct {
	Token    token.Hash     `cbor:"1,keyasint,omitzero"`
	Accessor token.Accessor `cbor:"2,keyasint,omitempty"`
}

func (c *Caller) isZero() bool { return *c == Caller{} }

// callerOf returns the caller of c, the zero Caller for the system.
func callerOf(c Command) Caller {
	if a, ok := c.(interface{ caller() Caller }); ok {
		return a.caller()
	}
	return Caller{}
}

// Result is the outcome of one command. The leader sends it to the proposing node, and the session
// keeps it until that node has acknowledged it. A Result therefore shares no memory with the state.
type Result struct {
	// Code is 0 if the command was applied. Otherwise it is a refusal, explained by Message.
	Code    Code   `cbor:"1,keyasint,omitempty"`
	Message string `cbor:"2,keyasint,omitempty"`
	// Stale reports that state which the proposer relied on has changed. Nothing was applied or
	// charged: the proposer evaluates the request again and proposes it anew.
	Stale bool `cbor:"3,keyasint,omitempty"`
	// Index is the log index of the entry. A read at this index or later sees the effect.
	Index uint64 `cbor:"4,keyasint"`
	// Caller is the record of a limited caller after the charge; nil for any other caller.
	Caller *token.Record `cbor:"5,keyasint,omitempty"`
	// Token is the created or renewed token, after the effect.
	Token *token.Record `cbor:"6,keyasint,omitempty"`
	// Granted is the TTL of a renewal. Asked and Max are set if it was capped.
	Granted time.Duration `cbor:"7,keyasint,omitempty"`
	Asked   time.Duration `cbor:"8,keyasint,omitempty"`
	Max     time.Duration `cbor:"9,keyasint,omitempty"`
	// Count is the number of tokens that a revocation or expiry named directly, without
	// descendants.
	Count uint64 `cbor:"10,keyasint,omitempty"`
	// At is the machine's time when the command was applied.
	At token.Instant `cbor:"11,keyasint"`
	// Report is the encoded outcome of RevokeByFilter; see RevocationReport.
	Report string `cbor:"12,keyasint,omitempty"`
}

// size returns the total length of the texts of the result.
func (r *Result) size() int {
	n := len(r.Message) + len(r.Report)
	if r.Caller != nil {
		n += r.Caller.Size()
	}
	if r.Token != nil {
		n += r.Token.Size()
	}
	return n
}

// Err returns the refusal in r as an *Error, or nil.
func (r *Result) Err() error {
	if r.Code == 0 {
		return nil
	}
	return &Error{Code: r.Code, Message: r.Message}
}

// refuse returns the Result of a refused command. Sessions and idempotency records store results,
// so the text is part of the state hash: rewording it needs a new ClusterVersion.
func refuse(c Code, format string, args ...any) Result {
	return Result{Code: c, Message: fmt.Sprintf(format, args...)}
}

// Code is the kind of a refusal. The numbers are on the wire and in snapshots (results of
// sessions): never renumber or reuse one.
type Code uint8

// The refusals of the whole project. apply returns Invalid, Forbidden and NotFound; the cluster
// layer returns Unavailable and OutcomeUnknown.
const (
	Invalid        Code = 1 // the request can never succeed in this form
	Forbidden      Code = 2 // caller unknown, expired, revoked or not allowed
	NotFound       Code = 3
	Unavailable    Code = 4 // certainly not applied; the client may retry
	OutcomeUnknown Code = 5 // applied or not applied
	// NoSession: the machine does not know the session of the proposal, because it was idle for
	// longer than SessionIdle or never opened. The proposal was not applied now. An earlier copy of
	// it may have been.
	NoSession Code = 6
	// Replayed: the idempotency key was used for the same request before. Nothing was applied now;
	// Deduplication.Answer returns the first answer.
	Replayed  Code = 7
	KeyReused Code = 8 // the idempotency key was used for another request
	TooMany   Code = 9 // the caller has too many idempotency keys; nothing was applied
	// Conflict: the state differs from the client's expectation. Nothing was changed.
	Conflict Code = 11
)

// Error is a refusal that is safe to show to a client. Match it with errors.As.
type Error struct {
	Code    Code
	Message string
}

// Error implements error.
func (e *Error) Error() string { return e.Message }

// Errorf returns an Error with a formatted message.
func Errorf(c Code, format string, args ...any) *Error {
	return &Error{Code: c, Message: fmt.Sprintf(format, args...)}
}

// The kinds of commands. They are on disk and on the wire: never renumber or reuse one.
const (
	KindInitialize         Kind = 1
	KindOpenSession        Kind = 2
	KindTick               Kind = 3
	KindExpireTokens       Kind = 4
	KindAnnounceMember     Kind = 5
	KindCreateToken        Kind = 10
	KindUseToken           Kind = 11
	KindRenewToken         Kind = 12
	KindRevokeToken        Kind = 13
	KindRevokeOrphan       Kind = 14
	KindRevokePrefix       Kind = 15
	KindPutPolicy          Kind = 20
	KindDeletePolicy       Kind = 21
	KindPutRole            Kind = 22
	KindDeleteRole         Kind = 23
	KindPutMount           Kind = 24
	KindEnableMount        Kind = 25
	KindTuneMount          Kind = 26
	KindDisableMount       Kind = 27
	KindMoveMount          Kind = 28
	KindPutJoinToken       Kind = 30
	KindUseJoinToken       Kind = 31
	KindPutTrust           Kind = 32
	KindPutAutopilot       Kind = 33
	KindAdmitNode          Kind = 34
	KindTransact           Kind = 50
	KindRecordLoginFailure Kind = 51
	KindUnlockUser         Kind = 52

	KindEnableAudit       Kind = 60
	KindDisableAudit      Kind = 61
	KindPutAuditHeader    Kind = 62
	KindDeleteAuditHeader Kind = 63
	KindPurgeDead         Kind = 64
	KindForRequest        Kind = 65

	KindCheckpoint        Kind = 70
	KindConfirmCheckpoint Kind = 71
	KindPutSchedule       Kind = 72
	KindDeleteSchedule    Kind = 73
	KindRecordSnapshot    Kind = 74
	KindWriteCubbyhole    Kind = 80
	KindDeleteCubbyhole   Kind = 81

	KindOnce Kind = 90

	KindAddKey         Kind = 100
	KindPutKeyRotation Kind = 101
	KindByBatch        Kind = 102
	KindBatchLogin     Kind = 103
	KindIssueBatch     Kind = 104

	KindBeginLease       Kind = 110
	KindCommitLease      Kind = 111
	KindAbandonLease     Kind = 112
	KindIssueLease       Kind = 113
	KindRenewLease       Kind = 114
	KindRevokeLease      Kind = 115
	KindRevokeForce      Kind = 116
	KindFinishRevocation Kind = 117
	KindFailRevocation   Kind = 118
	KindRetryRevocation  Kind = 119
	KindPrepare          Kind = 120
	KindEndLeases        Kind = 121

	KindWrap   Kind = 130
	KindUnwrap Kind = 131

	KindSetClusterVersion Kind = 140

	KindRevokeByFilter Kind = 150
	KindPutLock        Kind = 152
	KindDeleteLock     Kind = 153
	KindRecordUses     Kind = 154

	KindPutNotice     Kind = 156
	KindDeleteNotice  Kind = 157
	KindRecordNotices Kind = 158

	KindChargeToken Kind = 160

	KindPutSetting Kind = 165

	KindDeriveMemoryBudget Kind = 170
	KindPutMemoryBudget    Kind = 171

	KindSettleTokens Kind = 190
)

// commandTypes lists every command once, with an empty value to decode its body into.
var commandTypes = map[Kind]func() Command{
	KindInitialize:         func() Command { return new(Initialize) },
	KindOpenSession:        func() Command { return new(OpenSession) },
	KindTick:               func() Command { return new(Tick) },
	KindExpireTokens:       func() Command { return new(ExpireTokens) },
	KindAnnounceMember:     func() Command { return new(AnnounceMember) },
	KindCreateToken:        func() Command { return new(CreateToken) },
	KindUseToken:           func() Command { return new(UseToken) },
	KindRenewToken:         func() Command { return new(RenewToken) },
	KindRevokeToken:        func() Command { return new(RevokeToken) },
	KindRevokeOrphan:       func() Command { return new(RevokeOrphan) },
	KindRevokePrefix:       func() Command { return new(RevokePrefix) },
	KindPutPolicy:          func() Command { return new(PutPolicy) },
	KindDeletePolicy:       func() Command { return new(DeletePolicy) },
	KindPutRole:            func() Command { return new(PutRole) },
	KindDeleteRole:         func() Command { return new(DeleteRole) },
	KindPutMount:           func() Command { return new(PutMount) },
	KindEnableMount:        func() Command { return new(EnableMount) },
	KindTuneMount:          func() Command { return new(TuneMount) },
	KindDisableMount:       func() Command { return new(DisableMount) },
	KindMoveMount:          func() Command { return new(MoveMount) },
	KindPutJoinToken:       func() Command { return new(PutJoinToken) },
	KindUseJoinToken:       func() Command { return new(UseJoinToken) },
	KindPutTrust:           func() Command { return new(PutTrust) },
	KindPutAutopilot:       func() Command { return new(PutAutopilot) },
	KindAdmitNode:          func() Command { return new(AdmitNode) },
	KindTransact:           func() Command { return new(Transact) },
	KindRecordLoginFailure: func() Command { return new(RecordLoginFailure) },
	KindUnlockUser:         func() Command { return new(UnlockUser) },

	KindEnableAudit:       func() Command { return new(EnableAudit) },
	KindDisableAudit:      func() Command { return new(DisableAudit) },
	KindPutAuditHeader:    func() Command { return new(PutAuditHeader) },
	KindDeleteAuditHeader: func() Command { return new(DeleteAuditHeader) },
	KindPurgeDead:         func() Command { return new(PurgeDead) },
	KindForRequest:        func() Command { return new(ForRequest) },

	KindOnce:              func() Command { return new(Once) },
	KindCheckpoint:        func() Command { return new(Checkpoint) },
	KindConfirmCheckpoint: func() Command { return new(ConfirmCheckpoint) },
	KindPutSchedule:       func() Command { return new(PutSchedule) },
	KindDeleteSchedule:    func() Command { return new(DeleteSchedule) },
	KindRecordSnapshot:    func() Command { return new(RecordSnapshot) },
	KindWriteCubbyhole:    func() Command { return new(WriteCubbyhole) },
	KindDeleteCubbyhole:   func() Command { return new(DeleteCubbyhole) },
	KindAddKey:            func() Command { return new(AddKey) },
	KindPutKeyRotation:    func() Command { return new(PutKeyRotation) },
	KindByBatch:           func() Command { return new(ByBatch) },
	KindBatchLogin:        func() Command { return new(BatchLogin) },
	KindIssueBatch:        func() Command { return new(IssueBatch) },

	KindBeginLease:       func() Command { return new(BeginLease) },
	KindCommitLease:      func() Command { return new(CommitLease) },
	KindAbandonLease:     func() Command { return new(AbandonLease) },
	KindIssueLease:       func() Command { return new(IssueLease) },
	KindRenewLease:       func() Command { return new(RenewLease) },
	KindRevokeLease:      func() Command { return new(RevokeLease) },
	KindRevokeForce:      func() Command { return new(RevokeForce) },
	KindFinishRevocation: func() Command { return new(FinishRevocation) },
	KindFailRevocation:   func() Command { return new(FailRevocation) },
	KindRetryRevocation:  func() Command { return new(RetryRevocation) },
	KindPrepare:          func() Command { return new(Prepare) },
	KindEndLeases:        func() Command { return new(EndLeases) },

	KindWrap:   func() Command { return new(Wrap) },
	KindUnwrap: func() Command { return new(Unwrap) },

	KindSetClusterVersion: func() Command { return new(SetClusterVersion) },

	KindRevokeByFilter: func() Command { return new(RevokeByFilter) },
	KindPutLock:        func() Command { return new(PutLock) },
	KindDeleteLock:     func() Command { return new(DeleteLock) },
	KindRecordUses:     func() Command { return new(RecordUses) },

	KindPutNotice:     func() Command { return new(PutNotice) },
	KindDeleteNotice:  func() Command { return new(DeleteNotice) },
	KindRecordNotices: func() Command { return new(RecordNotices) },

	KindChargeToken: func() Command { return new(ChargeToken) },

	KindPutSetting: func() Command { return new(PutSetting) },

	KindDeriveMemoryBudget: func() Command { return new(DeriveMemoryBudget) },
	KindPutMemoryBudget:    func() Command { return new(PutMemoryBudget) },

	KindSettleTokens: func() Command { return new(SettleTokens) },
}
