package cli

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// mountClass holds the differences between `grove auth` and `grove secrets`.
type mountClass struct {
	route     string // API path of the mount table
	prefix    string // prefix of mount paths
	vaultName string // name in messages that match Vault's
	helpName  string // name in help texts
	issues    string // "tokens" or "leases"
}

var (
	authClass   = mountClass{"sys/auth", "auth/", "auth method", "login method", "tokens"}
	secretClass = mountClass{"sys/mounts", "", "secrets engine", "secrets engine", "leases"}
)

func mountCommands(env *process.Env, m mountClass) []*cobra.Command {
	return []*cobra.Command{
		newMountList(env, m), newMountEnable(env, m), newMountDisable(env, m), newMountTune(env, m), newMountMove(env, m),
	}
}

func newMountList(env *process.Env, m mountClass) *cobra.Command {
	detailed := false
	c := clientCommand(env, "list", "List the "+m.helpName+"s", cobra.NoArgs, func(s *session, _ []string) error {
		a, err := s.get("listing "+m.vaultName+"s", m.route)
		if err != nil {
			return err
		}
		mounts := a.Data()
		if !s.print.ForHumans() {
			return s.print.Object(mounts, nil)
		}
		var list []any
		for _, path := range slices.Sorted(maps.Keys(mounts)) {
			if m, ok := mounts[path].(map[string]any); ok {
				m["path"] = path
				list = append(list, m)
			}
		}
		columns := []column{
			{"Path", "path"}, {"Type", "type"}, {"Accessor", "accessor"}, {"Description", "description"},
		}
		if detailed {
			columns = append(columns, column{"UUID", "uuid"}, column{"Options", "options"}, column{"Config", "config"},
				column{"Version", "plugin_version"}, column{"Running Version", "running_plugin_version"})
		}
		return s.printColumns(list, columns)
	})
	c.Flags().BoolVar(&detailed, "detailed", false, "also show UUIDs, options, tuning settings and versions")
	return c
}

func newMountEnable(env *process.Env, m mountClass) *cobra.Command {
	f := &mountFlags{}
	var plugin string
	c := clientCommand(env, "enable TYPE", "Enable a "+m.helpName,
		cobra.ExactArgs(1), func(s *session, args []string) error {
			kind := strings.TrimSpace(args[0])
			if kind == "plugin" && plugin != "" {
				kind = plugin
			}
			at := cmp.Or(s.mountPath(f.path), kind)
			config := f.config(s.flags)
			body := map[string]any{"type": kind, "description": f.description, "config": config}
			if options, ok := config["options"]; ok { // tune has them among the settings, enable beside them
				body["options"] = options
				delete(config, "options")
			}
			for _, name := range []string{"local", "seal-wrap"} {
				if on, err := s.flags.GetBool(name); err == nil && on {
					body[strings.ReplaceAll(name, "-", "_")] = true
				}
			}
			if _, err := s.put("enabling "+m.vaultName, m.route+"/"+at, body); err != nil {
				return err
			}
			return s.printLine("Success! Enabled %s %s at: %s/", kind, m.vaultName, at)
		})
	c.Flags().StringVar(&f.path, "path", "", "mount path (default: its type)")
	c.Flags().StringVar(&plugin, "plugin-name", "", "the type, if TYPE is \"plugin\"")
	c.Flags().Bool("local", false, "stored for compatibility; has no effect")
	c.Flags().Bool("seal-wrap", false, "stored for compatibility; has no effect")
	c.Flags().Bool("force-no-cache", false, "ignored, accepted for Vault compatibility; no cache is in front of a mount")
	f.register(c, m)
	return c
}

func newMountDisable(env *process.Env, m mountClass) *cobra.Command {
	return clientCommand(env, "disable PATH", "Disable a "+m.helpName+" and revoke all its "+m.issues,
		cobra.ExactArgs(1), func(s *session, args []string) error {
			at := s.mountPath(args[0])
			if err := s.confirmAuthorityRequest(http.MethodDelete, m.route+"/"+at, nil); err != nil {
				return err
			}
			if _, err := s.delete("disabling "+m.vaultName+" at "+at+"/", m.route+"/"+at, nil); err != nil {
				return err
			}
			return s.printLine("Success! Disabled the %s (if it existed) at: %s/", m.vaultName, at)
		})
}

func newMountTune(env *process.Env, m mountClass) *cobra.Command {
	f := &mountFlags{}
	var c *cobra.Command
	c = clientCommand(env, "tune PATH", "Change the settings of a "+m.helpName,
		cobra.ExactArgs(1), func(s *session, args []string) error {
			at := s.mountPath(args[0])
			body := f.config(s.flags)
			if c.Flags().Changed("description") {
				body["description"] = f.description
			}
			if len(body) == 0 {
				return fmt.Errorf("nothing to change: see %s --help", c.CommandPath())
			}
			if _, err := s.put("tuning "+m.vaultName+" "+at+"/", m.route+"/"+at+"/tune", body); err != nil {
				return err
			}
			return s.printLine("Success! Tuned the %s at: %s/", m.vaultName, at)
		})
	f.register(c, m)
	return c
}

func newMountMove(env *process.Env, m mountClass) *cobra.Command {
	return clientCommand(env, "move FROM TO", "Move a "+m.helpName+" and revoke all its "+m.issues,
		cobra.ExactArgs(2), func(s *session, args []string) error {
			from, to := m.prefix+s.mountPath(args[0])+"/", m.prefix+s.mountPath(args[1])+"/"
			if _, err := s.put("moving "+m.vaultName+" "+from, "sys/remount",
				map[string]any{"from": from, "to": to}); err != nil {
				return err
			}
			return s.printLine("Success! Moved %s %s to: %s", m.vaultName, from, to)
		})
}

// mountFlags are the flags of enable and tune.
type mountFlags struct {
	path, description string
	options           map[string]string
	version           int
}

// mountOptions are the tuning flags. Each API field has the flag's name with underscores for
// dashes.
var mountOptions = []struct {
	name, use string
	list      bool // may be repeated
}{
	{"default-lease-ttl", "default TTL of tokens and leases", false},
	{"max-lease-ttl", "maximum TTL of tokens and leases", false},
	{"token-type", "default-service, default-batch, service or batch", false},
	{"plugin-version", "version of an external plugin in the catalog", false},
	{"listing-visibility", "hidden or unauth", false},
	{"audit-non-hmac-request-keys", "request field that audit devices record unhashed; may be repeated", true},
	{"audit-non-hmac-response-keys", "response field that audit devices record unhashed; may be repeated", true},
	{"passthrough-request-headers", "request header to pass to the mount; may be repeated", true},
	{"allowed-response-headers", "response header that the mount may set; may be repeated", true},
}

// lockoutOptions are the fields of user_lockout_config, each with its flag.
var lockoutOptions = []struct{ name, flag, use string }{
	{"lockout_threshold", "user-lockout-threshold", "failed logins that lock a user out"},
	{"lockout_duration", "user-lockout-duration", "how long a user stays locked out"},
	{
		"lockout_counter_reset_duration", "user-lockout-counter-reset-duration",
		"time without a failed login after which the counter is reset",
	},
	{"lockout_disable", "user-lockout-disable", "true disables user lockout"},
}

func (f *mountFlags) register(c *cobra.Command, m mountClass) {
	fl := c.Flags()
	fl.StringVar(&f.description, "description", "", "description of the mount")
	fl.StringToStringVar(&f.options, "options", nil, "mount option as KEY=VALUE; may be repeated")
	for _, o := range mountOptions {
		if o.list {
			fl.StringArray(o.name, nil, o.use)
		} else {
			fl.String(o.name, "", o.use)
		}
	}
	if m.prefix != authClass.prefix {
		fl.IntVar(&f.version, "version", 0, "version of a KV mount: 1 or 2")
		return // user lockout applies to login methods only
	}
	for _, o := range lockoutOptions {
		fl.String(o.flag, "", o.use)
	}
}

// config returns the API fields for the tuning flags that were set.
func (f *mountFlags) config(fl *pflag.FlagSet) map[string]any {
	config, lockout := map[string]any{}, map[string]any{}
	for _, o := range mountOptions {
		field := strings.ReplaceAll(o.name, "-", "_")
		if fl.Changed(o.name) && o.list {
			config[field], _ = fl.GetStringArray(o.name) // register has given it this type
		} else if fl.Changed(o.name) {
			config[field] = fl.Lookup(o.name).Value.String()
		}
	}
	options := map[string]string{}
	maps.Copy(options, f.options)
	if f.version != 0 {
		options["version"] = strconv.Itoa(f.version)
	}
	if len(options) > 0 {
		config["options"] = options
	}
	for _, o := range lockoutOptions {
		if fl.Changed(o.flag) {
			lockout[o.name] = fl.Lookup(o.flag).Value.String()
		}
	}
	if len(lockout) > 0 {
		config["user_lockout_config"] = lockout
	}
	return config
}
