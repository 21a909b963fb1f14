package field

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/limit"
)

// MaxBody is the largest size limit of a request body, in bytes.
const MaxBody = 32 << 20

// formType is the only content type that matters: any other body is JSON.
const formType = "application/x-www-form-urlencoded"

// ReadBody decodes the body of a write: a JSON object, a form, null or nothing. Numbers are
// returned as json.Number. All strings are valid UTF-8. A form must not repeat the single fields.
// An error of CheckSizes comes with the data. text is nil for a form.
func ReadBody(
	w http.ResponseWriter, r *http.Request, maxBytes int64, single ...string,
) (data map[string]any, text []byte, err error) {
	if r.Body == nil || r.Body == http.NoBody {
		return nil, nil, nil
	}
	text, err = readAll(w, r, maxBytes)
	switch {
	case err != nil:
		return nil, nil, err
	case isForm(text, r.Header.Get("Content-Type")):
		data, err = readForm(text, single)
		return data, nil, err
	}
	if err := limit.ReserveDecoded(r.Body, text); err != nil {
		return nil, nil, err
	}
	data, err = ReadJSON(text)
	return data, text, err
}

// OtherMediaType returns the media type of a body that is declared as neither JSON nor a form, or "".
func OtherMediaType(r *http.Request) string {
	declared := r.Header.Get("Content-Type")
	if declared == "" || strings.Contains(declared, "json") || strings.HasPrefix(declared, formType) {
		return ""
	}
	mediaType, _, _ := mime.ParseMediaType(declared)
	return mediaType
}

// ReadBinaryBody returns a body as the base64-encoded field engine.BodyField.
func ReadBinaryBody(w http.ResponseWriter, r *http.Request, maxBytes int64) (map[string]any, error) {
	if r.Body == nil {
		return nil, nil
	}
	b, err := readAll(w, r, maxBytes)
	if err != nil {
		return nil, err
	}
	return map[string]any{engine.BodyField: base64.StdEncoding.EncodeToString(b)}, nil
}

func readAll(w http.ResponseWriter, r *http.Request, maxBytes int64) ([]byte, error) {
	b, err := readSized(limit.MaxBytesReader(w, r.Body, maxBytes), r.ContentLength)
	large, isLarge := errors.AsType[*http.MaxBytesError](err)
	switch {
	case limit.ReadError(r.Body) != nil:
		return nil, limit.ReadError(r.Body)
	case isLarge:
		return nil, apierror.New(http.StatusRequestEntityTooLarge,
			fmt.Sprintf("http: request body too large: the limit is %d bytes", large.Limit))
	case err != nil:
		return nil, apierror.BadRequest("error reading data")
	}
	return b, nil
}

// maxPresized is the largest declared length for which memory is allocated before the body has arrived.
const maxPresized = 8 << 10

// readSized is io.ReadAll with one allocation for a small body.
func readSized(r io.Reader, length int64) ([]byte, error) {
	if length <= 0 || length > maxPresized {
		return io.ReadAll(r)
	}
	b := make([]byte, 0, length+1) // the extra byte leaves room for the read that finds the end
	for len(b) < cap(b) {
		n, err := r.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		if err == io.EOF {
			return b, nil
		} else if err != nil {
			return b, err
		}
	}
	rest, err := io.ReadAll(r) // the body is longer than declared
	return append(b, rest...), err
}

// isForm reports whether a body has the form content type and does not look like JSON. The second
// check is needed because curl -d sends JSON with this content type.
func isForm(b []byte, contentType string) bool {
	if len(contentType) < len(formType) {
		return false
	}
	if kind, _, err := mime.ParseMediaType(contentType); err != nil || kind != formType {
		return false
	}
	b = bytes.TrimLeft(b, " \t\r\n")
	return len(b) == 0 || (b[0] != '{' && b[0] != '[')
}

// readForm decodes a form. The values of a repeated field are joined with commas.
func readForm(b []byte, single []string) (map[string]any, error) {
	if bytes.Count(b, []byte("&")) >= maxElements {
		return nil, apierror.BadRequest("form exceeds allowed entry count: at most %d fields are allowed", maxElements)
	}
	vs, err := url.ParseQuery(repairValues(string(b), single))
	if err != nil || !validValues(vs) {
		return nil, apierror.BadRequest("error parsing form data")
	}
	if len(single) > 0 { // the form is one of OAuth2, where an empty value counts as omitted
		for name, values := range vs {
			vs[name] = slices.DeleteFunc(values, func(v string) bool { return v == "" })
		}
	}
	for _, name := range single {
		if len(vs[name]) > 1 {
			return nil, apierror.BadRequest("the parameter %s is repeated: send one per request", name)
		}
	}
	out := make(map[string]any, len(vs))
	for k, v := range vs {
		out[k] = strings.Join(v, ",")
	}
	return out, CheckSizes(out)
}

// repairValues encodes semicolons and replaces invalid UTF-8 in the named fields of a form. Gateways
// put the text of their clients there, and take a 400 for an outage.
func repairValues(form string, names []string) string {
	if len(names) == 0 {
		return form
	}
	pairs := strings.Split(form, "&")
	for i, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		if value, err := url.QueryUnescape(value); err == nil && slices.Contains(names, name) {
			pairs[i] = name + "=" + url.QueryEscape(strings.ToValidUTF8(value, "\uFFFD"))
		}
	}
	return strings.Join(pairs, "&")
}

// CheckQuery refuses a query that does not parse whole. url.URL.Query drops a malformed parameter, and all
// parameters of a query that has too many, so the request would do something else than it asks for.
func CheckQuery(rawQuery string) error {
	if rawQuery == "" {
		return nil
	}
	if _, err := url.ParseQuery(rawQuery); err != nil {
		return apierror.BadRequest("the query is not URL-encoded, or is too long, and nothing was done: %v; "+
			"write %%25 for a percent sign and %%3B for a semicolon, and send at most %d parameters", err, maxElements)
	}
	return nil
}

// ReadQuery returns the query parameters as the data of a request without a body.
func ReadQuery(vs url.Values) (map[string]any, error) {
	if !validValues(vs) {
		return nil, apierror.BadRequest("the query is not valid UTF-8")
	}
	out := make(map[string]any, len(vs))
	for k, v := range vs {
		if len(v) == 1 {
			out[k] = v[0]
		} else {
			out[k] = v
		}
	}
	return out, nil
}

// validValues reports whether all keys and values are valid UTF-8. Other strings must not reach the
// Raft log.
func validValues(vs url.Values) bool {
	for k, v := range vs {
		if !utf8.ValidString(k) {
			return false
		}
		for _, s := range v {
			if !utf8.ValidString(s) {
				return false
			}
		}
	}
	return true
}

// ReadJSON decodes the first JSON value in b and ignores the rest. Invalid UTF-8 becomes U+FFFD.
func ReadJSON(b []byte) (map[string]any, error) {
	if object, ok := readPlainObject(b); ok {
		return object, nil
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	var out map[string]any
	if err := d.Decode(&out); err != nil && !errors.Is(err, io.EOF) {
		return nil, apierror.BadRequest("error parsing JSON: failed to parse JSON input: %v", err)
	}
	if len(b) > maxElements {
		return out, CheckSizes(out)
	}
	return out, nil
}

// Vault's limits for the parts of a body.
const (
	maxString   = 1 << 20 // bytes
	maxElements = 10_000  // of a list or an object
)

// CheckSizes refuses a body with a part that is too large, and names the field. The texts in the
// fields longTexts may have any length.
func CheckSizes(body map[string]any, longTexts ...string) error {
	if len(body) > maxElements {
		return apierror.BadRequest("JSON object exceeds allowed entry count: at most %d fields are allowed",
			maxElements)
	}
	for _, name := range sortedKeys(body) {
		if len(name) > maxString {
			return apierror.BadRequest("a field's name exceeds allowed length: at most %d bytes are allowed", maxString)
		}
		maxText := maxString
		if slices.Contains(longTexts, name) {
			maxText = MaxBody
		}
		if err := checkSize(body[name], maxText); err != nil {
			return apierror.BadRequest("field %q: %v", name, err)
		}
	}
	return nil
}

// checkSize checks one value recursively. The JSON decoder has already limited the depth.
func checkSize(v any, maxText int) error {
	switch v := v.(type) {
	case string:
		if len(v) > maxText {
			return apierror.BadRequest("JSON string value exceeds allowed length: at most %d bytes are allowed",
				maxText)
		}
	case []any:
		if len(v) > maxElements {
			return apierror.BadRequest("JSON array exceeds allowed element count: at most %d are allowed", maxElements)
		}
		for _, e := range v {
			if err := checkSize(e, maxText); err != nil {
				return err
			}
		}
	case map[string]any:
		if len(v) > maxElements {
			return apierror.BadRequest("JSON object exceeds allowed entry count: at most %d are allowed", maxElements)
		}
		for k, e := range v {
			if err := errors.Join(checkSize(k, maxString), checkSize(e, maxText)); err != nil {
				return err
			}
		}
	}
	return nil
}
