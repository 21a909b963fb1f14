package compose

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/tokengrove/grove/test/chaos/target"
)

// auditFolder is the default audit_directory of a node.
const auditFolder = "/var/log/grove"

// auditPipe is the audit file of a node: a named pipe that the cluster's AuditTrail reads.
type auditPipe struct {
	file    *os.File
	blocked sync.RWMutex // held while nothing may be read
	reading sync.WaitGroup
}

// enableAudit gives each node a pipe, and makes these the only audit device.
func (c *Cluster) enableAudit(ctx context.Context) (err error) {
	c.trail = new(target.AuditTrail)
	for _, n := range c.nodes {
		if n.audit, err = openAuditPipe(filepath.Join(n.auditDir(), "pipe")); err != nil {
			return err
		}
		n.audit.reading.Go(func() { c.trail.Collect(n.audit) })
	}
	device := map[string]any{"type": "file", "options": map[string]string{"file_path": auditFolder + "/pipe"}}
	return c.nodes[0].send(ctx, http.MethodPost, "sys/audit/pipe", c.token, device, nil)
}

// AuditTrail implements target.Target.
func (c *Cluster) AuditTrail() *target.AuditTrail { return c.trail }

func openAuditPipe(path string) (*auditPipe, error) {
	if err := errors.Join(syscall.Mkfifo(path, 0o600), os.Chown(path, groveUser, groveUser)); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0) // as a writer too, it sees no end of file when the node stops
	if err != nil {
		return nil, err
	}
	return &auditPipe{file: file}, nil
}

func (p *auditPipe) Read(b []byte) (int, error) {
	p.awaitRelease()
	return p.file.Read(b)
}

func (p *auditPipe) awaitRelease() {
	p.blocked.RLock()
	defer p.blocked.RUnlock()
}

// isBlocked is false for a nil pipe.
func (p *auditPipe) isBlocked() bool {
	if p != nil && p.blocked.TryRLock() {
		p.blocked.RUnlock()
		return false
	}
	return p != nil
}

// close requires that the pipe is not blocked.
func (p *auditPipe) close() {
	p.file.Close()
	p.reading.Wait()
}
