package searchapi

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	defaultEventPage = 100
	maxEventPage     = 1000

	minHeartbeat     = 250 * time.Millisecond
	defaultHeartbeat = 15 * time.Second
	// maxHeartbeat leaves time for a read barrier before the write deadline of an idle stream.
	maxHeartbeat = wire.StreamIdleTimeout / 2
)

var eventFields = engine.Fields{
	"filter": engine.Text, "types": engine.Strings, "after": engine.Text, "last": engine.Integer,
	"heartbeat": engine.Text, "follow": engine.Boolean,
	"summary": engine.Boolean,
}

// eventServer serves the events of this node.
type eventServer struct {
	buffer    *event.Buffer
	route     request.Route
	places    *limit.Places // of the open streams
	capacity  int           // of places
	summaries summaryFeed
}

func (a *API) eventRoutes() []request.Route {
	capacity := streamPlaces(a.Memory)
	s := &eventServer{
		buffer: a.Events, places: limit.NewPlaces(capacity), capacity: capacity,
		summaries: summaryFeed{buffer: a.Events},
	}
	s.route = request.Route{
		Path: "sys/grove/events", Entrance: request.BySudo,
		Ops: request.Ops{acl.Read: request.Query(eventFields, s.serve)},
	}
	return []request.Route{s.route}
}

func (s *eventServer) serve(rq *request.Context) (*wire.Response, error) {
	if s.buffer == nil {
		return nil, apierror.ErrUnsupportedPath
	}
	q, err := parseEventQuery(rq)
	if err != nil {
		return nil, err
	}
	if rq.Fields.Has("follow") && !rq.Fields.Boolean("follow") {
		return s.page(q)
	}
	return s.openStream(rq, q)
}

// page returns the most recent events, or the first ones after a position.
func (s *eventServer) page(q *eventQuery) (rs *wire.Response, err error) {
	head, _ := s.buffer.Head()
	next := head
	var found []*event.Message
	if q.after == nil {
		found = s.recent(q, head, cmp.Or(q.last, defaultEventPage))
	} else if found, next, err = s.following(q, *q.after, head); err != nil {
		return nil, err
	}
	events := make([]json.RawMessage, len(found))
	for i, m := range found {
		_, events[i] = m.Encoded()
	}
	return wire.System(map[string]any{"events": events, "next": next.String(), "index": head.Index}), nil
}

// recent returns the last n matching events up to head, oldest first.
func (s *eventServer) recent(q *eventQuery, head event.Position, n int) (found []*event.Message) {
	s.buffer.Backward(head, func(m *event.Message) bool {
		if q.matches(m) {
			found = append(found, m)
		}
		return len(found) < n
	})
	slices.Reverse(found)
	return found
}

// following returns a page of the matching events after a position, and the position of its end.
// The last page ends at head.
func (s *eventServer) following(
	q *eventQuery, after, head event.Position,
) (found []*event.Message, next event.Position, err error) {
	for {
		batch, err := s.buffer.Next(after, head)
		if err != nil {
			return nil, after, eventsGone(err)
		}
		if len(batch) == 0 {
			return found, head, nil
		}
		for _, m := range batch {
			if after = m.Position; q.matches(m) {
				found = append(found, m)
			}
			if len(found) == maxEventPage {
				return found, after, nil
			}
		}
	}
}

func eventsGone(err error) error {
	return apierror.New(http.StatusGone, err.Error()+": start again without a position and read the current state")
}

// eventQuery holds the parameters of a request for events.
type eventQuery struct {
	scope     request.ScopeReader
	filter    *filter.Filter
	types     map[fsm.EventType]bool // empty: all
	after     *event.Position        // may be nil
	last      int
	heartbeat time.Duration
	summary   bool
}

func parseEventQuery(rq *request.Context) (q *eventQuery, err error) {
	switch last := rq.Fields.Integer("last"); {
	case len(rq.IgnoredFields) > 0: // a stream has no place for warnings
		return nil, apierror.BadRequest("unknown parameters %q: filter, types, after, last, heartbeat, "+
			"summary and follow are allowed", rq.IgnoredFields)
	case rq.Fields.Has("last") && (last < 1 || last > maxEventPage):
		return nil, apierror.BadRequest("last %d: 1 to %d is allowed", last, maxEventPage)
	case last != 0 && rq.Fields.Text("after") != "":
		return nil, apierror.BadRequest("last and after cannot be combined")
	case rq.Fields.Boolean("summary") &&
		slices.ContainsFunc([]string{"filter", "types", "last", "follow"}, rq.Fields.Has):
		return nil, apierror.BadRequest("summary can only be combined with after and heartbeat")
	}
	q = &eventQuery{
		scope: rq.Scope(), last: int(rq.Fields.Integer("last")), heartbeat: defaultHeartbeat,
		summary: rq.Fields.Boolean("summary"),
	}
	if text := cmp.Or(rq.Input.HTTP.Header.Get("Last-Event-ID"), rq.Fields.Text("after")); text != "" {
		p, ok := event.ParsePosition(text)
		if !ok {
			return nil, apierror.BadRequest("after %q: want a log index or the ID of an event, such as 812 or 812.3",
				text)
		}
		q.after, q.last = &p, 0
	}
	if text := rq.Fields.Text("heartbeat"); text != "" {
		if q.heartbeat, err = field.ParseDuration(text); err != nil || q.heartbeat < minHeartbeat ||
			q.heartbeat > maxHeartbeat {
			return nil, apierror.BadRequest("heartbeat %q: %s to %s is allowed", text, minHeartbeat, maxHeartbeat)
		}
	}
	if q.filter, err = filter.Parse(rq.Fields.Text("filter")); err != nil {
		return nil, apierror.BadRequest("%v", err)
	}
	if err := rq.Selection().CheckNamespaces(q.filter); err != nil {
		return nil, err
	}
	if q.filter.Uses(filter.Ancestor) || q.filter.Uses(filter.LastUsed) || q.filter.Uses(filter.Locked) {
		return nil, apierror.BadRequest("filter: events do not record ancestor, last_used and locked; " +
			"all other fields are allowed")
	}
	q.types, err = parseEventTypes(rq.Fields.Strings("types"))
	return q, err
}

// parseEventTypes resolves the names of types and of their families.
func parseEventTypes(names []string) (map[fsm.EventType]bool, error) {
	types := map[fsm.EventType]bool{}
	for _, name := range names {
		known := false
		for _, t := range fsm.EventTypes() {
			if string(t) == name || strings.HasPrefix(string(t), name+".") {
				types[t], known = true, true
			}
		}
		if !known {
			return nil, apierror.BadRequest("types: %q is unknown, want a family such as \"token\" or one of %v",
				name, fsm.EventTypes())
		}
	}
	return types, nil
}

// matches reports whether the client wants an event. The filter hides only events about a single
// token, lease or certificate, and is evaluated at the time of the event, but with the present entities.
func (q *eventQuery) matches(m *event.Message) (matches bool) {
	switch {
	case len(q.types) > 0 && !q.types[m.Event.Type]:
		return false
	case q.filter.Empty() || m.Event.More:
		return true
	}
	rec, parent := m.Token()
	if rec == nil {
		return m.Event.Detail == nil || m.Event.Detail.Lease == "" && m.Event.Detail.Serial == ""
	}
	t := filter.Token{Record: rec, Calendar: q.scope.Calendar()}
	if parent != "" {
		t.Ancestors = []token.Accessor{parent}
	}
	if !q.filter.ReadsOwners() && !q.filter.ReadsNamespace() {
		return q.filter.Match(&t, m.At)
	}
	q.scope.View(func(state fsm.ScopeView) {
		t.Owners, t.Namespaces = state.Owners(), state.Namespaces()
		matches = q.filter.Match(&t, m.At)
	})
	return matches
}
