package auditlog

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/auditlog/internal/jsonwalk"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// Record is a record whose main members are located. It is valid until the visitor returns.
type Record struct {
	File string
	Line int
	Text []byte
	Time time.Time
	// Repeated reports that the scan has already met this record, possibly from another device.
	Repeated bool

	Type, ID, Operation, Path, Mount, MountType []byte
	Namespace                                   []byte // the path at which Path and Mount start
	Accessor, DisplayName                       []byte // of the caller
	// Policies, Limits and Origin are the JSON of those members of "auth".
	Policies, Limits, Origin []byte
	// HasCaller reports that the request had a valid token, and Wrapped that it asked for wrapping.
	HasCaller, Wrapped bool
	// HasTokenField reports that the data of the request has a field for a token.
	HasTokenField bool

	node, start []byte // see audit.Trail
	sequence    uint64
	message     []byte // the line in the envelope of a log collector
}

// ErrDamaged is the error of Decode. A scan counts it, and goes on.
var ErrDamaged = errors.New("the record is damaged")

// Decode decodes the text of a record. The result has a Request with a Namespace, and an Auth.
func Decode(text []byte) (*audit.Entry, error) {
	e, err := decodeJSON[audit.Entry](text)
	_, partial := errors.AsType[*json.UnmarshalTypeError](err) // a collector has changed a type: the rest is usable
	if err != nil && !partial || e.Request == nil {
		return nil, ErrDamaged
	}
	if e.Auth == nil {
		e.Auth = audit.Anonymous()
	}
	if e.Request.Namespace == nil {
		e.Request.Namespace = &audit.Namespace{ID: string(namespace.Root)}
	}
	return e, nil
}

// DecodeOrigin decodes Record.Origin.
func DecodeOrigin(text []byte) (token.Trail, error) {
	trail, err := decodeJSON[token.Trail](text)
	return *trail, err
}

// stepTime matches the times in an origin.
var stepTime = regexp.MustCompile(`("(?:time|latest)":\s*")(\d{4}-[^"\\]+)`)

// decodeJSON accepts the times of an origin in all forms of ParseTime.
func decodeJSON[T audit.Entry | token.Trail](text []byte) (*T, error) {
	decode := func(text []byte) (*T, error) {
		v, d := new(T), json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		return v, d.Decode(v)
	}
	if v, err := decode(text); err == nil {
		return v, nil
	}
	return decode(stepTime.ReplaceAllFunc(text, func(member []byte) []byte {
		parts := stepTime.FindSubmatch(member)
		if t := ParseTime(parts[2]); !t.IsZero() {
			return t.AppendFormat(bytes.Clone(parts[1]), time.RFC3339Nano)
		}
		return member
	}))
}

// IsResponse reports whether r is the record of a response.
func (r *Record) IsResponse() bool { return string(r.Type) == "response" }

// locate reads the object at the start of text, and reports whether it is a whole record.
func (r *Record) locate(text []byte) bool {
	c, hasRequest := &jsonwalk.Cursor{Text: text}, false
	var when []byte
	c.Object(func(name []byte) {
		switch string(name) {
		case "time":
			when = c.Unquoted()
		case "type":
			r.Type = c.Unquoted()
		case "auth":
			r.locateAuth(c)
		case "request":
			hasRequest = true
			r.locateRequest(c)
		case "response":
			skipResponse(c)
		case "trail":
			r.locateTrail(c)
		case "log", "message", "MESSAGE":
			r.message = c.Unquoted()
		default:
			c.Value()
		}
	})
	r.Text, r.Time = text[:c.At], ParseTime(when)
	return !c.Failed && hasRequest && len(r.Type) > 0 && !r.Time.IsZero()
}

// ParseTime parses the time of a record, also as collectors rewrite it. It returns zero if that fails.
func ParseTime(text []byte) (t time.Time) {
	if t.UnmarshalText(text) == nil {
		return t
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05Z0700"} {
		if t, err := time.Parse(layout, strings.Replace(string(text), " ", "T", 1)); err == nil {
			return t
		}
	}
	return time.Time{}
}

// skipResponse jumps to the trail, which follows the response in the lines of a device. That is safe only if
// no other record starts in between.
func skipResponse(c *jsonwalk.Cursor) {
	const longestEnd = 256
	rest := c.Text[c.At:]
	end := max(0, len(rest)-longestEnd)
	if i := bytes.Index(rest[end:], []byte(`},"trail":{"device":`)); i >= 0 && bytes.HasPrefix(c.Text, recordStart) &&
		bytes.Count(rest[end+i:], []byte("}")) == 3 && !bytes.Contains(rest, recordStart) {
		c.At += end + i + 1
	} else {
		c.Value()
	}
}

func (r *Record) locateAuth(c *jsonwalk.Cursor) {
	c.Object(func(name []byte) {
		switch string(name) {
		case "accessor":
			r.Accessor = c.Unquoted()
		case "display_name":
			r.DisplayName = c.Unquoted()
		case "policies":
			r.Policies = c.Value()
		case "limits":
			r.Limits = c.Value()
		case "origin":
			r.Origin = c.Value()
		default:
			c.Value()
		}
	})
}

func (r *Record) locateRequest(c *jsonwalk.Cursor) {
	c.Object(func(name []byte) {
		switch string(name) {
		case "id":
			r.ID = c.Unquoted()
		case "operation":
			r.Operation = c.Unquoted()
		case "path":
			r.Path = c.Unquoted()
		case "namespace":
			c.Object(func(name []byte) {
				if string(name) == "path" {
					r.Namespace = c.Unquoted()
				} else {
					c.Value()
				}
			})
		case "mount_point":
			r.Mount = c.Unquoted()
		case "mount_type":
			r.MountType = c.Unquoted()
		case "client_id":
			r.HasCaller = len(c.Value()) > 0
		case "data":
			c.Object(func(name []byte) {
				r.HasTokenField = r.HasTokenField || audit.IsTokenField(string(name))
				c.Value()
			})
		case "wrap_ttl":
			r.Wrapped = len(c.Value()) > 0
		default:
			c.Value()
		}
	})
}

func (r *Record) locateTrail(c *jsonwalk.Cursor) {
	c.Object(func(name []byte) {
		switch string(name) {
		case "node":
			r.node = c.Unquoted()
		case "start":
			r.start = c.Unquoted()
		case "sequence":
			r.sequence, _ = strconv.ParseUint(string(c.Value()), 10, 63) // 0 counts as unnumbered
		default:
			c.Value()
		}
	})
}

// Outcome returns the outcome in a record, and infers the status for records of earlier releases. The
// status is 0 for a request that was admitted.
func Outcome(e *audit.Entry) audit.Outcome {
	switch p := e.Response; {
	case p != nil && p.Outcome != nil && p.Outcome.Status != 0:
		return *p.Outcome
	case e.Error != "":
		return audit.Outcome{Status: http.StatusForbidden}
	case p == nil:
		return audit.Outcome{}
	case len(p.Data) == 1 && p.Data["error"] != nil:
		return audit.Outcome{Status: http.StatusBadRequest}
	case e.Request.Mount.Type == "kv" && e.Request.Operation == "read" && p.Data == nil && p.WrapInfo == nil:
		return audit.Outcome{Status: http.StatusNotFound}
	}
	return audit.Outcome{Status: http.StatusOK}
}

// IsAuthorizationCheck reports whether the data of a request holds the questions of a gateway or a service.
func IsAuthorizationCheck(path string) bool {
	return strings.HasPrefix(path+"/", "sys/grove/authorize/")
}
