package server

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestAutoReloadFollowsTheFiles(t *testing.T) {
	t.Parallel()
	for auto, want := range map[bool]int64{true: 2, false: 1} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			cert, key := cmdtest.WriteCert(t, dir, 1)
			l, err := (&tlsBlock{CertFile: cert, KeyFile: key, AutoReload: auto}).open()
			if err != nil {
				t.Fatal(err)
			}
			go l.reloadWhenChanged(t.Context().Done(), hclog.NewNullLogger())
			serialAfterInterval := func() int64 {
				time.Sleep(defaultReloadInterval) // of the test's own clock
				synctest.Wait()
				return l.current.Load().Certificates[0].Leaf.SerialNumber.Int64()
			}
			cmdtest.WriteFile(t, cert, "half written")
			if got := serialAfterInterval(); got != 1 {
				t.Errorf("serial %d after a damaged file, want 1", got)
			}
			cmdtest.WriteCert(t, dir, 2)
			if got := serialAfterInterval(); got != want {
				t.Errorf("tls_auto_reload = %v: serial %d, want %d", auto, got, want)
			}
		})
	}
}

func TestReloadWarnsOfAWrongName(t *testing.T) {
	t.Parallel()
	cert, key := cmdtest.WriteCert(t, t.TempDir(), 1)
	c := &config{APIAddr: "https://other.example:8200", Storage: &storageBlock{Type: raftStorage, Path: t.TempDir()}}
	c.Listeners = []listenerBlock{{Address: "127.0.0.1:8200", TLS: tlsBlock{CertFile: cert, KeyFile: key}}}
	nc, err := c.nodeConfig(hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	nc.listeners[0].tls.reload(hclog.New(&hclog.LoggerOptions{Output: &log}))
	if want := "does not match the name"; !strings.Contains(log.String(), want) {
		t.Errorf("got the log %q, want %q", log.String(), want)
	}
}
