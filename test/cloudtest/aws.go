//go:build cloud && linux

package cloudtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"testing"
	"time"
)

// The identities of the AWS account.
const (
	// AWSKeyUser is an access key that may use the key.
	AWSKeyUser = "AKIDEXAMPLE"
	// AWSRole may use the key, too.
	AWSRole = "arn:aws:iam::111122223333:role/seal"
	// AWSRoleUser is an access key that may only assume the role.
	AWSRoleUser = "AKIDROLEUSER"
	// AWSWebIdentity is a token that may assume the role.
	AWSWebIdentity = "the-token-of-a-pod"

	awsKeyARN      = "arn:aws:kms:eu-central-1:111122223333:key/1234abcd"
	awsRoleSession = "ASIASESSION"
)

// awsAuthorization matches a signature of version 4 for the expected region.
var awsAuthorization = regexp.MustCompile(
	`^AWS4-HMAC-SHA256 Credential=(\w+)/\d{8}/eu-central-1/(\w+)/aws4_request, SignedHeaders=\S+, ` +
		`Signature=[0-9a-f]{64}$`)

// signedBy reports whether a request to a service has the signature of an access key.
func signedBy(r *http.Request, service, accessKey string) bool {
	m := awsAuthorization.FindStringSubmatch(r.Header.Get("Authorization"))
	return m != nil && m[1] == accessKey && m[2] == service
}

// serveSTS follows the query protocol of AWS STS.
func serveSTS(w http.ResponseWriter, r *http.Request) {
	action := r.FormValue("Action")
	allowed := action == "AssumeRole" && signedBy(r, "sts", AWSRoleUser) ||
		action == "AssumeRoleWithWebIdentity" && r.FormValue("WebIdentityToken") == AWSWebIdentity
	if !allowed || r.FormValue("RoleArn") != AWSRole || r.FormValue("RoleSessionName") == "" {
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>")
		return
	}
	fmt.Fprintf(w, `<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>%s</AccessKeyId>
		<SecretAccessKey>secret</SecretAccessKey><SessionToken>session</SessionToken><Expiration>%s</Expiration>
		</Credentials></%[1]sResult></%[1]sResponse>`,
		action, awsRoleSession, time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
}

// serveAWS follows the JSON protocol of AWS KMS, and serves STS at the same address.
func (k *symmetricKeys) serveAWS(w http.ResponseWriter, r *http.Request) {
	target := r.Header.Get("X-Amz-Target")
	if target == "" {
		serveSTS(w, r)
		return
	}
	var body struct {
		KeyID                     string `json:"KeyId"`
		Plaintext, CiphertextBlob []byte
	}
	err := json.NewDecoder(r.Body).Decode(&body)
	answer := func(status int, fields map[string]any) {
		w.Header().Set("Content-Type", "application/x-amz-json-1.1")
		w.WriteHeader(status)
		json.NewEncoder(w).Encode(fields)
	}
	plain, known := k.decrypt(awsKeyARN, body.CiphertextBlob)
	hasRole := signedBy(r, "kms", awsRoleSession) && r.Header.Get("X-Amz-Security-Token") == "session"
	switch {
	case err != nil || !hasRole && !signedBy(r, "kms", AWSKeyUser):
		answer(http.StatusBadRequest, map[string]any{"__type": "UnrecognizedClientException"})
	case target == "TrentService.Encrypt" && body.KeyID == "alias/grove":
		answer(http.StatusOK, map[string]any{
			"KeyId": awsKeyARN, "CiphertextBlob": k.encrypt(awsKeyARN, body.Plaintext),
		})
	case target == "TrentService.Decrypt" && known:
		answer(http.StatusOK, map[string]any{"KeyId": awsKeyARN, "Plaintext": plain})
	default:
		answer(http.StatusBadRequest, map[string]any{"__type": "AccessDeniedException"})
	}
}

// startAWS runs KMS and STS, and returns the options of their seal block.
func startAWS(t *testing.T) map[string]string {
	server := httptest.NewServer(http.HandlerFunc(new(symmetricKeys).serveAWS))
	t.Cleanup(server.Close)
	return map[string]string{
		"region": "eu-central-1", "endpoint": server.URL, "kms_key_id": "alias/grove",
		"access_key": AWSKeyUser, "secret_key": "secret",
	}
}
