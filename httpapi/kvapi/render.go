package kvapi

import (
	"strconv"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// null is the JSON of an absent value. It must not be modified.
var null = []byte("null")

// versionInfoBytes is enough for the result of appendVersionInfo without the custom metadata.
const versionInfoBytes = 192

// appendTime appends t as RFC 3339, and nothing for 0.
func appendTime(calendar token.Calendar, b []byte, t token.Instant) []byte {
	if t == 0 {
		return b
	}
	return calendar.Time(t).AppendFormat(b, time.RFC3339Nano)
}

func formatTime(rq *request.Context, t token.Instant) string {
	return string(appendTime(rq.Clock().Calendar(), nil, t))
}

// appendVersionInfo appends the object that describes a version in reads and writes. custom is JSON.
func appendVersionInfo(calendar token.Calendar, b []byte, v *kv.Version, custom []byte) []byte {
	b = appendTime(calendar, append(b, `{"created_time":"`...), v.Created)
	b = append(append(b, `","custom_metadata":`...), custom...)
	b = appendTime(calendar, append(b, `,"deletion_time":"`...), v.Deletion)
	b = strconv.AppendBool(append(b, `","destroyed":`...), v.Destroyed)
	b = strconv.AppendUint(append(b, `,"version":`...), v.Number, 10)
	return append(b, '}')
}

// versionResponse returns the answer to a read: the JSON value under the name field, and the
// description of its version.
func versionResponse(calendar token.Calendar, field string, value []byte, v *kv.Version, custom []byte) *wire.Response {
	b := make([]byte, 0, len(field)+len(value)+len(custom)+versionInfoBytes)
	b = append(append(append(append(b, `{"`...), field...), `":`...), value...)
	b = appendVersionInfo(calendar, append(b, `,"metadata":`...), v, custom)
	return dataResponse(wire.Encoded(append(b, '}')))
}

func dataResponse(data any) *wire.Response {
	return &wire.Response{Data: data, MountType: fsm.SecretsMountType}
}
