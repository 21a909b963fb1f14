package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// loginFlags are the flags of `grove login`.
type loginFlags struct {
	method, path                string
	noStore, noPrint, tokenOnly bool
}

func newLogin(env *process.Env) *cobra.Command {
	f := &loginFlags{}
	c := clientCommand(env, "login [TOKEN | - | @FILE | KEY=VALUE…]", "Log in and store the token for later commands",
		cobra.ArbitraryArgs, f.run)
	c.Flags().StringVar(&f.method, "method", "token", "login method: "+methodNames())
	c.Flags().StringVar(&f.path, "path", "", "mount path of the method (default: its name)")
	c.Flags().BoolVar(&f.noStore, "no-store", false, "do not store the token")
	c.Flags().BoolVar(&f.noPrint, "no-print", false, "do not print the token")
	c.Flags().BoolVar(&f.tokenOnly, "token-only", false, "only print the token: -no-store -field=token")
	return c
}

func (f *loginFlags) run(s *session, args []string) error {
	if f.tokenOnly {
		f.noStore, s.print.Field = true, "token"
	}
	switch {
	case !f.noStore:
		s.client.WrapTTL = "" // the token file needs the token itself, not a wrapping token
	case s.client.WrapTTL != "" && f.tokenOnly:
		s.print.Field = "wrapping_token"
	}
	place, store, err := f.tokenStore(s) // before the login, which may spend a passcode
	if err != nil {
		return err
	}
	s.client.SetToken("")
	t, auth, err := f.authenticate(s, args)
	if err != nil {
		return err
	}
	if !f.noStore {
		if err := store(t); err != nil {
			return err
		}
		s.warnOfTokenVariable()
	}
	if f.noPrint {
		return nil
	}
	if s.print.ForHumans() {
		if err := s.printLine("%s", f.successMessage(s.env, place)); err != nil {
			return err
		}
	}
	return s.print.Response(auth)
}

// tokenStore returns the name of the place that keeps the token, and a function that stores it there.
func (f *loginFlags) tokenStore(s *session) (place string, store func(token string) error, err error) {
	if f.noStore {
		return "", nil, nil
	}
	helper, err := s.client.TokenHelper(s.env)
	if err != nil {
		return "", nil, fmt.Errorf("%w\nTo store the token in a file instead, set GROVE_TOKEN_PATH=%s",
			err, cmp.Or(client.TokenFile(s.env), "FILE"))
	}
	if helper != nil {
		return "the token helper " + helper.Path, func(t string) error { return helper.Store(s.ctx, t) }, nil
	}
	return client.TokenFile(s.env), func(t string) error { return client.StoreToken(s.ctx, s.env, t) }, nil
}

// loginMethod logs in at the mount path at and returns the response that contains the token.
type loginMethod func(s *session, at string, fields map[string]any) (*client.Response, error)

// loginMethods returns all methods except "token" by name. The name is also the default mount path.
func loginMethods() map[string]loginMethod {
	return map[string]loginMethod{
		"aws": loginAWS, "cert": loginCert, "github": loginGitHub, "jwt": loginJWT, "kubernetes": loginKubernetes,
		"ldap": loginPassword("ldap"), "oidc": loginOIDC, "radius": loginPassword("radius"),
		"userpass": loginPassword("userpass"),
	}
}

// methodNames lists all methods.
func methodNames() string {
	names := append(slices.Sorted(maps.Keys(loginMethods())), "token")
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}

// authenticate returns a token and the response to print for it.
func (f *loginFlags) authenticate(s *session, args []string) (string, *client.Response, error) {
	if f.method != "token" {
		return f.loginWithMethod(s, args)
	}
	t, look, err := s.readToken(args)
	if err != nil {
		return "", nil, err
	}
	a := &client.Response{Fields: map[string]any{"data": map[string]any{"accessor": "", "ttl": json.Number("0")}}}
	if look {
		s.client.Token, s.client.WrapTTL = t, ""
		if a, err = s.get("authenticating", "auth/token/lookup-self"); err != nil {
			return "", nil, err
		}
	}
	s.print.NoteNarrowedRoot(a.Data()["policies"], a.Data()["limits"])
	auth, err := loginResponse(t, a)
	return t, auth, err
}

// readToken returns the token from the argument TOKEN or token=…, with "-" and @file expanded, or
// prompts for it. look is false if the arguments contain lookup=false.
func (s *session) readToken(args []string) (t string, look bool, err error) {
	if len(args) > 0 {
		if name, _, _ := strings.Cut(args[0], "="); name != "token" && name != "lookup" {
			args = append([]string{"token=" + args[0]}, args[1:]...)
		}
	}
	fields, err := s.parseFields(args)
	if err != nil {
		return "", false, err
	}
	if text, ok := fields["lookup"]; !ok {
		look = true
	} else if look, err = strconv.ParseBool(output.Text(text)); err != nil {
		return "", false, fmt.Errorf("lookup=%v: want true or false", text)
	}
	if err := s.promptIfMissing(fields, "token", "Token"); err != nil {
		return "", false, err
	}
	if t = strings.TrimSpace(output.Text(fields["token"])); t == "" {
		return "", false, errors.New("no token was given")
	}
	return t, look, nil
}

// loginWithMethod logs in with one of loginMethods.
func (f *loginFlags) loginWithMethod(s *session, args []string) (string, *client.Response, error) {
	login, ok := loginMethods()[f.method]
	if !ok {
		return "", nil, fmt.Errorf("login method %q is not supported; the methods are %s", f.method, methodNames())
	}
	fields, err := s.parseFields(args)
	if err != nil {
		return "", nil, err
	}
	at := f.path
	if text, ok := fields["mount"].(string); ok { // Vault's alternative to -path
		at = text
		delete(fields, "mount")
	}
	at = cmp.Or(strings.Trim(at, "/"), f.method)
	a, err := login(s, "auth/"+at, fields)
	if err == nil {
		a, err = s.completeMFA(a)
	}
	if err != nil {
		return "", nil, err
	}
	auth, _ := a.Fields["auth"].(map[string]any)
	t, _ := auth["client_token"].(string)
	if t == "" {
		return "", nil, errors.New("the login response contains no token")
	}
	return t, a, nil
}

// loginPassword logs in with username=… and password=….
func loginPassword(method string) loginMethod {
	return func(s *session, at string, fields map[string]any) (*client.Response, error) {
		name, _ := fields["username"].(string)
		if method == "ldap" { // default to the local user name
			name = cmp.Or(name, s.env.Getenv("LOGNAME"), s.env.Getenv("USER"))
		}
		if name == "" {
			return nil, fmt.Errorf("%s needs username=NAME", method)
		}
		if text := s.env.Setting("", "LDAP_PASSWORD"); method == "ldap" && text != "" && fields["password"] == nil {
			fields["password"] = text
		}
		if err := s.promptIfMissing(fields, "password", "Password"); err != nil {
			return nil, err
		}
		delete(fields, "username")
		return s.put("authenticating", at+"/login/"+name, fields)
	}
}

// loginCert logs in with the TLS client certificate from -client-cert and -client-key. name=…
// selects a certificate role.
func loginCert(s *session, at string, fields map[string]any) (*client.Response, error) {
	return s.put("authenticating", at+"/login", fields)
}

// loginJWT logs in with role=… and jwt=….
func loginJWT(s *session, at string, fields map[string]any) (*client.Response, error) {
	if err := s.promptIfMissing(fields, "jwt", "JWT"); err != nil {
		return nil, err
	}
	return s.put("authenticating", at+"/login", fields)
}

// loginKubernetes logs in with role=… and jwt=…, the token of a service account.
func loginKubernetes(s *session, at string, fields map[string]any) (*client.Response, error) {
	if role, _ := fields["role"].(string); role == "" {
		return nil, errors.New("kubernetes needs role=NAME")
	}
	return loginJWT(s, at, fields)
}

// loginGitHub logs in with token=… or VAULT_AUTH_GITHUB_TOKEN.
func loginGitHub(s *session, at string, fields map[string]any) (*client.Response, error) {
	if text := s.env.Setting("", "AUTH_GITHUB_TOKEN"); text != "" && fields["token"] == nil {
		fields["token"] = text
	}
	if err := s.promptIfMissing(fields, "token", "GitHub Personal Access Token"); err != nil {
		return nil, err
	}
	return s.put("authenticating", at+"/login", fields)
}

func (f *loginFlags) successMessage(env *process.Env, place string) string {
	if f.noStore {
		return "Success! You are now authenticated. The token was not stored: " +
			"set GROVE_TOKEN or\nrun \"grove login\" without -no-store.\n"
	}
	if name := client.TokenVariable(env); name != "" && env.Getenv(name) == "" {
		return "Success! You are now authenticated. The token is stored in " + place + ".\n" +
			"Commands use it once you unset " + name + ".\n"
	}
	return "Success! You are now authenticated. The token information displayed below\nis already stored in " +
		place +
		". You do NOT need to run \"grove login\"\nagain. Future requests of this user use this token.\n"
}

// warnOfTokenVariable warns if an environment variable overrides the stored token.
func (s *session) warnOfTokenVariable() {
	switch name := client.TokenVariable(s.env); {
	case name == "":
	case s.env.Getenv(name) == "":
		fmt.Fprintf(s.env.Stderr, "WARNING! The environment variable %s is set and empty, so commands send no token.\n"+
			"Unset it to use the token that was just stored.\n\n", name)
	default:
		fmt.Fprintf(s.env.Stderr, "WARNING! The environment variable %s is set. "+
			"It takes precedence over the token\nthat was just stored; unset it to use that one.\n\n", name)
	}
}

// loginResponse converts a token lookup into the form of a login response.
func loginResponse(t string, a *client.Response) (*client.Response, error) {
	data := a.Data()
	renewable, _ := data["renewable"].(bool)
	raw := map[string]any{
		"request_id": a.Fields["request_id"], "lease_id": "", "lease_duration": json.Number("0"), "renewable": false,
		"data": nil, "warnings": a.Fields["warnings"],
		"auth": map[string]any{
			"client_token": t, "accessor": data["accessor"], "policies": data["policies"],
			"token_policies":    data["policies"],
			"identity_policies": data["identity_policies"], "metadata": data["meta"], "lease_duration": data["ttl"],
			"renewable": renewable,
			"entity_id": data["entity_id"], "orphan": data["orphan"], "token_type": data["type"],
		},
	}
	body, err := json.Marshal(raw)
	return &client.Response{Fields: raw, Body: body}, err
}
