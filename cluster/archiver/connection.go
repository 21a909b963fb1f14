package archiver

import (
	"context"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/fsm"
)

// maxClientAge is the time after which a connection reads the credentials of its environment again.
const maxClientAge = 5 * time.Minute

// connection opens an archive repeatedly with one client of its store. A new client costs a TLS handshake,
// and perhaps a request for the credentials of a role.
type connection struct {
	archive *archive.Archive // nil while it is closed
	config  configVersion    // of the client
	since   time.Time
}

// open replaces the archive with one that remembers nothing of the store.
func (cn *connection) open(ctx context.Context, s *Service, c fsm.ArchiveConfig) (err error) {
	if cn.archive == nil || cn.config != versionOf(c) || elapsed(cn.since) > maxClientAge {
		cn.close()
		cn.config, cn.since = versionOf(c), time.Now()
		cn.archive, err = s.open(ctx, c, archive.Keys{})
		return err
	}
	keys, err := s.withOwnKeys(c, archive.Keys{})
	if err == nil {
		cn.archive, err = cn.archive.Reopen(ctx, keys)
	}
	return err
}

func (cn *connection) close() {
	if cn.archive != nil {
		cn.archive.Close()
	}
	cn.archive = nil
}
