// Package wire defines the responses of the API in Vault's format and writes them to the client.
package wire

import (
	"maps"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// WarningHeader carries a warning that must not change the status or the body of a response.
const WarningHeader = "X-Grove-Warning"

// Response is the result of a handler. A nil Response without warnings is sent as 204.
type Response struct {
	Status    int // 0 means 200
	Data      any
	Auth      *Auth
	Lease     Lease
	Warnings  []string
	MountType string
	// RepeatAtTopLevel copies the keys of Data into the envelope, as Vault does below sys/.
	RepeatAtTopLevel bool
	// Wrap is sent in place of a response that was wrapped.
	Wrap *WrapInfo
	// MaxAge is the time for which clients may cache the response; 0 forbids caching.
	MaxAge time.Duration

	// Each of these is a complete body that replaces the envelope.
	RenderedBody []byte      // JSON that is already encoded
	PlainBody    any         // a value to encode as JSON
	Stream       *Stream     // a file
	Raw          *engine.Raw // another content type, such as a web page
}

// System returns a response of the mount sys/.
func System(data any) *Response { return &Response{Data: data, MountType: "system"} }

// LegacySystem is System for the routes at which Vault repeats the data at the top level.
func LegacySystem(data map[string]any) *Response {
	return &Response{Data: data, RepeatAtTopLevel: true, MountType: "system"}
}

// HasEnvelope reports whether the response is sent in Vault's standard JSON envelope.
func (rs *Response) HasEnvelope() bool {
	return rs.Stream == nil && rs.Raw == nil && rs.RenderedBody == nil && rs.PlainBody == nil
}

// HasContent reports whether the response has anything to wrap. Warnings alone are not secret.
func (rs *Response) HasContent() bool {
	return rs != nil && rs.Wrap == nil &&
		(rs.Data != nil || rs.Auth != nil || rs.Lease.ID != "" || !rs.HasEnvelope())
}

// Lease describes the lease of a returned secret. The zero value means no lease.
type Lease struct {
	ID        string
	Renewable bool
	TTL       time.Duration
}

// WrapInfo describes a wrapping token. The fields are in Vault's order.
type WrapInfo struct {
	Token           token.ID       `json:"token"`
	Accessor        token.Accessor `json:"accessor"`
	TTL             int64          `json:"ttl"`
	CreationTime    time.Time      `json:"creation_time"`
	CreationPath    string         `json:"creation_path"`
	WrappedAccessor string         `json:"wrapped_accessor,omitempty"`
}

// envelope is the body of most responses. The fields are in Vault's order.
type envelope struct {
	RequestID     string   `json:"request_id"`
	LeaseID       string   `json:"lease_id"`
	Renewable     bool     `json:"renewable"`
	LeaseDuration int64    `json:"lease_duration"`
	Data          any      `json:"data"`
	WrapInfo      any      `json:"wrap_info"`
	Warnings      []string `json:"warnings"`
	Auth          *Auth    `json:"auth"`
	MountType     string   `json:"mount_type"`
}

// flatten returns the envelope as a map that also has the keys of data at its top level.
func (e envelope) flatten(data map[string]any) map[string]any {
	out := maps.Clone(data)
	maps.Copy(out, map[string]any{
		"request_id": e.RequestID, "lease_id": "", "renewable": false, "lease_duration": 0, "data": data,
		"wrap_info": nil, "warnings": e.Warnings, "auth": nil, "mount_type": e.MountType,
	})
	return out
}

// Encoded is data that is valid JSON already.
type Encoded []byte

// MarshalJSON implements json.Marshaler.
func (e Encoded) MarshalJSON() ([]byte, error) { return e, nil }

// keyList is the data of a list response.
type keyList[T ~string] struct {
	Keys []T `json:"keys"`
}

// List returns the response to a list operation, or a 404 if the list is empty.
func List[T ~string](names []T, mount string) (*Response, error) {
	if len(names) == 0 {
		return nil, apierror.ErrNotFound
	}
	return &Response{Data: keyList[T]{names}, MountType: mount}, nil
}

// Seconds returns d in whole seconds, the unit of durations in responses.
func Seconds(d time.Duration) int64 { return int64(d / time.Second) }

// FormatDuration writes a duration without zero units: 10m, not 10m0s, and 1h5s, not 1h0m5s.
func FormatDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = s[:len(s)-2]
	}
	return strings.Replace(s, "h0m", "h", 1)
}

// OrEmpty replaces a nil list with an empty one, so that it is encoded as [] instead of null.
func OrEmpty(s []string) []string {
	if s == nil {
		return []string{}
	}
	return s
}

// TimeOrNull renders the zero instant as null.
func TimeOrNull(calendar token.Calendar, at token.Instant) *time.Time {
	if at == 0 {
		return nil
	}
	return new(calendar.Time(at))
}
