package awsiam

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/testservices"
)

// presign returns the login that Terraform's provider builds with the SDK. It sends nothing.
func (m *testMount) presign(headers map[string]string) *testservices.AWSLogin {
	m.Helper()
	keys := m.aws.Keys(m.web)
	options := sts.Options{
		Region: "us-east-1", BaseEndpoint: aws.String(m.aws.URL),
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: keys.ID, SecretAccessKey: keys.Secret, SessionToken: keys.Token}, nil
		}),
	}
	for name, value := range headers {
		options.APIOptions = append(options.APIOptions, smithyhttp.AddHeaderValue(name, value))
	}
	rq, err := sts.NewPresignClient(sts.New(options)).PresignGetCallerIdentity(m.Context(), &sts.GetCallerIdentityInput{})
	if err != nil {
		m.Fatal(err)
	}
	return &testservices.AWSLogin{Method: rq.Method, URL: rq.URL, Header: rq.SignedHeader}
}

func TestGETLogsIn(t *testing.T) {
	m := newTestMount(t)
	m.Login(m.presign(nil).Fields("web"))
	m.Write(clientKey, values{"iam_server_id_header_value": "ours"})
	m.Login(m.presign(map[string]string{serverIDHeader: "ours", "X-Amz-Expires": "60"}).Fields("web"))

	l := testservices.NewAWSLogin().With(serverIDHeader, "ours")
	l.Method, l.URL, l.Body = http.MethodGet, l.URL+"?"+l.Body, ""
	m.Login(l.Sign(m.aws.Keys(m.web)).Fields("web"))
}

func TestAmbiguousPresignedRequestsAreNotSent(t *testing.T) {
	m := newTestMount(t)
	m.Write(clientKey, values{"iam_server_id_header_value": "ours"})
	m.aws.Requests()
	type login = testservices.AWSLogin
	add := func(text string) func(*login) { return func(l *login) { l.URL += text } }
	replace := func(old, text string) func(*login) {
		return func(l *login) { l.URL = strings.Replace(l.URL, old, text, 1) }
	}
	for name, c := range map[string]struct {
		change func(*login)
		want   string
	}{
		"other action":             {replace("GetCallerIdentity", "AssumeRole"), "Action=GetCallerIdentity"},
		"second action":            {add("&Action=AssumeRole"), `"Action" is repeated`},
		"encoded second action":    {add("&%41ction=AssumeRole"), `"Action" is repeated`},
		"action in lower case":     {add("&action=AssumeRole"), `"action"`},
		"action after a semicolon": {add(";Action=AssumeRole"), "well-formed"},
		"action in the body":       {func(l *login) { l.Body = "Action=AssumeRole" }, "iam_request_body"},
		"further parameter":        {add("&RoleArn=a"), `"RoleArn"`},
		"second list of headers":   {add("&X-Amz-SignedHeaders=host"), "is repeated"},
		"list of headers in a key": {replace("X-Amz-Credential=", "X-Amz-Credential=a,SignedHeaders%3D"), "version 4"},
		"second signature":         {func(l *login) { l.With("Authorization", "a") }, "beside"},
		"signed list in a header":  {func(l *login) { l.With("X-Amz-SignedHeaders", "host") }, "beside"},
		"path":                     {replace("/?", "/a?"), "without a path"},
		"other host":               {replace(m.aws.URL, "https://other.invalid"), "neither that of sts_endpoint"},
		"other service":            {replace("%2Fsts%2F", "%2Fiam%2F"), "version 4"},
		"host as the region":       {replace("us-east-1", "a.invalid%23"), "version 4"},
		"unsigned server ID":       {replace("%3Bx-vault-aws-iam-server-id", ""), "it is not signed"},
		"other server ID":          {func(l *login) { l.With(serverIDHeader, "theirs") }, "expected"},
		"header of EKS":            {replace("SignedHeaders=", "SignedHeaders=x-k8s-aws-id%3B"), "allowed_sts_header_values"},
		"POST":                     {func(l *login) { l.Method = http.MethodPost }, "cannot have a query"},
	} {
		t.Log(name)
		l := m.presign(map[string]string{serverIDHeader: "ours"})
		c.change(l)
		m.Refused(fsm.Invalid, c.want, engine.Write, "login", l.Fields("web"))
		m.wantActions()
	}
}
