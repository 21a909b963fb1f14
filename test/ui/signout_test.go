package ui

import (
	"encoding/json"
	"html"
	"net/url"
	"testing"
)

func (u *user) logIn(name string) response {
	u.t.Helper()
	u.get("/ui/sign-in")
	return u.post("/ui/sign-in?with=userpass", url.Values{"username": {name}, "password": {"pw"}}).want(200, "Sign out")
}

func (u *user) paste(token string) response {
	u.t.Helper()
	u.get("/ui/sign-in")
	return u.post("/ui/sign-in", url.Values{"token": {token}}).want(200, "Sign out")
}

func (u *user) signOut() response {
	u.t.Helper()
	u.get("/ui/home")
	return u.post("/ui/sign-out", nil).want(200, "You are signed out")
}

// signOutServer has an agent that asks for consent, a wiki that signs people in, and the users amy and bob.
type signOutServer struct {
	*server
	agent, wiki *application
}

func startSignOutServer(t *testing.T) *signOutServer {
	s := &signOutServer{server: startServer(t)}
	var login string
	s.agent, login = s.offerNotes("assistant")
	s.wiki = s.registerApplication("wiki")
	s.api("POST", "auth/token/revoke", obj{"token": login})
	s.api("POST", "auth/userpass/users/bob", obj{"password": "pw"})
	return s
}

// giveAccess leaves a consent, the token of a sign-in and a pending code below the user's login.
func (s *signOutServer) giveAccess(u *user) {
	s.t.Helper()
	shown := u.get(s.agent.address()).want(200, "Allow access?")
	allow := url.Values{"decision": {"allow"}}
	for _, m := range hiddenField.FindAllStringSubmatch(shown.Body, -1) {
		allow.Set(m[1], html.UnescapeString(m[2]))
	}
	s.agent.redeem(s.agent.readAnswer(u.post(shown.Path, allow).forwardsTo()))
	s.wiki.redeem(s.wiki.readAnswer(u.get(s.wiki.address()).forwardsTo()))
	u.get(s.wiki.address()).want(200, "code=")
}

// The source paths of tokens, as regular expressions.
const (
	amysLogins   = "/login/amy$"
	accessTokens = "^sys/grove/oauth2/"
	pendingCodes = "^sys/grove/ticket/code$"
)

func (s *server) wantTokens(path string, want int) {
	s.t.Helper()
	r := s.api("POST", "sys/grove/tokens/revoke", obj{"filter": `path matches "` + path + `"`, "dry_run": true})
	var answer struct{ Data struct{ Matched int } }
	if err := json.Unmarshal([]byte(r.Raw), &answer); err != nil || answer.Data.Matched != want {
		s.t.Errorf("got %d tokens from %s and the error %v, want %d", answer.Data.Matched, path, err, want)
	}
}

func TestSignOutEndsEarlierLogins(t *testing.T) {
	t.Parallel()
	s := startSignOutServer(t)
	amy := s.visit()
	for range 2 {
		amy.logIn("amy")
		s.giveAccess(amy)
	}
	amy.logIn("amy")
	s.wantTokens(accessTokens, 4)
	amy.signOut().want(200, "is revoked").wantNo("failed")
	s.wantTokens(accessTokens, 0)
	s.wantTokens(amysLogins, 0)
}

func TestSignInFormEndsWhatOutlivesTheNewestLogin(t *testing.T) {
	t.Parallel()
	s := startSignOutServer(t)
	amy := s.visit()
	amy.logIn("amy")
	s.giveAccess(amy)
	newest := s.api("POST", "auth/userpass/login/amy", obj{"password": "pw"}).Text("auth", "client_token")
	amy.paste(newest)
	s.api("POST", "auth/token/revoke", obj{"token": newest})
	s.wantTokens(accessTokens, 2)
	amy.get("/ui/home").want(200, "End it now")
	amy.post("/ui/sign-in/sign-out", nil).want(200, "You are signed out").wantNo("End it now")
	s.wantTokens(accessTokens, 0)
	s.wantTokens(amysLogins, 0)
}

func TestSignOutEndsTheAccessOfAPastedLogin(t *testing.T) {
	t.Parallel()
	s := startSignOutServer(t)
	elsewhere := s.visit()
	elsewhere.logIn("amy")
	s.giveAccess(elsewhere)
	login := s.api("POST", "auth/userpass/login/amy", obj{"password": "pw"}).Text("auth", "client_token")
	for _, logsInAgain := range []bool{false, true} {
		amy := s.signIn(login)
		s.giveAccess(amy)
		if logsInAgain {
			amy.logIn("amy")
		}
		s.wantTokens(accessTokens, 4)
		amy.signOut().wantNo("failed")
		s.wantTokens(accessTokens, 2)
		s.wantTokens(amysLogins, 2)
	}
	elsewhere.signOut()
	s.wantTokens(pendingCodes, 0)
}

func TestAnotherPersonsLoginSignsOut(t *testing.T) {
	t.Parallel()
	s := startSignOutServer(t)
	u := s.visit()
	for _, replace := range []func(){func() { u.logIn("bob") }, func() { u.paste(s.Root) }} {
		u.logIn("amy")
		s.giveAccess(u)
		u.logIn("amy")
		replace()
		s.wantTokens(accessTokens, 0)
		s.wantTokens(amysLogins, 0)
	}
}

func TestSessionEndsTheLoginsThatItCannotRemember(t *testing.T) {
	t.Parallel()
	s := startSignOutServer(t)
	amy := s.visit()
	amy.logIn("amy")
	s.giveAccess(amy)
	const remembered = 20
	for range remembered {
		amy.logIn("amy")
	}
	s.wantTokens(accessTokens, 2)
	amy.logIn("amy")
	s.wantTokens(accessTokens, 0)
	s.wantTokens(amysLogins, remembered+1)
	amy.signOut()
	s.wantTokens(amysLogins, 0)
}

func TestSignOutReportsAFailedRevocation(t *testing.T) {
	t.Parallel()
	s := startSignOutServer(t)
	s.api("PUT", "sys/policies/acl/no-revocation", obj{"policy": `path "auth/token/revoke-self" { capabilities = ["deny"] }`})
	s.api("POST", "auth/userpass/users/amy", obj{"token_policies": "no-revocation"})
	first, second := s.visit(), s.visit()
	first.logIn("amy")
	second.logIn("amy")
	s.api("POST", "auth/userpass/users/amy", obj{"token_policies": "default"})
	first.logIn("amy").wantNo("failed")
	first.signOut().want(200, "has failed").wantNo("is revoked")
	second.logIn("bob").want(200, "has failed")
	s.wantTokens(amysLogins, 2)
}

func TestSignOutEndsTheLoginBehindAnApprovedToken(t *testing.T) {
	t.Parallel()
	s := startSignOutServer(t)
	s.api("POST", "sys/policies/acl/on-call", obj{"policy": `
		path "sys/grove/access/request/production" { capabilities = ["update"] }
		path "sys/grove/access/approve/production" { capabilities = ["update"] }`})
	s.api("POST", "sys/grove/access/offers/production", obj{"policies": "notes-write", "max_ttl": "1h"})
	for _, name := range []string{"amy", "bob"} {
		s.api("POST", "auth/userpass/users/"+name, obj{"token_policies": "on-call,notes-read"})
	}
	amy, bob := s.visit(), s.visit()
	amy.logIn("amy")
	bob.logIn("bob")
	s.giveAccess(amy)
	amy.get("/ui/approvals")
	request := amy.askForProduction("an outage")
	bob.post(request+"/decide", url.Values{"offer": {"production"}, "decision": {"approve"}}).want(200, "You have approved")
	amy.post(request+"/collect", url.Values{"use": {"session"}}).want(200, "has the approved access")
	s.wantTokens(accessTokens, 2)
	amy.signOut().wantNo("failed")
	s.wantTokens(accessTokens, 0)
	s.wantTokens(amysLogins, 0)
}
