package cli

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/fsm"
)

// A plan leaves room for its command and its question on a screen of 24 lines.
const (
	planLines = 22
	planWidth = 80
)

// planFlags are the flags that both kinds of restores have for their plan.
type planFlags struct {
	dryRun, details bool
	yes             yesFlag
}

func (f *planFlags) register(c *cobra.Command) {
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "show the plan of the restore, and change nothing")
	c.Flags().BoolVar(&f.details, "details", false, "with -dry-run: show all lists instead of one screen")
	f.yes.register(c)
}

// showsPlan reports whether the output is a plan, and not the whole report.
func (f *planFlags) showsPlan(s *session) bool { return f.dryRun && !f.details && s.print.ForHumans() }

// asks reports whether a person must confirm the plan.
func (f *planFlags) asks(s *session) bool { return !f.dryRun && f.yes.asks(s) }

// restorePlan is the dry run of a restore, as far as one screen shows it.
type restorePlan struct {
	Time     time.Time `json:"snapshot_time"`
	Lost     int       `json:"tokens_lost"`
	Returned int       `json:"tokens_returned"`
	Extended int       `json:"tokens_extended"`
	Tokens   []struct {
		Accessor string
		Name     string `json:"display_name"`
	} `json:"returned_tokens"`
	Changes []fsm.RestoreChange

	// Only the restore to a moment has the next fields.
	Later    []fsm.LaterChange   `json:"later_changes"`
	Kept     int                 `json:"later_kept"`
	Undone   int                 `json:"later_undone"`
	Rules    []fsm.RestoreChange `json:"reverted_rules"`
	SinceEnd int                 `json:"tokens_returned_since_end"`
	Needs    []string

	alarms []string
}

// alarm matches the warnings that a plan repeats in full. It has rows of its own for the others.
var alarm = regexp.MustCompile(`^(SEALED DATA|CIPHERTEXTS|ROOT PASSWORDS|the leader runs)`)

// showPlan prints the response of a dry run as a plan.
func (s *session) showPlan(w io.Writer, a *client.Response) (p restorePlan, err error) {
	if err := a.DecodeData(&p); err != nil {
		return p, err
	}
	warnings, _ := a.Fields["warnings"].([]any)
	for _, warning := range warnings {
		if text := output.Text(warning); alarm.MatchString(text) {
			p.alarms = append(p.alarms, text)
		}
	}
	_, err = fmt.Fprintln(w, strings.Join(p.lines(time.Now(), max(planWidth, s.print.Width)), "\n"))
	return p, err
}

// planSection is a part of a plan, with its most important rows first.
type planSection struct {
	title string
	rows  []string
	shown int
}

// lines shares the screen among the sections. Each shows at least one row, and no note is left out.
func (p *restorePlan) lines(now time.Time, width int) (lines []string) {
	sections := slices.DeleteFunc(p.sections(now), func(s planSection) bool { return len(s.rows) == 0 })
	notes := p.notes()
	free := planLines - len(sections)
	for _, note := range notes {
		free -= 1 + (len(note)-1)/width
	}
	for round := range planLines {
		for i := range sections {
			if s := &sections[i]; round == 0 || free > 0 && s.shown < len(s.rows) {
				s.shown, free = s.shown+1, free-1
			}
		}
	}
	for _, s := range sections {
		if s.shown < len(s.rows) {
			s.title += fmt.Sprintf(" (%d of %d rows)", s.shown, len(s.rows))
		}
		lines = append(lines, s.title+":")
		for _, row := range s.rows[:s.shown] {
			lines = append(lines, "  "+output.Truncate(row, width-2))
		}
	}
	return append(lines, notes...)
}

func (p *restorePlan) sections(now time.Time) []planSection {
	lost := append([]string{figureRow("tokens_lost", p.Lost)},
		effectRows(p.Changes, fsm.RestoreRemoves, fsm.RestoreReverts, fsm.RestoreOmits)...)
	back := []string{figureRow("tokens_returned", p.Returned)}
	if p.SinceEnd > 0 {
		back = append(back, figureRow("tokens_returned_since_end", p.SinceEnd))
	}
	if p.Extended > 0 {
		back = append(back, figureRow("tokens_extended", p.Extended))
	}
	back = append(back, effectRows(p.Changes, fsm.RestoreReturns)...)
	for _, t := range p.Tokens {
		back = append(back, t.Accessor+"  "+t.Name)
	}
	age := max(0, now.Sub(p.Time)).Round(time.Second)
	return []planSection{
		{title: fmt.Sprintf("Lost are the writes since %s, %v ago", p.Time.Format(time.RFC3339), age), rows: lost},
		{title: "Later edits that are undone", rows: effectRows(p.Rules, fsm.RestoreReverts, fsm.RestoreRemoves)},
		{title: "Tokens and objects that work again", rows: back},
		{title: fmt.Sprintf("Later changes, of which %d STILL HOLD and %d are undone", p.Kept, p.Undone), rows: p.laterRows()},
		{title: "Kept as they are now", rows: effectRows(p.Changes, fsm.RestoreKeeps)},
	}
}

func figureRow(name string, n int) string { return fmt.Sprintf("%-17s  %d", name, n) }

// effectRows returns a row for each kind of objects with one of the effects.
func effectRows(changes []fsm.RestoreChange, effects ...fsm.RestoreEffect) (rows []string) {
	for _, effect := range effects {
		for _, c := range changes {
			names := strings.Join(c.Names, ", ")
			if c.Count > 1 {
				names = fmt.Sprintf("%d: %s", c.Count, names)
			}
			if c.Effect == effect {
				rows = append(rows, fmt.Sprintf("%-17s  %-7s  %s", c.Kind, c.Effect, names))
			}
		}
	}
	return rows
}

// laterRows puts the revocations of single tokens last, because ordinary traffic has many of them.
func (p *restorePlan) laterRows() (rows []string) {
	weight := func(c fsm.LaterChange) uint64 {
		if c.Undone || c.Kind != fsm.LaterRevocation {
			return c.Tokens + 2
		}
		return c.Tokens
	}
	slices.SortStableFunc(p.Later, func(a, b fsm.LaterChange) int { return cmp.Compare(weight(b), weight(a)) })
	for _, c := range p.Later {
		fate, kind := "holds", string(c.Kind)
		if c.Undone {
			fate = "undone"
		}
		if c.Tokens > 1 {
			kind += fmt.Sprintf(" of %d tokens", c.Tokens)
		}
		rows = append(rows, fmt.Sprintf("%-17s  %-7s  %s: %s", c.Name, fate, kind, c.Target))
	}
	return rows
}

// riskNotes explain the fields in restorePlan.Needs.
var riskNotes = map[string]string{
	"force":         "Needs -force: the state is that of ANOTHER CLUSTER.",
	"allow_gaps":    "Needs -allow-gaps: THE ARCHIVE LACKS WRITES, so revoked tokens may work again.",
	"hold_again":    "Needs -hold-again: changes may return that an earlier restore has undone.",
	"keep_unlisted": "Needs -keep-unlisted: more changes hold than -details lists at once.",
	"revert_rules":  "Needs -revert-rules: the undone edits may have taken access away.",
}

func (p *restorePlan) notes() (notes []string) {
	for _, text := range p.alarms {
		notes = append(notes, output.SingleLine(text))
	}
	for _, c := range p.Changes {
		if c.Kind == "database/password" && c.Effect == fsm.RestoreRemoves {
			notes = append(notes, fmt.Sprintf("Static roles get NEW PASSWORDS (%d), because their current ones are unknown.", c.Count))
		}
	}
	for _, field := range p.Needs {
		notes = append(notes, cmp.Or(riskNotes[field], "Needs "+output.SingleLine(field)))
	}
	if !slices.Contains(p.Needs, "force") {
		notes = append(notes, "With an archive, `grove undo` takes back one request, and loses no other write.")
	}
	return append(notes, "Nothing has changed yet. To see all rows, use -dry-run -details.")
}

// confirmRestore asks the one question of a restore.
func (s *session) confirmRestore() error {
	return s.mustConfirm("Replace the state of the whole cluster, and accept all of this?", "nothing was restored")
}
