//go:build !cloud

package keyservice

import (
	"fmt"
	"strings"
	"testing"
)

func TestCloudNeedsItsBuildTag(t *testing.T) {
	t.Parallel()
	_, err := New(Block{Type: "awskms", Options: map[string]string{"kms_key_id": "alias/grove"}}, noVariables)
	if want := "-tags cloud"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
}
