package tokenui

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/internal/spreadsheet"
)

// The bounds of an export, which is built in memory so that a failure never leaves half a file.
const (
	maxExportRows  = 50_000
	maxExportBytes = 32 << 20 // of the texts of the tokens
	exportPage     = 1000
	// maxMetaColumns is the number of metadata keys with a column of their own.
	maxMetaColumns = 30
)

var errExportTooLarge = page.Errorf(http.StatusBadRequest,
	"An export has at most %s tokens and %d MiB. Narrow the search, or run grove token list -all -format=json.",
	page.Number(maxExportRows), maxExportBytes>>20)

// exportTokens sends all matches of a search as CSV.
func exportTokens(c *page.Context) error {
	order := cmp.Or(c.Query("sort"), "-created")
	field, descending := strings.CutPrefix(order, "-")
	if isCount(field) {
		order = "created" // counts change between two pages, which would repeat or miss tokens
	}
	tokens, err := readAllTokens(c, readCriteria(c), order)
	if err != nil {
		return err
	}
	if isCount(field) {
		sortByCount(tokens, field, descending)
	}
	c.SendFile("tokens-"+time.Now().UTC().Format("20060102-150405")+".csv", spreadsheet.ContentType,
		formatCSV(tokens))
	return nil
}

func readAllTokens(c *page.Context, wanted criteria, sort string) (all []token, err error) {
	size := 0
	for q := (listQuery{criteria: wanted, sort: sort, limit: exportPage}); ; {
		list, err := listTokens(c, q)
		if err != nil {
			return nil, err
		}
		for _, t := range list.Tokens {
			size += t.textSize()
		}
		all = append(all, list.Tokens...)
		if max(list.Count, len(all)) > maxExportRows || size > maxExportBytes {
			return nil, errExportTooLarge
		}
		if q.after = list.Next; q.after == "" {
			return all, nil
		}
	}
}

// sortByCount puts the tokens without the count last.
func sortByCount(tokens []token, field string, descending bool) {
	rank := func(t token) int64 {
		switch n, ok := t.Counts[field]; {
		case !ok:
			return math.MaxInt64
		case descending:
			return -n
		default:
			return n
		}
	}
	slices.SortStableFunc(tokens, func(a, b token) int { return cmp.Compare(rank(a), rank(b)) })
}

// textSize estimates the memory of the texts that the creator of a token can choose.
func (t token) textSize() int {
	const perText = 16
	size := len(t.DisplayName) + len(t.FullName) + len(t.Path)
	for key, value := range t.Meta {
		size += len(key) + len(value) + 2*perText
	}
	for _, text := range slices.Concat(t.Policies, t.BoundCIDRs) {
		size += len(text) + perText
	}
	return size
}

// exportColumn is a column of the file. Its value is a text unless the column is a number.
type exportColumn struct {
	name   string
	value  func(token) string
	number bool
}

var exportColumns = []exportColumn{
	{name: "accessor", value: func(t token) string { return t.Accessor }},
	{name: "display_name", value: func(t token) string { return t.DisplayName }},
	{name: "key_hint", value: func(t token) string { return string(t.KeyHint) }},
	{name: "owner", value: func(t token) string { return t.Owner }},
	{name: "entity_id", value: func(t token) string { return t.EntityID }},
	{name: "role", value: func(t token) string { return t.Role }},
	{name: "path", value: func(t token) string { return t.NamespacePath + t.Path }},
	{name: "policies", value: func(t token) string { return strings.Join(t.Policies, ", ") }},
	{name: "created", value: func(t token) string { return formatTime(new(t.Created())) }},
	{name: "expires", value: func(t token) string { return formatTime(t.ExpireTime) }},
	{name: "last_used", value: func(t token) string { return formatTime(&t.LastUsed) }},
	{name: "num_uses", value: func(t token) string { return strconv.Itoa(int(t.NumUses)) }, number: true},
	{name: "parent", value: func(t token) string { return t.Parent }},
	{name: "children", value: func(t token) string { return strconv.Itoa(t.Children) }, number: true},
	{name: "locks", value: func(t token) string { return strings.Join(t.Locks, ", ") }},
	{name: "full_name", value: func(t token) string { return cmp.Or(t.FullName, t.DisplayName, "token") }},
	{name: "budget_id", value: func(t token) string { return t.BudgetID }},
}

// countColumns returns a column for each count. The cell of a token without the count is empty.
func countColumns() (columns []exportColumn) {
	for _, info := range filter.CountFields() {
		columns = append(columns, exportColumn{name: info.Name, number: true, value: func(t token) string {
			if n, ok := t.Counts[info.Name]; ok {
				return strconv.FormatInt(n, 10)
			}
			return ""
		}})
	}
	return columns
}

func formatTime(t *time.Time) string {
	if t == nil || t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

// metaColumns returns a column for each of the most frequent keys, and one for all other keys.
func metaColumns(tokens []token) (columns []exportColumn) {
	uses := counts{}
	for _, t := range tokens {
		for key := range t.Meta {
			uses[key]++
		}
	}
	own := map[string]bool{}
	for _, b := range uses.Bars(0)[:min(len(uses), maxMetaColumns)] {
		own[b.Name] = true
		columns = append(columns, exportColumn{
			name: "meta." + b.Name, value: func(t token) string { return t.Meta[b.Name] },
		})
	}
	if len(own) == len(uses) {
		return columns
	}
	return append(columns, exportColumn{name: "other_meta", value: func(t token) string {
		var pairs []string
		for _, key := range slices.Sorted(maps.Keys(t.Meta)) {
			if !own[key] {
				pairs = append(pairs, key+"="+t.Meta[key])
			}
		}
		return strings.Join(pairs, ", ")
	}})
}

func formatCSV(tokens []token) []byte {
	columns := slices.Concat(exportColumns, countColumns(), metaColumns(tokens))
	file := new(bytes.Buffer)
	w, cells := spreadsheet.NewWriter(file), make([]string, len(columns))
	for i, col := range columns {
		cells[i] = textCell(col.name)
	}
	w.Write(cells) // a bytes.Buffer does not fail
	for _, t := range tokens {
		for i, col := range columns {
			if cells[i] = col.value(t); !col.number {
				cells[i] = textCell(cells[i])
			}
		}
		w.Write(cells)
	}
	w.Flush()
	return file.Bytes()
}

// textCell also replaces invisible characters and line breaks with their code points.
func textCell(text string) string { return spreadsheet.Text(page.Plain(text)) }
