package pluginimage

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/test/imagetest"
	"github.com/tokengrove/grove/test/poll"
)

func startInstaller(t *testing.T, dir string, downloads ...Download) *Installer {
	in := NewInstaller(newDirectory(plugin.Config{Directory: dir}), hclog.NewNullLogger())
	in.checkInterval = 5 * time.Millisecond
	t.Cleanup(in.Close)
	in.Set(downloads)
	return in
}

func awaitInstalled(t *testing.T, in *Installer, d Download) {
	t.Helper()
	poll.Until(t, "the file "+d.File, func() bool { return in.dir.Has(t.Context(), d) && in.State(d) == State{} })
}

func TestInstallerAsksNoRegistryForAFileOfOpenBao(t *testing.T) {
	t.Parallel()
	reg, d := publish(t, imageOf(archive(binary)))
	dir := t.TempDir()
	const cached = ".oci-cache/secret-a/12345678"
	os.MkdirAll(filepath.Join(dir, cached), 0o755)
	os.WriteFile(filepath.Join(dir, cached, "plugin"), []byte(program), 0o755)
	os.Symlink(cached+"/plugin", filepath.Join(dir, d.File))
	in := startInstaller(t, dir, d)
	awaitInstalled(t, in, d)
	if in.Close(); reg.Requests.Load() != 0 {
		t.Errorf("got %d requests, want none", reg.Requests.Load())
	}
}

func TestInstallerHeals(t *testing.T) {
	t.Parallel()
	reg, d := publish(t, imageOf(archive(binary)))
	silent, stuck := publish(t, imageOf(archive(binary)))
	stuck.File = "stuck"
	silent.SetFault(imagetest.Hang)
	reg.SetFault(imagetest.Down)
	dir := t.TempDir()
	in := startInstaller(t, dir, stuck, d)
	poll.Until(t, "the failure", func() bool { return in.State(d).Err != nil })

	file := filepath.Join(dir, d.File)
	for i, event := range []func(){
		func() { reg.SetFault(nil) },
		func() { os.Remove(file) },
		func() { os.WriteFile(file, []byte("another program"), 0o755) },
	} {
		event()
		awaitInstalled(t, in, d)
		if got := int(reg.BlobReads.Load()); got != i+1 {
			t.Errorf("got %d downloads after event %d, want %d", got, i, i+1)
		}
	}

	next := d
	next.File = "next"
	in.Set([]Download{next})
	awaitInstalled(t, in, next)
	poll.Until(t, "the end of the removed download", func() bool {
		partial, _ := filepath.Glob(filepath.Join(dir, partialPrefix+"*"))
		return len(partial) == 0
	})
	wantFiles(t, dir, next.File, d.File)
}
