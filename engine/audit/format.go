package audit

import (
	"encoding/json"
	"fmt"
	"maps"

	table "github.com/tokengrove/grove/fsm/audit"
)

// format encodes records according to the options of a device.
type format struct {
	hasher
	elide  bool // replace list responses by their length
	prefix string
}

// head caches the encoded "auth" and "request" objects for one device. The request record and the
// response record share them, so they are encoded only once.
type head struct {
	format        *format
	authSource    *Auth
	requestSource *Request
	auth, request []byte
}

// head returns the cached head of r, or encodes and caches it.
func (f *format) head(r *Record, hs []table.Header) (h head, err error) {
	for _, known := range r.heads.cached {
		if known.format == f && known.authSource == r.Auth && known.requestSource == r.Request {
			return known, nil
		}
	}
	h = head{format: f, authSource: r.Auth, requestSource: r.Request}
	if r.Auth != nil {
		h.auth, err = json.Marshal(f.auth(r.Auth))
	}
	if r.Request != nil && err == nil {
		h.request, err = json.Marshal(f.request(r, hs))
	}
	r.heads.cached = append(r.heads.cached, h)
	return h, err
}

// line encodes r with the device's prefix and a final newline. The JSON is identical to the output
// of encoding/json for the hashed Entry.
func (f *format) line(r *Record, hs []table.Header) ([]byte, error) {
	if r.heads == nil {
		r.heads = new(heads)
	}
	h, err := f.head(r, hs)
	var response, reason []byte
	if r.Response != nil && err == nil {
		response, err = json.Marshal(f.response(r))
	}
	if r.Error != "" && err == nil {
		reason, err = json.Marshal(shortenText(r.Error, maxText))
	}
	if err != nil {
		return nil, fmt.Errorf("encoding an audit record: %w", err)
	}
	out := make([]byte, 0, len(f.prefix)+len(h.auth)+len(h.request)+len(response)+len(reason)+128)
	out = append(append(out, f.prefix...), `{"time":"`...)
	out = append(append(out, r.Time...), '"')
	for _, part := range []struct {
		name string
		json []byte
	}{{`,"auth":`, h.auth}, {`,"error":`, reason}, {`,"request":`, h.request}, {`,"response":`, response}} {
		if part.json != nil {
			out = append(append(out, part.name...), part.json...)
		}
	}
	out = append(append(out, `,"type":"`...), r.Type...)
	return append(out, "\"}\n"...), nil
}

func (f *format) request(r *Record, hs []table.Header) *Request {
	q := *r.Request
	q.ClientToken, q.ClientTokenAccessor = f.text(q.ClientToken), f.accessor(q.ClientTokenAccessor)
	q.Data, q.Headers = f.data(q.Data, r.PlainRequest), f.headers(hs, r.Headers)
	boundRequest(&q, r)
	return &q
}

func (f *format) response(r *Record) *Response {
	p := *r.Response
	data := p.Data
	if f.elide && r.Request != nil && r.Request.Operation == "list" {
		data = elideList(data)
	}
	p.Auth, p.Data, p.WrapInfo = f.auth(p.Auth), f.data(data, r.PlainResponse), f.wrapInfo(p.WrapInfo)
	boundResponse(&p, r)
	return &p
}

// elideList returns a copy of a list response with the entries replaced by their count.
func elideList(data map[string]any) map[string]any {
	out := make(map[string]any, len(data))
	maps.Copy(out, data)
	switch keys := data["keys"].(type) {
	case []string:
		out["keys"] = len(keys)
	case []any:
		out["keys"] = len(keys)
	}
	if info, ok := data["key_info"].(map[string]any); ok {
		out["key_info"] = len(info)
	}
	return out
}
