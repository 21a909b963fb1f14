package disk

import (
	"errors"
	"testing"
)

func TestMountPointIsNotReplaceable(t *testing.T) {
	t.Parallel()
	for dir, want := range map[string]error{"/proc": errMountPoint, t.TempDir(): nil} {
		if got := CheckReplaceable(dir); !errors.Is(got, want) {
			t.Errorf("%s: got %v, want %v", dir, got, want)
		}
	}
}
