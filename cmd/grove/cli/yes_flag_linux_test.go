package cli

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// answers runs a command at a terminal. It must show the texts, ask once, and succeed only after a yes.
func (l *archiveLab) answers(answer, command string, texts ...string) {
	l.Helper()
	keyboard, program := newTerminal(l.T)
	if _, err := keyboard.WriteString(answer + "\nno\n"); err != nil {
		l.Fatal(err)
	}
	var shown bytes.Buffer
	env := cmdtest.Env(map[string]string{"VAULT_ADDR": l.addr, "VAULT_TOKEN": l.root})
	env.Stdin, env.Stdout, env.Stderr = program, &shown, &shown
	code := Run(l.Context(), strings.Fields(command), env)
	if (code == 0) != (answer == "yes") || strings.Count(shown.String(), "[y/N]") != 1 {
		l.Fatalf("%s, answered with %s: got the code %d after:\n%s", command, answer, code, &shown)
	}
	for _, want := range texts {
		if !strings.Contains(shown.String(), want) {
			l.Errorf("%s: no %q in:\n%s", command, want, &shown)
		}
	}
}

func TestRestoresAskOnceAtATerminal(t *testing.T) {
	t.Parallel()
	l, file := newArchiveLab(t), filepath.Join(t.TempDir(), "backup")
	l.run("operator raft snapshot save", file)
	for _, restore := range []string{"operator archive restore " + l.now(), "operator raft snapshot restore " + file} {
		later := l.run("token create -field=token")
		l.writePolicy("later", `path "secret/*" { capabilities = ["deny"] }`)
		l.answers("no", restore, "Lost are the writes since", "grove undo")
		l.wantWorking(true, later)
		l.answers("yes", restore)
		l.wantWorking(false, later)
	}
	l.writePolicy("later", `path "secret/*" { capabilities = ["read"] }`)
	l.refuses("needs -hold-again -revert-rules:", "operator archive restore -timeline=1 -end -yes")
}

func TestASwitchoverChecksTheOtherSiteAndAsks(t *testing.T) {
	t.Parallel()
	a, s := newArchiveLab(t), startDevServer(t)
	b := &archiveLab{T: t, addr: s.addrs[0], root: s.root}
	a.run("write sys/storage/raft/snapshot-auto/config/daily interval=24h storage_type=local path_prefix=" + t.TempDir())
	keysOfA, keysOfB := a.rekeyToFile(), b.rekeyToFile() // returns when the archive has the schedule too
	tokenFile := filepath.Join(cmdtest.WriteFiles(t, map[string]string{"token": b.root + "\n"}), "token")
	toB := "operator standby switchover " + b.addr + " -standby-token-file=" + tokenFile
	a.refuses("not a standby", toB)
	a.refuses("want https://", "operator standby switchover b.example.com")
	a.refuses("one root token", toB+" -standby-token-file=")
	b.refuses("knows of no successor", "operator standby rejoin")
	b.run("operator standby follow -force" + keysOfA + a.folder)

	const lacks = "the audit devices file/ and the snapshot schedules daily"
	b.prints("operator standby status", lacks, "Copy On .* ends at")
	b.prints("read -format=json "+archivePath+"status", "NO SEAL")
	a.refuses("generate-root", "operator standby switchover", b.addr)
	b.answers("no", "operator standby promote", "Lost are all writes after", lacks)
	a.answers("no", "operator standby demote", "NO SITE SERVES")
	a.answers("no", toB, lacks)
	token := a.run("token create -field=token")
	a.answers("yes", toB, "nothing", "Site Lacks")
	b.wantWorking(true, token)
	eventually(t, "the old site to find its successor", func() bool {
		return a.run("operator archive status -field=primary") != a.run("operator archive status -field=cluster_id")
	})
	a.prints(toB, "already the primary")

	b.root = a.root
	b.refuses("Nothing was changed", "operator standby switchover", a.addr)
	a.refuses("-keys-file", "operator standby rejoin")
	a.prints("operator standby rejoin"+keysOfB, "ready for a promotion")
	b.run("operator standby demote") // as if a switchover was interrupted
	b.prints("operator standby switchover "+a.addr, "May Be Missing +nothing")
	a.wantWorking(true, token)
}

func TestNamespacesAreLockedAndDeletedOnlyAfterAYes(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	l := &archiveLab{T: t, addr: s.addrs[0], root: s.root}
	l.run("namespace create red")
	l.answers("no", "namespace lock red", "Lock the namespace red/?")
	l.answers("no", "namespace delete red", "Delete the namespace red/ ")
	l.prints("namespace lookup -field=locked red", "false")
	l.answers("yes", "namespace lock red", "unlock_key")
	l.run("namespace unlock red")
	l.answers("yes", "namespace delete red", "deleted at: red/")
}
