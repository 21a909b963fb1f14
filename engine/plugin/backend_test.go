package plugin_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/plugin"
)

func TestSecretsEngine(t *testing.T) {
	t.Parallel()
	r, binary := newRunner(t)
	cfg := backendConfig(binary, plugin.Secret)
	cfg.Options = map[string]string{"mark_cleanup": "true"}
	b := r.Backend(cfg)
	outside := configure(t, b)

	t.Run("a lease is issued, renewed and revoked", func(t *testing.T) {
		rs, data := send(t, b, request(plugin.Read, "creds/app", object{"ttl": "90"}))
		name := data["username"].(string)
		if rs.Secret.TTL != 90*time.Second || !rs.Secret.Renewable {
			t.Errorf("got %+v, want a renewable lease of 90s", rs.Secret)
		}
		send(t, b, &plugin.Request{Operation: plugin.Renew, Secret: rs.Secret})
		if u, err := outside.User(name); err != nil || u.Renewals != 1 || u.Password != data["password"] {
			t.Errorf("got %+v, %v, want the issued user with one renewal", u, err)
		}
		revoke := &plugin.Request{Operation: plugin.Revoke, Secret: rs.Secret}
		send(t, b, revoke)
		if _, err := b.Handle(t.Context(), revoke); err == nil || len(outside.Users()) != 0 {
			t.Errorf("second revocation: got %v and the users %v, want an error and none", err, outside.Users())
		}
	})

	t.Run("storage and existence checks", func(t *testing.T) {
		for _, key := range []string{"a", "b/1", "b/2", "c", "d"} {
			send(t, b, request(plugin.Create, "data/"+key, object{"value": key}))
		}
		send(t, b, request(plugin.Delete, "data/d", nil))
		send(t, b, request(plugin.Patch, "data/a", object{"value": "patched"}))
		if _, data := send(t, b, request(plugin.Read, "data/a", nil)); data["value"] != "patched" {
			t.Errorf("got %v, want the patched value", data)
		}
		if _, data := send(t, b, request(plugin.List, "data/", object{"after": "a", "limit": "1"})); fmt.Sprint(data["keys"]) != "[b/]" {
			t.Errorf("got the page %v, want [b/]", data)
		}
		if rs, _ := send(t, b, request(plugin.List, "data/", object{"after": "c"})); !rs.IsEmptyList() {
			t.Errorf("got %s, want an empty list", rs.Data)
		}
		for path, want := range map[string][2]bool{"data/a": {true, true}, "data/d": {true, false}, "echo": {}, "nosuch": {}} {
			checked, exists, err := b.Exists(t.Context(), request(plugin.Update, path, nil))
			if got := [2]bool{checked, exists}; got != want || err != nil {
				t.Errorf("%s: got %v, %v, want %v", path, got, err, want)
			}
		}
	})

	t.Run("the plugin sees the request and the system", func(t *testing.T) {
		rq := request(plugin.Update, "echo", object{"n": 1})
		rq.ID, rq.TokenHash, rq.EntityID, rq.Headers = "rq", "hash", "e1", map[string][]string{"X-A": {"b\xff"}}
		rq.Connection = &plugin.Connection{RemoteAddr: "127.0.0.9", TLS: true}
		rs, data := send(t, b, rq)
		got := fmt.Sprintln(data["id"], data["token"], data["data"], data["headers"], data["remote_addr"], data["tls"], rs.Headers)
		if want := "rq hash map[n:1] map[X-A:[b\uFFFD]] 127.0.0.9 true map[X-Echo:[yes]]\n"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		rq.Path, rq.Data = "system", json.RawMessage(`{"policy":"p","wrap":"v"}`)
		rs, _ = send(t, b, rq)
		for _, want := range []string{
			`"default_ttl":60`, `"max_ttl":3600`, "cluster-id", "1.2.3", "alias-of-ann", "admins", "password-of-p", "token-for-{",
		} {
			if !strings.Contains(string(rs.Data), want) {
				t.Errorf("got %s, want %s in it", rs.Data, want)
			}
		}
	})

	t.Run("forms of responses", func(t *testing.T) {
		for kind, want := range map[string]plugin.Response{
			"raw": {Raw: &plugin.Raw{
				Status: 401, ContentType: "application/octet-stream", Body: []byte{0, 1, 0xff},
				Headers: map[string][]string{"Www-Authenticate": {"Negotiate"}},
			}},
			"redirect": {Redirect: "https://example.com/next"},
			"wrapped":  {Data: json.RawMessage(`{"value":"wrapped"}`), WrapTTL: time.Minute},
			"warning":  {Warnings: []string{"a warning"}},
		} {
			if rs, _ := send(t, b, request(plugin.Read, "answer/"+kind, nil)); !reflect.DeepEqual(*rs, want) {
				t.Errorf("%s: got %+v, want %+v", kind, rs, want)
			}
		}
		if _, data := send(t, b, request(plugin.Help, "", nil)); !strings.Contains(fmt.Sprint(data["help"]), "tests of Grove") {
			t.Errorf("got %v, want the help of the plugin", data["help"])
		}
	})

	t.Run("refusals have Vault's statuses", func(t *testing.T) {
		for path, want := range map[string]plugin.Refusal{
			"answer/invalid":  {Status: 400, Text: "told to refuse"},
			"answer/denied":   {Status: 403, Text: "permission denied"},
			"answer/coded":    {Status: 418, Text: "told to be a teapot"},
			"answer/internal": {Status: 500, Text: "told to fail"},
			"nosuch":          {Status: 404, Text: "unsupported path", Unsupported: true},
			"rotate-root":     {Status: 405, Text: "unsupported operation", Unsupported: true},
		} {
			_, err := b.Handle(t.Context(), request(plugin.Read, path, nil))
			if got, ok := errors.AsType[*plugin.Refusal](err); !ok || *got != want {
				t.Errorf("%s: got %#v, want %+v", path, err, want)
			}
		}
	})

	t.Run("calls of the server", func(t *testing.T) {
		send(t, b, &plugin.Request{Operation: plugin.Rollback})
		if err := b.Invalidate(t.Context(), "config"); err != nil {
			t.Fatal(err)
		}
		_, data := send(t, b, request(plugin.Read, "process", nil))
		if got := fmt.Sprint(data["initialized"], data["rollbacks"], data["invalidations"]); got != "true 1 1" {
			t.Errorf("got initialized, rollbacks, invalidations = %s, want true 1 1", got)
		}
		b.Close(t.Context())
		if _, cleaned, _ := cfg.Storage.Get(t.Context(), "cleaned"); !cleaned || exists(int(data["pid"].(float64))) {
			t.Errorf("after Close: got cleaned = %v, want a cleanup and no process", cleaned)
		}
	})
}

func TestLoginMethod(t *testing.T) {
	t.Parallel()
	r, binary := newRunner(t)
	b := r.Backend(backendConfig(binary, plugin.Auth))
	d, err := b.Start(t.Context())
	if err != nil || !d.Paths.IsUnauthenticated("login/ann") || d.Paths.IsUnauthenticated("users/ann") || !d.Paths.NeedsSudo("admin") {
		t.Fatalf("got %+v, %v, want the special paths of the plugin", d, err)
	}
	send(t, b, request(plugin.Update, "users/ann", object{
		"password": "pw", "policies": "dev", "groups": "ops", "token_ttl": 60, "token_type": "service",
		"token_bound_cidrs": "127.0.0.0/8",
	}))
	if rs, _ := send(t, b, request(plugin.AliasLookahead, "login/ann", nil)); rs.Auth.Alias.Name != "ann" {
		t.Errorf("got the alias %+v, want ann", rs.Auth.Alias)
	}
	_, err = b.Handle(t.Context(), request(plugin.Update, "login/ann", object{"password": "wrong"}))
	want := plugin.Refusal{Status: 400, Text: "invalid username or password", InvalidCredentials: true}
	if got, ok := errors.AsType[*plugin.Refusal](err); !ok || *got != want {
		t.Errorf("got %#v, want %+v", err, want)
	}
	rs, _ := send(t, b, request(plugin.Update, "login/ann", object{"password": "pw"}))
	login := rs.Auth
	if login.TTL != time.Minute || login.TokenType != "service" || login.GroupAliases[0].Name != "ops" ||
		!slices.Equal(login.Policies, []string{"dev"}) || !slices.Equal(login.BoundCIDRs, []string{"127.0.0.0/8"}) {
		t.Errorf("got %+v, want the settings of the user", login)
	}
	renew := &plugin.Request{Operation: plugin.Renew, Path: "login/ann", Auth: login}
	if rs, _ := send(t, b, renew); !reflect.DeepEqual(rs.Auth, login) {
		t.Errorf("got the renewal %+v, want %+v", rs.Auth, login)
	}
	send(t, b, request(plugin.Update, "users/ann", object{"password": "changed", "policies": "dev"}))
	if _, err := b.Handle(t.Context(), renew); err == nil {
		t.Error("got a renewal after the password has changed, want a refusal")
	}
}

func TestProcessThatOnlyRevokesIsNotInitialized(t *testing.T) {
	t.Parallel()
	r, binary := newRunner(t)
	cfg := backendConfig(binary, plugin.Secret)
	cfg.OnlyRevokes = true
	if _, data := send(t, r.Backend(cfg), request(plugin.Read, "process", nil)); data["initialized"] != false {
		t.Errorf("got initialized=%v, want false", data["initialized"])
	}
}
