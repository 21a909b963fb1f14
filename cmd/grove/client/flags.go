package client

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// Flags are the request flags that all client commands share.
type Flags struct {
	connection     ConnectionFlags
	idempotencyKey string
	wrapTTL        string
	namespace      string
	headers        []string
	passcodes      []string // -mfa
	noRedirects    bool
	curl           bool // -output-curl-string
	policy         bool // -output-policy

	// Permission describes the routes for -output-policy.
	Permission PermissionFunc
}

// Register adds the flags to a command.
func (f *Flags) Register(c *cobra.Command) {
	f.connection.Register(c)
	fl := c.Flags()
	fl.StringVar(&f.connection.agent, "agent-address", "",
		"address of an agent or proxy to use instead of the server; also VAULT_AGENT_ADDR")
	fl.StringVar(&f.idempotencyKey, "idempotency-key", "",
		"send this Idempotency-Key with the write, so that the command can be retried safely for 24 h")
	fl.StringVar(&f.wrapTTL, "wrap-ttl", "",
		"wrap the response with this TTL and print the wrapping token; also GROVE_WRAP_TTL or VAULT_WRAP_TTL")
	fl.Var((*repeatedFlag)(&f.headers), "header", "additional HTTP header as NAME=VALUE; repeatable")
	fl.Var((*repeatedFlag)(&f.passcodes), "mfa",
		"MFA passcode of a login as METHOD:PASSCODE; repeatable; also GROVE_MFA or VAULT_MFA")
	fl.BoolVar(&f.noRedirects, "disable-redirects", false, "do not follow a redirect; also VAULT_DISABLE_REDIRECTS")
	fl.BoolVar(&f.curl, "output-curl-string", false, "print the request as a curl command, and do not send it")
	fl.BoolVar(&f.policy, "output-policy", false, "print the policy that the request needs, and do not send it")
	f.registerCompatibility(c)
}

// repeatedFlag collects the values of a flag. The type of pflag for that allocates 4 KiB to print its default, and
// each run of the program registers these flags for all commands.
type repeatedFlag []string

func (r *repeatedFlag) String() string { return strings.Join(*r, ",") }
func (*repeatedFlag) Type() string     { return "stringArray" }

func (r *repeatedFlag) Set(value string) error {
	*r = append(*r, value)
	return nil
}

// registerCompatibility adds -namespace, and hidden Vault flags so that existing scripts keep working.
func (f *Flags) registerCompatibility(c *cobra.Command) {
	fl := c.Flags()
	const use = "ignored, accepted for Vault compatibility"
	fl.StringVar(&f.namespace, "namespace", "",
		"namespace of the requests; also -ns, GROVE_NAMESPACE or VAULT_NAMESPACE")
	fl.StringVar(&f.namespace, "ns", "", "the same as -namespace")
	fl.String("unlock-key", "", use)
	fl.Bool("policy-override", false, use)
	for _, name := range []string{"ns", "unlock-key", "policy-override"} {
		fl.Lookup(name).Hidden = true
	}
}

// NewClient builds a client from the flags and the environment.
func (f *Flags) NewClient(env *process.Env) (*Client, error) {
	t, err := f.connection.TLSConfig(env)
	if err != nil {
		return nil, err
	}
	c := &Client{http: newHTTPClient(t), idempotencyKey: f.idempotencyKey, WrapTTL: env.Setting(f.wrapTTL, "WRAP_TTL")}
	for _, set := range []func(*process.Env, *Client) error{
		f.connection.setAddress, f.setHeaders, setTimeoutAndRetries,
	} {
		if err := set(env, c); err != nil {
			return nil, err
		}
	}
	if c.noRedirects, err = env.BoolSetting(f.noRedirects, "DISABLE_REDIRECTS"); err != nil {
		return nil, err
	}
	switch {
	case f.curl && f.policy:
		return nil, errors.New("-output-curl-string and -output-policy exclude each other")
	case f.policy:
		c.http.Transport = &policyPrinter{
			out: env.Stdout, client: c, permission: f.Permission, replaced: c.http.Transport,
		}
	case f.curl:
		c.http.Transport = &curlPrinter{env.Stdout, f.connection.curlOptions(env), c.http.Transport}
	}
	c.Token, err = FindToken(env)
	return c, err
}

// setHeaders applies the flags -header and -mfa.
func (f *Flags) setHeaders(env *process.Env, c *Client) error {
	c.header = http.Header{}
	if path := process.NamespacePath(env.Setting(f.namespace, "NAMESPACE")); path != "" {
		c.header.Set(namespaceHeader, path)
	}
	if passcodes := cmp.Or(strings.Join(f.passcodes, ","), env.Setting("", "MFA")); passcodes != "" {
		c.header["X-Vault-Mfa"] = strings.Split(passcodes, ",")
	}
	for _, h := range f.headers {
		name, value, ok := strings.Cut(h, "=")
		if !ok || name == "" || strings.HasPrefix(http.CanonicalHeaderKey(name), "X-Vault-") {
			return fmt.Errorf("-header=%s: want NAME=VALUE, with a name that does not start with X-Vault-", h)
		}
		c.header.Add(name, value)
	}
	return nil
}

// setTimeoutAndRetries applies VAULT_CLIENT_TIMEOUT and VAULT_MAX_RETRIES.
func setTimeoutAndRetries(env *process.Env, c *Client) error {
	if text := env.Setting("", "CLIENT_TIMEOUT"); text != "" {
		d, err := process.ParseDuration(text)
		if err != nil || d < 0 {
			return fmt.Errorf("CLIENT_TIMEOUT=%q: want a duration, for example 60s", text)
		}
		c.http.Timeout, c.timeoutIsSet = cmp.Or(d, DefaultTimeout), true
	}
	if text := env.Setting("", "MAX_RETRIES"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 0 {
			return fmt.Errorf("MAX_RETRIES=%q: want a number", text)
		}
		c.maxAttempts = n + 1
	}
	return nil
}
