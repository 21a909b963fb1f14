package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/view"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// otherTreeColumns is the width of the accessor, the size and the expiry, with their gaps.
	otherTreeColumns = token.AccessorLength + len("  10000000  in 100d  ")
	minTreeColumn    = 16
	maxTreeColumn    = 48
)

// treeTable lays out branches for a terminal. The lines of the tree and the name share the first
// column, which leaves room for a complete accessor.
type treeTable struct {
	width int // of the first column
	now   time.Time
	rows  [][]string
}

// table returns lines that fit a terminal.
func (v *treeStats) table(width int, now time.Time) []output.Line {
	t := &treeTable{width: min(maxTreeColumn, max(minTreeColumn, width-otherTreeColumns)), now: now}
	t.add(nil, v.roots(), v.Trees, v.Tokens)
	lines := []output.Line{{Text: v.title()}}
	if len(t.rows) == 0 {
		return lines
	}
	return append(lines,
		output.FitColumns(width, 3, []string{"Name", "Tokens", "Accessor", "Expires", "Path"}, t.rows)...)
}

// add adds bs, and a row for their unlisted siblings. trunks has the indentation of each level above
// them. all and tokens are the totals of the listed and the unlisted ones.
func (t *treeTable) add(trunks []string, bs []*branch, all, tokens int64) {
	for _, b := range bs {
		all, tokens = all-1, tokens-b.Tokens
		twig, trunk := "├ ", "│ "
		if all <= 0 {
			twig, trunk = "└ ", "  "
		}
		var end time.Time
		if b.ExpireTime != nil {
			end = *b.ExpireTime
		}
		t.rows = append(t.rows, []string{
			t.label(trunks, twig+b.name()), fmt.Sprint(b.Tokens), b.Accessor, view.Expiry(end, t.now), b.Path,
		})
		t.add(append(trunks, trunk), b.subBranches, b.Children, b.Tokens-1)
	}
	if all > 0 {
		t.rows = append(t.rows, []string{
			t.label(trunks, fmt.Sprintf("└ … %d more", all)), fmt.Sprint(tokens), "", "", "",
		})
	}
}

// label indents a text. Beyond half of the column, the number of the level replaces the indentation.
func (t *treeTable) label(trunks []string, text string) string {
	indent := strings.Join(trunks, "")
	if most := t.width / 2; 2*len(trunks) > most {
		indent = fmt.Sprintf("%*s", most, fmt.Sprintf("(%d) ", len(trunks)+1))
	}
	return output.Truncate(indent+text, t.width)
}
