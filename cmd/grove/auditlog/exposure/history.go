package exposure

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
)

// history holds the events of the source, and those of others that concern the same secrets.
type history struct {
	events map[string]*event // by the ID of the request
	// opened has the wrapping tokens that the source has unwrapped or rewrapped, and explained those whose
	// creation is known. The keys are hashes.
	opened    map[string]*event
	explained map[string]bool
}

func newHistory() *history {
	return &history{events: map[string]*event{}, opened: map[string]*event{}, explained: map[string]bool{}}
}

// addOwn adds a request whose response the source has received.
func (h *history) addOwn(x *exchange) {
	if w := x.response.WrapInfo; w != nil {
		h.explained[w.Token] = true
	}
	switch e := eventOf(x); {
	case opensWrapping(x):
		h.opened[cmp.Or(x.text("token"), x.ClientToken)] = &event{
			action: readSecret, kind: WrappedResponse, path: x.Namespace.Path + x.Path, id: x.ID, time: x.time,
			bySource: true, certain: x.succeeded(),
		}
	case e != nil:
		e.bySource = true
		h.add(e)
	}
}

func opensWrapping(x *exchange) bool {
	return !x.failed() && (x.reads() && x.Path == "cubbyhole/response" ||
		x.writes() && (x.Path == "sys/wrapping/unwrap" || x.Path == "sys/wrapping/rewrap"))
}

func (h *history) add(e *event) {
	if known := h.events[e.id]; known != nil {
		e.values, e.bySource = known.values.union(e.values), known.bySource || e.bySource
	}
	h.events[e.id] = e
}

// maxPasses bounds the time for a chain of moves or rewraps by others, each of which takes a pass.
const maxPasses = 32

// complete adds the events of others, and returns the names of the secrets.
func (h *history) complete(ctx context.Context, files *auditlog.Files) (*names, error) {
	n := namesOf(h.sorted())
	for pass, searched := 0, 0; searched < len(n.kinds)+len(h.opened); pass++ {
		if pass == maxPasses {
			n.incomplete = true
			break
		}
		searched = len(n.kinds) + len(h.opened)
		if _, err := files.Scan(ctx, auditlog.Visitor{
			Wants:  h.wantedRequests(n),
			Record: func(r *auditlog.Record) error { return h.visit(r, n) },
		}); err != nil {
			return nil, err
		}
		n = namesOf(h.sorted())
	}
	for hash, e := range h.opened {
		if !h.explained[hash] {
			h.add(e)
			n.add(e.path, e.kind)
		}
	}
	return n, nil
}

// wantedRequests returns a first selection by the last segment of the path, which needs no mount.
func (h *history) wantedRequests(n *names) func(operation, path []byte) bool {
	for hash := range h.opened {
		if !h.explained[hash] {
			return nil // any request may have been wrapped
		}
	}
	endings := map[string]bool{"rotate": true}
	for name := range n.kinds {
		endings[name[strings.LastIndexByte(name, '/')+1:]] = true
	}
	return func(operation, path []byte) bool {
		if string(operation) == "read" {
			return bytes.Contains(path, []byte("static-creds/")) && endings[string(path[bytes.LastIndexByte(path, '/')+1:])]
		}
		return endings[string(path[bytes.LastIndexByte(path, '/')+1:])] || mayChangeSecrets(path)
	}
}

// mayChangeSecrets selects the routes of describeSystemWrite.
func mayChangeSecrets(path []byte) bool {
	route, ok := bytes.CutPrefix(path, []byte("sys/"))
	starts := []string{"grove/kv/", "grove/undo/", "grove/migration/secret", "remount", "mounts/", "storage/"}
	return ok && slices.ContainsFunc(starts, func(start string) bool { return bytes.HasPrefix(route, []byte(start)) })
}

func (h *history) visit(r *auditlog.Record, n *names) error {
	mayBeOpened := len(h.opened) > 0 && (r.Wrapped || bytes.HasPrefix(r.Path, []byte("sys/wrapping/")))
	if !r.IsResponse() || !mayBeOpened && !mayConcern(r, n) {
		return nil
	}
	x, err := decodeExchange(r.Text)
	if err != nil {
		return err
	}
	switch e, w := eventOf(x), x.response.WrapInfo; {
	case w != nil && h.opened[w.Token] != nil && (opensWrapping(x) || e != nil && e.action == readSecret):
		h.addOwn(x)
	case e == nil || e.action == readSecret && e.kind != DatabasePassword || e.kind == Cubbyhole:
	case n.concerns(e.path) || e.to != "" && n.concerns(e.to):
		h.add(e)
	}
	return nil
}

// mayConcern excludes most records of others without decoding them.
func mayConcern(r *auditlog.Record, n *names) bool {
	reads := string(r.Operation) == "read" || string(r.Operation) == "list"
	route := bytes.TrimPrefix(r.Path, r.Mount)
	_, name, _ := bytes.Cut(route, []byte("/"))
	concerns := func(path string) bool { return n.concerns(string(r.Namespace) + path) }
	switch string(r.MountType) {
	case "kv":
		return !reads && (concerns(string(r.Path)) || concerns(string(r.Mount)+string(name)))
	case "database":
		return concerns(string(r.Mount) + "static-creds/" + string(name))
	case "transit":
		return !reads && bytes.HasPrefix(route, []byte("keys/"))
	}
	return !reads && mayChangeSecrets(r.Path)
}

// maxDelay exceeds the time between an effect and its record, together with the skew of the nodes' clocks.
const maxDelay = time.Minute

// sorted returns the events in the order of their effects. The log decides among events of about the same
// time. It cannot decide alone, because the files may span a restore into another cluster.
func (h *history) sorted() []*event {
	all := slices.SortedFunc(maps.Values(h.events), func(a, b *event) int {
		return cmp.Or(a.time.Compare(b.time), compareInLog(a, b), strings.Compare(a.id, b.id))
	})
	for i, e := range all {
		place := i
		for j := i - 1; j >= 0 && e.index != 0 && e.time.Sub(all[j].time) < maxDelay; j-- {
			if all[j].index == 0 {
				continue
			}
			if all[j].action == restoreSecret || compareInLog(all[j], e) <= 0 {
				break
			}
			place = j
		}
		copy(all[place+1:], all[place:i])
		all[place] = e
	}
	return all
}

// compareInLog puts a read behind the writes of the entry that it has seen.
func compareInLog(a, b *event) int {
	rank := func(e *event) uint64 {
		if e.action == readSecret {
			return 1 << 63
		}
		return e.version
	}
	return cmp.Or(cmp.Compare(a.index, b.index), cmp.Compare(rank(a), rank(b)))
}
