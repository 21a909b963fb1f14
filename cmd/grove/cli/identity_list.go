package cli

import (
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/view"
)

// identityListFlags are the flags of the lists of entities and groups.
type identityListFlags struct {
	kind, relatedKind      identityKind
	rows                   string // the field of the response
	search, related, after string
	limit                  int
	all                    bool
}

func newEntityList(env *process.Env) *cobra.Command {
	f := &identityListFlags{kind: entityKind, relatedKind: groupKind, rows: "entities"}
	return f.command(env, "only the members of this group and of its subgroups")
}

func newGroupList(env *process.Env) *cobra.Command {
	f := &identityListFlags{kind: groupKind, relatedKind: entityKind, rows: "groups"}
	return f.command(env, "only the groups of this entity, including inherited ones")
}

func (f *identityListFlags) command(env *process.Env, relatedUsage string) *cobra.Command {
	c := clientCommand(env, "list", "List and search "+f.rows, cobra.NoArgs, f.run)
	fl := c.Flags()
	fl.StringVar(&f.search, "search", "", "text in a name or an alias, or the start of an ID")
	fl.StringVar(&f.related, string(f.relatedKind), "", relatedUsage)
	fl.IntVar(&f.limit, "limit", 100, "number of rows to show, at most 1000; 0 only counts")
	fl.StringVar(&f.after, "after", "", "continue after this name")
	fl.BoolVar(&f.all, "all", false, "show all matches")
	c.MarkFlagsMutuallyExclusive("all", "limit")
	return c
}

func (f *identityListFlags) run(s *session, _ []string) error {
	a, err := f.read(s)
	if err != nil {
		return err
	}
	type listing struct {
		Entities []view.Entity
		Groups   []view.Group
		Count    int64
		Next     string
	}
	return printDecoded(s.print, a, func(page listing) error {
		table, summary := view.Entities(page.Entities, time.Now(), s.print.Width), countEntities(page.Count)
		if f.kind == groupKind {
			table, summary = view.Groups(page.Groups, s.print.Width), pluralize(page.Count, "group")
		}
		shown := len(page.Entities) + len(page.Groups)
		return s.printPage(shown, summary, page.Next, func() error { return s.print.Lines(table...) })
	})
}

func countEntities(n int64) string {
	if n == 1 {
		return "1 entity"
	}
	return fmt.Sprint(n, " entities")
}

// read returns the rows that the flags select.
func (f *identityListFlags) read(s *session) (*client.Response, error) {
	query := queryOf(map[string]string{"search": f.search, "after": f.after, "limit": strconv.Itoa(f.limit)})
	if f.related != "" {
		id, err := s.findIdentityID(f.relatedKind, f.related)
		if err != nil {
			return nil, err
		}
		query.Set(string(f.relatedKind), id)
	}
	return s.readPages("identity/search/"+string(f.kind), f.rows, query, f.all)
}
