package e2e

import (
	"fmt"
	"testing"

	"github.com/tokengrove/grove/test/plugintest"
)

// Both kinds of restores begin a rehearsal, which runs no plugin. A takeover ends it.
func TestDiagnoseFindsARehearsal(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := plugintest.Install(t, dir)
	o := newOperator(start(t, 1, pluginDirectoryOption(dir)))
	o.run(fmt.Sprintf("grove plugin register -sha256=%s secret %s; grove secrets enable -path=p %[2]s", b.SHA256, b.Command))
	o.run("grove operator rekey -key-shares=1; grove operator archive enable " + t.TempDir())
	o.run("grove operator raft snapshot save backup.snap")
	o.shell.RunChecked("grove operator archive restore -end -rehearsal # prints: rehearsal\n")
	o.awaitFinding("is a rehearsal")
	o.shell.RunChecked("grove operator raft snapshot restore -dry-run backup.snap # prints: ends the rehearsal\n")
	o.shell.RunChecked("grove operator raft snapshot restore -rehearsal backup.snap # prints: rehearsal\n")

	o.Restart(o.Nodes[0])
	f := o.awaitFinding("is a rehearsal")
	o.shell.RunChecked("grove read p/fault fault=crash # refused: runs no plugin\n")

	o.run(f.Commands[0])
	o.awaitEnd("is a rehearsal")
	o.shell.RunChecked("grove read p/fault fault=crash # refused: the outcome of the request is unknown\n")
}
