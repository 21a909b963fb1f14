package server

import (
	"slices"
	"testing"
)

func TestReloadNamesTheOptionsThatNeedARestart(t *testing.T) {
	t.Parallel()
	c := &config{Storage: &storageBlock{Type: raftStorage}, Listeners: []listenerBlock{{}}}
	started := c.startOptions()
	c.LogLevel, c.Listeners[0].TLS.CertFile = "debug", "new.crt"
	c.Listeners, c.Storage.Joins = append(c.Listeners, listenerBlock{}), []joinBlock{{APIAddr: "https://a"}}
	want := []string{"listener", "listener[0].tls_cert_file", "storage.retry_join"}
	if got := started.changedIn(c.startOptions()); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
