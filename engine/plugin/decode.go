package plugin

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/openbao/openbao/sdk/v2/logical"
	"github.com/openbao/openbao/sdk/v2/plugin/pb"
)

// dataFields are the top-level fields of a response's data.
type dataFields map[string]json.RawMessage

// decodeReply returns the response and the *Refusal in a reply, or another error if the reply is malformed.
func decodeReply(reply *pb.HandleRequestReply) (*Response, error) {
	if reply.Response == nil {
		if reply.Err == nil {
			return nil, nil
		}
		return nil, newRefusal(reply.Err, http.StatusInternalServerError)
	}
	rs, data, err := decodeResponse(reply.Response)
	if err != nil {
		return nil, err
	}
	text, failed := data.errorText()
	if reply.Err == nil && !failed {
		return rs, nil
	}
	refusal := newRefusal(reply.Err, http.StatusBadRequest)
	refusal.Text = cmp.Or(text, refusal.Text)
	return rs, refusal
}

func decodeResponse(in *pb.Response) (*Response, dataFields, error) {
	rs := &Response{Warnings: in.Warnings, Redirect: in.Redirect, WrapTTL: time.Duration(in.WrapInfo.GetTTL())}
	var data dataFields
	var err error
	if rs.Data, data, err = decodeObject(in.Data); err != nil {
		return nil, nil, err
	}
	if len(in.Headers) > 0 {
		rs.Headers = map[string][]string{}
	}
	for name, values := range in.Headers { // order: fills a map
		rs.Headers[name] = values.GetHeader()
	}
	if s := in.Secret; s != nil {
		rs.Secret = &Lease{Lifetime: decodeLifetime(s.LeaseOptions), ID: s.LeaseID}
		if rs.Secret.Internal, _, err = decodeObject(s.InternalData); err != nil {
			return nil, nil, err
		}
	}
	if in.Auth != nil {
		if rs.Auth, err = decodeLogin(in.Auth); err != nil {
			return nil, nil, err
		}
	}
	if _, isRaw := data["http_status_code"]; isRaw {
		if rs.Auth != nil {
			return nil, nil, errors.New("a raw response has a login")
		}
		if rs.Secret == nil {
			rs.Data = nil
		}
		rs.Raw, err = data.raw()
	}
	return rs, data, err
}

// decodeObject returns nil for an absent object. Its error does not quote the text, which may be secret.
func decodeObject(text string) (json.RawMessage, dataFields, error) {
	var fields dataFields
	if text != "" && json.Unmarshal([]byte(text), &fields) != nil {
		return nil, nil, errors.New("its data are not a JSON object")
	}
	if fields == nil {
		return nil, nil, nil
	}
	return json.RawMessage(text), fields, nil
}

func (d dataFields) text(name string) (s string) {
	_ = json.Unmarshal(d[name], &s) // any other type counts as absent
	return s
}

// errorText recognizes the SDKs' error responses: the field "error", alone or with "data".
func (d dataFields) errorText() (text string, failed bool) {
	has := func(name string) bool { return d[name] != nil && string(d[name]) != "null" }
	if !has("error") || len(d) > 2 || len(d) == 2 && !has("data") {
		return "", false
	}
	return cmp.Or(d.text("error"), string(d["error"])), true
}

var rawHeaders = map[string]string{
	"http_raw_cache_control": "Cache-Control", "http_raw_pragma": "Pragma", "http_www_authenticate": "Www-Authenticate",
}

func (d dataFields) raw() (*Raw, error) {
	raw := &Raw{ContentType: d.text("http_content_type"), Headers: map[string][]string{}}
	if json.Unmarshal(d["http_status_code"], &raw.Status) != nil || raw.Status < 200 || raw.Status > 599 {
		return nil, errors.New("a raw response has no valid status")
	}
	for field, header := range rawHeaders { // order: fills a map
		if value := d.text(field); value != "" {
			raw.Headers[header] = []string{value}
		}
	}
	if raw.Status == http.StatusNoContent {
		return raw, nil
	}
	if d["http_content_type"] == nil { // an empty one is valid, and usual with the status 304
		return nil, errors.New("a raw response has no content type")
	}
	// Bytes arrive in base64 and a string arrives as it is. The protocol does not tell which it was.
	body := d.text("http_raw_body")
	var err error
	if raw.Body, err = base64.StdEncoding.DecodeString(body); err != nil {
		raw.Body = []byte(body)
	}
	return raw, nil
}

func decodeLifetime(in *pb.LeaseOptions) Lifetime {
	l := Lifetime{
		TTL: time.Duration(in.GetTTL()), MaxTTL: time.Duration(in.GetMaxTTL()),
		Increment: time.Duration(in.GetIncrement()), Renewable: in.GetRenewable(),
	}
	if in.GetIssueTime().IsValid() {
		l.IssueTime = in.IssueTime.AsTime()
	}
	return l
}

func decodeLogin(in *pb.Auth) (*Login, error) {
	if in.TokenType >= uint32(len(tokenTypes)) {
		return nil, fmt.Errorf("a login has the unknown token type %d", in.TokenType)
	}
	l := &Login{
		Lifetime: decodeLifetime(in.LeaseOptions), DisplayName: in.DisplayName, Policies: in.Policies,
		NoDefaultPolicy: in.NoDefaultPolicy, Metadata: in.Metadata, Period: time.Duration(in.Period),
		ExplicitMaxTTL: time.Duration(in.ExplicitMaxTTL), NumUses: int(in.NumUses), BoundCIDRs: in.BoundCIDRs,
		TokenType: tokenTypes[in.TokenType],
	}
	if in.Alias != nil {
		l.Alias = new(decodeAlias(in.Alias))
	}
	for _, group := range in.GroupAliases {
		l.GroupAliases = append(l.GroupAliases, decodeAlias(group))
	}
	var err error
	l.Internal, _, err = decodeObject(in.InternalData)
	return l, err
}

func decodeAlias(in *logical.Alias) Alias {
	return Alias{
		ID: in.GetID(), Name: in.GetName(), MountType: in.GetMountType(), MountAccessor: in.GetMountAccessor(),
		Metadata: in.GetMetadata(), CustomMetadata: in.GetCustomMetadata(),
	}
}
