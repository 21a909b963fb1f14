package sites

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/task"
)

const (
	clients = 6
	// writePause keeps the load low enough for six nodes on a small machine.
	writePause = 20 * time.Millisecond
)

// write is an acknowledged write, with the read that shows whether a cluster has it.
type write struct {
	kind         string
	path, token  string // of the read; no token stands for the root token
	status       int
	value        string
	acknowledged time.Time
	lost         bool
}

// String implements fmt.Stringer.
func (w *write) String() string {
	return fmt.Sprintf("a %s of %s", w.kind, w.acknowledged.UTC().Format(time.RFC3339Nano))
}

// load creates tokens, revokes tokens and stores secrets through all nodes of a site.
type load struct {
	site    *site
	token   string
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu     sync.Mutex
	writes []*write // in the order of their acknowledgements
}

func startLoad(ctx context.Context, s *site, token string) *load {
	l := &load{site: s, token: token}
	ctx, l.cancel = context.WithCancel(ctx)
	for node := range clients {
		l.running.Go(func() {
			for ; ctx.Err() == nil; task.Sleep(ctx, writePause) {
				l.round(ctx, node)
			}
		})
	}
	return l
}

func (l *load) round(ctx context.Context, node int) {
	const lookup = "auth/token/lookup-self"
	post := func(path string, body fields) (token string, ok bool) {
		r := l.site.call(ctx, node, "POST", path, l.token, body)
		return r.Text("auth", "client_token"), succeeded(r)
	}
	create := fields{"policies": "default", "ttl": "1h"}
	if token, ok := post("auth/token/create", create); ok {
		l.record(&write{kind: "token", path: lookup, token: token, status: http.StatusOK})
	}
	doomed, ok := post("auth/token/create", create)
	name := rand.Text()
	if _, ok := post("secret/"+name, fields{"value": name}); ok {
		l.record(&write{kind: "secret", path: "secret/" + name, status: http.StatusOK, value: name})
	}
	if !ok {
		return
	}
	if _, ok := post("auth/token/revoke", fields{"token": doomed}); ok {
		l.record(&write{kind: "revocation", path: lookup, token: doomed, status: http.StatusForbidden})
	}
}

func (l *load) record(w *write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w.acknowledged = time.Now()
	l.writes = append(l.writes, w)
}

// stop returns the acknowledged writes.
func (l *load) stop() []*write {
	l.cancel()
	l.running.Wait()
	return l.writes
}

// findLost marks and returns the writes that a site does not show, in their order. It stops at the first read
// that the site does not decide.
func (s *site) findLost(ctx context.Context, root string, writes []*write) ([]*write, error) {
	if len(writes) == 0 {
		return nil, errors.New("no write was acknowledged")
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var readers sync.WaitGroup
	for part := range slices.Chunk(writes, len(writes)/clients+1) {
		readers.Go(func() {
			for _, w := range part {
				r, err := s.insist(ctx, "GET", w.path, cmp.Or(w.token, root), nil)
				if r.Status == 0 || r.Status >= http.StatusInternalServerError {
					fail(violated(Loss, "%v cannot be read: %v", w, err))
					return
				}
				w.lost = r.Status != w.status || r.Text("data", "value") != w.value
			}
		})
	}
	readers.Wait()
	return slices.DeleteFunc(slices.Clone(writes), func(w *write) bool { return !w.lost }), context.Cause(ctx)
}
