package cli

import (
	"cmp"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/cmd/grove/auditlog/review"
	"github.com/tokengrove/grove/cmd/grove/process"
)

func newOperatorUsage(env *process.Env) *cobra.Command {
	return reviewCommand(env, "usage FILE…", "Count the clients in audit files by month, namespace and login method",
		cobra.MinimumNArgs(1), func(s *session, args []string) (*reviewReport, error) {
			var r *review.Clients
			if err := s.reviewFiles(args, func(files *auditlog.Files, q review.Query) (err error) {
				r, err = review.CountClients(s.ctx, files, q)
				return err
			}); err != nil {
				return nil, err
			}
			return &reviewReport{Basis: r.Basis, value: r, table: clientTable(r), cut: missingRecords(&r.Basis)}, nil
		})
}

// clientTable puts the sum of a month below its rows. No path of a namespace or a method is "all".
func clientTable(r *review.Clients) *titledTable {
	t := newTitledTable("Distinct clients", "Month,Namespace,Method,Entities,Others,Clients")
	add := func(n review.Count, namespace string) {
		t.add(cmp.Or(n.Month, "all"), namespace, cmp.Or(n.Method, "all"),
			strconv.Itoa(n.Entities), strconv.Itoa(n.NonEntities), strconv.Itoa(n.Clients))
	}
	for _, month := range r.ByMonth {
		for _, n := range r.ByMethod {
			if n.Month == month.Month {
				add(n, cmp.Or(n.Namespace, "root"))
			}
		}
		add(month, "all")
	}
	add(r.Total, "all")
	return t
}
