package explorer

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/storage"
	fsmtoken "github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/extauthz"
	"github.com/tokengrove/grove/httpapi/ui"
)

// node serves the API, the pages and Envoy's protocol over one state machine. Unlike apitest.Store,
// it applies each command once and can replace its state.
type node struct {
	httpapi.History // only ReadMoment is implemented

	t           *testing.T
	http, envoy http.Handler
	events      *event.Buffer
	layouts     storage.Layouts
	scripts     int // that it has served
	// pluginRequests counts the requests that have reached the secrets engine of a plugin.
	pluginRequests int
	// revokesLeases finishes the revocation of a lease at once, as if its engine had answered.
	revokesLeases bool

	mu      sync.Mutex
	machine *fsm.Machine
	now     time.Time
	// base is the state at the last mark, and log has the entries since, as in an archive.
	base *fsm.Frozen
	log  [][]byte
}

func newNode(f *fixture) *node {
	n := &node{t: f.t, events: event.NewBuffer(256), now: f.start}
	n.machine = n.load(f.state)
	keys := seal.New(n.View, func() seal.Key { return seal.Key{1} }, rand.Reader)
	engines := f.engines(keys)
	engines.PluginHost = n.newPluginHost(keys)
	api, err := httpapi.New(httpapi.Config{
		Store: n, Cluster: &apitest.Cluster{State: f.status}, Now: func() time.Time { return n.now }, Version: "1.2.3",
		Operations: httpapi.Operations{Keys: keys, Events: n.events, History: n, Audit: f.audit},
		Engines:    engines,
		Limits:     httpapi.Limits{LoginRate: -1},
	})
	n.check(err)
	n.http, n.envoy = ui.New(api.(httpapi.Handler), hclog.NewNullLogger()), extauthz.NewHandler(api, "envoy")
	return n
}

func (n *node) check(err error) {
	if err != nil {
		n.t.Helper()
		n.t.Fatal(err)
	}
}

// Propose implements httpapi.Store.
func (n *node) Propose(_ context.Context, c fsm.Command) (fsm.Result, error) {
	r, err := n.append(c)
	if n.revokesLeases {
		n.settle()
	}
	return r, err
}

// apply applies a command that must succeed.
func (n *node) apply(c fsm.Command) {
	r, err := n.append(c)
	n.check(errors.Join(err, r.Err()))
}

// settle does the background work of a leader, until no clean-up and no revocation is left.
func (n *node) settle() {
	for range 10_000 {
		queue := n.machine.Leases().Revocations("", 1, fsmtoken.InstantOf(n.now), func(*lease.Lease) bool { return true })
		switch {
		case len(queue) > 0 && queue[0].Revocation.Turn > 0:
			n.apply(&fsm.FinishRevocation{ID: queue[0].ID, Turn: queue[0].Revocation.Turn})
		case len(queue) > 0 || n.machine.ReclaimPending():
			n.apply(&fsm.ExpireTokens{Limit: 1000})
		default:
			return
		}
	}
	n.t.Fatal("the clean-up does not end")
}

// append applies a command as one log entry.
func (n *node) append(c fsm.Command) (fsm.Result, error) {
	kind, body, err := fsm.EncodeCommand(c)
	if err != nil {
		return fsm.Result{}, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	m := n.machine
	entry := fsm.Entry{
		At: fsmtoken.InstantOf(n.now), Groups: []fsm.Group{{Items: []fsm.Item{{Kind: kind, Body: body}}}},
	}
	data := fsm.AppendEntry(nil, entry)
	n.log = append(n.log, data)
	results, err := m.Apply(m.Index()+1, data)
	if err != nil {
		return fsm.Result{}, err
	}
	n.events.Append(m.Index(), m.Now(0), m.Events())
	return results[0], nil
}

// Barrier implements httpapi.Store.
func (n *node) Barrier(context.Context) error { return nil }

// WaitIndex implements httpapi.Store. No entry arrives while a request waits.
func (n *node) WaitIndex(ctx context.Context, index uint64) error {
	if index > n.machine.Index() {
		<-ctx.Done()
	}
	return ctx.Err()
}

// View implements httpapi.Store.
func (n *node) View(f func(m *fsm.Machine)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f(n.machine)
}

// Freeze implements httpapi.Store.
func (n *node) Freeze() (*fsm.Frozen, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.machine.Freeze(), nil
}

// state is a snapshot without the compression and the checksums of a file.
type state struct {
	header fsm.HeaderRow
	rows   []row // without the header and the record of changes, which node.reset replaces
}

type row struct {
	kind fsm.RowKind
	body []byte
}

func stateOf(m *fsm.Machine) (state, error) {
	frozen := m.Freeze()
	s := state{header: frozen.Header()}
	s.header.Floor = s.header.Epoch
	err := frozen.Encoded(func(kind fsm.RowKind, body []byte) error {
		if kind != fsm.RowHeader && kind != fsm.RowChange {
			s.rows = append(s.rows, row{kind, bytes.Clone(body)})
		}
		return nil
	})
	return s, err
}

func (n *node) load(s state) *fsm.Machine {
	header, err := cbor.Marshal(s.header)
	n.check(err)
	r := fsm.NewRestorer()
	n.check(r.Add(fsm.RowHeader, header))
	for _, row := range s.rows {
		n.check(r.Add(row.kind, row.body))
	}
	m, _, err := r.Link()
	n.check(err)
	return m
}

func (n *node) install(m *fsm.Machine) {
	n.machine, n.base, n.log = m, nil, nil
	n.events.Reset(m.Index())
}

// SetLayouts receives the layouts of the engines from httpapi.New.
func (n *node) SetLayouts(l storage.Layouts) { n.layouts = l }

// restore does what the leader does with a snapshot that an operator restores.
func (n *node) restore(s state, revive bool) {
	m := n.load(s)
	if revive {
		m.ReviveCredentials()
	}
	m.SetLayouts(n.layouts)
	m.MergeClusterState(n.machine)
	n.install(m)
}

// switchSites demotes the machine, and promotes a standby whose own state is outdated. It returns the state of
// the demoted one.
func (n *node) switchSites(standby state) state {
	config := fsm.ArchiveConfig{
		Revision: n.machine.Maintenance().Archive().Revision, Role: fsm.RoleDemoting,
		Location: fsm.ArchiveLocation{PathPrefix: "/unused"}, Retention: time.Hour, BaseInterval: time.Hour,
	}
	r, err := n.Propose(n.t.Context(), &fsm.PutArchive{Config: config})
	n.check(errors.Join(err, r.Err()))
	demoted, err := stateOf(n.machine)
	n.check(err)
	standby.header.Index = n.machine.Index() // the index of a node never goes back
	n.machine = n.load(standby)
	config.Revision, config.Role = n.machine.Maintenance().Archive().Revision, fsm.RoleStandby
	r, err = n.Propose(n.t.Context(), &fsm.PutArchive{Config: config})
	n.check(errors.Join(err, r.Err()))
	m := n.load(demoted)
	m.SetLayouts(n.layouts)
	m.MergePromoted(n.machine, fsm.Succession{Claimed: true, Complete: true})
	n.install(m)
	return demoted
}

// markMoment makes the present state the one to which rewind returns.
// It enables the archive, without which requests to revoke a dead token do not reach the log.
func (n *node) markMoment() {
	_, err := n.Propose(n.t.Context(), &fsm.PutArchive{Config: fsm.ArchiveConfig{ // stale after the first time
		Location: fsm.ArchiveLocation{PathPrefix: "/unused"}, Retention: time.Hour, BaseInterval: time.Hour,
	}})
	n.check(err)
	n.base, n.log = n.machine.Freeze(), nil
}

// replay returns the finished Rewind of the marked moment.
func (n *node) replay(cfg fsm.RewindConfig) *fsm.Rewind {
	history, err := n.base.Thaw()
	n.check(err)
	history.SetLayouts(n.layouts)
	rewind, err := fsm.NewRewind(history, cfg)
	n.check(err)
	for _, entry := range n.log {
		_, err := history.Apply(history.Index()+1, entry)
		n.check(err)
	}
	return rewind
}

// ReadMoment implements httpapi.History. Every request means the marked moment.
func (n *node) ReadMoment(_ context.Context, ask fsm.ArchiveRewind, read func(*fsm.Rewind) error) error {
	return read(n.replay(fsm.RewindConfig{Mode: ask.Mode}))
}

// rewind does what the leader does when an operator restores a moment of the archive.
func (n *node) rewind(undo ...string) {
	m, _, _, err := n.replay(fsm.RewindConfig{Undo: undo}).Merge()
	n.check(err)
	n.install(m)
}

// revocationOf returns the name that a dry run gives the first revocation of a token, or "".
func (n *node) revocationOf(accessor string) string {
	_, report, _, err := n.replay(fsm.RewindConfig{}).Merge()
	n.check(err)
	for _, c := range report.Later.Listed {
		if c.Kind == fsm.LaterRevocation && c.Target == "token "+accessor {
			return c.Name
		}
	}
	return ""
}

// reset starts over with a state, because a new handler costs as much as a script. Index, epoch and
// clock move on, which outdates the caches and the rate counts of the handler.
func (n *node) reset(s state) {
	const day = 24 * time.Hour
	n.scripts++
	n.now = n.now.Truncate(day).Add(rateInterval + day)
	s.header.Index, s.header.Epoch = n.machine.Index()+1, n.machine.Epoch()+1
	s.header.Floor = s.header.Epoch
	n.install(n.load(s))
}
