package awslogin_test

import (
	"encoding/base64"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/internal/awslogin"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/testservices"
)

// isolate leaves the SDK no source of credentials but the returned file.
func isolate(t *testing.T) (credentialsFile string) {
	for _, name := range strings.Fields(`ACCESS_KEY_ID ACCESS_KEY SECRET_ACCESS_KEY SECRET_KEY SESSION_TOKEN PROFILE
		DEFAULT_PROFILE WEB_IDENTITY_TOKEN_FILE CONTAINER_CREDENTIALS_RELATIVE_URI CONTAINER_CREDENTIALS_FULL_URI`) {
		t.Setenv("AWS_"+name, "")
	}
	credentialsFile = filepath.Join(t.TempDir(), "credentials")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", credentialsFile)
	t.Setenv("AWS_CONFIG_FILE", credentialsFile+".missing")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_REGION", "eu-west-1")
	return credentialsFile
}

func TestServerAcceptsTheLogin(t *testing.T) {
	file, aws, s := isolate(t), testservices.NewAWS(t), apitest.NewServer(t, apitest.AllEngines)
	web := aws.Create("111122223333", "role/web")
	s.RaiseClusterVersion()
	s.Post(apitest.RootID, "sys/auth/aws", apitest.Obj{"type": "aws"}).Want(204)
	s.Post(apitest.RootID, "auth/aws/config/client", apitest.Obj{"sts_endpoint": aws.URL, "iam_server_id_header_value": "ours"}).Want(204)
	s.Post(apitest.RootID, "auth/aws/role/web", apitest.Obj{"bound_iam_principal_arn": web.ARN, "resolve_aws_unique_ids": false}).Want(204)
	login := func(o awslogin.Options, wantURL string) *apitest.Response {
		t.Helper()
		o.ServerID = "ours"
		body, err := o.Body(t.Context(), "web")
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := base64.StdEncoding.DecodeString(body["iam_request_url"].(string)); string(got) != wantURL {
			t.Errorf("signed for %s, want %s", got, wantURL)
		}
		return s.Post("", "auth/aws/login", body)
	}
	k := aws.Keys(web)
	login(awslogin.Options{AccessKey: k.ID, SecretKey: k.Secret, SessionToken: k.Token, Region: "cn-north-1"},
		"https://sts.cn-north-1.amazonaws.com.cn/").Want(200)

	const profile = "[default]\r\naws_access_key_id = %s\r\naws_secret_access_key = %s\r\naws_session_token = %s\r\n"
	cmdtest.WriteFile(t, file, fmt.Sprintf(profile, k.ID, "stale", k.Token))
	login(awslogin.Options{}, "https://sts.amazonaws.com/").Refused(400, "SignatureDoesNotMatch")
	cmdtest.WriteFile(t, file, fmt.Sprintf(profile, k.ID, k.Secret, k.Token))
	login(awslogin.Options{Region: "auto"}, "https://sts.eu-west-1.amazonaws.com/").Want(200)
}

func TestErrorsNameTheCause(t *testing.T) {
	isolate(t)
	for want, o := range map[string]awslogin.Options{
		"finding AWS credentials": {},
		"needed together":         {AccessKey: "A"},
		`the AWS region "a b"`:    {AccessKey: "A", SecretKey: "s", Region: "a b"},
	} {
		if _, err := o.Body(t.Context(), ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", o, err, want)
		}
	}
}
