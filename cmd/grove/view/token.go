// Package view lays out tokens, entities, revocation reports, locks and events for people. Its types
// decode the API's responses. It does no I/O; a width of 0 means that lines may have any length.
package view

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Token is a token in a list, a report or an event.
type Token struct {
	Accessor    string
	DisplayName string `json:"display_name"`
	FullName    string `json:"full_name"`
	KeyHint     string `json:"key_hint"`
	OwnerLabel  string `json:"owner_label"`
	Role        string
	Path        string
	Namespace   string `json:"namespace_path"`
	Policies    []string
	Scope       []string
	Meta        map[string]any
	ExpireTime  time.Time `json:"expire_time"`
	LastUsed    time.Time `json:"last_used"`
	Locks       []string
	Limits      *wire.Limits
	Counts      map[string]int64
}

func (t *Token) label() string {
	d := wire.TokenData{DisplayName: t.DisplayName, FullName: t.FullName, Path: t.Path, Role: t.Role, Meta: map[string]string{}}
	for key, value := range t.Meta {
		d.Meta[key], _ = value.(string)
	}
	return d.Label(t.OwnerLabel)
}

// Tokens returns a table of tokens.
func Tokens(tokens []Token, now time.Time, width int) []output.Line {
	return TokensWithCounts(tokens, "", now, width)
}

// countColumns are the counts that a table can show. The usual ones appear if a token has them.
var countColumns = []struct {
	field, head, unit string
	usual             bool
}{
	{"budget_used", "Budget Used", "%", true}, {"budget_left", "Budget Left", "", true},
	{"requests_month", "Month (Approx.)", "", true}, {"requests_today", "Today", "", false},
	{"refused_month", "Refused Month", "", false}, {"refused_today", "Refused Today", "", false},
}

// TokensWithCounts is Tokens with a column for each count that a query names. These columns follow
// the name, so that a narrow terminal keeps them.
func TokensWithCounts(tokens []Token, query string, now time.Time, width int) []output.Line {
	rows := make([][]string, len(tokens))
	for i, t := range tokens {
		if t.DisplayName = t.label(); len(t.Locks) > 0 {
			t.DisplayName = "(locked) " + t.DisplayName
		}
		rows[i] = []string{
			t.Accessor, t.DisplayName, relativeTime(t.ExpireTime, now, "never"), relativeTime(t.LastUsed, now, "n/a"),
			cmp.Or(output.Pairs(t.Meta), "n/a"), strings.Join(t.Limits.PolicyLabels(t.Policies), ","), t.Namespace + t.Path,
		}
	}
	heads := []string{"Accessor", "Name", "Expires", "Last Used", "Metadata", "Policies", "Path"}
	// addColumn omits a column without a value.
	addColumn := func(before, head string, cell func(Token) string) {
		if slices.ContainsFunc(tokens, func(t Token) bool { return cell(t) != "" }) {
			column := slices.Index(heads, before)
			heads = slices.Insert(heads, column, head)
			for i, t := range tokens {
				rows[i] = slices.Insert(rows[i], column, cmp.Or(cell(t), "n/a"))
			}
		}
	}
	addColumn("Expires", "Key", func(t Token) string { return keyCell(t.KeyHint, width) })
	addColumn("Metadata", "Scope", func(t Token) string { return strings.Join(t.Scope, ",") })
	for _, c := range countColumns {
		cell := func(t Token) string {
			if n, ok := t.Counts[c.field]; ok {
				return fmt.Sprint(n, c.unit)
			}
			return ""
		}
		if strings.Contains(query, c.field) {
			addColumn("Expires", c.head, cell)
		} else if c.usual {
			addColumn("Metadata", c.head, cell)
		}
	}
	lines := output.FitTable(width, heads, rows)
	for i, t := range tokens {
		if len(t.Locks) > 0 {
			lines[i+1].Style = output.Yellow
		}
	}
	return lines
}

// Expiry formats the end of a token like "in 3h". The zero time means that it has none.
func Expiry(end, now time.Time) string { return relativeTime(end, now, "never") }

// keyCell omits the prefix of a key in a terminal, where a shortened column would lose the last
// characters, which tell keys apart.
func keyCell(hint string, width int) string {
	if width == 0 {
		return hint
	}
	return hint[max(0, strings.Index(hint, "…")):]
}

// relativeTime formats t like "in 3h" or "40d ago". It returns zero for the zero time.
func relativeTime(t, now time.Time, zero string) string {
	if t.IsZero() {
		return zero
	}
	format := "%.0f%s ago"
	if t.After(now) {
		format = "in %.0f%s"
	}
	switch d := t.Sub(now).Abs(); {
	case d >= 72*time.Hour:
		return fmt.Sprintf(format, d.Hours()/24, "d")
	case d >= 2*time.Hour:
		return fmt.Sprintf(format, d.Hours(), "h")
	case d >= 2*time.Minute:
		return fmt.Sprintf(format, d.Minutes(), "m")
	default:
		return fmt.Sprintf(format, d.Seconds(), "s")
	}
}

// Report is the effect of a revocation or of its dry run.
type Report struct {
	DryRun                  bool `json:"dry_run"`
	Matched, Tokens, Leases int64
	Certificates            int64
	ByPath                  map[string]int64 `json:"by_path"`
	ByPolicy                map[string]int64 `json:"by_policy"`
	LeasesByEngine          map[string]int64 `json:"leases_by_engine"`
	Sample                  []Token
	Detached                Detached
	OtherEntities           []string `json:"other_entities"` // that an offboarding has left with access
}

// Detached describes the tokens that an offboarding spares.
type Detached struct {
	Tokens int64
	Sample []Token
	Filter string
}

// Table returns the sample below a heading, followed by an empty line. It is empty without tokens.
// list is the command that lists tokens.
func (d *Detached) Table(list string, now time.Time, width int) []output.Line {
	if d.Tokens == 0 {
		return nil
	}
	return slices.Concat(
		[]output.Line{{
			Text:  "These tokens keep working, because the entity has detached them with sudo or a role:",
			Style: output.Yellow,
		}},
		Tokens(d.Sample, now, width), tableEnd(d.Tokens-int64(len(d.Sample))),
		[]output.Line{{Text: "To list them all: " + list + " -filter='" + d.Filter + "'"}, {}})
}

// Tables returns the counts and the sample, each followed by an empty line.
func (r *Report) Tables(now time.Time, width int) []output.Line {
	lines := slices.Concat(
		countTable(r.ByPath, width, "Tokens", "Path"),
		countTable(r.ByPolicy, width, "Tokens", "Policy"),
		countTable(r.LeasesByEngine, width, "Leases", "Engine"))
	if len(r.Sample) == 0 {
		return lines
	}
	lines = append(lines, Tokens(r.Sample, now, width)...)
	return append(lines, tableEnd(r.Tokens-int64(len(r.Sample)))...)
}

const maxCountRows = 10

// countTable lists the largest counts.
func countTable(counts map[string]int64, width int, heads ...string) []output.Line {
	if len(counts) == 0 {
		return nil
	}
	names := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b))
	})
	var rows [][]string
	for _, name := range names[:min(len(names), maxCountRows)] {
		rows = append(rows, []string{fmt.Sprint(counts[name]), name})
	}
	return append(output.FitTable(width, heads, rows), tableEnd(int64(len(names)-len(rows)))...)
}

func tableEnd(omitted int64) []output.Line {
	if omitted <= 0 {
		return []output.Line{{}}
	}
	return []output.Line{{Text: fmt.Sprintf("… and %d more", omitted)}, {}}
}

// Lock is a lock and the number of tokens that it suspends.
type Lock struct {
	Filter, Reason string
	Descendants    bool
	ExpireTime     time.Time `json:"expire_time"`
	Tokens         int64
	Accessors      []string // a holder's lock has them instead of a filter
}

// Locks returns a table of locks, sorted by name.
func Locks(locks map[string]Lock, now time.Time, width int) []output.Line {
	var rows [][]string
	for _, name := range slices.Sorted(maps.Keys(locks)) {
		l := locks[name]
		if len(l.Accessors) > 0 {
			l.Filter, l.Descendants = strings.Join(l.Accessors, ", "), true
		}
		if l.Descendants {
			l.Filter = "(with descendants) " + l.Filter
		}
		rows = append(rows, []string{name, relativeTime(l.ExpireTime, now, "never"), l.Filter, l.Reason})
	}
	return output.FitTable(width, []string{"Name", "Expires", "Filter", "Reason"}, rows)
}
