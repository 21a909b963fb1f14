package cli

import (
	"os"
	"path/filepath"
	"testing"
)

// objects returns the files of the archive that match a pattern, of which there must be some.
func (l *archiveLab) objects(pattern string) []string {
	l.Helper()
	files, _ := filepath.Glob(filepath.Join(l.folder, pattern))
	if len(files) == 0 {
		l.Fatalf("the archive has no %s", pattern)
	}
	return files
}

func TestAPrimaryKeepsAnArchiveThatOthersWouldTakeForCurrent(t *testing.T) {
	t.Parallel()
	l, elsewhere := newArchiveLab(t), t.TempDir()
	l.run("operator archive enable -has-standby")
	l.run("operator archive enable", l.folder)
	l.refuses("stop_after is empty", "operator archive enable -stop-after=")
	l.refuses("has_standby is empty", "write sys/storage/raft/archive/config has_standby=")
	for _, command := range []string{"disable", "disable -force", "enable " + elsewhere, "enable -has-standby=false " + elsewhere} {
		l.refuses("a standby follows this archive", "operator archive "+command)
	}
	l.run("operator archive enable -has-standby=false")
	if err := os.Rename(l.folder, l.folder+".away"); err != nil {
		t.Fatal(err)
	}
	l.refuses("not every node can read the archive", "operator archive enable -has-standby")
	for _, command := range []string{"disable", "enable " + elsewhere} {
		l.refuses("cannot be marked as abandoned", "operator archive "+command)
	}
	l.run("operator archive enable -force -has-standby", elsewhere)
	l.run("operator archive enable -has-standby=false")
	l.run("operator archive disable")
	l.run("operator archive restore -end -dry-run -allow-gaps", elsewhere)
}

func TestAPrimaryExpectsItsStandbyWithoutAFlag(t *testing.T) {
	t.Parallel()
	const hasStandby = "read -field=has_standby sys/storage/raft/archive/config"
	primary, s := newArchiveLab(t), startDevServer(t)
	standby := &archiveLab{T: t, addr: s.addrs[0], root: s.root}
	primary.run("operator archive enable -stop-after=1h")
	primary.prints(hasStandby, "^true$")
	primary.run("operator archive enable -has-standby=false")
	folder := t.TempDir()
	primary.run("operator archive enable", folder)
	primary.prints(hasStandby, "^false$")

	standby.run("operator standby follow -force" + primary.rekeyToFile() + folder)
	eventually(t, "the primary to expect its standby", func() bool { return primary.run(hasStandby) == "true" })
	primary.refuses("a standby follows this archive", "operator archive disable")
	primary.run("operator archive enable -has-standby=false")
	primary.run("operator archive disable")
}

func TestCommandsThatWouldLoseDataNeedAConfirmation(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	l.refuses("a number without a unit", "operator archive enable -retention=7")
	l.prints("read -field=retention sys/storage/raft/archive/config", "^604800$")
	l.run("operator archive enable -retention=90d")
	l.run("operator archive disable")
	l.run("operator archive enable", l.folder)
	l.prints("read -field=retention sys/storage/raft/archive/config", "^7776000$")
	l.run("operator archive enable -retention=59m -force")

	s := startDevServer(t)
	used, follow := &archiveLab{T: t, addr: s.addrs[0], root: s.root}, "operator standby follow"+l.rekeyToFile()+l.folder
	used.refuses("this cluster is in use (mounts: 1;", follow)
	used.run("secrets disable secret")
	used.run("write -f auth/token/roles/ci")
	used.run("write identity/entity name=amy")
	used.run("write identity/oidc/key/main algorithm=EdDSA")
	used.refuses("signing keys: 3;", follow)
	used.run("token create -policy=default")
	used.refuses("other than root tokens: 1)", follow)

	used.run("operator rekey -remove")
	used.refuses("only the seal key would open", "operator archive enable", t.TempDir())
	used.run("operator archive enable -seal-key-saved", t.TempDir())
	used.refuses("only the new seal key would open", "operator rotate-seal-key")
	used.run("operator rotate-seal-key -ignore-archive")
}

func TestASwitchThatIsCalledOffLeavesNoGap(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	moment := l.now()
	l.run("operator standby demote")
	l.run("operator standby promote")
	l.run("operator archive restore -dry-run " + moment)
}

func TestAClusterWithLeasesDoesNotBecomeAStandby(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	l.run("operator archive disable")
	l.run("secrets enable webhook")
	l.run("write webhook/config allowed_urls=https://hooks.invalid/")
	l.run("write webhook/leases url=https://hooks.invalid/1 ttl=1h")
	l.refuses("has given no key", "operator standby follow -keys-file="+os.DevNull, l.folder)
	l.refuses("has given no key", "operator standby follow -keys-file=", l.folder)
	l.refuses("this cluster has leases", "operator standby follow", l.folder)
}

func TestAnAlteredKeyFileIsRenewedOrNamedByADrill(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	file := l.objects("key/*-unseal-*")[0]
	alter := func() {
		if err := os.Truncate(file, 20); err != nil {
			t.Fatal(err)
		}
	}
	alter()
	l.run("operator archive drill") // reads all key files, after the leader has renewed those of the present key
	l.run("operator rotate-seal-key")
	alter()
	l.refuses(file, "operator archive drill")
}

func TestNewKeysAndRestoresAreInTheArchiveBeforeTheirAnswer(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	for command, pattern := range map[string]string{
		"operator rekey": "key/*-unseal-*", "operator rotate-seal-key": "key/*-used", "operator archive restore -end": "base/0*",
	} {
		before, _ := filepath.Glob(filepath.Join(l.folder, pattern))
		if l.run(command); len(l.objects(pattern)) == len(before) {
			t.Errorf("after %s the archive has no new %s", command, pattern)
		}
	}
}
