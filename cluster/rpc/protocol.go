package rpc

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// The kinds of calls and the statuses of responses. The numbers are part of the wire format and
// must never be reused.
const (
	CallPropose   byte = 1
	CallReadIndex byte = 2
	CallJoin      byte = 3
	CallRemove    byte = 4
	CallStepDown  byte = 5
	CallInfo      byte = 6
	CallRotate    byte = 7
	CallTrust     byte = 8
	CallAuthority byte = 9
	CallTerm      byte = 11
	CallAutopilot byte = 12
	CallLeave     byte = 13
	CallUses      byte = 14
	CallPromote   byte = 17
	CallDemote    byte = 18
	CallRestore   byte = 20 // the snapshot follows the frame of the call
	CallHash      byte = 21
	CallCheck     byte = 22
	CallCheckAll  byte = 23
	// 24 is reserved.
	CallPreselect byte = 25

	CallGatherUses byte = 26
	CallRateCounts byte = 27
	CallDetails    byte = 28
	CallCapture    byte = 29

	CallCompareClocks byte = 35

	CallLeaderDied byte = 50
	CallSurvey     byte = 51
	CallTakeOver   byte = 52

	CallArchiveStatus  byte = 55
	CallFlushArchive   byte = 56
	CallPromoteStandby byte = 57
	CallVerifyArchive  byte = 58
	CallCatchUpStandby byte = 59
	CallRestoreMoment  byte = 60
	CallTryArchive     byte = 61
	CallTryAudit       byte = 62
	CallStandbyCopy    byte = 63

	CallPlugin         byte = 71
	CallDatabasePlugin byte = 72

	CallProposeTimed byte = 80
	CallSlowRequests byte = 81

	CallRotateSealKey   byte = 40
	CallStoreSealKey    byte = 41
	CallFetchSealKey    byte = 42
	CallSealStatus      byte = 43
	CallActivateSealKey byte = 44
	CallCheckSeal       byte = 70

	CallFollowUnsealKeys byte = 45
	CallSwapCeremony     byte = 46
	CallCopyCeremonies   byte = 47
	CallPendingNotice    byte = 48
	CallPendingKey       byte = 49

	statusOK        byte = 0
	statusNotLeader byte = 1 // not executed
	statusRefused   byte = 2 // not executed; the payload is the reason
	statusUnknown   byte = 3 // possibly executed
	statusBusy      byte = 4 // not executed; the caller may retry
)

const (
	// RequestTimeout bounds a request that has found a leader.
	RequestTimeout = 30 * time.Second
	// CheckTimeout bounds a consistency check of all replicas.
	CheckTimeout = 5 * time.Minute
	// databasePluginTimeout covers the start of a database plugin and its work on a request.
	databasePluginTimeout = 90 * time.Second
	// pluginTimeout is longer than any max_request_duration. It need not be tight, because the node
	// that runs the plugin ends each call at the deadline of that call.
	pluginTimeout = 24 * time.Hour
	// promotionTimeout is long enough for a standby that must still read the base snapshot of its
	// archive.
	promotionTimeout = 30 * time.Minute
)

// TimeoutOf returns the timeout for a kind of call.
func TimeoutOf(kind byte) time.Duration {
	switch kind {
	case CallCheck, CallCheckAll:
		return CheckTimeout
	case CallRestoreMoment, CallPendingKey: // the last key runs a restore
		return fsm.ReplayTimeout
	case CallVerifyArchive, CallCatchUpStandby:
		return fsm.VerifyTimeout
	case CallPlugin:
		return pluginTimeout
	case CallDatabasePlugin:
		return databasePluginTimeout
	case CallCapture:
		return diagnosis.MaxCapture + RequestTimeout
	case CallPromoteStandby:
		return promotionTimeout
	}
	return RequestTimeout
}

// ErrNotLeader means that the call had no effect because the node is not the leader.
var ErrNotLeader = errors.New("the node is not the leader")

// ErrBusy means that the call had no effect and can be retried later.
var ErrBusy = errors.New("the leader is overloaded")

// RefusedError means that the call was refused and had no effect. Its text is the reason.
type RefusedError string

// Error implements error.
func (r RefusedError) Error() string { return string(r) }

// UnknownCall returns the refusal of a node whose release lacks a kind of call. Its text is part of the wire format.
func UnknownCall(kind byte) RefusedError { return RefusedError(fmt.Sprintf("unknown call %d", kind)) }

// NotSentError means that the call never left this node.
type NotSentError struct{ Err error }

// Error implements error.
func (e NotSentError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e NotSentError) Unwrap() error { return e.Err }

// NotApplied reports whether err guarantees that the call had no effect.
func NotApplied(err error) bool {
	if errors.Is(err, ErrNotLeader) || errors.Is(err, ErrBusy) {
		return true
	}
	var refused RefusedError
	var unsent NotSentError
	return errors.As(err, &refused) || errors.As(err, &unsent)
}

// encodeOutcome converts a handler's result to a status and a payload.
func encodeOutcome(out []byte, err error) (status byte, payload []byte) {
	var refused RefusedError
	switch {
	case err == nil:
		return statusOK, out
	case errors.Is(err, ErrNotLeader):
		return statusNotLeader, nil
	case errors.Is(err, ErrBusy):
		return statusBusy, nil
	case errors.As(err, &refused):
		return statusRefused, []byte(refused)
	}
	return statusUnknown, []byte(err.Error())
}

// outcome is the inverse of encodeOutcome.
func (r reply) outcome(addr string) ([]byte, error) {
	switch r.status {
	case statusOK:
		return r.payload, nil
	case statusNotLeader:
		return nil, ErrNotLeader
	case statusBusy:
		return nil, ErrBusy
	case statusRefused:
		return nil, RefusedError(r.payload)
	}
	return nil, fmt.Errorf("calling %s: %s", addr, r.payload)
}

// reply is the response to a call.
type reply struct {
	status  byte
	payload []byte
}

// WriteOutcome writes a handler's result as one frame.
func WriteOutcome(w io.Writer, out []byte, err error) {
	status, payload := encodeOutcome(out, err)
	WriteFrame(w, status, payload)
}

// ReadOutcome is the inverse of WriteOutcome.
func ReadOutcome(r io.Reader, addr string) ([]byte, error) {
	status, payload, err := ReadFrame(bufio.NewReaderSize(r, 4096))
	if err != nil {
		return nil, fmt.Errorf("calling %s: %w", addr, err)
	}
	return reply{status, payload}.outcome(addr)
}
