package health

import (
	"strings"
	"syscall"
	"testing"

	"github.com/tokengrove/grove/fsm"
)

func TestFailedWritesNameTheirRemedy(t *testing.T) {
	for cause, want := range map[syscall.Errno]string{
		syscall.EIO: "check the disks", syscall.EMFILE: "too many open files", syscall.ENFILE: "too many open files",
	} {
		var c testCluster
		c.heal()
		failed := problemf(fsm.CauseDiskFailed, "this node could not write its log: open wal: %v", cause)
		c.leader.Problem, c.other.Problem = failed, failed
		o := observation{Local: c.Local}
		o.voters = append(o.voters, *c.leader, *c.other)
		if got := o.diagnose().problem.Reason; !strings.Contains(got, want) {
			t.Errorf("%v: got %q, want %q", cause, got, want)
		}
	}
}
