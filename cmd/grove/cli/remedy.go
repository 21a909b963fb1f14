package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/explainapi"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// orAsk follows a hint whose command needs other rights than the running one.
const orAsk = " (or ask an administrator)"

// probeTimeout limits the delay of a failure by the questions for its remedy.
const probeTimeout = 3 * time.Second

// Messages of the API that tell mistakes apart.
const (
	missingTokenMessage = "permission denied"
	invalidTokenMessage = "2 errors occurred: * permission denied * invalid token"
	noNamespaceMessage  = "namespace not found"
	noRouteMessage      = "no handler for route"
	needsTLSMessage     = "Client sent an HTTP request to an HTTPS server"
)

var (
	loginPath      = lazyregexp.New(`^(auth/.+?)/(login(/|$)|oidc/auth_url$)`)
	unknownAccount = lazyregexp.New(`invalid (username|role)|failed to bind as user|role .* could not be found`)
)

// remedies returns the lines that follow the error of a command, and tell how to mend a usual mistake.
// The only requests are those of visibleMounts and seesMountOf, which spend no use and are no logins.
func (s *session) remedies(command string, err error) []string {
	if remedy := s.connectionRemedy(err); remedy != "" {
		return []string{remedy}
	}
	refusal, ok := errors.AsType[*client.APIError](errors.Join(err, s.tolerated))
	// A migration also calls other namespaces, and with other tokens.
	if !ok || !s.isOwnServer(refusal.URL()) || strings.HasPrefix(command, "migrate") {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, probeTimeout)
	defer cancel()
	_, path := refusal.Request()
	switch message := messageOf(refusal); {
	case message == noNamespaceMessage:
		return s.namespaceRemedy(ctx)
	case loginPath.MatchString(path):
		return s.loginRemedies(ctx, command, refusal)
	case message == missingTokenMessage && !refusal.HadToken():
		if name := client.TokenVariable(s.env); name != "" {
			return []string{emptyVariableRemedy(name)}
		}
		return []string{fmt.Sprintf("The request had no token. Set VAULT_TOKEN, or log in: `%[1]s` asks for a token, "+
			"and `%[1]s -method=userpass username=NAME` for a password.", s.command("login"))}
	case !s.client.HasTokenOf(refusal): // the command has obtained another token
	case message == invalidTokenMessage:
		return []string{s.invalidTokenRemedy(command)}
	case strings.HasPrefix(message, noRouteMessage):
		if mounts, err := s.visibleMounts(ctx); err == nil && !mounts.serves(path) {
			lines, _ := s.mountRemedies(mounts, path)
			return lines
		}
	case unexplainedRefusal(refusal) != nil && path != explainapi.WhyPath:
		return s.refusalRemedies(ctx, command, refusal)
	}
	return nil
}

// messageOf returns the messages of an error response in one line.
func messageOf(e *client.APIError) string {
	return strings.Join(strings.Fields(strings.Join(e.Messages, " ")), " ")
}

// hasMessage reports whether err is an error response with exactly this message.
func hasMessage(err error, message string) bool {
	refusal, ok := errors.AsType[*client.APIError](err)
	return ok && messageOf(refusal) == message
}

// flagOrVariable returns the name under which the user has given a setting, or "" if it is not set.
func (s *session) flagOrVariable(variable string, flags ...string) string {
	for _, name := range flags {
		if f := s.flags.Lookup(name); f != nil && f.Value.String() != "" {
			return "-" + name
		}
	}
	for _, prefix := range process.VariablePrefixes {
		if s.env.Getenv(prefix+variable) != "" {
			return prefix + variable
		}
	}
	return ""
}

func emptyVariableRemedy(name string) string {
	return name + " is empty, which means no token. Give it a token, or unset it to use that of your last login."
}

func (s *session) invalidTokenRemedy(command string) string {
	const causes = "has ended, is mistyped, or belongs to another server."
	if command == "login" {
		return "This token " + causes + " Ask its creator for a new one, or log in with -method."
	}
	if variable := s.flagOrVariable("TOKEN"); variable != "" {
		return fmt.Sprintf("The token in %s %s Set another one, or unset the variable and log in: %s",
			variable, causes, s.command("login"))
	}
	return "The token of your last login has ended, or belongs to another server. Log in again: " + s.command("login")
}

// namespaceRemedy asks the server, because the missing namespace may also be an argument of the command.
// It suggests no name, because the list of namespaces would cost a use.
func (s *session) namespaceRemedy(ctx context.Context) []string {
	if _, err := s.visibleMounts(ctx); !hasMessage(err, noNamespaceMessage) {
		return nil
	}
	return []string{fmt.Sprintf("The namespace in %s does not exist. Give its whole path, such as team/dev, or none "+
		"for the root namespace. An administrator finds the path with: %s",
		s.flagOrVariable("NAMESPACE", "namespace"), s.rootCommand("namespace list"))}
}

// loginRemedies explains a refused login. The server answers for a missing method as for a missing token,
// and does not reveal whether an account exists in another namespace.
func (s *session) loginRemedies(ctx context.Context, command string, refusal *client.APIError) (lines []string) {
	_, path := refusal.Request()
	switch message := messageOf(refusal); {
	case message == missingTokenMessage, message == invalidTokenMessage, strings.HasPrefix(message, noRouteMessage),
		unexplainedRefusal(refusal) != nil && refusal.HadToken():
		mounts, err := s.visibleMounts(ctx)
		if err == nil && mounts.serves(path) {
			return nil
		}
		lines = append(lines, mounts.suggestForLogin(loginPath.FindStringSubmatch(path)[1]+"/", command == "login"))
	case !unknownAccount.MatchString(message):
		return nil
	}
	if s.client.Namespace() == "" {
		lines = append(lines, "If your account belongs to a team, name its namespace in VAULT_NAMESPACE or -namespace.")
	}
	return lines
}

// refusalRemedies explains a 403 that names no cause. A token with few rights also gets it for a mistyped mount.
func (s *session) refusalRemedies(ctx context.Context, command string, refusal *client.APIError) []string {
	method, path := refusal.Request()
	path, isKV := strings.CutPrefix(path, mountLookupPath)
	why := s.whyCommand(method, path)
	askWhy := "To find out why, run: " + why
	mounts, err := s.visibleMounts(ctx)
	switch {
	case hasMessage(err, invalidTokenMessage):
		return []string{"The refused request has spent the last use of the token. Ask its creator for a new one."}
	case !isKV && !mounts.serves(path) && s.seesMountOf(ctx, path):
		return []string{askWhy}
	case unexplainedRefusal(err) != nil: // this question needs no policy
		// `grove token why` is left to the user, because it costs a use if a rule denies it.
		return []string{
			fmt.Sprintf("The token does not work in this namespace. If it is a team's token, name the team's namespace "+
				"in %s. To learn that name, run: %s",
				cmp.Or(s.flagOrVariable("NAMESPACE", "namespace"), "VAULT_NAMESPACE or -namespace"), why),
			"If that is refused too, the token may be bound to other addresses: ask its creator.",
		}
	case err != nil, builtInMount.MatchString(path), mounts.serves(path):
		return []string{askWhy}
	}
	lines, isTypo := s.mountRemedies(mounts, path)
	if mount, _, _ := strings.Cut(path, "/"); !isTypo && strings.HasPrefix(command, "kv ") {
		lines = append(lines, fmt.Sprintf("If it exists nowhere, an administrator enables it with: %s -path=%s kv-v2",
			s.command("secrets enable"), quoteForShell(mount)))
	}
	// A mount that the token cannot see may exist, and a similar name may then be that of other secrets.
	return append(lines, "If the path is right, the token may lack the right. "+askWhy)
}

// mountRemedies explains a path that none of the visible mounts serves. isTypo reports a similar mount.
func (s *session) mountRemedies(mounts mountList, path string) (lines []string, isTypo bool) {
	remedy, isTypo := mounts.suggestFor(path)
	lines = []string{remedy}
	if !isTypo && s.client.Namespace() == "" {
		lines = append(lines, "If the mount belongs to a team, name its namespace in VAULT_NAMESPACE or -namespace. "+
			"An administrator finds it with: "+s.rootCommand("namespace list"))
	}
	return lines, isTypo
}

// visibleMounts asks for the mounts that the token may use, and those that are listed for everybody.
func (s *session) visibleMounts(ctx context.Context) (mountList, error) {
	a, err := s.client.WithoutRetries().Call(ctx, http.MethodGet, strings.TrimSuffix(mountLookupPath, "/"), nil, nil)
	if err != nil {
		return nil, err
	}
	return decodeMountList(a)
}

// seesMountOf also knows the mounts of a namespace whose name starts the path.
func (s *session) seesMountOf(ctx context.Context, path string) bool {
	_, err := s.client.WithoutRetries().Call(ctx, http.MethodGet, mountLookupPath+path, nil, nil)
	return err == nil
}
