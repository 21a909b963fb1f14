package agents

import (
	"fmt"
	"strings"
	"testing"
	"text/tabwriter"
	"time"
)

// replacementBound is the time in which the manual promises the replacement of a dead credential.
const replacementBound = 30 * time.Second

// verdict compares the dead time of the subject with that of the peer.
type verdict string

const (
	notMore   verdict = "not more"
	undecided verdict = "more, within the resolution"
	more      verdict = "MORE"
)

func compareDeadTimes(subject, peer deadTime) verdict {
	switch {
	case subject.least > peer.most:
		return more
	case subject.middle() > peer.middle()+sampleInterval/10: // equal numbers of samples differ by their jitter
		return undecided
	}
	return notMore
}

// total sums up the files of a trial.
func (r result) total() (sum fileResult) {
	for _, f := range r.files {
		sum.issued, sum.commands, sum.dead = sum.issued+f.issued, sum.commands+f.commands, sum.dead.plus(f.dead)
		sum.allDelays += f.allDelays
		sum.longestDelay, sum.longestGap = max(sum.longestDelay, f.longestDelay), max(sum.longestGap, f.longestGap)
	}
	return sum
}

// checkReplacements fails if a dead credential has stayed for too long. A stalled machine delays the agent
// as it delays the samples, so the longest gap extends the bound.
func checkReplacements(t *testing.T, sc scenario, r result) {
	t.Helper()
	for i, f := range r.files {
		if f.longestDelay > replacementBound+r.total().longestGap {
			t.Errorf("%s: a dead credential stayed for %.1f s, want at most %s", sc.roles[i].name, f.longestDelay.Seconds(), replacementBound)
		}
	}
}

// outcome is a scenario with the result of the subject, and that of the peer if there is one.
type outcome struct {
	scenario
	results []result
}

// table has a row for each credential of a scenario, and one for their sum. The credentials that the
// row "login" counts are the logins.
func table(outcomes []outcome) string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "scenario\tfile\tissued\tcommands\tdead seconds\tdelays\tlongest delay\trequests\tverdict")
	var longestGap time.Duration
	verdicts, fileVerdicts := map[verdict]int{}, map[verdict]int{}
	for _, o := range outcomes {
		for i, r := range o.roles {
			files := each(o.results, func(r result) fileResult { return r.files[i] })
			v := verdictOf(files)
			fileVerdicts[v]++
			fmt.Fprintf(w, "%s\t%s\t%s\t\t%s\n", o.name, r.name, cells(files), v)
		}
		totals := each(o.results, result.total)
		v := verdictOf(totals)
		verdicts[v]++
		fmt.Fprintf(w, "%s\tall\t%s\t%s\t%s\n", o.name, cells(totals), counts(each(o.results, func(r result) int { return r.requests })), v)
		for _, total := range totals {
			longestGap = max(longestGap, total.longestGap)
		}
	}
	w.Flush()
	fmt.Fprintf(&text, "\nSamples are %s apart, and were at most %s apart.\n", sampleInterval, longestGap.Round(time.Millisecond))
	if verdicts[""] == 0 {
		fmt.Fprintln(&text, "Each cell has the subject, then the peer. The subject's dead seconds are:")
		for _, v := range []verdict{notMore, undecided, more} {
			fmt.Fprintf(&text, "  %s: in %d scenarios, and in %d single files\n", v, verdicts[v], fileVerdicts[v])
		}
	}
	return text.String()
}

// verdictOf returns "" without a peer.
func verdictOf(files []fileResult) verdict {
	if len(files) < 2 {
		return ""
	}
	return compareDeadTimes(files[0].dead, files[1].dead)
}

func cells(files []fileResult) string {
	return strings.Join([]string{
		counts(each(files, func(f fileResult) int { return f.issued })),
		counts(each(files, func(f fileResult) int { return f.commands })),
		strings.Join(each(files, func(f fileResult) string { return f.dead.String() }), " / "),
		seconds(each(files, func(f fileResult) time.Duration { return f.allDelays })),
		seconds(each(files, func(f fileResult) time.Duration { return f.longestDelay })),
	}, "\t")
}

func seconds(times []time.Duration) string {
	return strings.Join(each(times, func(d time.Duration) string { return fmt.Sprintf("%.1f", d.Seconds()) }), " / ")
}

// counts shows a count of the subject, that of the peer, and their difference.
func counts(n []int) string {
	switch {
	case len(n) == 1:
		return fmt.Sprint(n[0])
	case n[0] == n[1]:
		return fmt.Sprintf("%d / %d", n[0], n[1])
	}
	return fmt.Sprintf("%d / %d (%+d)", n[0], n[1], n[0]-n[1])
}

func each[From, To any](values []From, convert func(From) To) (converted []To) {
	for _, v := range values {
		converted = append(converted, convert(v))
	}
	return converted
}

func TestVerdictRespectsTheResolution(t *testing.T) {
	const s = time.Second
	for _, tc := range []struct {
		subject, peer deadTime
		want          verdict
	}{
		{deadTime{}, deadTime{}, notMore},
		{deadTime{s, 2 * s}, deadTime{s, 2 * s}, notMore},
		{deadTime{s, 2 * s}, deadTime{5 * s, 6 * s}, notMore},
		{deadTime{2 * s, 3 * s}, deadTime{s, 2 * s}, undecided},
		{deadTime{0, s}, deadTime{}, undecided},
		{deadTime{sampleInterval, s}, deadTime{}, more},
	} {
		if got := compareDeadTimes(tc.subject, tc.peer); got != tc.want {
			t.Errorf("%s beside %s: got %q, want %q", tc.subject, tc.peer, got, tc.want)
		}
	}
}
