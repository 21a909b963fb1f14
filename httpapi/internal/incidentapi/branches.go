package incidentapi

import (
	"cmp"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const maxBranches = 100

// branch is a step at which an operator may spare credentials.
type branch struct {
	line              token.Line // ends with the step
	parent            token.StepID
	name, displayName string
	credentials       uint64
}

// branchSet has the steps that belong to a source, and those that directly follow them.
type branchSet map[token.StepID]*branch

func (s branchSet) add(c *fsm.Credential, source *token.Source) {
	line, first := source.Match(c.Trail)
	var parent token.StepID
	for i := first; i < min(first+2, len(line)); i++ {
		step := &line[i]
		if step.ID == 0 || step.Kind == token.LeaseStep { // a lease ends with its token
			return
		}
		b := s[step.ID]
		if b == nil {
			b = &branch{line: line[:i+1], parent: parent}
			s[step.ID] = b
		}
		if b.credentials++; i == len(line)-1 {
			b.name, b.displayName = c.Name, c.DisplayName
		} else if i == len(line)-2 && step.Kind == token.RotationStep {
			b.displayName = c.DisplayName
		}
		parent = step.ID
	}
}

func (b *branch) compare(other *branch) int {
	x, y := &b.line[len(b.line)-1], &other.line[len(other.line)-1]
	return cmp.Or(cmp.Compare(other.credentials, b.credentials), cmp.Compare(len(b.line), len(other.line)),
		cursor{x.At, x.ID}.compare(cursor{y.At, y.ID}))
}

// largest returns the branches with the most credentials.
func (s branchSet) largest(n request.Cluster) []wire.Branch {
	top := paging.Collector[*branch, *branch]{Limit: maxBranches, Compare: (*branch).compare}
	for _, b := range s {
		top.Add(b, b)
	}
	branches, _ := top.Values()
	shown := make([]wire.Branch, len(branches))
	for i, b := range branches {
		shown[i] = wire.Branch{
			CredentialNames: namesOf(n, b.line, b.name, b.displayName), Parent: b.parent, Credentials: b.credentials,
		}
	}
	return shown
}
