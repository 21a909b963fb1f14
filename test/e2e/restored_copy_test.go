package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/plugintest"
)

// Each restore of another cluster makes a copy, which runs no secrets plugin until it takes over.
func TestDiagnoseFindsARestoredCopy(t *testing.T) {
	t.Parallel()
	dir, archive, file := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "backup.snap")
	b := plugintest.Install(t, dir)
	production := newOperator(start(t, 1, staticSeal, pluginDirectoryOption(dir)))
	production.run(fmt.Sprintf("grove plugin register -sha256=%s secret %s; grove secrets enable -path=p %[2]s", b.SHA256, b.Command))
	production.run("grove operator archive enable " + archive)
	production.AwaitShipped()
	production.run("grove operator raft snapshot save " + file)

	for name, restore := range map[string]string{
		"snapshot": "grove operator raft snapshot restore -force " + file,
		"archive":  "grove operator archive restore -end -force " + archive,
	} {
		t.Run(name, func(t *testing.T) {
			o := newOperator(start(t, 1, staticSeal, pluginDirectoryOption(dir)))
			o.shell.RunChecked(restore + " -rehearsal -take-over # refused: a rehearsal cannot take over\n")
			o.shell.RunChecked(restore + " -dry-run # prints: THIS IS A COPY\n")
			o.shell.RunChecked(restore + " 2>&1 # prints: grove operator take-over\n")
			o.Root = production.Root
			o = newOperator(o.cluster)
			o.Restart(o.Nodes[0])
			f := o.awaitFinding("is a restored copy")
			o.shell.RunChecked("grove status # prints: Restored Copy\n")
			o.shell.RunChecked("grove read p/fault fault=crash # refused: grove operator take-over\n")

			o.run(f.Commands[0])
			o.awaitEnd("is a restored copy")
			o.shell.RunChecked("grove read p/fault fault=crash # refused: the outcome of the request is unknown\n")

			o.shell.RunChecked(restore + " -take-over 2>&1 # prints: LEASES END HERE TOO\n")
			if out := o.WantOutput(o.Nodes[0], 0, "", "status"); strings.Contains(out, "Restored Copy") {
				t.Errorf("got the status\n%s\nwant no copy after -take-over", out)
			}
		})
	}
}
