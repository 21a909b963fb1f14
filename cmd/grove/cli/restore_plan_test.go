package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm"
)

func TestAPlanFitsOnAScreenAndBeginsWithTheLoss(t *testing.T) {
	p := restorePlan{Time: time.Unix(1_800_000_000, 0).UTC(), Lost: 22, Kept: 900, Needs: []string{"allow_gaps", "hold_again", "revert_rules"}}
	for i := range 40 {
		for _, effect := range []fsm.RestoreEffect{fsm.RestoreRemoves, fsm.RestoreReturns, fsm.RestoreKeeps} {
			p.Changes = append(p.Changes, fsm.RestoreChange{Kind: fmt.Sprint("kind", i), Effect: effect, Count: 9, Names: []string{strings.Repeat("a\n\x1b", 99)}})
		}
		p.Later = append(p.Later, fsm.LaterChange{Kind: fsm.LaterRevocation, Tokens: 1})
	}
	p.Rules, p.Later = p.Changes, append(p.Later, fsm.LaterChange{Kind: fsm.LaterRevocation, Tokens: 300})
	lines := p.lines(p.Time.Add(100*time.Hour), planWidth)
	text := strings.Join(lines, "\n")
	if len(lines) != planLines || !strings.HasPrefix(text, "Lost ") || !strings.Contains(text, "of 300 tokens") || !strings.Contains(text, "grove undo") {
		t.Errorf("want %d lines with the loss first, the largest revocation and the better tool, got:\n%s", planLines, text)
	}
	for _, line := range lines {
		if utf8.RuneCountInString(line) > planWidth || strings.ContainsAny(line, "\n\x1b") {
			t.Errorf("got the line %q, want at most %d printable characters", line, planWidth)
		}
	}
}
