package wire

import (
	"fmt"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// The headers of the response to a destructive request.
const (
	RequestIDHeader = "X-Grove-Request-Id"
	UndoHeader      = "X-Grove-Undo" // has an UndoState
)

// UndoState tells whether a destructive request can be undone.
type UndoState string

// The states.
const (
	UndoAvailable   UndoState = "available"
	UndoRestoreOnly UndoState = "restore-only" // it takes a restore of the whole cluster
	UndoNoArchive   UndoState = "no-archive"
	UndoDone        UndoState = "undone"
	UndoIncomplete  UndoState = "incomplete" // each undo so far has had a shortfall
)

// DestructiveRequests is the data of GET sys/grove/undo.
type DestructiveRequests struct {
	Archive  bool                 `json:"archive"`
	Requests []DestructiveRequest `json:"requests"`
	Total    int                  `json:"total"`
}

// DestructiveRequest is one request that has ended something.
type DestructiveRequest struct {
	ID         string         `json:"id"`
	Time       time.Time      `json:"time"`
	Caller     token.Accessor `json:"caller"`
	CallerName string         `json:"caller_name"`
	Action     string         `json:"action"`
	Tokens     uint64         `json:"tokens"`
	MoreTokens bool           `json:"more_tokens"`
	Secrets    uint64         `json:"secrets"`
	Undo       UndoState      `json:"undo"`
	UndoneTime *time.Time     `json:"undone_time"`
	// RetainedUntil and RetainedBytes are set while the state retains mounts of the request.
	RetainedUntil *time.Time `json:"retained_until,omitempty"`
	RetainedBytes int        `json:"retained_bytes,omitempty"`
}

// Ended returns the numbers of tokens and secrets in words, or "" if both are zero.
func (r DestructiveRequest) Ended() string {
	var parts []string
	add := func(n uint64, more bool, noun string) {
		switch {
		case more:
			parts = append(parts, fmt.Sprintf("%d+ %ss", n, noun))
		case n == 1:
			parts = append(parts, "1 "+noun)
		case n > 1:
			parts = append(parts, fmt.Sprintf("%d %ss", n, noun))
		}
	}
	add(r.Tokens, r.MoreTokens, "token")
	add(r.Secrets, false, "secret")
	return strings.Join(parts, ", ")
}
