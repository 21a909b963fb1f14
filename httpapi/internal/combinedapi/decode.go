package combinedapi

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/client"
	"github.com/tokengrove/grove/httpapi/internal/policycheck"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
)

// combinedRequest is the body.
type combinedRequest struct {
	Requests specList `json:"requests"`
}

// spec describes one part in the body.
type spec struct {
	Path  string         `json:"path"`
	Token string         `json:"token"`
	Body  jsontext.Value `json:"body"`
	Key   string         `json:"idempotency_key"`
	Brief request.Brief  `json:"brief"`
}

// specList is a list whose decoding stops at the limit, because a small body can hold 20,000 empty parts.
type specList []spec

var errTooManyParts = errors.New("too many parts")

func (l *specList) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	if start, err := d.ReadToken(); err != nil || start.Kind() != '[' || len(*l) > 0 {
		return cmp.Or(err, errors.New("want one list"))
	}
	for d.PeekKind() != ']' {
		if len(*l) == client.MaxCombinedRequests {
			return errTooManyParts
		}
		*l = append(*l, spec{})
		if err := json.UnmarshalDecode(d, &(*l)[len(*l)-1]); err != nil {
			return err
		}
	}
	_, err := d.ReadToken()
	return err
}

const wantedForm = `want {"requests": [{"path": …, "token": …, "body": {…}, "idempotency_key": …}, …]}`

// maxHeaders bounds what each part repeats in its work and in its audit records.
const maxHeaders = 8 << 10

func headerBytes(h http.Header) (n int) {
	for name, values := range h {
		for _, value := range values {
			n += len(name) + len(value)
		}
	}
	return n
}

// decode refuses the whole request for one invalid part.
func decode(w http.ResponseWriter, r *http.Request) ([]spec, error) {
	switch {
	case r.Method != http.MethodPost && r.Method != http.MethodPut:
		return nil, apierror.New(http.StatusMethodNotAllowed, "use POST")
	case r.URL.RawQuery != "":
		return nil, apierror.BadRequest("a combined request has no query: put the parameters into the body of each part")
	case r.Header["Idempotency-Key"] != nil:
		return nil, apierror.BadRequest("header Idempotency-Key: give each part its own idempotency_key instead")
	case headerBytes(r.Header) > maxHeaders:
		return nil, apierror.New(http.StatusRequestHeaderFieldsTooLarge,
			fmt.Sprintf("the headers of a combined request may have %d bytes", maxHeaders))
	}
	text, err := readBody(w, r)
	if err != nil {
		return nil, err
	}
	expected := min(bytes.Count(text, []byte(`"token"`)), client.MaxCombinedRequests)
	body := combinedRequest{make(specList, 0, expected)}
	// The bodies of the parts may have whatever that of a single request may.
	err = json.Unmarshal(text, &body, json.RejectUnknownMembers(true),
		jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if errors.Is(err, errTooManyParts) || err == nil && len(body.Requests) == 0 {
		return nil, apierror.BadRequest("requests: want 1 to %d parts", client.MaxCombinedRequests)
	} else if err != nil {
		return nil, apierror.BadRequest("error parsing JSON: %.200v; %s", err, wantedForm)
	}
	for i, s := range body.Requests {
		switch method := client.CombinedMethod(s.Path); {
		case method == "":
			return nil, apierror.BadRequest("part %d: the path %.100q cannot be combined: want sys/grove/authorize, "+
				"or a lookup, creation, renewal or revocation below auth/token/", i+1, s.Path)
		case method == http.MethodGet && len(s.Body) > 0 && string(s.Body) != "null":
			return nil, apierror.BadRequest("part %d: %s takes no body", i+1, s.Path)
		case s.Brief == "":
		case s.Path != policycheck.Route || s.Brief != request.BriefDecision && s.Brief != request.BriefCaller:
			return nil, apierror.BadRequest(`part %d: brief must be "decision" or "caller", and only a check takes it`, i+1)
		}
	}
	return body.Requests, nil
}

// readBody admits no more than any stranger may send, because no gate has run yet.
func readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	most := min(limit.SmallBody, request.ListenerOf(r.Context()).BodyLimit())
	text, err := io.ReadAll(limit.MaxBytesReader(w, r.Body, most))
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		return nil, apierror.New(http.StatusRequestEntityTooLarge,
			fmt.Sprintf("http: request body too large: the limit of a combined request is %d bytes", most))
	}
	if err != nil {
		return nil, apierror.BadRequest("error reading data")
	}
	return text, limit.ReserveDecoded(r.Body, text)
}

// sharedHeader returns the headers that hold for each part. The token of the combined request is not among
// them: a part that lacks its token must not act as the service that has sent it.
func sharedHeader(h http.Header) http.Header {
	shared := make(http.Header, len(h))
	for name, values := range h {
		if name != "X-Vault-Token" && name != "Authorization" && !strings.HasPrefix(name, "Content-") {
			shared[name] = values
		}
	}
	return shared
}
