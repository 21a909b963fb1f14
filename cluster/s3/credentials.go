package s3

import (
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// roleTimeout bounds a request for the credentials of a role. Outside AWS, nothing answers it.
const roleTimeout = 5 * time.Second

// ambientCredentials returns the credentials that the tools of AWS would use: those in the
// environment, those in the shared credentials file, or those of the role of the pod, the container
// or the machine.
func ambientCredentials(getenv func(string) string) *credentials.Credentials {
	if id := getenv("AWS_ACCESS_KEY_ID"); id != "" {
		return credentials.NewStaticV4(id, getenv("AWS_SECRET_ACCESS_KEY"), getenv("AWS_SESSION_TOKEN"))
	}
	providers := []credentials.Provider{&credentials.FileAWSCredentials{Filename: getenv("AWS_SHARED_CREDENTIALS_FILE"), Profile: getenv("AWS_PROFILE")}}
	hasOwnRole := getenv("AWS_WEB_IDENTITY_TOKEN_FILE")+getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")+getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != ""
	if hasOwnRole || !strings.EqualFold(getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		// The client of the bucket may trust only the CA of a private store.
		providers = append(providers, &credentials.IAM{Client: &http.Client{Timeout: roleTimeout}})
	}
	return credentials.NewChainCredentials(providers)
}
