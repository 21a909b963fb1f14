package e2e

import (
	"os"
	"syscall"
	"testing"
)

func TestDiagnoseAdviceMendsASmallDisk(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	dir := c.Nodes[0].Data()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=500m"); err != nil {
		t.Skipf("NO SMALL DISK: mounting is not permitted: %v", err)
	}
	t.Cleanup(func() {
		c.Kill()
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	c.Restart(c.Nodes...)
	c.Initialize()
	newOperator(c).mend("MiB free", "mount -o remount,size=2g "+dir, "/var/lib/grove", dir)
}
