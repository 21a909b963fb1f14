package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// A plan leaves room for its command and its question on a screen of 24 lines.
const (
	screenLines = 24
	planLines   = 22
	planWidth   = 80
	// leadingRows of each section do not yield to the key lines.
	leadingRows = 3
)

// planFlags are the flags that both kinds of restores have for their plan.
type planFlags struct {
	dryRun, details bool
	rehearsal       bool
	takeOver        bool
	yes             yesFlag
}

func (f *planFlags) register(c *cobra.Command) {
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "show the plan of the restore, and change nothing")
	c.Flags().BoolVar(&f.details, "details", false, "with -dry-run: show all lists instead of one screen")
	c.Flags().BoolVar(&f.rehearsal, "rehearsal", false,
		"serve, but end no restored lease and rotate no password in other systems, not even on request")
	c.Flags().BoolVar(&f.takeOver, "take-over", false,
		"the cluster that saved the state has stopped for good: end its leases on time, and rotate its passwords")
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
	Ended    int       `json:"credentials_ended"`
	Tokens   []struct {
		Accessor string
		Name     string `json:"display_name"`
	} `json:"returned_tokens"`
	Changes []fsm.RestoreChange

	// Only the restore to a moment has the next fields.
	Later      []fsm.LaterChange   `json:"later_changes"`
	Kept       int                 `json:"later_kept"`
	Undone     int                 `json:"later_undone"`
	Rules      []fsm.RestoreChange `json:"reverted_rules"`
	SinceEnd   int                 `json:"tokens_returned_since_end"`
	Unlisted   int                 `json:"later_unlisted"`
	HoldsAgain bool                `json:"needs_hold_again"`
	Needs      []string

	alarms   []string
	keyLines []string // the figures that no section has, for scripts
}

// alarm matches the warnings that a plan repeats in full. It has rows of its own for the others.
var alarm = lazyregexp.New(
	`^(SEALED DATA|CIPHERTEXTS|ROOT PASSWORDS|TOKENS END|ENDED CREDENTIALS|LEASES END|` +
		`KEYS IN CLEAR|YOUR TOKEN|THIS IS A COPY|REHEARSAL|THE END OF|the last write|the leader runs)`)

// gapWarning matches the warnings of a dry run that has passed a gap.
var gapWarning = lazyregexp.New(`^(THE END OF THE ARCHIVE|THE ARCHIVE LACKS WRITES)`)

// showPlan prints the response of a dry run as a plan. If the command asks next, the plan goes with the question.
func (s *session) showPlan(a *client.Response, asks bool) (p restorePlan, err error) {
	if err := a.DecodeData(&p); err != nil {
		return p, err
	}
	warnings, _ := a.Fields["warnings"].([]any)
	hasGaps := false
	for _, warning := range warnings {
		text := output.Text(warning)
		if hasGaps = hasGaps || gapWarning.MatchString(text); alarm.MatchString(text) {
			p.alarms = append(p.alarms, text)
		}
	}
	if len(p.Needs) == 0 {
		p.deriveNeeds(hasGaps)
	}
	w := s.env.Stdout
	if asks {
		w = s.env.Stderr
	} else if !s.env.StdoutIsTerminal {
		p.addKeyLines(a.Data())
	}
	_, err = fmt.Fprintln(w, strings.Join(p.lines(time.Now(), max(planWidth, s.print.Width)), "\n"))
	return p, err
}

// deriveNeeds stands in for a leader of an earlier release, which does not list the needs.
func (p *restorePlan) deriveNeeds(hasGaps bool) {
	for field, needed := range map[string]bool{
		"allow_gaps": hasGaps, "hold_again": p.HoldsAgain, "keep_unlisted": p.Unlisted > 0, "revert_rules": len(p.Rules) > 0,
	} {
		if needed {
			p.Needs = append(p.Needs, field)
		}
	}
	slices.Sort(p.Needs)
}

// addKeyLines completes the plan, so that it has each key line of the whole report once.
func (p *restorePlan) addKeyLines(data map[string]any) {
	var shown []string
	for _, s := range p.sections(p.Time) {
		shown = append(shown, s.figures...)
	}
	for _, key := range slices.Sorted(maps.Keys(data)) {
		line := keyLine(key, cmp.Or(output.SingleLine(output.Text(data[key])), "n/a"))
		if key != "needs" && !slices.Contains(reportLists, key) && !slices.Contains(shown, line) {
			p.keyLines = append(p.keyLines, line)
		}
	}
}

// planSection is a part of a plan, with its most important rows first.
type planSection struct {
	title   string
	figures []string // key lines, which are never left out
	rows    []string
	shown   int
}

// lines shares the screen among the sections. Each shows at least one row, and no note is left out.
func (p *restorePlan) lines(now time.Time, width int) (lines []string) {
	sections := slices.DeleteFunc(p.sections(now), func(s planSection) bool { return len(s.figures)+len(s.rows) == 0 })
	notes := p.notes()
	free := planLines
	for _, s := range sections {
		free -= 1 + len(s.figures)
	}
	for _, note := range notes {
		free -= 1 + (len(note)-1)/width
	}
	for i := range sections {
		if s := &sections[i]; s.figures == nil {
			s.shown, free = 1, free-1
		}
	}
	for round := range planLines {
		if round == leadingRows {
			free -= max(0, planLines+len(p.keyLines)-screenLines)
		}
		for i := range sections {
			if s := &sections[i]; free > 0 && s.shown == round && s.shown < len(s.rows) {
				s.shown, free = s.shown+1, free-1
			}
		}
	}
	for _, s := range sections {
		if s.shown < len(s.rows) {
			s.title += fmt.Sprintf(" (%d of %d rows)", s.shown, len(s.rows))
		}
		lines = append(append(lines, s.title+":"), s.figures...)
		for _, row := range s.rows[:s.shown] {
			lines = append(lines, "  "+output.Truncate(row, width-2))
		}
	}
	return slices.Concat(lines, notes, p.keyLines)
}

func (p *restorePlan) sections(now time.Time) []planSection {
	lost := effectRows(p.Changes, fsm.RestoreRemoves, fsm.RestoreReverts, fsm.RestoreOmits)
	returned := []string{keyLine("tokens_returned", p.Returned)}
	if p.SinceEnd > 0 {
		returned = append(returned, keyLine("tokens_returned_since_end", p.SinceEnd))
	}
	if p.Extended > 0 {
		returned = append(returned, keyLine("tokens_extended", p.Extended))
	}
	back := effectRows(p.Changes, fsm.RestoreReturns)
	for _, t := range p.Tokens {
		back = append(back, t.Accessor+"  "+t.Name)
	}
	ended := planSection{title: "Credentials that stay ended", rows: effectRows(p.Changes, fsm.RestoreEnded)}
	if p.Ended > 0 { // only the restore of a snapshot has the figure and the flag
		ended.title += " without -revive-credentials"
		ended.figures = []string{keyLine("credentials_ended", p.Ended)}
	}
	age := max(0, now.Sub(p.Time)).Round(time.Second)
	return []planSection{
		{
			title:   fmt.Sprintf("Lost are the writes since %s, %v ago", p.Time.Format(time.RFC3339), age),
			figures: []string{keyLine("tokens_lost", p.Lost)}, rows: lost,
		},
		{title: "Later edits that are undone", rows: effectRows(p.Rules, fsm.RestoreReverts, fsm.RestoreRemoves)},
		{title: "Tokens and objects that work again", figures: returned, rows: back},
		ended,
		{title: fmt.Sprintf("Later changes, of which %d STILL HOLD and %d are undone", p.Kept, p.Undone), rows: p.laterRows()},
		{title: "Kept as they are now", rows: effectRows(p.Changes, fsm.RestoreKeeps)},
	}
}

func keyLine[T int | string](key string, value T) string { return fmt.Sprintf("%-19s  %v", key, value) }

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
	"hold_again":    "Needs -hold-again: it may bring back changes that an earlier restore undid.",
	"keep_unlisted": "Needs -keep-unlisted: more changes are kept than -details lists at once.",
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
