package testservices

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	signer "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

var awsAuthorization = regexp.MustCompile(
	`^AWS4-HMAC-SHA256 Credential=(\w+)/(\d{8}/[a-z0-9-]+/(\w+)/aws4_request), ?SignedHeaders=([^,]+), ?Signature=(\w+)$`)

// verify checks a signature of version 4. It shares no code with the SDK, which signs.
func (a *AWS) verify(r *http.Request, body []byte) (s awsSigner, service string, err error) {
	authorization, value := r.Header.Get("Authorization"), r.Header.Get
	if query := r.URL.Query(); query.Has("X-Amz-Signature") { // presigned
		value = query.Get
		authorization = fmt.Sprintf("%s Credential=%s,SignedHeaders=%s,Signature=%s", value("X-Amz-Algorithm"),
			value("X-Amz-Credential"), value("X-Amz-SignedHeaders"), value("X-Amz-Signature"))
	}
	m := awsAuthorization.FindStringSubmatch(authorization)
	if m == nil {
		return s, "", &awsError{403, "MissingAuthenticationToken", "The request has no signature."}
	}
	scope, service, signed, date := m[2], m[3], strings.Split(m[4], ";"), value("X-Amz-Date")
	s, known := a.signers[m[1]]
	if !known || s.Token != value("X-Amz-Security-Token") {
		return s, "", &awsError{403, "InvalidClientTokenId", "The access key or its session token is unknown."}
	}
	if at, err := time.Parse("20060102T150405Z", date); err != nil || time.Since(at).Abs() > 15*time.Minute {
		return s, "", &awsError{403, "SignatureDoesNotMatch", "Signature expired: " + date}
	}
	canonical := canonicalRequest(r, signed, body)
	digest := []byte("AWS4" + s.Secret)
	toSign := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", date, scope, sha256.Sum256([]byte(canonical)))
	for _, text := range append(strings.Split(scope, "/"), toSign) {
		mac := hmac.New(sha256.New, digest)
		mac.Write([]byte(text))
		digest = mac.Sum(nil)
	}
	if fmt.Sprintf("%x", digest) != m[5] || !slices.Contains(signed, "host") {
		return s, "", &awsError{403, "SignatureDoesNotMatch", "The signature is wrong.\n\nThe request was:\n" + canonical}
	}
	return s, service, nil
}

func canonicalRequest(r *http.Request, signed []string, body []byte) string {
	query := r.URL.Query()
	query.Del("X-Amz-Signature")
	lines := []string{r.Method, path.Clean("/" + r.URL.Path), strings.ReplaceAll(query.Encode(), "+", "%20")}
	for _, name := range signed {
		value := strings.Join(r.Header.Values(name), ",")
		if name == "host" {
			value = r.Host
		}
		lines = append(lines, name+":"+strings.Join(strings.Fields(value), " "))
	}
	return strings.Join(append(lines, "", strings.Join(signed, ";"), fmt.Sprintf("%x", sha256.Sum256(body))), "\n")
}

// AWSLogin is the request that a client signs for a login. Tests change it before or after Sign.
type AWSLogin struct {
	Method, URL, Body, Region string
	Header                    http.Header
	At                        time.Time
}

// NewAWSLogin returns the request of a client with the default settings.
func NewAWSLogin() *AWSLogin {
	return &AWSLogin{
		Method: http.MethodPost, URL: "https://sts.amazonaws.com/", Body: "Action=GetCallerIdentity&Version=2011-06-15",
		Region: "us-east-1", At: time.Now(),
		Header: http.Header{"Content-Type": {"application/x-www-form-urlencoded; charset=utf-8"}},
	}
}

// With sets a header.
func (l *AWSLogin) With(name, value string) *AWSLogin {
	l.Header.Set(name, value)
	return l
}

// Sign adds the headers of a signature. It sends nothing.
func (l *AWSLogin) Sign(k AWSKeys) *AWSLogin {
	rq, err := http.NewRequest(l.Method, l.URL, strings.NewReader(l.Body))
	if err == nil {
		rq.Header = l.Header
		keys := aws.Credentials{AccessKeyID: k.ID, SecretAccessKey: k.Secret, SessionToken: k.Token}
		digest := fmt.Sprintf("%x", sha256.Sum256([]byte(l.Body)))
		err = signer.NewSigner().SignHTTP(context.Background(), keys, rq, digest, "sts", l.Region, l.At)
	}
	if err != nil {
		panic(err) // the test has an invalid URL
	}
	return l
}

// Fields returns the body of the login with a role.
func (l *AWSLogin) Fields(role string) map[string]any {
	headers, _ := json.Marshal(l.Header) // a map of texts
	encode := base64.StdEncoding.EncodeToString
	return map[string]any{
		"role": role, "iam_http_request_method": l.Method, "iam_request_url": encode([]byte(l.URL)),
		"iam_request_body": encode([]byte(l.Body)), "iam_request_headers": encode(headers),
	}
}
