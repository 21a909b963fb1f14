package e2e

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/plugintest"
	"github.com/tokengrove/grove/test/poll"
)

// Each restore of another cluster makes a copy, which serves no secrets plugin until it takes over.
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

func TestCopyRevokesTheLeasesOfAPlugin(t *testing.T) {
	t.Parallel()
	dir, file, outside := t.TempDir(), filepath.Join(t.TempDir(), "backup.snap"), plugintest.NewOutside(t)
	b := plugintest.Install(t, dir)
	production := newOperator(start(t, 1, staticSeal, pluginDirectoryOption(dir)))
	o := newOperator(start(t, 1, staticSeal, pluginDirectoryOption(dir)))
	production.run(fmt.Sprintf("grove plugin register -sha256=%s secret %s; grove secrets enable -path=p %[2]s", b.SHA256, b.Command))
	production.run(fmt.Sprintf("grove write p/config directory=%s password=%s", outside, plugintest.RootPassword))
	production.run("for role in kept named forced leaked; do grove read p/creds/$role ttl=1h; done")
	production.run("grove read p/creds/short ttl=10s max_ttl=15s; grove operator raft snapshot save " + file)
	production.Nodes[0].Kill()

	o.run("grove operator raft snapshot restore -force " + file)
	o.Root = production.Root
	o = newOperator(o.cluster)
	hasUser := func(role string) bool {
		return slices.ContainsFunc(outside.Users(), func(name string) bool { return strings.HasPrefix(name, role) })
	}
	for _, step := range []struct{ role, command string }{
		{"named", "grove lease revoke -prefix p/creds/named"},
		{"forced", "grove lease revoke -force -prefix p/creds/forced"},
		{"leaked", "grove incident contain leak -path=p/creds/leaked; grove incident end leak -yes"},
		{"short", "grove status"}, // only its maximum TTL ends it
	} {
		o.run(step.command)
		poll.Until(t, "the end of the user "+step.role, func() bool { return !hasUser(step.role) })
	}
	if !hasUser("kept") || outside.Root() != plugintest.RootPassword {
		t.Errorf("got the users %q and the root password %q, want one user and the first password", outside.Users(), outside.Root())
	}
	o.shell.RunChecked("grove read p/creds/new # refused: grove operator take-over\n")
}
