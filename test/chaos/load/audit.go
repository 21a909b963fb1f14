package load

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/chaos/history"
)

const (
	// auditWorkers is the number of concurrent lookups.
	auditWorkers = 8
	// revokedSamples is the number of revoked tokens that are used once more on each node.
	revokedSamples = 100
)

// Audit lists the live tokens on every node, looks up each of them, uses a sample of the revoked
// ones, and reads each group of secrets, each sealed secret, each ciphertext and the status of each
// certificate once more. It also restores moments from the archive, and lists the users of the plugin. All faults
// must be healed, and no other requests may be sent meanwhile.
func (l *Load) Audit(ctx context.Context) (*history.Audit, error) {
	l.useRevokedTokens()
	l.newClient(0).readGroups(1, l.groups.current())
	for _, read := range slices.Concat(l.sealedReads, l.decryptions) {
		read()
	}
	listedBy := time.Now().Add(listingTimeout)
	l.pki.audit(listedBy)
	l.ssh.audit(listedBy)
	if err := l.newClient(0).restoreMoments(); err != nil {
		return nil, err
	}
	if err := l.reportThefts(ctx); err != nil {
		return nil, err
	}
	users, err := l.auditPlugin(ctx)
	if err != nil {
		return nil, err
	}
	a := &history.Audit{At: l.cfg.Clock.Now(), Users: users}
	for node := range l.cfg.Nodes {
		keys, err := l.list(ctx, node)
		if err != nil {
			return nil, err
		}
		a.Live = append(a.Live, keys)
	}
	a.Listed = l.cfg.Clock.Now()
	union := slices.Concat(a.Live...)
	slices.Sort(union)
	union = slices.Compact(union)
	var mu sync.Mutex
	var running sync.WaitGroup
	var failure error
	for first := range auditWorkers {
		running.Go(func() {
			for i := first; i < len(union); i += auditWorkers {
				row, known, err := l.row(ctx, i%len(l.cfg.Nodes), union[i])
				mu.Lock()
				switch {
				case err != nil:
					failure = err
				case known:
					a.Rows = append(a.Rows, row)
				case row.Accessor != "":
					a.Strangers = append(a.Strangers, row.Accessor)
				}
				mu.Unlock()
			}
		})
	}
	running.Wait()
	slices.SortFunc(a.Rows, func(x, y history.Row) int { return int(x.Token) - int(y.Token) })
	return a, failure
}

// useRevokedTokens uses a sample of the revoked tokens.
func (l *Load) useRevokedTokens() {
	c := l.newClient(0)
	var revoked []*poolToken
	for _, s := range l.pool.all {
		if s.revoked {
			revoked = append(revoked, s)
		}
	}
	for range min(revokedSamples, len(revoked)) {
		s := revoked[c.rand.IntN(len(revoked))]
		for node := range l.cfg.Nodes {
			c.use(s, node)
		}
	}
}

// sendUntilAnswered repeats a request until it is answered, because nodes may still be busy after a
// start or after healing. It is only for requests that may take effect twice.
func (l *Load) sendUntilAnswered(ctx context.Context, node int, a request) (response, error) {
	for deadline := time.Now().Add(time.Minute); ; {
		r := l.transport.send(ctx, node, a)
		if r.answered() {
			return r, nil
		}
		if time.Now().After(deadline) || ctx.Err() != nil {
			return r, fmt.Errorf("%s does not answer: %s: %d %s",
				l.cfg.Nodes[node].Name, a.path, r.answer.Status, r.answer.Error)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (l *Load) list(ctx context.Context, node int) ([]string, error) {
	r, err := l.sendUntilAnswered(ctx, node, request{method: "LIST", path: "auth/token/accessors", token: l.cfg.Root})
	if err == nil && r.outcome != history.Applied {
		err = fmt.Errorf("audit of %s: listing: %d %s", l.cfg.Nodes[node].Name, r.answer.Status, r.answer.Error)
	}
	return r.body.Data.Keys, err
}

// row looks up one live token. known reports whether the run created it. The row of an unknown
// token has only its accessor, and those of the root token, of persons, budgets, items and tickets
// are empty.
func (l *Load) row(ctx context.Context, node int, accessor string) (row history.Row, known bool, err error) {
	r, err := l.sendUntilAnswered(ctx, node, request{
		method: "POST", path: "auth/token/lookup-accessor", token: l.cfg.Root,
		body: map[string]any{"accessor": accessor},
	})
	if err != nil || r.outcome == history.Refused { // expired since it was listed
		return row, false, err
	}
	d := r.body.Data
	isTicket := strings.HasPrefix(d.Path, token.TicketPath)
	if d.Path == "auth/token/root" || isTicket || d.Entity != "" || d.Budget != nil || d.Meta[itemMetaKey] != "" ||
		d.Audience != nil { // an exchange sets no metadata
		return row, false, nil
	}
	row = history.Row{Node: node, Accessor: accessor, Left: d.NumUses, Orphan: d.Orphan}
	n, err := strconv.ParseUint(d.Meta["token"], 10, 32)
	if err != nil {
		return row, false, nil
	}
	row.Token = history.Token(n)
	return row, true, nil
}
