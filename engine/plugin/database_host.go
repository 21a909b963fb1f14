package plugin

import (
	"errors"
	"slices"
	"sync"

	dbpb "github.com/openbao/openbao/sdk/v2/database/dbplugin/v5/proto"
	"github.com/openbao/openbao/sdk/v2/helper/pluginutil"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// databaseHost is the process of a database plugin. A multiplexing plugin serves all clients of its
// Binary, and any other plugin serves one.
type databaseHost struct {
	*supervisor
	users int
}

// databaseHosts counts the users of each host, and stops a host that has none.
type databaseHosts struct {
	mu     sync.Mutex
	shared []*databaseHost
}

func (hs *databaseHosts) share(r *Runner, b Binary) *databaseHost {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	i := slices.IndexFunc(hs.shared, func(h *databaseHost) bool { return h.binary.Equal(b) })
	if i < 0 {
		i, hs.shared = len(hs.shared), append(hs.shared, &databaseHost{supervisor: r.newSupervisor(b, Database, "", setUpDatabase)})
	}
	hs.shared[i].users++
	return hs.shared[i]
}

// claim takes a host out of the shared ones. It returns false if another client was first.
func (hs *databaseHosts) claim(h *databaseHost) bool {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	return hs.unshare(h)
}

func (hs *databaseHosts) unshare(h *databaseHost) bool {
	i := slices.Index(hs.shared, h)
	if i >= 0 {
		hs.shared = slices.Delete(hs.shared, i, i+1)
	}
	return i >= 0
}

func (hs *databaseHosts) release(h *databaseHost) {
	hs.mu.Lock()
	h.users--
	unused := h.users == 0
	if unused {
		hs.unshare(h)
	}
	hs.mu.Unlock()
	if unused {
		h.stop()
	}
}

func setUpDatabase(p *process) error {
	switch _, err := dbpb.NewDatabaseClient(p.conn).Type(withInstance(p.ctx, "setup"), &dbpb.Empty{}); {
	case status.Code(err) == codes.Unimplemented:
		return errors.New("the binary is not a database plugin")
	case err != nil:
		return err
	}
	reply, err := pluginutil.NewPluginMultiplexingClient(p.conn).
		MultiplexingSupport(p.ctx, &pluginutil.MultiplexingSupportRequest{})
	if status.Code(err) == codes.Unimplemented {
		return nil
	}
	p.multiplexed = reply.GetSupported()
	return err
}
