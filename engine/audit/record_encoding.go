package audit

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/token"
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
	buffer := lineBuffers.Get().(*[]byte)
	defer lineBuffers.Put(buffer)
	w, auth := jsonWriter{b: (*buffer)[:0]}, f.auth(r.Auth)
	if auth != nil {
		w.auth(auth)
		h.auth, w.b = f.hashIDs(bytes.Clone(w.b)), w.b[:0]
	}
	if r.Request != nil {
		request := f.request(r, auth, hs)
		w.request(&request)
		h.request = f.hashIDs(bytes.Clone(w.b))
	}
	r.heads.cached = append(r.heads.cached, h)
	return h, w.err
}

// line encodes r with the device's prefix and a final newline. The JSON is identical to the output
// of encoding/json for the hashed Entry.
func (f *format) line(r *Record, hs []table.Header) ([]byte, error) {
	if r.heads == nil {
		r.heads = new(heads)
	}
	h, err := f.head(r, hs)
	out := append(append((*lineBuffers.Get().(*[]byte))[:0], f.prefix...), `{"time":"`...)
	out = appendMember(append(append(out, r.Time...), '"'), `,"auth":`, h.auth)
	if r.Error != "" {
		reason, _ := json.Marshal(shortenText(r.Error, maxText)) // a text cannot fail
		out = appendMember(out, `,"error":`, f.hashIDs(reason))
	}
	if out = appendMember(out, `,"request":`, h.request); r.Response != nil && err == nil {
		start := len(out)
		if out, err = f.appendResponse(append(out, `,"response":`...), r); err == nil {
			out = append(out[:start], f.hashIDs(out[start:])...)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("encoding an audit record: %w", err)
	}
	out = f.appendTrail(out, r.position)
	return append(append(append(out, `,"type":"`...), r.Type...), "\"}\n"...), nil
}

func appendMember(out []byte, name string, value []byte) []byte {
	if value == nil {
		return out
	}
	return append(append(out, name...), value...)
}

// hashIDs hashes the tokens in JSON. A client can put one into any text that is not hashed, such as the name
// of a field.
func (f *format) hashIDs(text []byte) []byte {
	if f.raw {
		return text
	}
	return token.ReplaceIDs(text, func(id token.ID) string { return f.text(string(id)) })
}

// lineBuffers holds the memory of lines that were written.
var lineBuffers = sync.Pool{New: func() any { return new(make([]byte, 0, 2<<10)) }}

func recycleLine(b []byte) {
	if cap(b) <= safeMessageBytes {
		lineBuffers.Put(&b)
	}
}

// request returns the hashed request. It reuses the hashes of auth, the hashed r.Auth, unless that is nil.
func (f *format) request(r *Record, auth *Auth, hs []table.Header) Request {
	q := *r.Request
	if auth != nil && q.ClientToken == r.Auth.ClientToken && q.ClientTokenAccessor == r.Auth.Accessor {
		q.ClientToken, q.ClientTokenAccessor = auth.ClientToken, auth.Accessor
	} else {
		q.ClientToken, q.ClientTokenAccessor = f.text(q.ClientToken), f.accessor(q.ClientTokenAccessor)
	}
	q.Data, q.Headers = f.forStoredData(hasStoredData(&q)).data(q.Data, r.PlainRequest), f.headers(hs, r.Headers)
	f.hashNames(q.Data, r.SecretNames)
	boundRequest(&q, r)
	return q
}

// appendResponse appends the "response" object. It decodes r.ResponseJSON only if the data needs more
// than hashing.
func (f *format) appendResponse(out []byte, r *Record) ([]byte, error) {
	data := r.Response.Data
	if bytes.HasPrefix(r.ResponseJSON, []byte(`{"`)) {
		if !f.raw && !f.elides(r) && len(r.PlainResponse) == 0 && !listsSubkeys(r.Request) {
			if out, err := f.appendHashedResponse(out, r); !errors.Is(err, errTooLong) {
				return out, err
			}
		}
		d := json.NewDecoder(bytes.NewReader(r.ResponseJSON))
		d.UseNumber()
		if err := d.Decode(&data); err != nil {
			return nil, err
		}
	}
	w, p := jsonWriter{b: out}, f.response(r, data)
	w.response(p, func() { w.data(p.Data) })
	return w.b, w.err
}

// appendHashedResponse inserts the hashed r.ResponseJSON at its place between the other fields.
func (f *format) appendHashedResponse(out []byte, r *Record) (_ []byte, err error) {
	w, h := jsonWriter{b: out}, f.forStoredData(hasStoredData(r.Request))
	w.response(f.response(r, nil), func() {
		// shortenMap overestimates sizes, so it decides about data that comes near the bound.
		var hashed []byte
		if hashed, err = h.appendHashedJSON(w.key("data").b, r.ResponseJSON, r.dataLimit()/4); err == nil {
			w.b = hashed
		}
	})
	return w.b, cmp.Or(err, w.err)
}

func (f *format) elides(r *Record) bool {
	return f.elide && r.Request != nil && r.Request.Operation == "list"
}

func (f *format) response(r *Record, data map[string]any) *Response {
	p := *r.Response
	if f.elides(r) {
		data = elideList(data)
	}
	p.Auth, p.WrapInfo = f.auth(p.Auth), f.wrapInfo(p.WrapInfo)
	p.Data = f.forStoredData(hasStoredData(r.Request)).data(data, r.PlainResponse)
	if names, ok := data["subkeys"].(map[string]any); ok && listsSubkeys(r.Request) && !slices.Contains(r.PlainResponse, "subkeys") {
		f.hashNames(p.Data["subkeys"].(map[string]any), slices.Collect(maps.Keys(names)))
	}
	p.Outcome = f.outcome(p.Outcome)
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
