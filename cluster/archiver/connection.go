package archiver

import (
	"context"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/fsm"
)

// maxClientAge is the time after which a connection reads the credentials of its environment again.
const maxClientAge = 5 * time.Minute

// connection keeps one client of a store. A new client costs a TLS handshake, and perhaps a request for the
// credentials of a role.
type connection struct {
	store  archive.Store // nil while it is closed
	config configVersion // of the client
	since  time.Time
}

// open makes sure that the connection has a store for c.
func (cn *connection) open(ctx context.Context, s *Service, c fsm.ArchiveConfig) (err error) {
	if cn.store == nil || cn.config != versionOf(c) || elapsed(cn.since) > maxClientAge {
		cn.close()
		cn.config, cn.since = versionOf(c), time.Now()
		cn.store, err = s.openStore(ctx, c.Location)
	}
	return err
}

func (cn *connection) close() {
	if cn.store != nil {
		cn.store.Close()
	}
	cn.store = nil
}
