package plugin

import (
	"errors"
	"fmt"

	"github.com/tokengrove/grove/fsm"
)

// Reason is why a plugin gave no answer.
type Reason string

// The reasons of an Error.
const (
	NoDirectory Reason = "no_directory" // plugin_directory is unset or unusable
	Missing     Reason = "missing"      // the file is absent, or may not be run
	Altered     Reason = "altered"      // the file has another hash than its registration
	StartFailed Reason = "start_failed"
	Crashed     Reason = "crashed"
	Frozen      Reason = "frozen"
	Busy        Reason = "busy"
	TimedOut    Reason = "timed_out" // the context of the call has ended
	Closed      Reason = "closed"
	Protocol    Reason = "protocol" // the answer is malformed or too large
)

var reasonTexts = map[Reason]string{
	NoDirectory: "cannot run on this node", Missing: "is missing on this node", Altered: "was altered on this node",
	StartFailed: "failed to start", Crashed: "crashed", Frozen: "is frozen", Busy: "is busy",
	TimedOut: "did not answer in time", Closed: "was stopped", Protocol: "broke the protocol",
}

// Error reports that a plugin gave no answer. Its text is safe to show to a client.
type Error struct {
	Plugin string
	Reason Reason
	// Dispatched is false if the call certainly did not reach the plugin. Otherwise its outcome is unknown.
	Dispatched bool
	Detail     string
	atStart    bool
}

// Error implements error.
func (e *Error) Error() string {
	if e.Plugin == "" {
		return e.Detail
	}
	text := fmt.Sprintf("plugin %s %s", e.Plugin, reasonTexts[e.Reason])
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	if e.Dispatched {
		text += "; the outcome of the request is unknown"
	}
	return text
}

// Unwrap returns the same text with the code of a 503.
func (e *Error) Unwrap() error { return fsm.Errorf(fsm.Unavailable, "%s", e.Error()) }

// NotDispatched reports whether err proves that a call did not reach the plugin.
func NotDispatched(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && !e.Dispatched
}

// FailedToStart reports whether err is that of a process that never became ready.
func FailedToStart(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.atStart
}

func (b Binary) errorf(reason Reason, format string, args ...any) *Error {
	return &Error{Plugin: b.label(), Reason: reason, Detail: fmt.Sprintf(format, args...)}
}

// dispatched returns a copy of e for a call that the plugin may have received.
func (e *Error) dispatched() *Error {
	c := *e
	c.Dispatched = true
	return &c
}
