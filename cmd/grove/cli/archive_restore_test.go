package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// archiveLab is a server with an archive and an audit log.
type archiveLab struct {
	*testing.T
	addr, root      string
	folder, logFile string
}

func newArchiveLab(t *testing.T) *archiveLab {
	s, dir := startDevServer(t), t.TempDir()
	l := &archiveLab{t, s.addrs[0], s.root, filepath.Join(dir, "archive"), filepath.Join(dir, "audit.log")}
	l.call(204, "POST sys/audit/file", fileDevice(l.logFile, ""))
	l.run("operator archive enable", l.folder)
	return l
}

// run runs a command that must succeed.
func (l *archiveLab) run(command string, args ...string) string {
	l.Helper()
	return strings.TrimSpace(mustRun(l.T, l.addr, l.root, append(strings.Fields(command), args...)...))
}

// prints runs a command whose output must match each of the patterns.
func (l *archiveLab) prints(command string, patterns ...string) {
	l.Helper()
	out := l.run(command)
	for _, want := range patterns {
		if !regexp.MustCompile(want).MatchString(out) {
			l.Errorf("%s: no %s in:\n%s", command, want, out)
		}
	}
}

// refuses runs a command that must fail with a text.
func (l *archiveLab) refuses(text, command string, args ...string) {
	l.Helper()
	r := runCLI(l.Context(), map[string]string{"VAULT_ADDR": l.addr, "VAULT_TOKEN": l.root}, "", append(strings.Fields(command), args...)...)
	if r.code == 0 || !strings.Contains(r.errOut, text) {
		l.Errorf("%s %q: got %+v, want a failure with %q", command, args, r, text)
	}
}

// as returns the lab for a token with the given rules.
func (l *archiveLab) as(rules string) *archiveLab {
	l.Helper()
	name := fmt.Sprint("p", time.Now().UnixNano())
	l.writePolicy(name, rules)
	return l.withToken(l.run("token create -field=token -policy=" + name))
}

func (l *archiveLab) withToken(token string) *archiveLab {
	other := *l
	other.root = token
	return &other
}

func (l *archiveLab) writePolicy(name, rules string) {
	l.Helper()
	body, _ := json.Marshal(map[string]string{"policy": rules})
	l.call(0, "POST sys/policies/acl/"+name, string(body))
}

// call sends a request that must get the status, or any success for 0.
func (l *archiveLab) call(want int, request, body string) {
	l.Helper()
	method, path, _ := strings.Cut(request, " ")
	if status, content := callAPI(l.T, l.addr, l.root, method, path, body); status != want && (want != 0 || status >= 300) {
		l.Fatalf("%s: got %d %s, want %d", request, status, content, want)
	}
}

// now returns the flag for the present moment. It uses the log index, which no clock can misplace.
func (l *archiveLab) now() string { return "-index=" + l.run("write -f -field=index sys/grove/check") }

// lastRequest returns the ID of the last request to a path in the audit log.
func (l *archiveLab) lastRequest(path string) (id string) {
	for line := range strings.Lines(cmdtest.ReadFile(l.T, l.logFile)) {
		var record struct {
			Type    string
			Request struct{ ID, Path string }
		}
		if json.Unmarshal([]byte(line), &record) == nil && record.Type == "request" && record.Request.Path == path {
			id = record.Request.ID
		}
	}
	return id
}

func (l *archiveLab) wantWorking(want bool, tokens ...string) {
	l.Helper()
	for i, token := range tokens {
		if status := callStatus(l.T, l.addr, token, "GET", "auth/token/lookup-self", ""); (status == http.StatusOK) != want {
			l.Errorf("token %d of %d gets %d, want it to work: %v", i+1, len(tokens), status, want)
		}
	}
}

func TestRestoreToBeforeARequest(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	team := func() string {
		return l.run("token create -orphan -policy=default -ttl=1h -metadata=team=a -field=token")
	}
	good, byToken := team(), team()
	l.run("write auth/token/roles/keys allowed_policies=default orphan=true key_prefix=acme")
	key := l.run("token create -role=keys -metadata=team=a -field=token")
	l.writePolicy("maker", `path "auth/token/create" { capabilities = ["update"] }`)
	holder := *l
	holder.root = l.run("token create -policy=maker -field=token")
	byHolder := holder.run("token create -metadata=team=a -field=token")
	l.run("auth enable userpass")
	l.run("write auth/userpass/users/amy password=first")
	l.run("auth enable approle")
	l.run("write auth/approle/role/web role_id=web secret_id_num_uses=1")
	secretID := l.run("write -f -field=secret_id auth/approle/role/web/secret-id")

	l.call(200, "POST sys/grove/tokens/revoke", `{"filter": "meta.team == \"a\""}`)
	mistake := "-before=" + l.lastRequest("sys/grove/tokens/revoke")
	l.run("token revoke", byToken)
	l.call(204, "POST sys/grove/keys/report-leak", fmt.Sprintf(`{"token": %q}`, key))
	holder.call(200, "POST sys/grove/own/tokens/revoke", `{"filter": "meta.team == \"a\""}`)
	l.run("write auth/userpass/users/amy/password password=second")
	l.run("write auth/approle/login role_id=web", "secret_id="+secretID)
	later := team()

	l.prints("operator archive restore -dry-run -details "+mistake, `revocation +filter meta.team == "a" +4 +true`,
		`revocation +token \w+ +1 +false`, `change +auth/userpass/user/amy +0 +false`, `tokens_returned +1\n`)
	l.wantWorking(false, good)
	l.refuses(`"0.1.1" names no change`, "operator archive restore -undo=0.1.1", mistake)
	l.prints("operator archive restore "+mistake, `later_undone +1\n`, `later_kept +4\n`)
	l.wantWorking(true, good)
	l.wantWorking(false, byToken, key, byHolder, later)
	l.refuses("invalid", "write auth/userpass/login/amy password=first")
	l.run("write auth/userpass/login/amy password=second")
	l.refuses("invalid", "write auth/approle/login role_id=web", "secret_id="+secretID)

	// The old timeline stays restorable, and a revocation in the new one holds there.
	l.run("token revoke", holder.root)
	l.refuses("-hold-again", "operator archive restore -timeline=1 -end")
	l.run("operator archive restore -timeline=1 -end -hold-again")
	l.wantWorking(true, later)
	l.wantWorking(false, good, holder.root)
}

func TestRestoreKeepsTheRevocationOfALeaseOfADeadToken(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	l.run("write auth/token/roles/ci allowed_policies=default")
	token := l.run("token create -role=ci -ttl=1h -field=token")
	lease := "auth/token/create/ci/" + regexp.MustCompile(`h[0-9a-f]{64}`).FindString(l.run("list sys/leases/lookup/auth/token/create/ci"))
	l.run("token revoke", token)
	mistake := "-before=" + l.lastRequest("auth/token/revoke")
	l.prints("operator archive restore -dry-run "+mistake, `tokens_returned +1\n`)
	l.run("lease revoke", lease)
	l.prints("operator archive restore -dry-run "+mistake, `tokens_returned +0\n`)
}

// The handlers must put into the log what a request asks for, also if that changes nothing.
func TestRestoreKeepsRepeatedWrites(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	for _, command := range []string{
		"auth enable approle", "write auth/approle/role/web bind_secret_id=false token_bound_cidrs=10.0.0.0/8 token_ttl=1h",
		"write identity/entity/name/amy policies=default", "write identity/group/name/team policies=default",
		"secrets enable pki", "write pki/root/generate/internal common_name=root key_type=ec ttl=24h issuer_name=old",
		"secrets enable webhook", "write webhook/config allowed_hosts=example.com",
	} {
		l.run(command)
	}
	mistaken, moment := l.as(`path "*" { capabilities = ["update", "delete"] }`), l.now()
	for _, caller := range []*archiveLab{mistaken, l} {
		for _, path := range []string{"identity/entity/name/amy", "identity/group/name/team", "pki/issuer/old", "webhook/config"} {
			caller.run("delete " + path)
		}
		caller.run("write auth/approle/role/web bind_secret_id=true")
	}
	mistaken.run("write auth/approle/role/web token_ttl=2h")
	l.run("write auth/approle/role/web bind_secret_id=true")
	l.prints("operator archive restore "+moment+" -undo="+l.run("token lookup -field=accessor", mistaken.root),
		`deletion +entity amy +0 +false`, `deletion +group team +0 +false`, `deletion +webhook/config +0 +false`,
		`deletion +pki/kept/issuer/\S+ +0 +false`)
	l.prints("read auth/approle/role/web", `bind_secret_id +true`, `token_ttl +1h`)
}

func TestBatchTokensFromAfterTheMomentEnd(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	const create = "token create -type=batch -orphan -policy=default -field=token"
	earlier, moment, later := l.run(create), time.Now(), l.run(create) // a batch token needs no log entry
	l.run("operator archive restore -time=" + moment.Format(time.RFC3339Nano))
	l.wantWorking(true, earlier)
	l.wantWorking(false, later)
}

func TestRestoreUndoesNoRestrictionUnlessTheOperatorAcceptsThat(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	const deny = `path "secret/*" { capabilities = ["deny"] }`
	l.writePolicy("block", deny)
	l.writePolicy("team", `path "secret/*" { capabilities = ["read"] }`)
	l.run("auth enable userpass")
	l.run("write auth/token/roles/ci allowed_policies=team,block")
	l.run("write identity/group name=suspended policies=block")
	logIn := func(user string) (entity string) {
		l.run("write auth/userpass/users/" + user + " password=pw")
		return l.run("token lookup -field=entity_id", l.run("write -field=token auth/userpass/login/"+user+" password=pw"))
	}
	amy := logIn("amy")
	restore := "operator archive restore " + l.now()
	for name, c := range map[string]struct {
		edit func()
		want string
	}{
		"a narrower policy":    {func() { l.writePolicy("team", deny) }, "policy team"},
		"a new policy":         {func() { l.writePolicy("carried", deny) }, "policy carried"},
		"a narrower role":      {func() { l.run("write auth/token/roles/ci allowed_policies=block") }, "token role ci"},
		"a policy of a user":   {func() { l.run("write identity/entity/id/" + amy + " policies=block") }, "entity "},
		"a new member":         {func() { l.run("write identity/group/name/suspended member_entity_ids=" + amy) }, "entity "},
		"a suspended newcomer": {func() { l.run("write identity/entity/id/" + logIn("bob") + " policies=block") }, "entity "},
		"a move":               {func() { l.run("secrets move secret vaulted") }, "path of mount secret/"},
		"a quota":              {func() { l.run("write sys/quotas/rate-limit/slow path=secret/ rate=1") }, "rate quota slow"},
	} {
		t.Log(name)
		c.edit()
		l.refuses("taken away: "+c.want, restore)
		l.prints(restore+" -dry-run", "Needs -revert-rules")
		l.run(restore + " -revert-rules")
	}

	// Ordinary traffic needs no confirmation.
	logIn("cy")
	l.run("kv put secret/a value=1")
	l.run(restore)
}

func TestRestoreRefusesAnUnclearMoment(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	for flags, want := range map[string]string{
		"":                           "exactly one of",
		"-end -undo=":                "-undo is empty",
		"-end -undo=a -undo=":        "-undo is empty",
		"-end -undo=a,":              "-undo is empty",
		"-end -index=3":              "exactly one of",
		"-time=1m -before=x":         "send only one",
		"-before=":                   "want the ID of a request",
		"-time=":                     "want a time",
		"-time=2200-01-01T00:00:00Z": "in the future",
		"-time=2001-01-01T00:00:00Z": "does not have that moment",
		"-before=unknown":            "no write of the request",
		"-end -timeline=9":           "does not have that moment",
	} {
		l.refuses(want, "operator archive restore "+flags)
	}
}

// rekeyToFile returns the flag -keys-file, between spaces, with a new unseal key of the cluster.
func (l *archiveLab) rekeyToFile() string {
	key := regexp.MustCompile(`Unseal Key 1: +(\S+)`).FindStringSubmatch(l.run("operator rekey -key-shares=1 -key-threshold=1"))[1]
	return " -keys-file=" + filepath.Join(cmdtest.WriteFiles(l.T, map[string]string{"keys": key}), "keys") + " "
}

func TestRestoreOnANewCluster(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	keys := l.rekeyToFile()
	l.run("kv put secret/a value=first")
	kept, revoked := l.run("token create -field=token"), l.run("token create -field=token")
	moment := l.now()
	l.run("kv put secret/a value=second")
	l.run("token revoke", revoked)
	l.run("kv put secret/later value=1")
	l.writePolicy("later", `path "secret/a" { capabilities = ["deny"] }`)
	l.prints("operator archive drill", `ok +true`)

	for flag, value := range map[string]string{"-end": "second", moment: "first"} {
		s := startDevServer(t)
		fresh := &archiveLab{T: t, addr: s.addrs[0], root: s.root}
		command := "operator archive restore " + flag + " " + l.folder
		fresh.refuses("no known key", command+" -force")
		command += keys
		fresh.prints("operator archive drill"+keys+l.folder, `secrets_decrypted +3\n`)
		fresh.refuses("add force", command)
		fresh.prints(command+" -force -dry-run -details", `secrets_readable +true`, `tokens_returned +2\n`)
		if flag == moment {
			if out := fresh.run(command + " -force -dry-run -details"); strings.Contains(out, "secret/later") {
				t.Errorf("the report lists a secret that this cluster never had:\n%s", out)
			}
			fresh.refuses("needs -force -revert-rules:", command)
			fresh.refuses("policy later", command+" -force")
		}
		fresh.run(command + " -force -revert-rules")
		fresh.root = l.root
		fresh.prints("kv get -field=value secret/a", value)
		fresh.wantWorking(true, kept)
		fresh.wantWorking(false, revoked)
	}
}

func TestMomentsBeforeADamagedObjectAreRestorable(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	keys := l.rekeyToFile()
	l.run("kv put secret/a value=first")
	revoked, moment := l.run("token create -field=token"), l.now()
	l.run("kv put secret/a value=second")
	l.run("operator archive drill")
	objects, _ := filepath.Glob(filepath.Join(l.folder, "log", "*", "0*"))
	l.run("token revoke", revoked)
	l.run("operator archive drill")
	l.run("kv put secret/a value=third")
	l.run("operator archive drill")
	later, _ := filepath.Glob(filepath.Join(l.folder, "log", "*", "0*"))
	copied, damaged := filepath.Join(t.TempDir(), "copy"), strings.TrimPrefix(later[len(objects)], l.folder)
	if err := errors.Join(os.CopyFS(copied, os.DirFS(l.folder)), os.Truncate(copied+damaged, 30), os.Remove(l.folder+damaged)); err != nil {
		t.Fatal(err)
	}

	// The running cluster knows that the token is dead.
	l.refuses("allow_gaps", "operator archive restore "+moment)
	l.prints("operator archive recover secrets -dry-run -allow-gaps -format=json "+moment+" secret/a", "THE ARCHIVE LACKS WRITES")
	l.prints("operator archive restore -allow-gaps -format=json "+moment, "THE ARCHIVE LACKS WRITES")
	l.prints("kv get -field=value secret/a", "first")
	l.wantWorking(false, revoked)

	s := startDevServer(t)
	fresh := &archiveLab{T: t, addr: s.addrs[0], root: s.root}
	command := "operator archive restore -force " + moment + keys + copied
	fresh.refuses("needs -force -allow-gaps:", "operator archive restore "+moment+keys+copied)
	fresh.refuses(damaged, command)
	fresh.prints(command+" -allow-gaps -format=json", "THE END OF THE ARCHIVE IS DAMAGED")
	fresh.root = l.root
	fresh.prints("kv get -field=value secret/a", "first")
}

func TestDrill(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	l.run("kv put secret/a value=first")
	l.run("operator archive drill -every=24h -all-objects")
	eventually(t, "the scheduled drill", func() bool { return strings.Contains(l.run("operator archive drill -status"), "last_ok") })
	l.prints("operator archive drill -status", `last_ok +true`, `last_secrets_decrypted +1\n`, `last_objects_verified +[1-9]`)

	l.run("kv put secret/a value=second")
	before := time.Now().Format(time.RFC3339Nano)
	l.run("operator archive drill")
	objects, _ := filepath.Glob(filepath.Join(l.folder, "log", "*", "0*")) // without unfinished uploads
	if err := os.WriteFile(objects[1], []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	l.run("operator archive drill") // the leader has saved a new base
	l.prints("operator archive status", "Last Gap Ended")
	l.refuses(filepath.Base(objects[1]), "operator archive drill -all-objects")
	l.refuses("the last good moment is", "operator archive restore -time="+before)
	_, metrics := callAPI(t, l.addr, l.root, "GET", "sys/metrics?format=prometheus", "")
	for _, want := range []string{"\ngrove_archive_drill_failures 1\n", "\ngrove_archive_drill_age_seconds "} {
		if !strings.Contains(string(metrics), want) {
			t.Errorf("the metrics lack %q", want)
		}
	}
	l.run("operator archive drill -every=0")
	l.prints("operator archive drill -status", `interval +0`)
}

func TestAFloodOfChangesHidesNoPasswordFromARestore(t *testing.T) {
	t.Parallel()
	l := newLabWithUsers(t, "admin", "junk")
	restore := "operator archive restore " + l.now()
	l.run("delete auth/userpass/users/admin")
	for i := range 1000 {
		l.call(204, "POST auth/userpass/users/junk", fmt.Sprintf(`{"token_ttl": %d}`, i+1))
	}
	l.run("write auth/userpass/users/admin password=of-an-intruder")

	l.refuses("-keep-unlisted", restore)
	next := " -list-from=" + l.run(restore+" -dry-run -field=later_next")
	l.refuses("and a dry run", restore+next)
	for _, bad := range []string{"", "2", "0.1.2.3", "0.-1.2"} {
		l.refuses("want the name of a change", restore+" -dry-run -list-from="+bad)
	}
	l.prints(restore+" -dry-run"+next, "change .*user/admin", "later_unlisted +0")
	l.run(restore + " -keep-unlisted")
}

func TestARestoredSecretWithoutVersionsStaysDestroyed(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	l.run("secrets enable -path=plain kv")
	l.run("kv put plain/leaked value=1")
	restore := "operator archive restore -revert-rules " + l.now()
	l.run("kv enable-versioning plain")
	l.run("kv destroy -versions=1 plain/leaked")
	l.run(restore)
	l.call(404, "GET plain/leaked", "")
}

// Each revocation has the effect that it would have had without the mistake.
func TestRestoreKeepsTheRevocationOfAKeyWithALineage(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	l.writePolicy("self", `path "sys/grove/keys/rotate-self" { capabilities = ["update"] }`)
	l.run("write auth/token/roles/keys allowed_policies=self,default orphan=true key_prefix=acme_")
	const ending, rotating = "token revoke -accessor", "token rotate -overlap=0 -accessor"
	for name, c := range map[string]struct {
		rotations string // s by the key itself, A by an administrator and with an overlap
		mistake   string
		revoke    string
		key       int
		survives  bool // the present key
	}{
		"the present key after a rotation": {"s", rotating, "token revoke", 1, false},
		"a previous key after a rotation":  {"sA", rotating, "token revoke", 1, true},
		"a middle key":                     {"sss", ending, "token revoke", 1, false},
		"the report of a middle key":       {"sss", ending, "token report-leak", 1, false},
		"the first key in its overlap":     {"A", ending, "token revoke", 0, true},
	} {
		t.Log(name)
		keys := []string{l.run("token create -role=keys -policy=self -field=token")}
		accessor := l.run("token lookup -field=accessor", keys[0])
		for _, by := range c.rotations {
			if by == 's' {
				keys = append(keys, l.withToken(keys[len(keys)-1]).run("token rotate -overlap=0 -field=token"))
			} else {
				keys = append(keys, l.run("token rotate -overlap=1h -field=token -accessor", accessor))
			}
		}
		restore := "operator archive restore " + l.now()
		l.run(c.mistake, accessor)
		var report struct {
			Data struct {
				Later []struct{ Name string } `json:"later_changes"`
			}
		}
		if err := json.Unmarshal([]byte(l.run(restore+" -dry-run -format=json")), &report); err != nil {
			t.Fatal(err)
		}
		l.run(c.revoke, keys[c.key])
		l.run(restore + " -undo=" + report.Data.Later[0].Name)
		l.wantWorking(false, keys[c.key])
		l.wantWorking(c.survives, keys[len(keys)-1])
	}
}

func TestASecondRestoreBringsNoUndonePasswordBackUnasked(t *testing.T) {
	t.Parallel()
	l := newLabWithUsers(t, "amy")
	snapshot := filepath.Join(t.TempDir(), "backup")
	l.run("operator raft snapshot save", snapshot)
	tooEarly := "operator archive restore " + l.now()
	l.run("write auth/userpass/users/admin password=first")
	restore := "operator archive restore -timeline=1 " + l.now()
	l.run("write auth/userpass/users/amy password=second")
	l.run("write auth/userpass/users/admin password=of-an-intruder")
	undo := " -undo=" + l.lastRequest("auth/userpass/users/admin")
	compromised := "operator archive restore -timeline=1 " + l.now()
	l.run(tooEarly)

	l.refuses("may have dropped", restore+" -revert-rules -keep-unlisted")
	l.run(restore + undo + " -hold-again")
	l.run("write auth/userpass/login/admin password=first")
	l.run("write auth/userpass/login/amy password=second")
	l.refuses("may have dropped", compromised)

	l.run("operator raft snapshot restore", snapshot)
	l.refuses("may have dropped", tooEarly+" -timeline=1"+undo)
}

func TestASecondRestoreNeedsOnlyTheUndoOfTheFirst(t *testing.T) {
	t.Parallel()
	l := newLabWithUsers(t, "amy", "admin")
	restore := "operator archive restore -timeline=1 " + l.now()
	l.run("write auth/userpass/users/amy password=second")
	l.run("write auth/userpass/users/admin password=of-an-intruder")
	undo := " -undo=" + l.lastRequest("auth/userpass/users/admin")
	l.run(restore + undo)
	l.refuses("would apply again (1)", restore)
	l.run(restore + undo)
}

func TestARestoreThatGoesFurtherBackBringsNoDroppedUserBackUnasked(t *testing.T) {
	t.Parallel()
	l := newLabWithUsers(t, "amy")
	further := "operator archive restore -timeline=1 " + l.now()
	l.run("delete auth/userpass/users/amy")
	first := "operator archive restore " + l.now()
	l.run("write auth/userpass/users/amy password=of-an-intruder")
	l.run(first)
	l.refuses("may have dropped", further)
}

func TestTheMomentsBeforeAndAfterARequestDifferForASecondRestore(t *testing.T) {
	t.Parallel()
	l := newLabWithUsers(t, "amy")
	l.run("write auth/userpass/users/amy password=of-an-intruder")
	after := "operator archive restore -time=" + time.Now().Format(time.RFC3339Nano)
	before := "operator archive restore -before=" + l.lastRequest("auth/userpass/users/amy")
	l.run(before)
	l.refuses("may have dropped", after)
	l.run(before)
}

// newLabWithUsers has users of userpass, each with the password "first".
func newLabWithUsers(t *testing.T, names ...string) *archiveLab {
	l := newArchiveLab(t)
	l.run("auth enable userpass")
	for _, name := range names {
		l.run("write auth/userpass/users/" + name + " password=first")
	}
	return l
}
