package cli

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/cmd/grove/client"
)

// readPages returns one page of a list or, with all, the last page with the rows of all pages. field
// names the rows in the response.
func (s *session) readPages(path, field string, query url.Values, all bool) (*client.Response, error) {
	if all {
		query.Set("limit", strconv.Itoa(maxPageSize))
	}
	rows := []any{}
	for {
		a, err := s.getWithQuery("listing "+field, path, query)
		if err != nil || !all || a.Data() == nil {
			return a, err
		}
		more, _ := a.Data()[field].([]any)
		rows = append(rows, more...)
		next, _ := a.Data()["next"].(string)
		if next == "" {
			a.Data()[field] = rows
			a.Body, err = json.Marshal(a.Fields)
			return a, err
		}
		query.Set("after", next)
	}
}

// queryOfFlags returns the flags that the user has given as parameters of the API.
func queryOfFlags(flags *pflag.FlagSet) url.Values {
	query := url.Values{}
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed {
			query.Set(strings.ReplaceAll(f.Name, "-", "_"), f.Value.String())
		}
	})
	return query
}

// printPage prints the shown rows of a list, and then its total with the cursor of the next page.
func (s *session) printPage(shown int, total, next string, printRows func() error) error {
	if shown == 0 {
		return s.printLine("%s", total)
	}
	if next != "" {
		total = fmt.Sprintf("%d of %s. For more, add -all or -after=%q", shown, total, next)
	}
	err := printRows()
	fmt.Fprintf(s.env.Stderr, "\n%s\n", total)
	return err
}
