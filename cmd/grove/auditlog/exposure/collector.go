package exposure

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/fsm/namespace"
)

// collector gathers the requests of the source in the first pass.
type collector struct {
	namespaces namespace.Table // only the paths, as the records tell them
	matcher    *sourceMatcher
	since      time.Time
	report     Report
	history    *history
	ways       waysBackIn

	accessors    []string
	pluginMounts []string
	leftOut      [beforeSince + 1]int // the requests of others, by their descent

	pending        map[string][]byte // request records without a response so far, by ID
	answered       map[string]bool
	keys           keyUseCounts
	pluginRequests keyUseCounts
	callers        map[string]*Caller
}

func newCollector(q Query) *collector {
	s := q.Source
	c := &collector{
		matcher: newSourceMatcher(s, newWaysIn(&q)), history: newHistory(), report: Report{Changes: []Change{}},
		ways: waysBackIn{}, accessors: q.Accessors, pluginMounts: q.PluginMounts,
		pending: map[string][]byte{}, answered: map[string]bool{},
		keys: keyUseCounts{}, pluginRequests: keyUseCounts{}, callers: map[string]*Caller{},
	}
	if s.Since != 0 {
		c.since = s.Since.Time().UTC()
	}
	return c
}

func (c *collector) visit(r *auditlog.Record) error {
	if r.Time.Before(c.since) || !r.IsResponse() && string(r.Type) != "request" {
		return nil
	}
	d := c.matcher.descentOf(r.Origin)
	if until := c.matcher.source.Until; d == olderCredential && (until == 0 || r.Time.Before(until.Time())) ||
		d == unknownOrigin && slices.Contains(c.accessors, string(r.Accessor)) {
		d = descendant
	}
	switch {
	case d != descendant && c.pending[string(r.ID)] == nil: // the caller may have ended before the response
		if r.HasCaller && r.IsResponse() && !r.Repeated {
			if c.leftOut[d]++; d == unknownOrigin {
				c.addUnknownCaller(r)
			}
		}
	case r.IsResponse():
		return c.add(r.Text)
	case !c.answered[string(r.ID)]:
		c.pending[string(r.ID)] = bytes.Clone(r.Text)
	}
	return nil
}

func (c *collector) addUnknownCaller(r *auditlog.Record) {
	c.report.NoOrigin.Requests++
	name := r.Accessor
	if name == nil { // a batch token
		name = r.DisplayName
	}
	caller := c.callers[string(name)]
	if caller == nil {
		if len(c.callers) == maxCallers {
			return
		}
		caller = &Caller{Accessor: string(r.Accessor), DisplayName: string(r.DisplayName)}
		c.callers[string(name)] = caller
	}
	caller.Requests++
	caller.Include(r.Time)
}

// add takes the last record of a request.
func (c *collector) add(record []byte) error {
	x, err := decodeExchange(record)
	if err != nil {
		return err
	}
	c.history.addOwn(x) // also a repeated one, which may have the hashes of another device
	c.ways.add(x)
	if id := namespace.ID(x.Namespace.ID); id.IsGenerated() && !c.namespaces.Used(id) {
		c.namespaces = c.namespaces.Put(namespace.Namespace{ID: id, Path: x.Namespace.Path, Deleted: true})
	}
	if c.answered[x.ID] {
		return nil
	}
	delete(c.pending, x.ID)
	c.answered[x.ID] = true
	c.report.Requests++
	c.report.Include(x.time)
	if c.mayIssueWithoutLease(x) {
		c.pluginRequests.add(x, x.Namespace.Path+x.Path, x.Operation)
	}
	if x.failed() {
		c.report.Refused++
	} else if key, operation := usedKey(x); key != "" {
		c.keys.add(x, x.Namespace.Path+key, operation)
	} else if kind := changeKind(x); kind != "" {
		c.report.Changes = append(c.report.Changes, Change{
			Time: x.time, Kind: kind, Operation: x.Operation, Path: x.Namespace.Path + x.Path, Detail: changeDetail(x),
			Certain: x.succeeded(), Caller: x.entry.Auth.DisplayName, Address: x.RemoteAddress, RequestID: x.ID,
		})
	}
	return nil
}

// mayIssueWithoutLease reports whether a plugin may have given the source something that no ending revokes.
func (c *collector) mayIssueWithoutLease(x *exchange) bool {
	mayReveal := (x.reads() || x.writes()) && x.Operation != "delete" && !x.failed()
	return mayReveal && x.response.Secret == nil && slices.Contains(c.pluginMounts, x.Mount.Accessor)
}

// keyUseCounts holds the uses by key and operation.
type keyUseCounts map[[2]string]KeyUse

func (counts keyUseCounts) add(x *exchange, key, operation string) {
	use := counts[[2]string{key, operation}]
	if use.Key, use.Operation = key, operation; x.succeeded() {
		use.Requests++
	} else {
		use.Unanswered++
	}
	use.Include(x.time)
	counts[[2]string{key, operation}] = use
}

func (counts keyUseCounts) sorted() []KeyUse {
	all := slices.AppendSeq([]KeyUse{}, maps.Values(counts))
	slices.SortFunc(all, func(a, b KeyUse) int {
		return cmp.Or(strings.Compare(a.Key, b.Key), strings.Compare(a.Operation, b.Operation))
	})
	return all
}

// finish adds the requests without a response, and sorts the lists.
func (c *collector) finish() *Report {
	for _, record := range c.pending {
		_ = c.add(record) // a damaged record says nothing
	}
	r := &c.report
	r.WaysIn = c.matcher.ways.sorted()
	for i, w := range r.WaysIn {
		r.WaysIn[i].Path, r.WaysIn[i].Remedy = c.namespaces.Show(w.Path), c.namespaces.Show(w.Remedy)
	}
	r.Keys, r.PluginRequests = c.keys.sorted(), c.pluginRequests.sorted()
	r.NoOrigin.Callers = []Caller{}
	slices.SortFunc(r.Changes, func(a, b Change) int {
		return cmp.Or(a.Time.Compare(b.Time), strings.Compare(a.RequestID, b.RequestID))
	})
	for _, name := range slices.Sorted(maps.Keys(c.callers)) {
		r.NoOrigin.Callers = append(r.NoOrigin.Callers, *c.callers[name])
	}
	return r
}

// warnings names the reasons for which the report may lack requests that the files have.
func (c *collector) warnings() []string {
	all := []string{}
	if c.report.Requests == 0 {
		all = append(all, "the files have no request of this source: check its spelling, the time and the files")
	}
	if n := c.leftOut[damagedOrigin]; n > 0 {
		all = append(all, fmt.Sprintf("requests that are left out because their origin cannot be decoded: %d; "+
			"use the files as the devices wrote them", n))
	}
	if n := c.leftOut[beforeSince]; n > 0 {
		all = append(all, fmt.Sprintf("later requests that are left out because their credential came from the source "+
			"before %s: %d; an earlier -since includes them", formatTime(c.since), n))
	}
	return all
}
