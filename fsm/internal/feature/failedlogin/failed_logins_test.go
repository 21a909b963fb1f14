package failedlogin_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/failedlogin"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/mount"
)

func TestLockOut(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableAuthMount("a")
	mt.Tuning.Lockout = mount.Lockout{Threshold: 2, Duration: time.Minute, Reset: 10 * time.Second}
	b.MustApply(&core.TuneMount{Caller: b.As(b.Root), Mount: mt})
	fail := &failedlogin.RecordLoginFailure{Mount: mt.Path, UUID: mt.UUID, Alias: "amy"}
	b.MustApply(fail)
	b.MustApply(b.Login(mt, "amy")) // resets the count
	b.MustApply(fail)
	b.At = b.At.Add(10 * time.Second) // counting starts anew
	b.MustApply(fail)
	b.MustApply(b.Login(mt, "bob"))
	b.MustApply(fail)
	if got := failedlogin.Of(b.M).LockedUsers(&mt, b.At); len(got) != 1 || got[0] != "amy" {
		t.Errorf("locked %v, want amy", got)
	}
	b.WantRefused(core.Forbidden, "permission denied", b.Login(mt, "amy"))
	b.MustApply(b.Login(mt, "bob"))
	b.At = b.At.Add(59 * time.Second)
	b.WantRefused(core.Forbidden, "permission denied", fail) // does not count: the lock must end
	b.WantRefused(core.Forbidden, "permission denied", b.Login(mt, "amy"))
	b.At = b.At.Add(time.Second)
	b.MustApply(b.Login(mt, "amy"))
	b.MustApply(fail)
	b.MustApply(fail)
	b.WantRefused(core.Forbidden, "permission denied", b.Login(mt, "amy"))
	b.MustApply(&failedlogin.UnlockUser{Caller: b.As(b.Root), UUID: mt.UUID, Alias: "amy"})
	b.MustApply(b.Login(mt, "amy"))
	b.WantRefused(core.Invalid, "1 to 512 bytes", &failedlogin.RecordLoginFailure{Mount: mt.Path, UUID: mt.UUID, Alias: ""})
	mt.Tuning.Lockout.Disabled = true
	b.MustApply(&core.TuneMount{Caller: b.As(b.Root), Mount: mt})
	for range 5 {
		b.MustApply(fail)
	}
	b.MustApply(b.Login(mt, "amy"))
}
