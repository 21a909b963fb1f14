package check

import (
	"net/http"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
)

// distant is the node with the local listener in the histories of inRegions.
const distant = 2

// inRegions gives a history two nodes in a zone and a distant one, 80 ms away.
func (s *historyBuilder) inRegions() *historyBuilder {
	s.h.Header.Layout = history.Layout{Zones: [][]int{{0, 1}}, Distant: distant, RoundTrip: 80 * time.Millisecond}
	return s
}

// locally moves the last operation to the local listener.
func (s *historyBuilder) locally() *historyBuilder {
	s.h.Operations[len(s.h.Operations)-1].Request.Local = true
	return s.on(distant)
}

func (s *historyBuilder) writeCounter(version int32, out history.Outcome, from, to int) *historyBuilder {
	answer := history.Answer{Secret: history.SecretAnswer{Version: version}}
	return s.add(history.Operation{Kind: history.WriteCounter, Outcome: out, Answer: answer}, from, to)
}

// readCounter adds a read at the local listener. Version 0 stands for a 404.
func (s *historyBuilder) readCounter(version int32, from, to int) *historyBuilder {
	o := history.Operation{Kind: history.ReadCounter, Outcome: yes, Answer: history.Answer{Secret: history.SecretAnswer{Version: version}}}
	if version == 0 {
		o.Outcome, o.Answer.Status = no, http.StatusNotFound
	}
	return s.add(o, from, to).locally()
}

func (s *historyBuilder) cutRegion(from, healed int) *historyBuilder {
	s.fault(from, healed+100, distant)
	e := &s.h.Events[len(s.h.Events)-1]
	e.Kind, e.Injected, e.Healed = fault.CutRegion, e.From, time.Duration(healed)*time.Millisecond
	e.Healing = e.Healed - 100*time.Millisecond
	return s
}

func TestLocalReadsOfTokens(t *testing.T) {
	t.Parallel()
	revokedAt := func(node int32) *historyBuilder { return family().inRegions().revoke(1, 0, yes, 10, 100).on(node) }
	checkHistories(t, map[string]judgedHistory{
		"served within the bound":          {revokedAt(0).staleUse(1, 0, yes, 1100, 1110).locally(), "", caseStaleAllowed},
		"served beyond the bound":          {revokedAt(0).staleUse(1, 0, yes, 1101, 1110).locally(), "stale", caseLocalOverdue},
		"served after its own revocation":  {revokedAt(distant).staleUse(1, 0, yes, 101, 110).locally(), "stale", caseOwnRevocation},
		"a child is served after it":       {revokedAt(distant).staleUse(2, 0, yes, 101, 110).locally(), "stale", caseOwnRevocation},
		"refused after its own revocation": {revokedAt(distant).staleUse(1, 0, no, 101, 110).locally(), "", caseOwnRevocation},
		"served during its own revocation": {revokedAt(distant).staleUse(1, 0, yes, 99, 110).locally(), "", ""},
		"the header promises no own write": {revokedAt(distant).staleUse(1, 0, yes, 101, 110).on(distant), "", caseStaleAllowed},
		"a new token is served":            {family().inRegions().staleUse(2, 0, yes, 6, 90).locally(), "", caseLocalNewToken},
		"a new token is refused":           {family().inRegions().staleUse(2, 0, no, 6, 10).locally(), "lin, lost", caseLocalNewToken},
		"a limited token is not charged":   {family().inRegions().staleUse(3, 3, yes, 10, 20).locally(), "P1, lin", caseLocalUse},
	})
}

func TestLocalReadsOfSecrets(t *testing.T) {
	t.Parallel()
	empty := func() *historyBuilder { return newHistory().inRegions() }
	written := func() *historyBuilder { return empty().writeCounter(1, yes, 0, 10).writeCounter(2, yes, 2000, 2100) }
	restored := func() *historyBuilder {
		id := history.Request{ID: 1}
		return written().add(history.Operation{Kind: history.Save, Outcome: yes, Request: id}, 20, 30).
			add(history.Operation{Kind: history.Restore, Outcome: yes, Request: id}, 2200, 2300)
	}
	checkHistories(t, map[string]judgedHistory{
		"an old version within the bound": {written().readCounter(1, 3100, 3101), "", caseLocalAnswer},
		"an old version beyond the bound": {written().readCounter(1, 3101, 3102), "stale", caseLocalSecret},
		"a newer write hides nothing":     {written().writeCounter(3, yes, 3000, 3100).readCounter(1, 3101, 3102), "stale", caseLocalSecret},
		"its own write is seen":           {written().on(distant).readCounter(2, 2101, 2102), "", caseOwnSecret},
		"its own write is missed":         {written().on(distant).readCounter(1, 2101, 2102), "stale", caseOwnSecret},
		"an unknown write is missed":      {written().writeCounter(3, maybe, 2200, 2300).readCounter(2, 5000, 5001), "", caseLocalSecret},
		"a new secret is refused":         {empty().writeCounter(1, yes, 0, 10).readCounter(0, 11, 12), "stale", ""},
		"refused during its creation":     {empty().writeCounter(1, yes, 0, 10).readCounter(0, 9, 12), "", ""},
		"a restore brings a version back": {restored().readCounter(1, 5000, 5001), "", ""},
		"a write after a restore":         {restored().writeCounter(2, yes, 2400, 2500).readCounter(1, 5000, 5001), "stale", caseLocalSecret},
	})
}

func TestRegionStops(t *testing.T) {
	t.Parallel()
	cut := func() *historyBuilder {
		return newHistory().inRegions().cutRegion(1000, 5000).readCounter(1, 6000, 6001)
	}
	health := func(at time.Duration, failure string) *historyBuilder {
		s := cut()
		at *= time.Millisecond
		s.h.Probes = []history.Probe{{Kind: history.LocalHealthProbe, Node: distant, Invoke: at, Return: at, Failure: failure}}
		return s
	}
	checkHistories(t, map[string]judgedHistory{
		"served at the bound":        {cut().readCounter(1, 2000, 2001), "", caseLocalInCut},
		"served beyond the bound":    {cut().readCounter(1, 2001, 2002), "stale", caseLocalStops},
		"served after a wait":        {cut().readCounter(1, 2001, 4950), "", ""},
		"healthy at the bound":       {health(2000, ""), "", ""},
		"healthy beyond the bound":   {health(2001, ""), "region", caseLocalUnhealthy},
		"unhealthy beyond the bound": {health(2001, "474"), "", caseLocalUnhealthy},
	})
}

func TestRegionReturns(t *testing.T) {
	t.Parallel()
	cut := func() *historyBuilder { return newHistory().inRegions().cutRegion(1000, 5000) }
	checkHistories(t, map[string]judgedHistory{
		"in time":               {cut().readCounter(1, 19000, 20000), "", caseRegionReturns},
		"late":                  {cut().readCounter(1, 19000, 20001), "region", caseRegionReturns},
		"only during the cut":   {cut().readCounter(1, 1100, 1101), "region", caseLocalInCut},
		"killed meanwhile":      {cut().fault(6000, 21000, distant), "", ""},
		"another node is taken": {cut().fault(6000, 21000, 1), "region", caseRegionReturns},
	})
}
