package cli

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/run"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// minRunTTL leaves time for a renewal, because the server counts TTLs in whole seconds.
const minRunTTL = 3 * time.Second

// runFlags are the flags of `grove run`.
type runFlags struct {
	variables, wholeSecrets, policies []string
	upperCase                         bool
	login                             run.Login
	role, ttl, maxTTL                 string
	budget                            *budgetFlags
	narrow                            *narrowFlags
}

func newRun(env *process.Env) *cobra.Command {
	var f runFlags
	c := clientCommand(env, "run [flags] -- COMMAND [ARGUMENT...]",
		"Run a command with a token and secrets that end with it", commandAfterDashes, f.run)
	c.Long = "Run a command with a child of your token in VAULT_TOKEN, and with chosen secrets in other variables. " +
		"The token and its leases are renewed while the command runs, and revoked when it ends. " +
		"Signals and the exit code pass through. " +
		"Policies, inline rules and budgets limit the command's token, and not the secrets that -env and -env-all read. " +
		"With -login, the tokens descend from a login that ends with the command."
	c.Example = "  grove run -env=API_KEY=secret/shop#key -- ./deploy.sh\n" +
		"  grove run -login=jwt -login-role=deploy -login-env=CI_JWT -env-all=SHOP_=secret/shop -- ./deploy.sh"
	fl := c.Flags()
	fl.SetInterspersed(false)
	fl.StringArrayVar(&f.variables, "env", nil, "set a variable to a field of a secret, as NAME=PATH#FIELD; repeatable")
	fl.StringArrayVar(&f.wholeSecrets, "env-all", nil,
		"set a variable for each field of a secret, as PATH or PREFIX=PATH; repeatable")
	fl.BoolVar(&f.upperCase, "env-upper", false, "put the fields of -env-all in upper case, with _ for each - and .")
	fl.StringVar(&f.login.Method, "login", "",
		"log in first instead of using your token: approle, cert, jwt, kubernetes or token_file")
	fl.StringVar(&f.login.Path, "login-path", "", "mount path of the login method (default: its name)")
	fl.StringVar(&f.login.Role, "login-role", "", "role of the login; for approle, its role ID")
	fl.StringVar(&f.login.File, "login-file", "", "file with the JWT, secret ID or token of the login")
	fl.StringVar(&f.login.Variable, "login-env", "",
		"name of the variable with the JWT, secret ID or token of the login; the command does not get it")
	fl.StringVar(&f.ttl, "ttl", "1m", "time after which the token ends without renewals, as when grove run is killed")
	fl.StringVar(&f.maxTTL, "explicit-max-ttl", "", "maximum lifetime of the token, including renewals")
	fl.StringVar(&f.role, "role", "", "token role to create the token with")
	fl.StringArrayVar(&f.policies, "policy", nil,
		"policy of the command's token, also one of your groups; repeatable (default: all of yours)")
	f.budget = addBudgetFlags(fl, "budget-")
	f.narrow = addNarrowFlags(fl)
	return c
}

// commandAfterDashes demands "--", which protects the command's own flags from normalizeFlags.
func commandAfterDashes(c *cobra.Command, args []string) error {
	if len(args) == 0 || c.ArgsLenAtDash() != 0 {
		return errors.New("want -- and then a command, as in: grove run -- ./deploy.sh")
	}
	return nil
}

func (f *runFlags) run(s *session, args []string) (err error) {
	if err := f.validate(s); err != nil {
		return err
	}
	if f.login.Method != "" {
		s.client.SetToken(s.client.Token) // a login needs no token helper
	} else if err := s.client.LoadToken(); err != nil {
		return err
	}
	job := run.Job{
		Args: args, Settings: s.connectionSettings(), Caller: s.client.ForPreparation(), Role: f.role,
		Policies: f.policies, UpperCase: f.upperCase, DemandsTTL: s.flags.Changed("ttl"),
		Limits: f.limits(), Locate: s.locateWith,
		CheckLimits: func(a *client.Response) error { return cmp.Or(refuseIgnoredNarrowing(a), refuseIgnoredBudget(a)) },
		Warn: func(format string, args ...any) { // one line, because the command writes to the same stream
			s.warn("grove run: %s", strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " "))
		},
	}
	job.Caller.CollectUndoOffers() // apart from the session's, because the final revocation is no mistake
	if job.Variables, err = run.ParseVariables(f.variables); err != nil {
		return fmt.Errorf("-env=%w", err)
	}
	if job.WholeSecrets, err = run.ParseWholeSecrets(f.wholeSecrets); err != nil {
		return fmt.Errorf("-env-all=%w", err)
	}
	if f.login.Method != "" {
		job.Login = &f.login
	}
	if job.TTL, err = parseRunTTL("ttl", f.ttl); err != nil {
		return err
	}
	if s.flags.Changed("explicit-max-ttl") {
		if job.MaxTTL, err = parseRunTTL("explicit-max-ttl", f.maxTTL); err != nil {
			return err
		}
	}
	return job.Run(s.ctx, s.env)
}

func (f *runFlags) validate(s *session) error {
	for _, name := range []string{"wrap-ttl", "idempotency-key", "output-curl-string", "output-policy", "field", "format"} {
		if s.flags.Changed(name) {
			return fmt.Errorf("-%s does not apply to grove run, which makes several requests and prints no response", name)
		}
	}
	// An unset variable must not yield a token with all of the caller's rights.
	isBlank := func(name string) bool { return strings.Trim(name, " ./") == "" }
	if slices.ContainsFunc(f.policies, isBlank) || s.flags.Changed("role") && isBlank(f.role) {
		return errors.New("-policy and -role need a name")
	}
	for _, name := range []string{"login", "login-path", "login-role", "login-file", "login-env"} {
		if flag := s.flags.Lookup(name); flag.Changed && isBlank(flag.Value.String()) {
			return fmt.Errorf("-%s needs a value", name)
		} else if flag.Changed && f.login.Method == "" {
			return fmt.Errorf("-%s needs -login=METHOD", name)
		}
	}
	if f.upperCase && len(f.wholeSecrets) == 0 {
		return errors.New("-env-upper applies only to -env-all")
	}
	return nil
}

func (f *runFlags) limits() map[string]any {
	body := map[string]any{}
	f.budget.addTo(body)
	f.narrow.addTo(body)
	return body
}

func parseRunTTL(flag, text string) (time.Duration, error) {
	d, err := process.ParseDuration(text)
	if err != nil || d < minRunTTL {
		return 0, fmt.Errorf("-%s=%s: want a duration of at least %s, for example 5m", flag, text, minRunTTL)
	}
	return d, nil
}

// locateWith finds a secret as `grove kv get` does, with the token of another client.
func (s *session) locateWith(c *client.Client, path string) (run.Location, error) {
	other := *s
	other.client = c
	p, err := (&kvSession{session: &other}).locate(path)
	return run.Location{Route: p.route("data"), Versioned: p.versioned}, err
}

// connectionSettings returns the variables, without their prefix, with which another client reaches the
// server as this session does.
func (s *session) connectionSettings() map[string]string {
	settings := map[string]string{"NAMESPACE": s.client.Namespace()}
	for flag, name := range map[string]string{
		"address": "ADDR", "agent-address": "AGENT_ADDR", "ca-cert": "CACERT", "ca-path": "CAPATH",
		"client-cert": "CLIENT_CERT", "client-key": "CLIENT_KEY", "tls-server-name": "TLS_SERVER_NAME",
		"tls-skip-verify": "SKIP_VERIFY",
	} {
		var given string
		if f := s.flags.Lookup(flag); f.Changed {
			given = f.Value.String()
		}
		settings[name] = s.env.Setting(given, name)
	}
	if s.flags.Changed("address") && !s.flags.Changed("agent-address") {
		settings["AGENT_ADDR"] = "" // it would override the address
	}
	for _, name := range []string{"CACERT", "CAPATH", "CLIENT_CERT", "CLIENT_KEY"} {
		if file, err := filepath.Abs(settings[name]); err == nil && settings[name] != "" {
			settings[name] = file // the command may change its directory
		}
	}
	return settings
}
