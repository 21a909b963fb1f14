package archiveui

import (
	"cmp"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// shownTokens bounds the returning tokens that the page lists.
const shownTokens = 50

// restoreForm is the data of restore.html.
type restoreForm struct {
	Spans []span // nil if the user may not list them
	// Moment is a time or the ID of a request. It is empty for the end of Timeline.
	Moment, Timeline string
	Undo             []string
	AllowGaps        bool
	Report           *report // nil before the dry run
	Err              error
}

type span struct {
	From, To struct {
		Timeline uint32
		Time     timeText
	}
}

// report is the dry run as the API describes it.
type report struct {
	Time           timeText `json:"snapshot_time"`
	Returned       int64    `json:"tokens_returned"`
	Lost           int64    `json:"tokens_lost"`
	Kept           int64    `json:"later_kept"`
	Undone         int64    `json:"later_undone"`
	Unlisted       int64    `json:"later_unlisted"`
	Next           string   `json:"later_next"`
	HeldAgain      []string `json:"later_held_again"`
	NeedsHoldAgain bool     `json:"needs_hold_again"`
	Later          []struct {
		Name, Kind, Target string
		Time               timeText
		Request            string `json:"request_id"`
		Tokens             int64
		Undone             bool
	} `json:"later_changes"`
	Tokens []struct {
		Accessor, Path string
		Name           string `json:"display_name"`
		Policies       []string
	} `json:"returned_tokens"`
	Changes []fsm.RestoreChange
	Rules   []fsm.RestoreChange `json:"reverted_rules"`
}

func showRestore(c *page.Context) error { return new(restoreForm).render(c) }

func (f *restoreForm) render(c *page.Context) error {
	var list struct{ Spans []span }
	if c.Read(page.Path(archivePath+"timelines").Sudo(), nil, &list) == nil {
		f.Spans = list.Spans
	}
	return c.Render(page.View{
		Template: "restore", Title: "Restore to a moment", Crumbs: []page.Crumb{{Label: "Archive", URL: statusURL}},
		Data: f, Status: page.Status(f.Err),
	})
}

func previewRestore(c *page.Context) error {
	f := &restoreForm{
		Moment: strings.TrimSpace(c.Form("moment")), Timeline: strings.TrimSpace(c.Form("timeline")),
		Undo: c.Request.PostForm["undo"], AllowGaps: c.Form("allow_gaps") != "",
	}
	if c.Form("previewed") != f.Moment+"@"+f.Timeline {
		f.Undo = nil // the names belong to another moment
	}
	c.AllowTime(fsm.ReplayTimeout)
	err := c.Write(page.Path(archivePath+"restore").Sudo(), f.body(), &f.Report)
	if f.Err = err; page.Status(err) == http.StatusBadRequest {
		return f.render(c)
	} else if err != nil {
		return err
	}
	f.Report.Tokens = f.Report.Tokens[:min(len(f.Report.Tokens), shownTokens)]
	return f.render(c)
}

// startsLikeTime also matches a time without its zone, for which the API then explains the format.
var startsLikeTime = regexp.MustCompile(`^\d{4}-\d\d-\d\d`)

// field returns the name of the API's field for the moment.
func (f *restoreForm) field() string {
	if startsLikeTime.MatchString(f.Moment) {
		return "time"
	}
	return "before"
}

func (f *restoreForm) body() map[string]any {
	body := map[string]any{"dry_run": true, "allow_gaps": f.AllowGaps, "undo": f.Undo, "end": f.Moment == ""}
	if f.Moment != "" {
		body[f.field()] = f.Moment
	}
	if f.Timeline != "" {
		body["timeline"] = f.Timeline
	}
	return body
}

// Command returns the command line of the restore. The API has accepted all its values.
func (f *restoreForm) Command() string {
	words := []string{"grove operator archive restore", "-" + f.field() + "=" + f.Moment}
	if f.Moment == "" {
		words[1] = "-end"
	}
	if f.Timeline != "" {
		words = append(words, "-timeline="+f.Timeline)
	}
	for _, name := range f.Undo {
		words = append(words, "-undo="+name)
	}
	if f.AllowGaps {
		words = append(words, "-allow-gaps")
	}
	if len(f.Report.Rules) > 0 {
		words = append(words, "-revert-rules")
	}
	return strings.Join(words, " ")
}

// effectLabels are in the present tense, because the restore has not happened.
var effectLabels = map[fsm.RestoreEffect]string{
	fsm.RestoreReturns: "Comes back", fsm.RestoreReverts: "Changes back", fsm.RestoreRemoves: "Is deleted",
	fsm.RestoreKeeps: "Stays as it is", fsm.RestoreOmits: "Stays deleted",
}

// Describe returns an effect in words.
func (*restoreForm) Describe(e fsm.RestoreEffect) string { return cmp.Or(effectLabels[e], string(e)) }

// Example returns a time in the format of the field.
func (*restoreForm) Example() string { return time.Now().UTC().Format(time.RFC3339) }
