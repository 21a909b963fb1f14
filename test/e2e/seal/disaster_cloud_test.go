//go:build cloud && linux

package seal

import (
	"testing"

	"github.com/tokengrove/grove/cmd/grove/keyservice"
	"github.com/tokengrove/grove/test/cloudtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

// TestBackupUnderEachCloudSealSurvivesTheLossOfAllNodes is not parallel, because the nodes inherit the
// environment that it sets.
func TestBackupUnderEachCloudSealSurvivesTheLossOfAllNodes(t *testing.T) {
	if _, err := e2etest.Build(); err != nil { // the compiler needs the original environment
		t.Fatal(err)
	}
	clouds := cloudtest.Start(t)
	for _, kind := range keyservice.Types() {
		if kind == "static" || kind == "transit" {
			continue // every build has these, and a test for them
		}
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			if clouds.Options[kind] == nil {
				t.Fatal("got no key service for this type of seal, want one in test/cloudtest")
			}
			testBackupAroundARotation(t, clouds.Block(kind), clouds.Env...)
		})
	}
}
