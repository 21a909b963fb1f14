package cli

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/wire"
)

// undoListFlags select among the recent destructive requests.
type undoListFlags struct {
	search   string
	limit    int
	retained bool
}

func (f *undoListFlags) print(s *session) error {
	query := url.Values{"search": {f.search}, "limit": {strconv.Itoa(f.limit)}}
	if f.retained {
		query.Set("retained", "true")
	}
	a, err := s.getWithQuery("listing the destructive requests", undoPath, query)
	if err != nil {
		return err
	}
	isEmpty := fmt.Sprint(a.Data()["total"]) == "0"
	if isEmpty && a.Data()["archive"] == false && !f.retained {
		return process.Exit(2, errors.New("there is no undo, because this cluster has no archive: "+
			"an operator starts one for later requests with `grove operator archive enable`"))
	}
	return printDecoded(s.print, a, func(list wire.DestructiveRequests) error {
		if list.Total == 0 {
			return s.printLine("No destructive request was found.")
		}
		advice := "To undo a request, run `grove undo ID`" + orAsk + "."
		if len(list.Requests) < list.Total {
			advice += fmt.Sprintf(" These are %d of %d; -search and -limit show others.", len(list.Requests), list.Total)
		}
		if !list.Archive {
			advice += " Without an archive, only disabled mounts with keys and their namespaces can return."
		}
		table := undoTable(list.Requests)
		if f.retained || !list.Archive {
			table = retainedTable(list.Requests)
			advice += " `grove undo -erase ID` erases them early."
		}
		return s.print.Lines(append(table, output.Line{}, output.Line{Text: advice})...)
	})
}

// undoTable ignores the width of the terminal, because the operator needs both the ID and the action.
func undoTable(requests []wire.DestructiveRequest) []output.Line {
	var rows [][]string
	for _, r := range requests {
		rows = append(rows, []string{
			r.ID, r.Time.UTC().Format(time.RFC3339), output.Truncate(r.CallerName, 20), r.Ended(), string(r.Undo), r.Action,
		})
	}
	return output.FitTable(0, []string{"ID", "Time", "Caller", "Ended", "Undo", "Action"}, rows)
}

func retainedTable(requests []wire.DestructiveRequest) []output.Line {
	var rows [][]string
	for _, r := range requests {
		if r.RetainedUntil == nil { // a server of an earlier release ignores the parameter
			continue
		}
		rows = append(rows, []string{
			r.ID, r.Time.UTC().Format(time.RFC3339), output.Truncate(r.CallerName, 20),
			r.RetainedUntil.UTC().Format(time.RFC3339), fmt.Sprintf("%d KiB", (r.RetainedBytes+1023)/1024), r.Action,
		})
	}
	return output.FitTable(0, []string{"ID", "Time", "Caller", "Retained Until", "Memory", "Action"}, rows)
}
