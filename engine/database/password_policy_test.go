package database

import (
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// All passwords are generated with the current version of the connection's policy.
func TestPasswordPolicy(t *testing.T) {
	w := newTestMount(t)
	w.Policies = map[string]string{"ab": `length = 12 rule "charset" { charset = "ab" }`}
	w.Write("config/main", engine.Values{"password_policy": "ab"})
	w.Is(w.Must(engine.Read, "config/main", nil), "password_policy", "ab")
	minted := func(name, chars string, length int) {
		t.Helper()
		if p := w.passwords[name]; len(p) != length || strings.Trim(p, chars) != "" {
			t.Errorf("password of %s is %q, want %d characters of %q", name, p, length, chars)
		}
	}
	user, _ := w.issue()
	minted(user, "ab", 12)
	w.Write("static-roles/app", engine.Values{"db_name": "main", "username": "app", "rotation_period": time.Hour})
	minted("app", "ab", 12)
	w.Write("rotate-root/main", nil)
	minted("root", "ab", 12)

	w.Policies["ab"] = `length = 14 rule "charset" { charset = "cd" }`
	w.Now = w.Now.Add(time.Hour)
	w.due()
	minted("app", "cd", 14)

	w.Write("config/main", engine.Values{"password_policy": ""})
	user, _ = w.issue()
	minted(user, alphanumeric+"-", randomLength)
}

// A policy that is missing or allows quotes is named in errors and does not block the roles of
// other connections.
func TestUnusablePasswordPolicy(t *testing.T) {
	w := newTestMount(t)
	w.Write("config/other", engine.Values{"plugin_name": "fake", "username": "root", "password": "first", "allowed_roles": []string{"*"}})
	w.Write("static-roles/app", engine.Values{"db_name": "main", "username": "app", "rotation_period": time.Hour})
	w.Write("static-roles/web", engine.Values{"db_name": "other", "username": "web", "rotation_period": time.Hour})
	w.Policies = map[string]string{"mine": `length = 12 rule "charset" { charset = "a'" }`}
	for _, problem := range []string{"allows characters", "does not exist"} {
		if problem == "does not exist" {
			delete(w.Policies, "mine")
		}
		w.Warns("config/main", engine.Values{"password_policy": "mine"}, problem)
		w.Refused(fsm.Invalid, `password policy "mine" `+problem, engine.Read, "creds/r", nil)
		w.Refused(fsm.Invalid, `password policy "mine" `+problem, engine.Write, "rotate-root/main", nil)
		w.Refused(fsm.Invalid, `password policy "mine" `+problem, engine.Write, "rotate-role/app", nil)
	}
	app, web := w.passwords["app"], w.passwords["web"]
	w.Now = w.Now.Add(time.Hour)
	w.due()
	if w.passwords["app"] != app || w.passwords["web"] == web {
		t.Error("want only the password of the other connection's role changed")
	}
	rs, err := w.Do(engine.Read, "static-creds/app", nil)
	if err != nil || rs.Data["password"] != app || len(rs.Warnings) != 1 || !strings.Contains(rs.Warnings[0], "does not exist") {
		t.Errorf("got %+v, %v, want the old password, and why it is not changed", rs, err)
	}

	w.Policies["mine"] = `length = 12 rule "charset" { charset = "ab" }`
	w.due()
	if w.passwords["app"] != app {
		t.Error("tried again at once, want a minute later")
	}
	w.Now = w.Now.Add(rotationTimeout)
	w.due()
	if w.passwords["app"] == app {
		t.Error("want the password changed once the policy is there")
	}
}
