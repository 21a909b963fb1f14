package twin

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/internal/planted"
)

var huntPlanted = flag.Bool("twin.planted", false, "build the test with the planted bugs, and look for each")

// plantedBugs each take one rule out of the undo. The fields are the arguments of planted.Overlay.Edit.
var plantedBugs = []struct{ name, file, old, new string }{
	{"step-ignores-names", "conflicts.go", "if w.sawAfter(seen, t.names()...)", "if !PLANTED && w.sawAfter(seen, t.names()...)"},
	{"step-ignores-filters", "conflicts.go", "return f.Index > seen &&", "return !PLANTED && f.Index > seen &&"},
	{"step-ignores-holders", "conflicts.go", "w.sawAfter(seen, anyTree)", "!PLANTED && w.sawAfter(seen, anyTree)"},
	{"step-ignores-keys", "conflicts.go", "r := t.Keys; r != nil", "r := t.Keys; !PLANTED && r != nil"},
	{"step-ignores-rival", "commands.go", "b.Run != w.Run && b.Seen", "!PLANTED && b.Run != w.Run && b.Seen"},
	{"object-step-ignores-names", "commands.go", "|| watchOf(m).sawAfter", "|| !PLANTED && watchOf(m).sawAfter"},
	{"budget-refilled", "losses.go", "if delta < 0 {", "if !PLANTED && delta < 0 {"},
	{"later-locks-lost", "losses.go", "\tl.followLimits(c)\n", "\tif !PLANTED {\n\t\tl.followLimits(c)\n\t}\n"},
	{"entity-enabled-again", "owners.go", "if c.Disable && !l.Step.Undone", "if !PLANTED && c.Disable && !l.Step.Undone"},
	{"replaced-key-works", "../../core/token_return.go", "if keys != nil {", "if !PLANTED && keys != nil {"},
	{"child-escapes-lock", "../../core/token_lock_descendants.go", "covered := parent", "covered := !PLANTED && parent"},
	{"children-stay-orphans", "child_steps.go", "case !d.isChild:", "case PLANTED || !d.isChild:"},
	{"orphan-outlives-parent", "child_steps.go", "case past == 0:", "case !PLANTED && past == 0:"},
	{"orphan-escapes-filter", "orphaned_tree.go", "&& readsAncestors(f)", "&& !PLANTED && readsAncestors(f)"},
	{"orphan-escapes-lock", "../../core/token_return.go", "if l.Descendants {", "if !PLANTED && l.Descendants {"},
	{"later-filter-forgotten", "../../restore/rewind_tokens.go", "|| len(rw.Revived) == 0", "|| PLANTED || len(rw.Revived) == 0"},
}

func overlayOfBugs(t *testing.T) *planted.Overlay {
	overlay, err := planted.NewOverlay()
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range plantedBugs {
		if err := overlay.Edit(b.name, filepath.Join("fsm/internal/feature/undo", b.file), b.old, b.new); err != nil {
			t.Error(err)
		}
	}
	return overlay
}

func TestPlantedBugsApply(t *testing.T) { overlayOfBugs(t) }

func TestPlantedBugsAreFound(t *testing.T) {
	if !*huntPlanted {
		t.Skip("it compiles the state machine once more: pass -twin.planted")
	}
	dir := t.TempDir()
	file, err := overlayOfBugs(t).Write(dir)
	if err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(dir, "twin.test")
	if out, err := exec.Command("go", "test", "-c", "-vet=off", "-overlay", file, "-o", binary).CombinedOutput(); err != nil {
		t.Fatalf("go test -c: %v\n%s", err, out)
	}
	play := func(bug string, args ...string) (finding string) {
		cmd := exec.Command(binary, append(args, "-test.run=^TestTwins$")...)
		cmd.Env = append(os.Environ(), planted.Variable+"="+bug)
		out, _ := cmd.CombinedOutput()
		_, finding, _ = strings.Cut(string(out), " seed ")
		finding, _, _ = strings.Cut(finding, "\n")
		return finding
	}
	for _, b := range plantedBugs {
		t.Run(b.name, func(t *testing.T) {
			finding := play(b.name, "-twin.seeds=10000")
			if seed, _, found := strings.Cut(finding, ":"); !found {
				t.Errorf("%s: no seed finds it", b.name)
			} else if control := play("", "-twin.seeds=1", "-twin.seed="+seed); control != "" {
				t.Errorf("without a bug: seed %s", control)
			}
			t.Logf("%s: seed %s", b.name, finding)
		})
	}
}
