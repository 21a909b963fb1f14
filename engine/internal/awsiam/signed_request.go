package awsiam

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/textproto"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

const (
	serverIDHeader = "X-Vault-AWS-IAM-Server-ID"
	// maxFieldSize bounds each part of a signed request. A session token has a few thousand bytes.
	maxFieldSize = 32 << 10
)

// listedHeaders are those that clients may sign without allowed_sts_header_values. A header of another
// service, such as X-K8s-Aws-Id, is not among them: that service could replay the requests of its clients.
var listedHeaders = []string{
	"Accept", "Accept-Encoding", "Amz-Sdk-Invocation-Id", "Amz-Sdk-Request", "Amz-Sdk-Retry", "Content-Length",
	"Content-Type", "Date", "Host", "User-Agent", "X-Amz-Algorithm", "X-Amz-Content-Sha256", "X-Amz-Credential",
	"X-Amz-Date", "X-Amz-Security-Token", "X-Amz-Signature", "X-Amz-Signedheaders", "X-Amz-User-Agent",
	"X-Vault-Aws-Iam-Server-Id",
}

// The query of a GET can have only these parameters.
var (
	signatureParameters = []string{"X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-SignedHeaders", "X-Amz-Signature"}
	otherParameters     = []string{
		"Action", "Version", "X-Amz-Content-Sha256", "X-Amz-Date", "X-Amz-Expires", "X-Amz-Security-Token",
		"X-Amz-User-Agent", "x-amz-user-agent",
	}
)

var (
	headerName = lazyregexp.New(`^[\w.-]{1,128}$`)
	regionName = lazyregexp.New(`^[a-z][a-z0-9-]{0,39}$`)
	// authorization matches the region and the signed headers. It admits each component once, so that
	// Grove and STS cannot read different lists of headers.
	authorization = lazyregexp.New(`^AWS4-HMAC-SHA256 +Credential=[\w.-]+/\d{8}/([a-z][a-z0-9-]{0,39})/sts/aws4_request` +
		` *, *SignedHeaders=([a-z0-9_.;-]+) *, *Signature=[0-9a-f]{64}$`)
)

// signedRequest is a request to STS or IAM. It is a GET if it has a query, and otherwise a POST.
type signedRequest struct {
	host   string // as it was signed
	header http.Header
	query  string
	body   string
	region string // of the signature
}

// parseSignedRequest returns the request of a login, if it can only be a GetCallerIdentity that was
// meant for this mount. Errors quote no values of headers or of the query, which include a session token.
func parseSignedRequest(v engine.Values, c *clientConfig) (*signedRequest, error) {
	method := v.Text("iam_http_request_method")
	switch method {
	case http.MethodPost, http.MethodGet:
	case "":
		return nil, engine.Invalid("missing iam_http_request_method")
	default:
		return nil, engine.Invalid("invalid iam_http_request_method: only POST and GET are allowed")
	}
	u, err := parseURL(v)
	if err != nil {
		return nil, err
	}
	r := &signedRequest{host: u.Host}
	var query url.Values
	switch {
	case method == http.MethodGet:
		query, err = parseQuery(v, u.RawQuery)
		// STS gets the parameters that were checked, in the encoding that a signature covers.
		r.query = strings.ReplaceAll(query.Encode(), "+", "%20")
	case u.RawQuery != "":
		err = engine.Invalid("iam_request_url: a POST cannot have a query, which could select another action")
	default:
		r.body, err = parseBody(v)
	}
	if err != nil {
		return nil, err
	}
	sent, err := parseHeaders(v)
	if err != nil {
		return nil, err
	}
	region, signed, err := parseSignature(sent, query)
	if err != nil {
		return nil, err
	}
	if err := c.checkServerID(sent, signed); err != nil {
		return nil, err
	}
	r.region = region
	r.header, err = c.forwardedHeaders(sent, signed)
	return r, err
}

// parseSignature returns the region and the signed headers of a request's only signature. That is in
// the query of a presigned request, and otherwise in the header Authorization.
func parseSignature(sent http.Header, query url.Values) (region string, signed []string, err error) {
	text := sent.Get("Authorization")
	if slices.ContainsFunc(signatureParameters, query.Has) {
		isSent := func(name string) bool { return sent.Values(name) != nil }
		if isSent("Authorization") || slices.ContainsFunc(signatureParameters, isSent) {
			return "", nil, engine.Invalid("iam_request_headers cannot have a signature beside that of iam_request_url")
		}
		text = fmt.Sprintf("%s Credential=%s,SignedHeaders=%s,Signature=%s", query.Get("X-Amz-Algorithm"),
			query.Get("X-Amz-Credential"), query.Get("X-Amz-SignedHeaders"), query.Get("X-Amz-Signature"))
	}
	m := authorization.FindStringSubmatch(text)
	if m == nil {
		return "", nil, engine.Invalid("the request needs a signature of version 4 for the service sts: " +
			"an Authorization header in iam_request_headers, or for a GET a presigned iam_request_url")
	}
	return m[1], strings.Split(m[2], ";"), nil
}

func decodeField(v engine.Values, name string) (string, error) {
	text := v.Text(name)
	switch {
	case text == "":
		return "", engine.Invalid("missing %s", name)
	case len(text) > maxFieldSize:
		return "", engine.Invalid("%s has more than %d bytes", name, maxFieldSize)
	}
	decoded, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return "", engine.Invalid("failed to base64 decode %s", name)
	}
	return string(decoded), nil
}

// parseURL refuses a path, which could select another action.
func parseURL(v engine.Values) (*url.URL, error) {
	text, err := decodeField(v, "iam_request_url")
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.User != nil || (u.Path != "" && u.Path != "/") {
		return nil, engine.Invalid("iam_request_url: want a URL such as %s/, without a path", globalSTS)
	}
	return u, nil
}

// parseQuery returns the parameters of a GET. Each has one value, so Grove and STS cannot read different ones.
func parseQuery(v engine.Values, text string) (url.Values, error) {
	query, err := url.ParseQuery(text)
	if err != nil || query.Get("Action") != "GetCallerIdentity" {
		return nil, engine.Invalid("iam_request_url: a GET needs a well-formed query with Action=GetCallerIdentity")
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		listed := slices.Contains(signatureParameters, name) || slices.Contains(otherParameters, name)
		if !listed || len(query[name]) != 1 {
			return nil, engine.Invalid("iam_request_url: the parameter %.40q is repeated, or is not one of "+
				"GetCallerIdentity or of its signature", name)
		}
	}
	if v.Text("iam_request_body") != "" { // it is not sent, and may only repeat the action
		_, err = parseBody(v)
	}
	return query, err
}

func parseBody(v engine.Values) (string, error) {
	body, err := decodeField(v, "iam_request_body")
	if err != nil {
		return "", err
	}
	form, err := url.ParseQuery(body)
	if len(form["Version"]) == 1 {
		delete(form, "Version")
	}
	if err != nil || len(form) != 1 || !slices.Equal(form["Action"], []string{"GetCallerIdentity"}) {
		return "", engine.Invalid("iam_request_body: want Action=GetCallerIdentity&Version=2011-06-15, and nothing else")
	}
	return body, nil
}

// parseHeaders accepts a JSON object, its text, or that text in base64. Each header has one value.
func parseHeaders(v engine.Values) (http.Header, error) {
	const field = "iam_request_headers"
	object := v.Object(field)
	if object == nil {
		text, err := v.Text(field), error(nil)
		if !strings.HasPrefix(text, "{") || len(text) > maxFieldSize {
			if text, err = decodeField(v, field); err != nil {
				return nil, err
			}
		}
		if json.Unmarshal([]byte(text), &object) != nil {
			return nil, engine.Invalid("%s: want a JSON object, or that object in base64", field)
		}
	}
	header, size := http.Header{}, 0
	for _, name := range slices.Sorted(maps.Keys(object)) {
		value, ok := headerValue(object[name])
		if !ok || !headerName.MatchString(name) || header.Values(name) != nil {
			return nil, engine.Invalid("%s: the header %.40q needs a plain name, and one line as its only value", field, name)
		}
		if size += len(name) + len(value); size > maxFieldSize {
			return nil, engine.Invalid("%s has more than %d bytes", field, maxFieldSize)
		}
		header.Set(name, value)
	}
	return header, nil
}

// headerValue accepts a text or a number, alone or in a list.
func headerValue(v any) (text string, ok bool) {
	if list, isList := v.([]any); isList && len(list) == 1 {
		v = list[0]
	}
	switch v := v.(type) {
	case string:
		return v, isHeaderValue(v)
	case json.Number, float64:
		number, err := json.Marshal(v)
		return string(number), err == nil
	}
	return "", false
}

func isHeaderValue(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r == 0x7f })
}

// checkServerID refuses a request that another server may have received, and now replays.
func (c *clientConfig) checkServerID(sent http.Header, signed []string) error {
	const prefix = "error validating " + serverIDHeader + " header: "
	switch got := sent.Get(serverIDHeader); {
	case c.ServerID == "":
	case got == "":
		return engine.Invalid(prefix + "it is missing; set header_value in the client")
	case got != c.ServerID:
		return engine.Invalid(prefix+"expected %q but got %.100q", c.ServerID, got)
	case !slices.Contains(signed, strings.ToLower(serverIDHeader)):
		return engine.Invalid(prefix + "it is not signed")
	}
	return nil
}

// forwardedHeaders returns the headers that STS needs to verify the signature. It drops the others,
// such as an Accept that asks for JSON.
func (c *clientConfig) forwardedHeaders(sent http.Header, signed []string) (http.Header, error) {
	needed := slices.Clone(signed)
	for _, name := range slices.Sorted(maps.Keys(sent)) {
		if strings.HasPrefix(name, "X-Amz-") || name == "Content-Type" || name == "Date" {
			needed = append(needed, name)
		}
	}
	header := http.Header{}
	if values := sent["Authorization"]; values != nil {
		header["Authorization"] = values
	}
	for _, name := range needed {
		name = textproto.CanonicalMIMEHeaderKey(name)
		if !slices.Contains(listedHeaders, name) && !slices.Contains(c.AllowedHeaders, name) {
			return nil, engine.Invalid("invalid request header: %.128q is not in allowed_sts_header_values", name)
		}
		if values := sent[name]; values != nil {
			header[name] = values
		}
	}
	return header, nil
}

// stsFor returns the URL to which a login is sent. The signed host stays in the Host header, by which a
// proxy may route. It must therefore name that URL, or STS itself.
func (c *clientConfig) stsFor(ctx context.Context, r *signedRequest) (string, error) {
	base := baseURL(c.STSEndpoint, globalSTS)
	if c.RegionFromClient {
		base = regionalSTS(ctx, r.region, false, false)
	}
	isSigned := func(base string) bool {
		u, err := url.Parse(base)
		return err == nil && strings.EqualFold(strings.TrimSuffix(u.Host, ":443"), strings.TrimSuffix(r.host, ":443"))
	}
	if isSigned(base) || isSigned(globalSTS) {
		return base, nil
	}
	for variant := range 4 {
		if isSigned(regionalSTS(ctx, r.region, variant&1 != 0, variant&2 != 0)) {
			return base, nil
		}
	}
	return "", engine.Invalid("iam_request_url: the host %.100q is neither that of sts_endpoint, "+
		"nor that of STS in the region %s", r.host, r.region)
}
