package audit

import (
	"os"
	"syscall"
	"testing"
)

func TestFileOfAnotherOwnerMustBeClosedToOthers(t *testing.T) {
	for _, c := range []struct {
		configured, actual os.FileMode
		chmod              error
		usable             bool
	}{
		{0o600, 0o660, syscall.EPERM, true},
		{0o644, 0o664, syscall.EPERM, true},
		{0o600, 0o664, syscall.EPERM, false},
		{0o644, 0o666, syscall.EPERM, false},
		{0o600, 0o660, syscall.EIO, false},
	} {
		if err := (&file{mode: c.configured}).excuseChmod(c.chmod, c.actual); (err == nil) != c.usable {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
