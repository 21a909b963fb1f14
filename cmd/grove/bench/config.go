package bench

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
)

// Config selects the workloads and the servers of a run.
type Config struct {
	Addresses []string    // server URLs, assigned to clients round-robin
	Token     string      // must be allowed to create and revoke tokens
	Namespace string      // path of the namespace of all requests; "": the root namespace
	TLS       *tls.Config // for https:// addresses; nil: the system's roots
	Workloads []string    // names; see Workloads

	Load     Load
	Tokens   Tokens
	Secrets  Secrets
	Tree     Tree
	Failover Failover
	// PKIMount is the mount whose role bench the workload issue uses; "": a temporary mount.
	PKIMount string

	Keep bool // do not revoke the tokens of the run at the end
	// StartBaseline, if set, starts a baseline server for each comparable workload. Run calls stop
	// after it has measured the baseline.
	StartBaseline func(ctx context.Context) (address string, stop func() error, err error)
	// Progress, if set, is a terminal for a status line that is updated every second.
	Progress io.Writer
}

// Load sets the intensity and length of a workload. The zero value runs 32 clients at full speed
// for 10 s, without warm-up and with a request timeout of 10 s.
type Load struct {
	Clients  int
	Duration time.Duration // length of the measured phase
	Count    int           // measured requests; 0: as many as the duration allows
	Rate     float64       // total requests per second; 0: as fast as the servers respond
	Warmup   time.Duration // unmeasured phase before the measured one
	Timeout  time.Duration // per request
}

// Tokens configures the tokens that a run creates.
type Tokens struct {
	PoolSize int           // tokens created in advance; 0: the workload's default
	TTL      time.Duration // 0: one hour
	FillOnly bool          // search: only create the tokens, and keep them
}

// Tree configures the tree workload: a parent, a chain of Depth tokens below it, and Children
// tokens below the end of the chain.
type Tree struct {
	Children int
	Depth    int
}

// Failover configures the process that the failover workload kills.
type Failover struct {
	KillPID   int           // 0: the operator kills a node
	KillAfter time.Duration // since the start of the load
}

// Defaults of the command's flags. In a Config, zero means no delay.
const (
	DefaultWarmup    = time.Second
	DefaultKillAfter = 3 * time.Second
)

// Defaults for zero values of Config.
const (
	defaultClients  = 32
	defaultDuration = 10 * time.Second
	defaultTimeout  = 10 * time.Second
	defaultTTL      = time.Hour
	defaultPoolSize = 1000
	revokePoolSize  = 10000 // each request consumes one token
	fillCount       = 10000 // if neither a duration nor a count is set
)

// Limits of a run.
const (
	maxClients = 10000
	maxRate    = 1e7
	maxTimeout = 10 * time.Minute
)

// Validate checks the configuration. Its errors use the names of the command's flags.
func (c *Config) Validate() error {
	if len(c.Addresses) == 0 {
		return errors.New("no address")
	}
	for _, a := range c.Addresses {
		if _, err := newNode(a, c.TLS); err != nil {
			return err
		}
	}
	if c.Token == "" {
		return errors.New("no token: set VAULT_TOKEN, or log in")
	}
	if !needsNoEscaping([]byte(c.Token)) {
		return errors.New("the token has characters that are not allowed in an HTTP header")
	}
	if c.Namespace != "" && !needsNoEscaping([]byte(c.Namespace)) {
		return fmt.Errorf("-namespace=%q has characters that are not allowed in an HTTP header", c.Namespace)
	}
	if len(c.Workloads) == 0 {
		return fmt.Errorf("name at least one workload: %s", strings.Join(Workloads(), ", "))
	}
	for _, name := range c.Workloads {
		if findWorkload(name) == nil {
			return fmt.Errorf("workload %q: %s are allowed", name, strings.Join(Workloads(), ", "))
		}
	}
	return errors.Join(c.Load.validate(), c.validateShape())
}

func (l *Load) validate() error {
	switch {
	case l.Clients < 0 || l.Clients > maxClients:
		return fmt.Errorf("-clients=%d: 1 to %d are allowed", l.Clients, maxClients)
	case l.Duration < 0:
		return fmt.Errorf("-duration=%s: must not be negative", l.Duration)
	case l.Count < 0:
		return fmt.Errorf("-count=%d: must not be negative", l.Count)
	case !(l.Rate >= 0 && l.Rate <= maxRate): // also rejects NaN
		return fmt.Errorf("-rate=%g: 0 to %g are allowed", l.Rate, maxRate)
	case l.Warmup < 0:
		return fmt.Errorf("-warmup=%s: must not be negative", l.Warmup)
	case l.Timeout < 0 || l.Timeout > maxTimeout:
		return fmt.Errorf("-timeout=%s: at most %s", l.Timeout, maxTimeout)
	}
	return nil
}

func (c *Config) validateShape() error {
	switch {
	case c.Secrets.Count < 0:
		return fmt.Errorf("-secrets=%d: must not be negative", c.Secrets.Count)
	case strings.Trim(c.Secrets.Mount, mountCharacters) != "":
		return fmt.Errorf("-kv-mount=%q: want letters, digits, - and _", c.Secrets.Mount)
	case strings.Trim(c.PKIMount, mountCharacters) != "":
		return fmt.Errorf("-pki-mount=%q: want letters, digits, - and _", c.PKIMount)
	case c.Tokens.PoolSize < 0:
		return fmt.Errorf("-tokens=%d: must not be negative", c.Tokens.PoolSize)
	case c.Tokens.TTL < 0 || c.Tokens.TTL > 0 && c.Tokens.TTL < time.Second:
		return fmt.Errorf("-ttl=%s: at least 1s", c.Tokens.TTL)
	case c.Tokens.FillOnly && !slices.Contains(c.Workloads, "search"):
		return errors.New("-fill-only needs the workload search")
	case c.Tree.Children < 0 || c.Tree.Depth < 0:
		return errors.New("-children and -depth must not be negative")
	case c.Failover.KillPID < 0 || c.Failover.KillAfter < 0:
		return errors.New("-kill-pid and -kill-after must not be negative")
	case c.Failover.KillPID == os.Getpid():
		return fmt.Errorf("-kill-pid=%d: that is this process", c.Failover.KillPID)
	}
	if l := c.Load.bounded(); c.Failover.KillPID > 0 && l.Duration > 0 && c.Failover.KillAfter >= l.Duration {
		return fmt.Errorf("-kill-after=%s: the load ends after %s", c.Failover.KillAfter, l.Duration)
	}
	return nil
}

// withDefaults replaces zero values with their defaults.
func (c Config) withDefaults() Config {
	c.Load.Clients = cmp.Or(c.Load.Clients, defaultClients)
	c.Load.Timeout = cmp.Or(c.Load.Timeout, defaultTimeout)
	c.Tokens.TTL = cmp.Or(c.Tokens.TTL, defaultTTL)
	if c.Tree.Children == 0 && c.Tree.Depth == 0 {
		c.Tree.Children = defaultPoolSize
	}
	return c
}

// bounded sets the default duration if the load has neither a duration nor a count.
func (l Load) bounded() Load {
	if l.Duration == 0 && l.Count == 0 {
		l.Duration = defaultDuration
	}
	return l
}

// poolSize returns the number of tokens to create in advance.
func (c *Config) poolSize() int { return cmp.Or(c.Tokens.PoolSize, defaultPoolSize) }
