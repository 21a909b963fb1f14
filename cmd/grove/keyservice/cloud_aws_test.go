//go:build cloud && linux

package keyservice

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"regexp"
	"testing"
)

const awsKeyARN = "arn:aws:kms:eu-central-1:111122223333:key/1234abcd"

// awsAuthorization matches a signature of version 4 for the expected account, region and service.
var awsAuthorization = regexp.MustCompile(`^AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/\d{8}/eu-central-1/kms/aws4_request, SignedHeaders=\S+, Signature=[0-9a-f]{64}$`)

// serveAWS follows the JSON protocol of AWS KMS.
func (k *symmetricKeys) serveAWS(w http.ResponseWriter, r *http.Request) {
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
	switch target := r.Header.Get("X-Amz-Target"); {
	case err != nil || !awsAuthorization.MatchString(r.Header.Get("Authorization")):
		answer(http.StatusBadRequest, map[string]any{"__type": "UnrecognizedClientException"})
	case target == "TrentService.Encrypt" && body.KeyID == "alias/grove":
		answer(http.StatusOK, map[string]any{"KeyId": awsKeyARN, "CiphertextBlob": k.encrypt(awsKeyARN, body.Plaintext)})
	case target == "TrentService.Decrypt" && known:
		answer(http.StatusOK, map[string]any{"KeyId": awsKeyARN, "Plaintext": plain})
	default:
		answer(http.StatusBadRequest, map[string]any{"__type": "AccessDeniedException"})
	}
}

func testAWS(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(new(symmetricKeys).serveAWS))
	defer server.Close()
	options := map[string]string{"region": "eu-central-1", "endpoint": server.URL, "kms_key_id": "alias/grove", "access_key": "AKIDEXAMPLE", "secret_key": "secret"}
	wrapped := wrap(t, open(t, "awskms", options))
	wantUnwrapped(t, open(t, "awskms", options), wrapped)

	options["access_key"] = "AKIDOTHER"
	s := open(t, "awskms", options)
	wantRefused(t, s, wrapped, "UnrecognizedClientException")
	server.Close()
	if got, want := Summarize(wantRefused(t, s, wrapped, "connection refused")), "is unreachable"; got != want {
		t.Errorf("got the summary %q, want %q", got, want)
	}
}
