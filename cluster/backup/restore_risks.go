package backup

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
)

// risk is a consequence of a restore to a moment that the operator must accept.
type risk struct {
	field    string // of the request that accepts it
	accepted bool
	text     string
}

// withGaps returns the replay that a restore needs. It passes gaps, so that a refusal can name all other risks too.
func withGaps(ask fsm.ArchiveRestore) fsm.ArchiveRewind {
	ask.AllowGaps = true
	return ask.ArchiveRewind
}

// risksOfSource returns the risks that even a dry run must accept. foreign reports the history of another cluster.
func risksOfSource(r *replay, ask fsm.ArchiveRestore, foreign bool) (all []risk) {
	if foreign {
		all = append(all, risk{"force", ask.Force, fmt.Sprintf("the moment belongs to the cluster %s, whose state this "+
			"cluster does not continue: to restore it anyway, add force", r.history.ClusterIdentity().ClusterID)})
	}
	if r.gap != nil {
		all = append(all, risk{"allow_gaps", ask.AllowGaps, r.gap.Error()})
	}
	if foreign && r.cursor.Abandoned() {
		all = append(all, risk{"allow_gaps", ask.AllowGaps, fmt.Sprintf("the cluster has disabled or moved its archive "+
			"after %v, and went on without this one, so its later revocations would be undone unnoticed: accept that "+
			"with allow_gaps", r.cursor.Moment())})
	}
	return all
}

// risksOfChanges returns the risks of keeping changes that no report shows, and of undoing edits that may have taken
// access away. rewound is nil for the end of an archive.
func risksOfChanges(rewound *fsm.RestoreReport, ask fsm.ArchiveRestore) (all []risk) {
	if rewound == nil || rewound.Later == nil {
		return nil
	}
	later := rewound.Later
	if text := later.DescribeHeldAgain(); text != "" {
		all = append(all, risk{"hold_again", ask.HoldAgain, text})
	}
	if text := later.DescribeUnlisted(); text != "" {
		all = append(all, risk{"keep_unlisted", ask.KeepUnlisted, fmt.Sprintf("%s. Read them in a dry run with "+
			"-list-from=%s, undo those that must not stay, and accept the others with -keep-unlisted "+
			"(keep_unlisted=true)", text, later.Next)})
	}
	if len(later.Rules) > 0 {
		all = append(all, risk{"revert_rules", ask.RevertRules, fmt.Sprintf("the restore would undo later edits, and "+
			"give back any access that they have taken away: %s. Check a dry run, accept that with -revert-rules "+
			"(revert_rules=true), and afterwards repeat the edits that you still need", fsm.SummarizeChanges(later.Rules))})
	}
	return all
}

// checkRisks returns the fields that a restore needs, and one error for all that the request lacks.
func checkRisks(r *replay, rewound *fsm.RestoreReport, ask fsm.ArchiveRestore, foreign bool) (needs []string, _ error) {
	ofSource := risksOfSource(r, ask, foreign)
	var flags, texts []string
	for _, risk := range append(ofSource, risksOfChanges(rewound, ask)...) {
		if needs = append(needs, risk.field); !risk.accepted {
			flags, texts = append(flags, "-"+strings.ReplaceAll(risk.field, "_", "-")), append(texts, risk.text)
		}
	}
	if len(flags) == 0 || ask.DryRun && !slices.ContainsFunc(ofSource, func(r risk) bool { return !r.accepted }) {
		return slices.Compact(needs), nil
	}
	return nil, fsm.Errorf(fsm.Invalid, "the restore needs %s:\n- %s",
		strings.Join(slices.Compact(flags), " "), strings.Join(texts, "\n- "))
}
