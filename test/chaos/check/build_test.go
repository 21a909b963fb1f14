package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// budget is longer than any search of a test takes, so that no test depends on time.
const budget = time.Hour

// historyBuilder builds a history by hand. Times are in milliseconds.
type historyBuilder struct {
	h       history.History
	backups uint64
}

func newHistory() *historyBuilder {
	return &historyBuilder{h: history.History{Header: history.Header{Nodes: []string{"a", "b", "c"}, Skew: time.Second, StaleAge: time.Second}}}
}

func (s *historyBuilder) add(o history.Operation, from, to int) *historyBuilder {
	o.Number = uint64(len(s.h.Operations) + 1)
	o.Invoke, o.Return = time.Duration(from)*time.Millisecond, time.Duration(to)*time.Millisecond
	if o.Outcome == history.Refused && o.Answer.Status == 0 {
		o.Answer.Status = 403
	}
	s.h.Operations = append(s.h.Operations, o)
	return s
}

// Short names for the outcomes.
const (
	yes   = history.Applied
	no    = history.Refused
	not   = history.Not
	maybe = history.Unknown
)

// create adds the creation of a long-lived token with the parent by.
func (s *historyBuilder) create(t, by history.Token, uses int32, out history.Outcome, from, to int) *historyBuilder {
	return s.createAt("auth/token/create", t, by, uses, 2*time.Hour, out, from, to)
}

func (s *historyBuilder) createAt(path string, t, by history.Token, uses int32, ttl time.Duration, out history.Outcome, from, to int) *historyBuilder {
	o := history.Operation{Kind: history.Create, Token: t, By: by, Outcome: out, Request: history.Request{Uses: uses, TTL: ttl, Path: path}}
	if out == yes {
		o.Answer.Accessor = accessor(t)
	}
	return s.add(o, from, to)
}

func accessor(t history.Token) string { return fmt.Sprintf("acc%d", t) }

func (s *historyBuilder) use(t history.Token, left int32, out history.Outcome, from, to int) *historyBuilder {
	return s.add(history.Operation{Kind: history.Use, Token: t, By: t, Outcome: out, Answer: history.Answer{Left: left}}, from, to)
}

func (s *historyBuilder) lookup(t history.Token, left int32, out history.Outcome, from, to int) *historyBuilder {
	return s.add(history.Operation{Kind: history.Lookup, Token: t, Outcome: out, Answer: history.Answer{Left: left}}, from, to)
}

func (s *historyBuilder) renew(t history.Token, ttl time.Duration, out history.Outcome, from, to int) *historyBuilder {
	return s.add(history.Operation{Kind: history.Renew, Token: t, By: t, Outcome: out, Request: history.Request{TTL: ttl}}, from, to)
}

func (s *historyBuilder) revoke(t, by history.Token, out history.Outcome, from, to int) *historyBuilder {
	return s.add(history.Operation{Kind: history.Revoke, Token: t, By: by, Outcome: out}, from, to)
}

func (s *historyBuilder) prefix(path string, out history.Outcome, from, to int) *historyBuilder {
	return s.add(history.Operation{Kind: history.RevokePrefix, Outcome: out, Request: history.Request{Path: path}}, from, to)
}

func (s *historyBuilder) replay(t history.Token, acc string, from, to int) *historyBuilder {
	return s.add(history.Operation{Kind: history.Replay, Token: t, Outcome: yes, Answer: history.Answer{Accessor: acc}}, from, to)
}

// audit adds an audit in which all nodes list the given rows.
func (s *historyBuilder) audit(at int, rows ...history.Row) *historyBuilder {
	s.h.Audit = &history.Audit{At: time.Duration(at) * time.Millisecond, Live: make([][]string, 3)}
	for _, r := range rows {
		if r.Accessor == "" {
			r.Accessor = accessor(r.Token)
		}
		s.h.Audit.Rows = append(s.h.Audit.Rows, r)
		for i := range s.h.Audit.Live {
			s.h.Audit.Live[i] = append(s.h.Audit.Live[i], r.Accessor)
		}
	}
	return s
}

// until sets the time when the last node had listed its tokens. The tokens in gone have expired by
// then.
func (s *historyBuilder) until(at int, gone ...history.Token) *historyBuilder {
	s.h.Audit.Listed = time.Duration(at) * time.Millisecond
	s.h.Audit.Live[2] = slices.DeleteFunc(s.h.Audit.Live[2], func(a string) bool {
		return slices.ContainsFunc(gone, func(t history.Token) bool { return a == accessor(t) })
	})
	return s
}

// on sets the node of the last operation.
func (s *historyBuilder) on(node int32) *historyBuilder {
	s.h.Operations[len(s.h.Operations)-1].Node = node
	return s
}

func (s *historyBuilder) fault(from, to int, cut ...int) *historyBuilder {
	s.h.Events = append(s.h.Events, history.Event{Kind: "kill", Nodes: cut, Cut: cut, From: time.Duration(from) * time.Millisecond, To: time.Duration(to) * time.Millisecond})
	return s
}
