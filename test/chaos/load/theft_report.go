package load

import (
	"context"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/cmd/grove/auditlog/exposure"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/chaos/history"
)

// stolenSecrets is an item of the topic history.TheftReport.
type stolenSecrets struct {
	*item
	source token.Source
	// read has the secrets that the thief has received, and asked those of requests without an answer too.
	read, asked []string
}

// readLoot lets each token read another secret on any node.
func (t *theft) readLoot() {
	s := stolenSecrets{item: t.bystanders.newItem(history.TheftReport)}
	order := s.rand.Perm(lootSecrets)
	for i, holder := range slices.Concat(t.tokens, t.spared) {
		path := lootPath(order[i])
		r := s.send(history.ManageItem, request{method: "GET", path: path, token: holder})
		if i < len(t.tokens) && r.outcome != history.Refused {
			if s.asked = append(s.asked, path); r.outcome == history.Applied {
				s.read = append(s.read, path)
			}
		}
	}
	if r := s.administer(history.IssueItem, "POST", "sys/grove/descendants", t.source); r.outcome == history.Applied {
		s.source = r.body.Data.Source.Selector
		s.thefts = append(s.thefts, s)
	}
}

// reportThefts builds the report of each theft from the audit records of all nodes, if the run has them.
func (l *Load) reportThefts(ctx context.Context) error {
	if l.cfg.Trail == nil {
		return nil
	}
	records := l.cfg.Trail.Records()
	for _, s := range l.thefts {
		o, _ := s.prepared(history.UseItem, request{})
		o.Invoke = l.cfg.Clock.Now()
		report, err := exposure.Build(ctx, auditlog.FromBytes("records", records), exposure.Query{Source: s.source})
		if err != nil {
			return fmt.Errorf("reporting a theft: %w", err)
		}
		var got []string
		for _, secret := range report.Secrets {
			got = append(got, secret.Path)
		}
		r := response{outcome: history.Applied}
		r.refuseUnless(containsAll(got, s.read) && containsAll(s.asked, got),
			fmt.Sprintf("the report has %q, want at least %q and at most %q", got, s.read, s.asked))
		o.Number, o.Return, o.Outcome, o.Answer = l.number.Add(1), l.cfg.Clock.Now(), r.outcome, r.answer
		l.cfg.Writer.Operation(o)
	}
	return nil
}

func containsAll(all, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(s string) bool { return !slices.Contains(all, s) })
}
