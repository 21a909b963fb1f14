package testservices

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"
)

// AWS fakes STS and IAM at one address. It verifies every signature, and IAM answers only from the
// account of the signer.
type AWS struct {
	URL string

	mu         sync.Mutex
	principals []*AWSPrincipal
	signers    map[string]awsSigner // by the ID of the access key
	hook       http.HandlerFunc
	requests   []AWSRequest
}

// AWSPrincipal is an IAM user or role.
type AWSPrincipal struct {
	ARN, ID    string
	ExternalID string // that AssumeRole must send

	account, kind, name string
}

// AWSKeys are credentials.
type AWSKeys struct{ ID, Secret, Token string }

// AWSRequest is a request that the fake has received.
type AWSRequest struct {
	Action string
	Header http.Header
}

// awsSigner is the owner of credentials, as GetCallerIdentity reports it.
type awsSigner struct {
	AWSKeys
	arn, userID, account string
}

// NewAWS starts a fake without principals.
func NewAWS(t testing.TB) *AWS {
	a := &AWS{signers: map[string]awsSigner{}}
	server := httptest.NewServer(http.HandlerFunc(a.serve))
	t.Cleanup(server.Close)
	a.URL = server.URL
	return a
}

// Create adds a principal such as "role/team/web" to an account. It replaces one of the same name, whose
// credentials stay valid, and gets a new unique ID.
func (a *AWS) Create(account, resource string) *AWSPrincipal {
	kind, _, _ := strings.Cut(resource, "/")
	p := &AWSPrincipal{
		ARN:     "arn:aws:iam::" + account + ":" + resource,
		ID:      map[string]string{"user": "AIDA", "role": "AROA"}[kind] + rand.Text()[:17],
		account: account, kind: kind, name: resource[strings.LastIndex(resource, "/")+1:],
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.principals = append([]*AWSPrincipal{p}, a.principals...)
	return p
}

// Keys returns an access key of a user, or the credentials of a role's session "i-1".
func (a *AWS) Keys(p *AWSPrincipal) AWSKeys {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.issue(p, "i-1")
}

func (a *AWS) issue(p *AWSPrincipal, session string) AWSKeys {
	s := awsSigner{AWSKeys{ID: "AKIA" + rand.Text()[:16], Secret: rand.Text()}, p.ARN, p.ID, p.account}
	if p.kind == "role" {
		s.Token, s.userID = rand.Text(), p.ID+":"+session
		s.arn = "arn:aws:sts::" + p.account + ":assumed-role/" + p.name + "/" + session
	}
	a.signers[s.ID] = s
	return s.AWSKeys
}

// Client returns the fields of config/client for this fake, with the key of a new user in an account.
func (a *AWS) Client(account string) map[string]any {
	keys := a.Keys(a.Create(account, "user/grove"))
	return map[string]any{
		"sts_endpoint": a.URL, "iam_endpoint": a.URL, "sts_region": "us-east-1",
		"access_key": keys.ID, "secret_key": keys.Secret,
	}
}

// Intercept lets hook answer all requests, until it is called with nil.
func (a *AWS) Intercept(hook http.HandlerFunc) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.hook = hook
}

// Requests returns the requests since the last call.
func (a *AWS) Requests() []AWSRequest {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := a.requests
	a.requests = nil
	return all
}

func (a *AWS) serve(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	form, _ := url.ParseQuery(r.URL.RawQuery + "&" + string(body))
	a.mu.Lock()
	a.requests = append(a.requests, AWSRequest{form.Get("Action"), r.Header})
	hook := a.hook
	result, err := a.answer(r, body, form)
	a.mu.Unlock()
	refusal, refused := errors.AsType[*awsError](err)
	switch {
	case hook != nil:
		hook(w, r)
	case refused:
		w.Header().Set("Content-Type", "text/xml")
		w.WriteHeader(refusal.status)
		fmt.Fprintf(w, "<ErrorResponse><Error><Type>Sender</Type><Code>%s</Code><Message>%s</Message></Error></ErrorResponse>",
			refusal.code, html.EscapeString(refusal.message))
	case r.Header.Get("Accept") == "application/json":
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(map[string]string{form.Get("Action") + "Response": result})
	default:
		w.Header().Set("Content-Type", "text/xml")
		fmt.Fprintf(w, "<%[1]sResponse xmlns=\"https://sts.amazonaws.com/doc/2011-06-15/\">\n  <%[1]sResult>%s</%[1]sResult>\n"+
			"  <ResponseMetadata><RequestId>1</RequestId></ResponseMetadata>\n</%[1]sResponse>\n", form.Get("Action"), result)
	}
}

type awsError struct {
	status        int
	code, message string
}

func (e *awsError) Error() string { return e.code + ": " + e.message }

// answer returns the content of the action's result.
func (a *AWS) answer(r *http.Request, body []byte, form url.Values) (string, error) {
	signer, service, err := a.verify(r, body)
	if err != nil {
		return "", err
	}
	switch service + ":" + form.Get("Action") {
	case "sts:GetCallerIdentity":
		return fmt.Sprintf("<Arn>%s</Arn><UserId>%s</UserId><Account>%s</Account>",
			signer.arn, signer.userID, signer.account), nil
	case "sts:AssumeRole":
		return a.assumeRole(form)
	case "iam:GetUser":
		return a.describe(signer.account, "User", form.Get("UserName"))
	case "iam:GetRole":
		return a.describe(signer.account, "Role", form.Get("RoleName"))
	}
	return "", &awsError{400, "InvalidAction", "The service " + service + " has no such action."}
}

func (a *AWS) assumeRole(form url.Values) (string, error) {
	for _, p := range a.principals {
		if p.ARN == form.Get("RoleArn") && p.ExternalID == form.Get("ExternalId") {
			keys := a.issue(p, form.Get("RoleSessionName"))
			return fmt.Sprintf("<Credentials><AccessKeyId>%s</AccessKeyId><SecretAccessKey>%s</SecretAccessKey>"+
				"<SessionToken>%s</SessionToken><Expiration>%s</Expiration></Credentials>",
				keys.ID, keys.Secret, keys.Token, time.Now().Add(15*time.Minute).UTC().Format(time.RFC3339)), nil
		}
	}
	return "", &awsError{403, "AccessDenied", "The caller may not assume this role."}
}

func (a *AWS) describe(account, noun, name string) (string, error) {
	for _, p := range a.principals {
		if p.account == account && p.kind == strings.ToLower(noun) && strings.EqualFold(p.name, name) {
			return fmt.Sprintf("<%[1]s><%[1]sName>%s</%[1]sName><%[1]sId>%[3]s</%[1]sId><Arn>%[4]s</Arn></%[1]s>",
				noun, p.name, p.ID, p.ARN), nil
		}
	}
	return "", &awsError{404, "NoSuchEntity", "The account has no principal named " + name + "."}
}
