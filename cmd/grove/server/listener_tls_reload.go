package server

import (
	"cmp"
	"context"
	"crypto/sha256"
	"os"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/internal/detach"
)

const (
	defaultReloadInterval = 30 * time.Second
	// reloadTimeout is short, because a node that stops waits for the reload.
	reloadTimeout = 5 * time.Second
)

// fileDigests identifies the content of a listener's certificate, key and client CAs. Times of
// modification would not do: Kubernetes replaces a symbolic link, and copies can keep the old time.
type fileDigests [3][sha256.Size]byte

func (t *tlsBlock) digests() (d fileDigests) {
	for i, path := range []string{t.CertFile, t.KeyFile, t.ClientCAFile} {
		content, _ := os.ReadFile(path) // load reports a missing file
		d[i] = sha256.Sum256(content)
	}
	return d
}

// reloadWhenChanged implements tls_auto_reload until done is closed. Files that cannot be loaded,
// such as a new certificate with the old key, are reported once and tried again when they change.
func (l *listenerTLS) reloadWhenChanged(done <-chan struct{}, log hclog.Logger) {
	if !l.options.AutoReload {
		return
	}
	ticker := time.NewTicker(cmp.Or(max(l.options.AutoReloadInterval, 0), defaultReloadInterval))
	defer ticker.Stop()
	files := new(detach.Detacher).At(l.options.CertFile)
	for seen := l.opened; ; {
		select {
		case <-done:
			return
		case <-ticker.C:
		}
		last := seen
		now, err := detach.Call(context.Background(), files, reloadTimeout, func(context.Context) (fileDigests, error) {
			now := l.options.digests()
			if now != last {
				l.reload(log)
			}
			return now, nil
		})
		if err != nil {
			log.Error("cannot reload certificates, keeping the current ones", "error", err)
			continue
		}
		seen = now
	}
}

// reload loads the files again and logs the outcome.
func (l *listenerTLS) reload(log hclog.Logger) {
	if err := l.load(); err != nil {
		l.failure.Store(&err)
		log.Error("cannot reload certificates, keeping the current ones", "error", err)
		return
	}
	l.failure.Store(nil)
	log.Info("reloaded certificate and client CAs", "file", l.options.CertFile)
	if l.review != nil {
		for _, warning := range l.review(time.Now()) {
			log.Warn(warning)
		}
	}
}
