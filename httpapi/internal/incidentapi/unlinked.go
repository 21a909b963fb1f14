package incidentapi

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/descendants"
	"github.com/tokengrove/grove/httpapi/request"
)

// The history is bounded, and begins with fsm.WholeIncidentVersion. A step is unlinked if neither the present
// state nor the history tells what has become of its entity or its path. It may then belong to the source.

// findDoubtful visits the credentials that a source would cover if it named their linked and unlinked steps. It
// omits those that the source covers, or that are undecided for another reason.
func findDoubtful(rq *request.Context, s *token.Source, visit func(*fsm.Credential)) error {
	among, isUnlinked := unlinkedLogins(rq.Cluster(), s)
	if isUnlinked == nil {
		among, isUnlinked = unlinkedCertificates(rq.Cluster(), s)
	}
	linked, isLinked := linkedLogins(rq.Cluster(), s)
	if isUnlinked == nil && isLinked == nil {
		return nil
	}
	among.Owners = slices.Concat(among.Owners, linked.Owners)
	_, err := descendants.Find(rq, fsm.DescendantQuery{Source: among, Visit: func(c *fsm.Credential) {
		var ids []token.StepID
		for _, line := range c.Trail {
			for i := range line {
				if isUnlinked != nil && isUnlinked(line, i) || isLinked != nil && isLinked(line, i) {
					ids = append(ids, line[i].ID)
				}
			}
		}
		slices.Sort(ids)
		doubt := token.Source{Tokens: ids, Since: s.Since, Until: s.Until, Spared: s.Spared, CoversUse: s.CoversUse}
		if len(ids) > 0 && doubt.Covers(c.Trail) && !s.Covers(c.Trail) && !s.Undecided(c.Trail) {
			visit(c)
		}
	}})
	return err
}

// stepTest judges step i of a line.
type stepTest func(line token.Line, i int) bool

// unlinkedLogins returns the methods at which a source has accounts, and the test for their logins. The test is
// nil if there are none.
func unlinkedLogins(n request.Cluster, s *token.Source) (methods token.Source, _ stepTest) {
	accessors := map[string]string{} // by UUID
	n.View(func(v fsm.ClusterView) {
		own := accountsOf(v, s)
		for _, mt := range v.MountTable().All() {
			accessors[mt.UUID] = mt.Accessor
			if slices.ContainsFunc(own, func(a fsm.FormerAccount) bool { return a.Accessor == mt.Accessor }) && mt.Type != "token" {
				methods.Logins = append(methods.Logins, token.LoginSet{Mount: mt.UUID})
				methods.Moves = append(methods.Moves, token.Move{Path: strings.TrimSuffix(mt.Path, "/")}) // an earlier method
			}
		}
	})
	owners, logins := lineageOf(n, s)
	if len(methods.Logins)+len(owners)+len(logins) == 0 {
		return methods, nil
	}
	named, omitted := s.Timeless(), token.Source{Owners: owners, Logins: logins}
	methods.Owners, methods.Logins = owners, append(methods.Logins, logins...)
	linked := map[login]bool{}
	for _, c := range historyOf(n).Departures() {
		for _, a := range c.Accounts {
			for _, entity := range c.Entities {
				linked[login{entity, a.Accessor}] = true
			}
		}
	}
	return methods, func(line token.Line, i int) bool {
		step := &line[i]
		if step.Kind != token.LoginStep || step.Owner == "" || !methods.Names(step) || named.Covers(token.Trail{{*step}}) {
			return false
		}
		l := login{step.Owner, accessors[step.Mount]}
		if _, judged := linked[l]; !judged {
			n.View(func(v fsm.ClusterView) {
				e, _ := v.Identities().OfToken(l.entity)
				_, linked[l] = e.Aliases.On(l.accessor)
			})
		}
		return !linked[l] || omitted.Covers(token.Trail{{*step}})
	}
}

// unlinkedCertificates returns all logins, and the test for their certificates. The test is nil unless the source
// reaches a mount that issues some.
func unlinkedCertificates(n request.Cluster, s *token.Source) (logins token.Source, _ stepTest) {
	var issues bool
	n.View(func(v fsm.ClusterView) {
		for _, p := range mountsReachedBy(v, s.Path) {
			mt, _ := v.MountTable().Get(p.mountPath)
			issues = issues || mt.Type == "pki"
		}
	})
	if !issues {
		return logins, nil
	}
	history := historyOf(n)
	return token.Source{Path: "auth"}, func(line token.Line, i int) bool {
		step := &line[i]
		return step.Kind == token.CertificateStep && i < len(line)-1 && n.MountOf(step.Path).Type != "pki" &&
			!slices.ContainsFunc(history.Vacancies(step.Path), func(c *fsm.NameChange) bool { return c.At >= step.At })
	}
}
