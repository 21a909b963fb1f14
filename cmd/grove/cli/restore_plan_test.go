package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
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

func TestAPipedPlanHasEachKeyLineOnce(t *testing.T) {
	t.Parallel()
	l, file := newArchiveLab(t), t.TempDir()+"/backup"
	l.run("operator raft snapshot save", file)
	for _, restore := range []string{"operator archive restore -dry-run " + l.now(), "operator raft snapshot restore -dry-run " + file} {
		plan := l.run(restore)
		if !strings.HasPrefix(plan, "Lost ") || strings.Count(plan, "\n") >= screenLines {
			t.Errorf("want one screen that begins with the loss, got:\n%s", plan)
		}
		summary, _, _ := strings.Cut(l.run(restore+" -details"), "\n\n")
		for _, line := range strings.Split(summary, "\n")[2:] {
			key, value, _ := strings.Cut(line, " ")
			want := regexp.MustCompile("(?m)^" + key + " +" + regexp.QuoteMeta(strings.TrimSpace(value)) + "$")
			if key != "needs" && len(want.FindAllString(plan, -1)) != 1 {
				t.Errorf("want %q once in:\n%s", line, plan)
			}
		}
	}
}

func TestAPlanFindsTheNeedsOfAnEarlierRelease(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"warnings": ["THE ARCHIVE LACKS WRITES after the moment"],
			"data": {"reverted_rules": [{"kind": "policy"}], "later_unlisted": 1, "needs_hold_again": true}}`)
	}))
	defer s.Close()
	if r := runAt(t, s.URL, "operator", "archive", "restore", "-end", "-dry-run"); strings.Count(r.out, "Needs -") != 4 {
		t.Errorf("got %+v, want four flags", r)
	}
}
