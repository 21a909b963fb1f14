package cli

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/explainapi"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

func newTokenWhy(env *process.Env) *cobra.Command {
	f := &policyTestFlags{texts: map[string]*string{}}
	c := clientCommand(env, "why CAPABILITY PATH [KEY=VALUE...]", "Tell why a request of your token is refused",
		cobra.MinimumNArgs(2), f.askWhy)
	c.Long = "Tell whether a request of the current token or of a descendant would be allowed, and if not, why. " +
		"The request is not carried out, and the question costs neither a use nor a unit of a budget. " +
		"CAPABILITY is read, list, write, create, update, patch, delete or sudo, and KEY=VALUE are the parameters. " +
		"The exit code is 0 if the request would be allowed, and 3 if it would be refused."
	f.texts["accessor"] = c.Flags().String("accessor", "", "ask about the descendant with this accessor")
	f.texts["wrap_ttl"] = c.Flags().String("request-wrap-ttl", "",
		"the request in question asks for a wrapped response with this TTL")
	return c
}

func (f *policyTestFlags) askWhy(s *session, args []string) error {
	body, err := f.body(s, args)
	if err != nil {
		return err
	}
	a, err := s.post("asking why", explainapi.WhyPath, body)
	if unexplainedRefusal(err) != nil {
		return fmt.Errorf("%w\n\nThe token may not even ask. It is bound to other addresses, a rule denies %s, "+
			"or the server is older than 0.6.0. Its creator can ask with -accessor", err, explainapi.WhyPath)
	} else if err != nil {
		return err
	}
	var answer explainapi.HolderAnswer
	if err := a.DecodeData(&answer); err != nil {
		return err
	}
	if s.print.ForHumans() {
		err = s.printVerdict(answer.Allowed, answer.Capability+" on "+answer.Path, answer.Message, answer.Rules)
	} else {
		err = s.print.Object(a.Data(), nil)
	}
	if err == nil && !answer.Allowed {
		return process.Exit(exitDenied, nil)
	}
	return err
}

// mountLookupPath starts the request with which `grove kv` finds the mount of a secret.
const mountLookupPath = "sys/internal/ui/mounts/"

// unexplainedRefusal returns the 403 in err if it has refused a valid token and names no cause.
func unexplainedRefusal(err error) *client.APIError {
	refusal, ok := errors.AsType[*client.APIError](err)
	if !ok || refusal.Status != http.StatusForbidden || len(refusal.Messages) != 1 {
		return nil
	}
	text := messageOf(refusal)
	if text != "1 error occurred: * permission denied" && !strings.Contains(text, "* preflight capability check") {
		return nil
	}
	return refusal
}

var (
	capabilityOfMethod = map[string]string{
		http.MethodGet: "read", "LIST": "list", http.MethodPut: explainapi.Write, http.MethodPost: explainapi.Write,
		http.MethodPatch: "patch", http.MethodDelete: "delete",
	}
	shellWord = lazyregexp.New(`^\w[\w./@:+=-]*$`)
)

// whyCommand returns the command that explains the refusal of a request.
func (s *session) whyCommand(method, path string) string {
	why := s.command("token why")
	if strings.HasPrefix(path, archivePath+"recover/") {
		why = s.rootCommand("token why")
	}
	return fmt.Sprintf("%s %s %s", why, capabilityOfMethod[method], quoteForShell(path))
}
