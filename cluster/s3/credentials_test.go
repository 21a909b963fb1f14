package s3

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAmbientCredentials(t *testing.T) {
	keys := func(id string) string { return "aws_access_key_id = " + id + "\r\naws_secret_access_key = s\r\n" }
	for name, c := range map[string]struct {
		credentials, config, profile string
		isAWS                        bool
		wantKey, wantErr             string
	}{
		"credentials file":      {credentials: "[default]\n" + keys("A"), config: "[default]\n" + keys("B"), wantKey: "A"},
		"config file":           {config: "[profile ops]\r\n" + keys("B"), profile: "ops", wantKey: "B"},
		"key without a secret":  {credentials: "[default]\naws_access_key_id = A\n", wantErr: "aws_secret_access_key"},
		"missing profile":       {profile: "ops", wantErr: `"ops" does not exist`},
		"assumed role":          {config: "[default]\nrole_arn = arn\n", wantErr: "export-credentials"},
		"failing process":       {config: "[default]\ncredential_process = false x\n", wantErr: "exit status 1"},
		"malformed file":        {credentials: "[default\nhidden", wantErr: "malformed"},
		"none for AWS":          {config: "[default]\nregion = eu-central-1\n", isAWS: true, wantErr: "no AWS credentials"},
		"none for other stores": {},
	} {
		dir := t.TempDir()
		env := map[string]string{
			"AWS_SHARED_CREDENTIALS_FILE": filepath.Join(dir, "credentials"), "AWS_CONFIG_FILE": filepath.Join(dir, "config"),
			"AWS_PROFILE": c.profile, "AWS_EC2_METADATA_DISABLED": "true",
		}
		for file, text := range map[string]string{"credentials": c.credentials, "config": c.config} {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		key := ""
		source, err := ambientCredentials(func(name string) string { return env[name] }, c.isAWS)
		if err == nil {
			value, retrieveErr := source.GetWithContext(nil)
			key, err = value.AccessKeyID, retrieveErr
		}
		if key != c.wantKey || (err != nil) != (c.wantErr != "") || !strings.Contains(fmt.Sprint(err), c.wantErr) {
			t.Errorf("%s: got the key %q and %v, want %q and %q", name, key, err, c.wantKey, c.wantErr)
		}
	}
}
