package server

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/discover"
	"github.com/tokengrove/grove/cmd/grove/kubeapi"
	"github.com/tokengrove/grove/cmd/grove/logfile"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/textfile"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/configtext"
)

// config is the content of the configuration files, with overrides from the environment.
type config struct {
	APIAddr, ClusterAddr, ClusterName string
	LogLevel, LogFormat               string
	LogFile                           logfile.Config
	PIDFile                           string
	LeaveOnTerminate                  bool
	UI                                bool
	DefaultTTL, MaxTTL                time.Duration
	MaxRequestDuration                time.Duration // the default of the listeners
	Listeners                         []listenerBlock
	Storage                           *storageBlock
	Join                              joinSecrets
	SealKeyFile                       string // holds the seal key of a cluster that this node initializes
	Seal                              sealConfig
	Limits                            httpapi.Limits
	Audit                             auditOptions
	Plugins                           pluginOptions
	Discovery                         discover.Services  // for auto_join
	Registration                      *registrationBlock // nil: none
	Initialize                        []initializeBlock
	Lockouts                          []item // user_lockout blocks

	file string // the one that is being read
	// tolerant turns unknown options from errors into warnings, which they are in Vault.
	tolerant bool
	// optionalProxies makes false the default of the options x_forwarded_for_reject_*, as it is in OpenBao.
	optionalProxies bool
}

// auditOptions hold the declared audit devices and restrict those enabled through the API.
type auditOptions struct {
	Directory string
	// Further are the folders of AUDIT_DIRECTORIES.
	Further     []string
	Raw, Prefix bool
	Devices     []table.Device
	// IgnoredOptions has the warnings about unknown options of the devices, which may be restrictions.
	IgnoredOptions []string
}

// defaultAuditDirectory is the default of audit_directory, which holds the files of audit devices.
const defaultAuditDirectory = "/var/log/grove"

// defaultMaxStaleAge is the default of max_stale_age, the maximum age of the state for stale reads.
const defaultMaxStaleAge = 10 * time.Second

// joinSecrets are the credentials for joining a cluster.
type joinSecrets struct{ Key, KeyFile, Token string }

// listenerBlock is `listener "tcp"` or `listener "ext_authz"`.
type listenerBlock struct {
	Address, ClusterAddress string
	TLS                     tlsBlock
	Timeouts                timeouts
	Connections             connectionLimits
	Proxies                 httpapi.Proxies
	ProxyProtocol           proxyProtocol
	Requests                request.Listener
	MetricsOnly             metricsOnly
	Restrictions            listenerRestrictions
	Chroots                 bool             // the block has chroot_namespace, which Grove lacks
	IgnoredRestrictions     []string         // the warnings about them
	ExtAuthz                *extAuthzOptions // nil for a listener of the API
}

// extAuthzOptions holds the options that only `listener "ext_authz"` has.
type extAuthzOptions struct {
	Gateway string // for messages that name none
}

// tlsBlock holds a listener's tls_* options.
type tlsBlock struct {
	Disable                 bool
	CertFile, KeyFile       string
	MinVersion, MaxVersion  string
	CipherSuites            []string
	KeyExchanges            []tls.CurveID
	ClientCAFile            string
	RequireClient, NoClient bool
	AutoReload              bool
	AutoReloadInterval      time.Duration // 0: defaultReloadInterval
}

// timeouts are a listener's HTTP timeouts. Zero selects the default.
type timeouts struct {
	ReadHeader, Read, Write, Idle time.Duration
}

// storageBlock is `storage "TYPE"`.
type storageBlock struct {
	Type storageType
	// File and Position say where the block stands.
	File     string
	Position position
	// Path is the data directory once loadConfig has returned.
	Path, NodeID string
	// APIAddr and ClusterAddr are the defaults of the top-level options, as in Vault.
	APIAddr, ClusterAddr string
	Joins                []joinBlock
	Multiplier           float64
	NonVoter             bool
	Zone                 string
	Snapshots            snapshotOptions
	// ClockSkew is the tolerated error of the leader's clock. Zero selects the default.
	ClockSkew time.Duration
	// CheckInterval is how often the replicas are compared. Zero selects the default.
	CheckInterval time.Duration
}

// snapshotOptions control Raft snapshots and log compaction. Zero selects the default.
type snapshotOptions struct {
	Threshold, Trailing int
	Interval            time.Duration
}

// joinBlock is `retry_join`.
type joinBlock struct {
	APIAddr, ServerName       string
	CAFile, CertFile, KeyFile string
	CAText, CertText, KeyText string
	AutoJoin                  autoJoinOptions
}

// defaultConfig returns the configuration before the first file.
func defaultConfig() *config {
	return &config{
		UI: true, Audit: auditOptions{Directory: defaultAuditDirectory},
		Limits: httpapi.Limits{StaleAge: defaultMaxStaleAge},
	}
}

// loadConfig reads files and directories and returns the configuration and its warnings. Later
// files override earlier ones. Parse errors include file, line and column.
func loadConfig(paths []string, env *process.Env) (*config, []string, error) {
	c, warnings, err := readConfig(paths, env)
	if err != nil {
		return nil, nil, err
	}
	if c.file == "" {
		return nil, nil, fmt.Errorf("configuration: no .hcl or .json file in %s", strings.Join(paths, " or "))
	}
	if c.Storage != nil && c.Storage.Type.standalone() {
		warnings = append(warnings, c.relaxStandaloneAddresses()...)
	}
	if err := c.validate(); err != nil {
		for _, w := range warnings {
			if strings.HasSuffix(w, configtext.IgnoredText) { // that text may have what is missing
				err = fmt.Errorf("%w; %s", err, w)
			}
		}
		return nil, nil, fmt.Errorf("configuration: %w", err)
	}
	if err := c.Storage.locateDataDir(); err != nil {
		return nil, nil, err
	}
	c.Seal.imply(c.Storage)
	return c, warnings, nil
}

// readConfig merges the files and the environment, without checking that the result is complete.
func readConfig(paths []string, env *process.Env) (*config, []string, error) {
	files, err := configFiles(paths)
	if err != nil {
		return nil, nil, err
	}
	c := defaultConfig()
	if c.tolerant, err = env.BoolSetting(false, "IGNORE_UNKNOWN_OPTIONS"); err != nil {
		return nil, nil, err
	}
	if c.optionalProxies, err = env.BoolSetting(false, "OPTIONAL_PROXIES"); err != nil {
		return nil, nil, err
	}
	var warnings []string
	for _, file := range files {
		c.file = file
		text, err := textfile.Read(file)
		if err != nil {
			return nil, nil, fmt.Errorf("configuration: %w", err)
		}
		ws, err := c.parse(text)
		if err != nil {
			return nil, nil, fmt.Errorf("configuration: %s:%w", file, err)
		}
		c.nameInitializeBlocks(file)
		for _, w := range append(ws, c.Seal.load(file, env)...) {
			warnings = append(warnings, file+":"+w)
		}
	}
	if s := c.Storage; s != nil {
		c.APIAddr, c.ClusterAddr = cmp.Or(c.APIAddr, s.APIAddr), cmp.Or(c.ClusterAddr, s.ClusterAddr)
	}
	c.applyEnvironment(env)
	warnings = append(warnings, c.Seal.loadVariable(env)...)
	if err := resolveTemplates(&c.APIAddr, &c.ClusterAddr); err != nil {
		return nil, nil, fmt.Errorf("configuration: %w", err)
	}
	return c, warnings, nil
}

// configFiles replaces each directory in paths with its .hcl and .json files, sorted by name. A file
// that is named twice, as by itself and by its directory, counts in its last place.
func configFiles(paths []string) ([]string, error) {
	var files []string
	add := func(file string) {
		files = append(slices.DeleteFunc(files, func(earlier string) bool { return sameFile(earlier, file) }), file)
	}
	for _, p := range paths {
		st, err := os.Stat(p)
		if err != nil {
			return nil, fmt.Errorf("configuration: %w", err)
		}
		if !st.IsDir() {
			add(p)
			continue
		}
		entries, err := os.ReadDir(p) // sorted
		if err != nil {
			return nil, fmt.Errorf("configuration: %w", err)
		}
		for _, e := range entries { // skip hidden files, which editors and macOS create
			if ext := filepath.Ext(e.Name()); !e.IsDir() && !strings.HasPrefix(e.Name(), ".") &&
				(ext == ".hcl" || ext == ".json") {
				add(filepath.Join(p, e.Name()))
			}
		}
	}
	return files, nil
}

// sameFile reports whether two names lead to one file.
func sameFile(a, b string) bool {
	statA, errA := os.Stat(a)
	statB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(statA, statB)
}

// parse merges one file into c. Errors and warnings start with line:column.
func (c *config) parse(text string) ([]string, error) {
	items, textWarnings, err := parseItems(text)
	if err != nil {
		return nil, err
	}
	if c.tolerant {
		items = item{value: items}.tolerant().value.([]item)
	}
	items, warnings := withoutOverriddenBackend(items)
	err = c.topLevelDecoder(&warnings).decode(items)
	return append(textWarnings, warnings...), err
}

// applyEnvironment overrides options with environment variables, as Vault does.
func (c *config) applyEnvironment(env *process.Env) {
	if c.Storage != nil && slices.ContainsFunc(c.Storage.Joins, func(j joinBlock) bool { return j.APIAddr == "" }) {
		c.Discovery = discover.Services{Kubernetes: kubeapi.InCluster(env.Getenv), DNS: net.DefaultResolver}
	}
	over := map[string]*string{"API_ADDR": &c.APIAddr, "CLUSTER_ADDR": &c.ClusterAddr, "LOG_LEVEL": &c.LogLevel,
		"LOG_FORMAT":  &c.LogFormat,
		"CLUSTER_KEY": &c.Join.Key, "CLUSTER_KEY_FILE": &c.Join.KeyFile, "JOIN_TOKEN": &c.Join.Token}
	c.Audit.Further = filepath.SplitList(env.Setting("", "AUDIT_DIRECTORIES"))
	if c.Storage != nil && c.Storage.Type == raftStorage {
		over["RAFT_PATH"], over["RAFT_NODE_ID"] = &c.Storage.Path, &c.Storage.NodeID
	}
	if r := c.Registration; r != nil {
		over["K8S_NAMESPACE"], over["K8S_POD_NAME"] = &r.Namespace, &r.PodName
	}
	for name, dst := range over {
		if v := env.Setting("", name); v != "" {
			*dst = v
		}
	}
}

func (c *config) validate() error {
	if c.Storage == nil {
		return errors.New(`a storage "raft" block with a path is needed`)
	}
	if err := c.Storage.check(); err != nil {
		return err
	}
	switch {
	case c.Join.Key != "" && c.Join.KeyFile != "":
		return errors.New("cluster_key and cluster_key_file are mutually exclusive")
	case c.Audit.Directory != "" && !filepath.IsAbs(c.Audit.Directory):
		return fmt.Errorf("audit_directory = %q: want an absolute path", c.Audit.Directory)
	case c.Limits.StaleAge < 0:
		return fmt.Errorf("max_stale_age = %s: want 0, which turns stale reads off, or more", c.Limits.StaleAge)
	case c.Limits.StaleAge == 0 && c.hasStaleReads():
		return errors.New("a listener has stale_reads, but max_stale_age = 0 turns stale reads off: remove one of them")
	case len(c.Listeners) == 0 || c.Listeners[0].ExtAuthz != nil:
		return errors.New(`a listener "tcp" block is needed`)
	case c.Storage.Multiplier < 0 || c.Storage.Multiplier > 100:
		return fmt.Errorf("performance_multiplier = %v: want 0 to 100", c.Storage.Multiplier)
	case c.Storage.Snapshots.Threshold < 0 || c.Storage.Snapshots.Trailing < 0 || c.Storage.Snapshots.Interval < 0:
		return errors.New("snapshot_threshold, trailing_logs and snapshot_interval cannot be negative")
	case c.Storage.ClockSkew < 0 || c.Storage.ClockSkew > 0 && c.Storage.ClockSkew < time.Second:
		return fmt.Errorf("max_clock_skew = %s: want 1s or more", c.Storage.ClockSkew)
	case c.Storage.CheckInterval < 0 || c.Storage.CheckInterval > 0 && c.Storage.CheckInterval < time.Second:
		return fmt.Errorf("state_check_interval = %s: want 1s or more", c.Storage.CheckInterval)
	case c.MaxTTL < 0 || c.DefaultTTL < 0:
		return errors.New("default_lease_ttl and max_lease_ttl cannot be negative")
	case c.MaxTTL > 0 && c.DefaultTTL > c.MaxTTL:
		return fmt.Errorf("default_lease_ttl = %s is above max_lease_ttl = %s", c.DefaultTTL, c.MaxTTL)
	}
	return c.validateAddresses()
}

func (c *config) validateAddresses() error {
	for _, a := range []struct{ name, url string }{{"api_addr", c.APIAddr}, {"cluster_addr", c.ClusterAddr}} {
		if err := checkURL(a.name, a.url); a.url != "" && err != nil {
			return err
		}
	}
	seen := map[string]bool{}
	for _, l := range c.Listeners {
		if seen[l.Address] {
			return fmt.Errorf("two listeners have the address %s", l.Address)
		}
		seen[l.Address] = true
	}
	return nil
}

func checkURL(name, s string) error {
	u, err := url.Parse(s)
	if err != nil || u.Hostname() == "" || !slices.Contains([]string{"http", "https"}, u.Scheme) {
		return fmt.Errorf("%s = %q: want http://host:port or https://host:port", name, s)
	}
	return nil
}

func checkAddress(addr string) error {
	if _, _, err := net.SplitHostPort(addr); err != nil {
		return fmt.Errorf("address %q: want host:port", addr)
	}
	return nil
}
