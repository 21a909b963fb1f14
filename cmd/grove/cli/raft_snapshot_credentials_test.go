package cli

import (
	"path/filepath"
	"strings"
	"testing"
)

// credentialLab runs commands in one namespace.
type credentialLab struct {
	*testing.T
	addr, root, namespace string
}

func (l credentialLab) try(token, command string) result {
	env := map[string]string{"VAULT_ADDR": l.addr, "VAULT_TOKEN": token, "VAULT_NAMESPACE": l.namespace}
	args := strings.Fields(command)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "~", " ")
	}
	return runCLI(l.Context(), env, "", args...)
}

// run runs a command that must succeed. A tilde stands for a space within an argument.
func (l credentialLab) run(command string) string {
	l.Helper()
	r := l.try(l.root, command)
	if r.code != 0 {
		l.Fatalf("%s: %+v", command, r)
	}
	return strings.TrimSpace(r.out)
}

// accepts returns a check that runs a command with a token.
func (l credentialLab) accepts(token, command string) func() bool {
	return func() bool { return l.try(token, command).code == 0 }
}

func (l credentialLab) newToken(flags string) (token string, works func() bool) {
	token = l.run("token create -orphan -policy=default -ttl=1h -field=token " + flags)
	return token, l.accepts(token, "token lookup")
}

func (l credentialLab) newUser(mount, name string) (login string) {
	l.run("write auth/" + mount + "/users/" + name + " password_hash=" + cheapHash)
	return "write -field=token auth/" + mount + "/login/" + name + " password=pw"
}

// newAppRole returns the login with a new secret ID, which is also the last word.
func (l credentialLab) newAppRole(name, settings string) (login string) {
	role := "auth/approle/role/" + name
	l.run("write " + role + " token_policies=default " + settings)
	return "write auth/approle/login role_id=" + l.run("read -field=role_id "+role+"/role-id") +
		" secret_id=" + l.run("write -force -field=secret_id "+role+"/secret-id")
}

// endings each make a credential, and return the command that ends it and a check of whether it works.
var endings = map[string]func(l credentialLab) (end string, works func() bool){
	"revoked token": func(l credentialLab) (string, func() bool) {
		token, works := l.newToken("")
		return "token revoke " + token, works
	},
	"spent use": func(l credentialLab) (string, func() bool) {
		token, _ := l.newToken("-use-limit=2")
		return "as " + token + " token lookup", func() bool { return l.run("token lookup -field=num_uses "+token) == "2" }
	},
	"wrapped response": func(l credentialLab) (string, func() bool) {
		token := l.run("write -wrap-ttl=1h -field=wrapping_token sys/wrapping/wrap a=b")
		return "unwrap " + token, l.accepts(l.root, "write sys/wrapping/lookup token="+token)
	},
	"batch token of a path": func(l credentialLab) (string, func() bool) {
		l.run("write auth/token/roles/batch orphan=true renewable=false token_type=batch allowed_policies=default")
		token := l.run("token create -role=batch -ttl=1h -field=token")
		return "lease revoke -prefix auth/token/create/batch", l.accepts(token, "token lookup")
	},
	"batch token of a filter": func(l credentialLab) (string, func() bool) {
		_, works := l.newToken("-type=batch -metadata=job=leaked")
		return `write sys/grove/tokens/revoke filter=meta.job~==~"leaked"`, works
	},
	"rotated key": func(l credentialLab) (string, func() bool) {
		token, works := l.newToken("")
		return "write sys/grove/keys/rotate overlap=0 accessor=" + l.run("token lookup -field=accessor "+token), works
	},
	"changed password": func(l credentialLab) (string, func() bool) {
		return "write auth/userpass/users/amy password=other", l.accepts("", l.newUser("userpass", "amy"))
	},
	"deleted user": func(l credentialLab) (string, func() bool) {
		return "delete auth/userpass/users/bob", l.accepts("", l.newUser("userpass", "bob"))
	},
	"token of a deleted entity": func(l credentialLab) (string, func() bool) {
		token := l.run(l.newUser("userpass", "eve"))
		return "delete identity/entity/id/" + l.run("token lookup -field=entity_id "+token), l.accepts(token, "token lookup")
	},
	"batch token of a deleted entity": func(l credentialLab) (string, func() bool) {
		login := l.newUser("userpass", "ivy")
		l.run("write auth/userpass/users/ivy token_type=batch")
		token := l.run(login)
		return "delete identity/entity/id/" + l.run("token lookup -field=entity_id "+token), l.accepts(token, "token lookup")
	},
	"token of a disabled mount": func(l credentialLab) (string, func() bool) {
		l.run("auth enable -path=disabled userpass")
		return "auth disable disabled", l.accepts(l.run(l.newUser("disabled", "amy")), "token lookup")
	},
	"destroyed secret ID": func(l credentialLab) (string, func() bool) {
		login := l.newAppRole("destroyed", "")
		return "write auth/approle/role/destroyed/secret-id/destroy" + login[strings.LastIndex(login, " "):], l.accepts("", login)
	},
	"used secret ID": func(l credentialLab) (string, func() bool) {
		login := l.newAppRole("used", "secret_id_num_uses=1")
		return login, l.accepts("", login)
	},
	"secret ID of a deleted role": func(l credentialLab) (string, func() bool) {
		return "delete auth/approle/role/deleted", l.accepts("", l.newAppRole("deleted", ""))
	},
	"replaced role ID that needs no secret": func(l credentialLab) (string, func() bool) {
		l.run("write auth/approle/role/open role_id=first bind_secret_id=false token_bound_cidrs=127.0.0.0/8")
		return "write auth/approle/role/open/role-id role_id=second", l.accepts("", "write auth/approle/login role_id=first")
	},
}

func TestARestoreRevivesCredentialsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	for _, namespace := range []string{"", "team"} {
		t.Run("namespace "+namespace, func(t *testing.T) {
			t.Parallel()
			s, file := startDevServer(t), filepath.Join(t.TempDir(), "backup")
			root, l := credentialLab{t, s.addrs[0], s.root, ""}, credentialLab{t, s.addrs[0], s.root, namespace}
			root.run("namespace create team")
			l.run("auth enable userpass")
			l.run("auth enable approle")
			ends, checks := map[string]string{}, map[string]func() bool{}
			for name, prepare := range endings {
				if namespace == "" || name != "rotated key" { // only the root namespace has API keys
					ends[name], checks[name] = prepare(l)
				}
			}
			_, bystanderWorks := l.newToken("")
			_, batchBystanderWorks := l.newToken("-type=batch")
			root.run("operator raft snapshot save " + file)
			_, discardedWorks := l.newToken("")
			_, discardedBatchWorks := l.newToken("-type=batch")
			discardedLogin := l.newUser("userpass", "new")
			root.run("operator raft snapshot save " + file + ".later")
			for name, end := range ends {
				token := s.root
				if rest, ok := strings.CutPrefix(end, "as "); ok {
					token, end, _ = strings.Cut(rest, " ")
				}
				if r := l.try(token, end); r.code != 0 {
					t.Fatalf("%s: %+v", name, r)
				}
			}
			l.run("write auth/userpass/users/amy token_policies=present")
			l.run("write auth/userpass/users/eve token_policies=mistake")
			wantWorking := func(want bool, stage string) {
				for name, works := range checks {
					if got := works(); got != want {
						t.Errorf("%s, %s: works %t, want %t", stage, name, got, want)
					}
				}
				if !bystanderWorks() || !batchBystanderWorks() {
					t.Errorf("%s: a token that nobody has ended is refused", stage)
				}
			}

			plan := root.run("operator raft snapshot restore -dry-run " + file)
			if !strings.Contains(plan, "credentials_ended") || !strings.Contains(plan, "-revive-credentials") {
				t.Errorf("the plan neither counts what stays ended nor names the flag:\n%s", plan)
			}
			if !strings.Contains(plan, "MAY WORK AGAIN") || !strings.Contains(plan, "auth/disabled/") {
				t.Errorf("the plan does not warn of the login method that returns:\n%s", plan)
			}
			for _, stage := range []string{"after a restore", "after a second one"} {
				if got := root.run("operator raft snapshot restore -field=tokens_returned " + file); got != "0" {
					t.Errorf("%s: %s tokens have returned, want none", stage, got)
				}
				wantWorking(false, stage)
			}
			l.run("write auth/userpass/login/amy password=other")
			l.run("write auth/disabled/login/amy password=pw")
			l.run("write auth/approle/login role_id=second")
			l.run("read auth/approle/role/deleted")
			for user, want := range map[string]string{"amy": "[present]", "eve": "[]"} { // only amy has another password
				if got := l.run("read -field=token_policies auth/userpass/users/" + user); got != want {
					t.Errorf("%s has the policies %s, want %s", user, got, want)
				}
			}

			root.run("operator raft snapshot restore " + file + ".later")
			wantWorking(false, "after a restore that goes forward")
			if !discardedWorks() || !discardedBatchWorks() {
				t.Error("a token that only the later snapshot has is refused")
			}
			l.run(discardedLogin)

			root.run("operator raft snapshot restore -revive-credentials " + file)
			wantWorking(true, "after a restore that revives them")
		})
	}
}

func TestARestoreThatGoesForwardSaysThatItCannotKnow(t *testing.T) {
	t.Parallel()
	s, dir := startDevServer(t), t.TempDir()
	l := credentialLab{t, s.addrs[0], s.root, ""}
	l.run("auth enable approle")
	login := l.newAppRole("twice", "secret_id_num_uses=2")
	l.run("operator raft snapshot save " + dir + "/older")
	_, works := l.newToken("")
	l.run(login)
	l.run("operator raft snapshot save " + dir + "/newer")
	l.run(login)
	l.run("operator raft snapshot restore " + dir + "/older")
	for _, flag := range []string{"-dry-run ", ""} {
		r := l.try(s.root, "operator raft snapshot restore "+flag+dir+"/newer")
		if said := strings.Join(strings.Fields(r.out+r.errOut), " "); r.code != 0 || !strings.Contains(said, "cannot know") {
			t.Errorf("restore %s: got %+v, want a warning", flag, r)
		}
	}
	if !works() {
		t.Error("the token of the newer snapshot is refused")
	}
	if l.accepts("", login)() {
		t.Error("a used-up secret ID that is older than both snapshots logs in")
	}
}

func TestARestoreGivesThePresentSecretNoFormerRights(t *testing.T) {
	t.Parallel()
	s, file := startDevServer(t), filepath.Join(t.TempDir(), "backup")
	l := credentialLab{t, s.addrs[0], s.root, ""}
	l.run("auth enable approle")
	l.run("write auth/approle/role/open role_id=secret bind_secret_id=false token_bound_cidrs=127.0.0.0/8")
	l.run("operator raft snapshot save " + file)
	l.run("write auth/approle/role/open role_id=public bind_secret_id=true")
	l.run("operator raft snapshot restore " + file)
	for _, id := range []string{"secret", "public"} {
		if l.accepts("", "write auth/approle/login role_id="+id)() {
			t.Errorf("the role ID %q alone logs in", id)
		}
	}
}

func TestARestoreSaysThatTheTokenOfItsCallerEnds(t *testing.T) {
	t.Parallel()
	s, file := startDevServer(t), filepath.Join(t.TempDir(), "backup")
	l := credentialLab{t, s.addrs[0], s.root, ""}
	l.run("operator raft snapshot save " + file)
	want := func(token, flag string, ends, namesGenerateRoot bool) {
		t.Helper()
		r := l.try(token, "operator raft snapshot restore "+flag+file)
		said := strings.Join(strings.Fields(r.out+r.errOut), " ")
		if r.code != 0 || strings.Contains(said, "YOUR TOKEN ENDS") != ends || strings.Contains(said, "generate-root") != namesGenerateRoot {
			t.Errorf("got %+v, want a warning: %t, with generate-root: %t", r, ends, namesGenerateRoot)
		}
	}
	second := l.run("token create -orphan -field=token")
	want(s.root, "-dry-run ", false, false)
	want(second, "-dry-run ", true, false)
	l.run("token revoke -self")
	want(second, "-dry-run ", true, true)
	want(second, "", true, true)
}

func TestARestoreGivesANamesakeNoFormerEntity(t *testing.T) {
	t.Parallel()
	s, file := startDevServer(t), filepath.Join(t.TempDir(), "backup")
	l := credentialLab{t, s.addrs[0], s.root, ""}
	l.run("auth enable userpass")
	entityOf := func(login string) string { return l.run("token lookup -field=entity_id " + l.run(login)) }
	users := map[string]struct{ recreated, losesEntity, losesPolicy, keepsAlias bool }{
		"namesake":                {recreated: true, losesEntity: true},
		"namesake-in-same-entity": {recreated: true, losesPolicy: true},
		"recreated":               {recreated: true, keepsAlias: true},
		"new-password":            {losesPolicy: true, keepsAlias: true},
		"lost-entity":             {losesEntity: true, keepsAlias: true},
	}
	logins, entities := map[string]string{}, map[string]string{}
	for name := range users {
		logins[name] = l.newUser("userpass", name)
		entities[name] = entityOf(logins[name])
		l.run("write identity/entity/id/" + entities[name] + " policies=admin")
	}
	l.run("operator raft snapshot save " + file)
	for name, user := range users {
		if user.recreated {
			l.run("delete auth/userpass/users/" + name)
		}
		if user.losesEntity {
			l.run("delete identity/entity/id/" + entities[name])
		}
		if user.losesPolicy {
			l.run("write identity/entity/id/" + entities[name] + " policies=intern")
		}
		l.run("write auth/userpass/users/" + name + " password=pw2")
		logins[name] += "2"
		l.run(logins[name])
	}

	l.run("operator raft snapshot restore " + file)
	for name, user := range users {
		if got := entityOf(logins[name]) == entities[name]; got != user.keepsAlias {
			t.Errorf("%s has the entity of the snapshot: %t, want %t", name, got, user.keepsAlias)
		}
	}
}
