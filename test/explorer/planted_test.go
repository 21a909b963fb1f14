package explorer

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/internal/planted"
)

var huntPlanted = flag.Bool("explorer.planted", false, "build the explorer with the planted bugs, and look for each")

// hunts has the planted bugs by the test that must find them.
var hunts = map[string][]plantedBug{"TestExplore": plantedBugs, "TestTheft": theftBugs, "TestTeams": teamBugs}

// controlSeeds is the number of seeds that must pass while no planted bug is active.
const controlSeeds = 200

func overlayOfBugs(t *testing.T) *planted.Overlay {
	t.Helper()
	overlay, err := planted.NewOverlay()
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range slices.Concat(plantedBugs, theftBugs, teamBugs) {
		for _, e := range b.edits {
			if err := overlay.Edit(b.name, e.file, e.old, e.new); err != nil {
				t.Error(err)
			}
		}
	}
	return overlay
}

func TestPlantedBugsApply(t *testing.T) { overlayOfBugs(t) }

func TestPlantedBugsAreFound(t *testing.T) {
	if !*huntPlanted {
		t.Skip("it compiles the product once more: run scripts/explore -planted")
	}
	dir := t.TempDir()
	file, err := overlayOfBugs(t).Write(dir)
	if err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(dir, "explorer.test")
	if out, err := exec.Command("go", "test", "-c", "-vet=off", "-overlay", file, "-o", binary).CombinedOutput(); err != nil {
		t.Fatalf("go test -c: %v\n%s", err, out)
	}
	explore := func(test, bug string, seeds int) (string, error) {
		cmd := exec.Command(binary, "-test.run=^("+test+")$", fmt.Sprint("-explorer.seeds=", seeds))
		cmd.Env = append(os.Environ(), planted.Variable+"="+bug)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	for _, test := range slices.Sorted(maps.Keys(hunts)) {
		t.Run(test, func(t *testing.T) {
			if out, err := explore(test, "", controlSeeds); err != nil {
				t.Fatalf("the run without an active bug fails: %v\n%s", err, out)
			}
			for _, b := range hunts[test] {
				t.Run(b.name, func(t *testing.T) {
					out, err := explore(test, b.name, *seeds)
					if err == nil || !strings.Contains(out, b.finding) {
						t.Errorf("want a finding with %q", b.finding)
					}
					t.Logf("%s\n%s", b.what, out)
				})
			}
		})
	}
}
