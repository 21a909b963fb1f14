package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rivo/uniseg"

	"github.com/tokengrove/grove/cmd/grove/view"
)

const sampleAccessor = "fSFDDbwrfN8BL0mbLMd8Evxl"

func TestTreeFitsTheTerminal(t *testing.T) {
	t.Parallel()
	now := time.Unix(1_800_000_000, 0)
	top := &branch{DisplayName: "root", Accessor: sampleAccessor, Tokens: 10_000_000, Children: 3, Path: "auth/token/root"}
	for parent, level := top, int64(1); level < 40; level++ {
		child := &branch{
			DisplayName: "東京\x1b" + strings.Repeat("x", 200), Accessor: sampleAccessor, Tokens: 40 - level, Children: min(1, 39-level),
			ExpireTime: new(now.Add(2400 * time.Hour)), Path: strings.Repeat("p", 200),
		}
		parent.subBranches, parent = []*branch{child}, child
	}
	stats := &treeStats{Tokens: top.Tokens, Trees: 1, Branches: []*branch{top}}
	for _, width := range []int{60, 80, 200} {
		var text strings.Builder
		for _, line := range stats.table(width, now) {
			if fmt.Fprintln(&text, line.Text); uniseg.StringWidth(line.Text) > width {
				t.Errorf("%q is wider than %d", line.Text, width)
			}
		}
		if got := text.String(); strings.Count(got, sampleAccessor) != 40 || !strings.Contains(got, "(40) └") || !strings.Contains(got, "2 more") || strings.Contains(got, "\x1b") {
			t.Errorf("width %d: got\n%s\nwant 40 accessors, the last level, the omitted children and no escape", width, got)
		}
	}
}

func TestEventIsCutOnlyInATerminal(t *testing.T) {
	t.Parallel()
	name := strings.Repeat("n", 100)
	data := []byte(`{"id":"123456-7","type":"token.created","token":{"accessor":"` + sampleAccessor + `","display_name":"` + name + `"}}`)
	for width, want := range map[int]string{
		0:  "  123456-7 token.created   " + sampleAccessor + "  " + name,
		80: "  token.created   " + sampleAccessor + "  " + name[:27] + "…",
	} {
		if line, err := view.Event(data, width); err != nil || line.Text[len(time.TimeOnly):] != want {
			t.Errorf("width %d: got %q, %v, want the time and %q", width, line.Text, err, want)
		}
	}
}
