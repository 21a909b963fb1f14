package server

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster"
)

// TestMovedDataDirEndsAWait stands for a sealed node, which has not opened its log yet.
func TestMovedDataDirEndsAWait(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	err := withDataDir(t.Context(), dir, func(ctx context.Context, _ *cluster.DataDirLock) error {
		if err := os.Rename(dir, dir+".hidden"); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	})
	if want := dir + " no longer is the directory"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
}
