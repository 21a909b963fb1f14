//go:build cloud && linux

package keyservice

import (
	"maps"
	"testing"

	"github.com/tokengrove/grove/test/cloudtest"
)

// TestCloudSeals changes the environment of the process, which libraries read only once. So all
// providers share one test.
func TestCloudSeals(t *testing.T) {
	clouds := cloudtest.Start(t)
	for sealType, wrong := range map[string]struct{ option, want string }{
		"awskms":        {"access_key", "UnrecognizedClientException"},
		"gcpckms":       {"crypto_key", "PermissionDenied"},
		"azurekeyvault": {"client_secret", "invalid_client"},
	} {
		t.Run(sealType, func(t *testing.T) {
			options := maps.Clone(clouds.Options[sealType])
			wrapped := wrap(t, open(t, sealType, options))
			wantUnwrapped(t, open(t, sealType, options), wrapped)
			options[wrong.option] = "other"
			wantRefused(t, open(t, sealType, options), wrapped, wrong.want)
		})
	}
	t.Run("credentials of AWS", func(t *testing.T) { testAWSCredentials(t, clouds.Options["awskms"]) })
	t.Run("stored key of AWS", func(t *testing.T) { testStoredAWSKey(t, clouds.Options["awskms"]) })
}
