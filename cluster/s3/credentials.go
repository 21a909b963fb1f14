package s3

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

// roleTimeout bounds a request for the credentials of a role. Outside AWS, nothing answers it.
const roleTimeout = 5 * time.Second

// ambientCredentials returns the credentials that the tools of AWS would use: those in the
// environment, those of a profile, or those of the role of the pod, the container or the machine.
//
// A source that is configured and fails is an error. Requests are anonymous only if there is no source
// and the store is not AWS.
func ambientCredentials(getenv func(string) string, isAWS bool) (*credentials.Credentials, error) {
	if id := getenv("AWS_ACCESS_KEY_ID"); id != "" {
		return credentials.NewStaticV4(id, getenv("AWS_SECRET_ACCESS_KEY"), getenv("AWS_SESSION_TOKEN")), nil
	}
	if profile, err := findProfile(getenv); err != nil {
		return nil, err
	} else if profile != nil {
		return credentials.New(profile), nil
	}
	// The client of the bucket may trust only the CA of a private store.
	role := &credentials.IAM{Client: &http.Client{Timeout: roleTimeout}}
	hasOwnRole := getenv("AWS_WEB_IDENTITY_TOKEN_FILE")+getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")+
		getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != ""
	asksMachine := !strings.EqualFold(getenv("AWS_EC2_METADATA_DISABLED"), "true")
	switch {
	case hasOwnRole || asksMachine && isAWS:
		return credentials.New(role), nil
	case asksMachine:
		return credentials.NewChainCredentials([]credentials.Provider{role}), nil // anonymous if it fails
	case isAWS:
		return nil, errors.New("there are no AWS credentials: set AWS_ACCESS_KEY_ID or AWS_PROFILE, " +
			"or give this machine a role")
	}
	return credentials.NewStaticV4("", "", ""), nil
}

// findProfile returns the profile in the shared files that has credentials, or nil.
func findProfile(getenv func(string) string) (*credentials.FileAWSCredentials, error) {
	name, folder := cmp.Or(getenv("AWS_PROFILE"), "default"), filepath.Join(getenv("HOME"), ".aws")
	inConfig := "profile " + name
	if name == "default" {
		inConfig = name
	}
	exists := false
	for _, p := range []*credentials.FileAWSCredentials{
		{Filename: cmp.Or(getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(folder, "credentials")), Profile: name},
		{Filename: cmp.Or(getenv("AWS_CONFIG_FILE"), filepath.Join(folder, "config")), Profile: inConfig},
	} {
		text, err := os.ReadFile(p.Filename)
		if err != nil {
			continue // a service may be unable to read the home directory, and have a role instead
		}
		file, err := ini.Load(text)
		if err != nil {
			// The parser's error quotes a line, which may hold a secret.
			return nil, fmt.Errorf("the AWS file %s is malformed", p.Filename)
		}
		section, err := file.GetSection(p.Profile)
		switch exists = exists || err == nil; {
		case err != nil:
		case section.HasKey("aws_access_key_id") || section.HasKey("credential_process"):
			return p, nil
		case section.HasKey("role_arn") || section.HasKey("sso_account_id"):
			return nil, fmt.Errorf("the AWS profile %q assumes a role or uses SSO, which Grove does not support: "+
				"set the variables that `aws configure export-credentials --format env` prints", name)
		}
	}
	if !exists && name != "default" {
		return nil, fmt.Errorf("the AWS profile %q does not exist", name)
	}
	return nil, nil
}
