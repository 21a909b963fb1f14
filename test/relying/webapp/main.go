// Command webapp is an application that signs people in with go-oidc. /login starts a sign-in, and every
// other page shows what the provider's userinfo says at that moment.
//
// CLIENT_ID and CLIENT_SECRET are the credentials of a confidential client.
package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"
	"sync"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

const sessionCookie = "webapp"

type application struct {
	issuer   string
	provider *oidc.Provider
	config   oauth2.Config

	mu       sync.Mutex // held during a request
	sessions map[string]*session
}

type session struct {
	state, nonce, verifier string
	// These are set after the sign-in.
	token   *oauth2.Token
	subject string
}

func main() {
	listen := flag.String("listen", "127.0.0.1:3000", "the address to listen on")
	issuer := flag.String("issuer", "", "the URL of the provider")
	redirect := flag.String("redirect", "http://127.0.0.1:3000/callback", "the URL of this program's /callback")
	flag.Parse()
	provider, err := oidc.NewProvider(context.Background(), *issuer)
	if err != nil {
		log.Fatal(err)
	}
	a := &application{issuer: *issuer, provider: provider, sessions: map[string]*session{}}
	a.config = oauth2.Config{
		ClientID: os.Getenv("CLIENT_ID"), ClientSecret: os.Getenv("CLIENT_SECRET"), Endpoint: provider.Endpoint(),
		RedirectURL: *redirect, Scopes: []string{oidc.ScopeOpenID, "email"},
	}
	http.HandleFunc("/login", a.login)
	http.HandleFunc("/callback", a.withSession(a.callback))
	http.HandleFunc("/", a.withSession(a.home))
	log.Fatal(http.ListenAndServe(*listen, nil))
}

func (a *application) login(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	id, s := rand.Text(), &session{state: rand.Text(), nonce: rand.Text(), verifier: oauth2.GenerateVerifier()}
	a.sessions[id] = s
	http.SetCookie(w, &http.Cookie{Name: sessionCookie, Value: id, HttpOnly: true, SameSite: http.SameSiteLaxMode})
	http.Redirect(w, r, a.config.AuthCodeURL(s.state, oidc.Nonce(s.nonce), oauth2.S256ChallengeOption(s.verifier)), http.StatusFound)
}

func (a *application) withSession(serve func(http.ResponseWriter, *http.Request, *session) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		a.mu.Lock()
		defer a.mu.Unlock()
		cookie, err := r.Cookie(sessionCookie)
		if err != nil || a.sessions[cookie.Value] == nil {
			http.Error(w, "no session: open /login", http.StatusUnauthorized)
		} else if err := serve(w, r, a.sessions[cookie.Value]); err != nil {
			http.Error(w, "failed: "+err.Error(), http.StatusForbidden)
		}
	}
}

func (a *application) callback(w http.ResponseWriter, r *http.Request, s *session) error {
	query := r.URL.Query()
	if query.Get("state") != s.state || query.Get("iss") != a.issuer {
		return errors.New("the response has another state or issuer")
	}
	if query.Has("error") {
		return errors.New(query.Get("error"))
	}
	token, err := a.config.Exchange(r.Context(), query.Get("code"), oauth2.VerifierOption(s.verifier))
	if err != nil {
		return err
	}
	text, _ := token.Extra("id_token").(string) // Verify refuses an empty one
	id, err := a.provider.Verifier(&oidc.Config{ClientID: a.config.ClientID}).Verify(r.Context(), text)
	if err != nil {
		return err
	}
	if id.Nonce != s.nonce {
		return errors.New("the ID token has another nonce")
	}
	if err := id.VerifyAccessToken(token.AccessToken); err != nil {
		return err
	}
	s.token, s.subject = token, id.Subject
	http.Redirect(w, r, "/", http.StatusFound)
	return nil
}

func (a *application) home(w http.ResponseWriter, r *http.Request, s *session) error {
	info, err := a.provider.UserInfo(r.Context(), oauth2.StaticTokenSource(cmp.Or(s.token, &oauth2.Token{})))
	if err != nil {
		return fmt.Errorf("userinfo: %w", err)
	}
	if info.Subject != s.subject {
		return errors.New("userinfo has another subject than the ID token")
	}
	w.Header().Set("Content-Type", "text/plain")
	fmt.Fprintf(w, "Signed in: %s %s\n", info.Subject, info.Email)
	return nil
}
