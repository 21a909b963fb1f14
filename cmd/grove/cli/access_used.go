package cli

import (
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/cmd/grove/auditlog/review"
	"github.com/tokengrove/grove/cmd/grove/process"
)

func newAccessUsed(env *process.Env) *cobra.Command {
	return reviewCommand(env, "used PATH FILE…", "Find in audit files who has used a path", cobra.MinimumNArgs(2),
		func(s *session, args []string) (*reviewReport, error) {
			path, err := reviewedPath(args[0])
			if err != nil {
				return nil, err
			}
			var r *review.Used
			if err := s.reviewFiles(args[1:], func(files *auditlog.Files, q review.Query) (err error) {
				r, err = review.FindUses(s.ctx, files, q, path)
				return err
			}); err != nil {
				return nil, err
			}
			return reportOfUses(r), nil
		})
}

func reportOfUses(r *review.Used) *reviewReport {
	title := "Successful requests for " + r.Path
	table := newTitledTable(title, "Owner,Origin,Operation,Requests,First,Last")
	all := newTitledTable(title, "Namespace,Name,Entity ID,Origin,Operation,Requests,First,Last")
	for _, u := range r.Uses {
		owner := u.Namespace + u.Name
		if u.EntityID == "" {
			owner = "no entity (" + owner + ")"
		}
		cells := []string{u.Origin, u.Operation, strconv.Itoa(u.Requests), auditTime(u.First), auditTime(u.Last)}
		table.add(append([]string{owner}, cells...)...)
		all.add(append([]string{u.Namespace, u.Name, u.EntityID}, cells...)...)
	}
	return &reviewReport{Basis: r.Basis, value: r, table: table, csvTable: all, cut: missingRecords(&r.Basis)}
}

func missingRecords(b *review.Basis) error {
	if b.Complete {
		return nil
	}
	return errors.New("the result may lack requests: want undamaged files of every node, without missing records")
}

// reviewFiles opens audit files for an analysis, and describes the cluster to it.
func (s *session) reviewFiles(names []string, analyze func(*auditlog.Files, review.Query) error) error {
	nodes, warnings := s.inNamespace("").memberIDs()
	q := review.Query{Namespace: s.namespaceFolder(), Nodes: nodes, Warnings: warnings, Now: time.Now()}
	q.Entities = func(namespace string) ([]review.Entity, error) {
		return s.inNamespace(process.NamespacePath(namespace)).readEntities()
	}
	return s.withAuditFiles(names, func(files *auditlog.Files) error { return analyze(files, q) })
}

// inNamespace returns a session whose requests go to the namespace at a path.
func (s *session) inNamespace(path string) *session {
	other := *s
	other.client = s.client.InNamespace(path)
	return &other
}

// readEntities returns all entities. A deleted namespace has none.
func (s *session) readEntities() (all []review.Entity, _ error) {
	for query := (url.Values{"limit": {"1000"}}); ; {
		var page struct {
			Entities []review.Entity
			Next     string
		}
		if err := s.readPage("identity/search/entity", query, &page); hasStatus(err, http.StatusNotFound) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		if all = append(all, page.Entities...); page.Next == "" {
			return all, nil
		}
		query.Set("after", page.Next)
	}
}
