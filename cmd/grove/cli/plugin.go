package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/server"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/httpapi/wire"
)

const pluginCatalogPath = "sys/plugins/catalog"

// missingPluginCommands explains the commands of Vault and OpenBao that Grove lacks.
var missingPluginCommands = map[string]string{
	"reload-status": "a reload reaches every node, and `grove operator diagnose` names those that cannot run a plugin",
	"runtime":       "Grove runs a plugin as a child process, and has no container runtimes",
}

func newPlugin(env *process.Env) *cobra.Command {
	c := group("plugin", "Install, register and reload plugins; most plugins of Vault and OpenBao work",
		newPluginRegister(env), newPluginDeregister(env), newPluginInfo(env), newPluginList(env), newPluginReload(env),
		server.NewPluginInitCommand(env),
		clientCommand(env, "status", "List the registered plugins with the mounts that use them", cobra.NoArgs, showPluginStatus))
	c.FParseErrWhitelist.UnknownFlags = true // those of the missing commands
	c.Args = func(_ *cobra.Command, args []string) error {
		if len(args) > 0 && missingPluginCommands[args[0]] != "" {
			return fmt.Errorf("there is no `plugin %s`: %s", args[0], missingPluginCommands[args[0]])
		}
		return nil
	}
	return c
}

func checkPluginType(typ string) error {
	if !catalog.Type(typ).Valid() {
		return fmt.Errorf("%q is not a supported plugin type: want auth, database or secret", typ)
	}
	return nil
}

// pluginPath returns the route and the name for the arguments [TYPE] NAME.
func pluginPath(args []string) (path, name string, err error) {
	name = strings.TrimSpace(args[len(args)-1])
	switch {
	case name == "" || strings.Contains(name, "/"):
		return "", "", fmt.Errorf("%q is not the name of a plugin", name)
	case len(args) == 2:
		typ := strings.TrimSpace(args[0])
		return pluginCatalogPath + "/" + typ + "/" + name, name, checkPluginType(typ)
	case catalog.Type(name).Valid():
		return "", "", fmt.Errorf("the name of the plugin must follow the type %s", name)
	}
	return pluginCatalogPath + "/" + name, name, nil
}

func versionQuery(version string) url.Values {
	if version == "" {
		return nil
	}
	return url.Values{"version": {version}}
}

func newPluginRegister(env *process.Env) *cobra.Command {
	var command, sum, version, image, runtime string
	var arguments, variables []string
	var download bool
	c := clientCommand(env, "register [TYPE] NAME", "Add a binary of the plugin directory to the catalog",
		cobra.RangeArgs(1, 2), func(s *session, args []string) error {
			path, name, err := pluginPath(args)
			if err != nil {
				return err
			}
			if sum == "" && image == "" && !download {
				return errors.New("-sha256 is required: pass the first word that sha256sum prints for the binary")
			}
			body := map[string]any{
				"command": cmp.Or(command, name), "sha256": sum, "version": version, "args": arguments, "env": variables,
				"oci_image": image, "runtime": runtime, "download": download,
			}
			_, err = s.do(request{
				action: "registering plugin " + name, method: http.MethodPut, path: path, body: body,
				success: "Success! Registered plugin: " + name,
			})
			return err
		})
	f := c.Flags()
	f.StringVar(&sum, "sha256", "", "SHA-256 of the binary, in hexadecimal; required")
	f.StringVar(&command, "command", "", "name of the binary in the plugin directory (default: NAME)")
	f.StringVar(&version, "version", "", "semantic version (default: the one that the plugin reports, if any)")
	f.StringArrayVar(&arguments, "args", nil, "argument of the plugin; may be repeated")
	f.StringArrayVar(&variables, "env", nil, "variable of the plugin as KEY=VALUE; may be repeated")
	f.StringVar(&image, "oci_image", "", "refused: Grove runs no containers")
	f.StringVar(&runtime, "runtime", "", "refused: Grove runs no containers")
	f.BoolVar(&download, "download", false, "refused: only a plugin block of the configuration causes a download")
	return c
}

func newPluginDeregister(env *process.Env) *cobra.Command {
	var version string
	c := clientCommand(env, "deregister [TYPE] NAME", "Remove a plugin from the catalog",
		cobra.RangeArgs(1, 2), func(s *session, args []string) error {
			path, name, err := pluginPath(args)
			if err != nil {
				return err
			}
			_, err = s.do(request{
				action: "deregistering plugin " + name, method: http.MethodDelete, path: path, query: versionQuery(version),
				success: "Success! Deregistered plugin (if it was registered): " + name,
			})
			return err
		})
	c.Flags().StringVar(&version, "version", "", "version to remove (default: the registration without one)")
	return c
}

func newPluginInfo(env *process.Env) *cobra.Command {
	var version string
	c := clientCommand(env, "info [TYPE] NAME", "Show the registration of a plugin",
		cobra.RangeArgs(1, 2), func(s *session, args []string) error {
			path, name, err := pluginPath(args)
			if err != nil {
				return err
			}
			a, err := s.getWithQuery("reading plugin "+name, path, versionQuery(version))
			if err != nil {
				return replaceNotFound(err, "the catalog has no plugin %s with the version %q: "+
					"`grove plugin list` shows the values for -version", name, version)
			}
			if !s.print.ForHumans() {
				return s.print.Object(a.Data(), nil)
			}
			return s.print.Response(a)
		})
	c.Flags().StringVar(&version, "version", "", "version to show (default: the registration without one)")
	return c
}

func newPluginList(env *process.Env) *cobra.Command {
	var detailed bool
	c := clientCommand(env, "list [TYPE]", "List the built-in and the registered plugins",
		cobra.MaximumNArgs(1), func(s *session, args []string) error {
			if len(args) == 1 {
				if err := checkPluginType(args[0]); err != nil {
					return err
				}
			}
			a, err := s.get("listing plugins", pluginCatalogPath)
			if err != nil {
				return err
			}
			return s.printPlugins(a.Data(), strings.Join(args, ""), detailed)
		})
	c.Flags().BoolVar(&detailed, "detailed", false, "also show hashes, and which plugins are built in")
	return c
}

// printPlugins prints the catalog, or the part of one type.
func (s *session) printPlugins(data map[string]any, typ string, detailed bool) error {
	all, _ := data["detailed"].([]any)
	listed := []any{}
	for _, entry := range all {
		if p, ok := entry.(map[string]any); ok && (typ == "" || p["type"] == typ) {
			p["sha256"], _ = p["sha256"].(string) // a built-in engine has none
			listed = append(listed, entry)
		}
	}
	if !s.print.ForHumans() { // as Vault prints it
		object := map[string]any{"details": listed}
		for _, t := range catalog.Types() {
			if typ == "" || typ == string(t) {
				object[string(t)] = data[string(t)]
			}
		}
		return s.print.Object(object, nil)
	}
	columns := []column{{"Name", "name"}, {"Type", "type"}, {"Version", "version"}}
	if detailed {
		columns = append(columns, column{"Built in", "builtin"}, column{"SHA256", "sha256"})
	} else if typ != "" {
		columns = []column{columns[0], columns[2]}
	}
	return s.printColumns(listed, columns)
}

func newPluginReload(env *process.Env) *cobra.Command {
	var name, typ, scope string
	var mounts []string
	c := clientCommand(env, "reload [NAME]", "Replace the processes of a plugin, or of some mounts, on all nodes",
		cobra.MaximumNArgs(1), func(s *session, args []string) error {
			if len(args) == 1 && name != "" {
				return errors.New("name the plugin either as the argument or with -plugin")
			}
			name := cmp.Or(name, strings.Join(args, ""))
			path, body := "sys/plugins/reload/backend", map[string]any{"plugin": name, "mounts": mounts, "scope": scope}
			success := "Success! Reloaded plugin: " + name
			switch {
			case (name == "") == (len(mounts) == 0):
				return errors.New("exactly one of -plugin and -mounts is needed")
			case name == "" && typ != "":
				return errors.New("-type goes with -plugin, and not with -mounts")
			case name == "":
				success = fmt.Sprintf("Success! Reloaded mounts: %s", mounts)
			case typ != "":
				if err := checkPluginType(typ); err != nil {
					return err
				}
				path, body = "sys/plugins/reload/"+typ+"/"+name, map[string]any{"scope": scope}
			}
			_, err := s.do(request{action: "reloading plugins", method: http.MethodPut, path: path, body: body, success: success})
			return err
		})
	f := c.Flags()
	f.StringVar(&name, "plugin", "", "name of the plugin")
	f.StringVar(&typ, "type", "", "type of the plugin: auth, database or secret (default: any)")
	f.StringSliceVar(&mounts, "mounts", nil, "paths of mounts, such as aws,auth/radius; may be repeated")
	f.StringVar(&scope, "scope", "", "only \"global\" is allowed, which every reload is")
	return c
}

func showPluginStatus(s *session, _ []string) error {
	a, err := s.get("listing the registered plugins", "sys/grove/plugins")
	if err != nil {
		return err
	}
	return printDecodedData(s.print, a, func(list wire.PluginList) error {
		if len(list.Plugins) == 0 {
			return s.printLine("No plugin is registered.")
		}
		var rows [][]string
		for _, p := range list.Plugins {
			var uses []string
			for _, u := range p.Uses {
				uses = append(uses, u.Path+" (leases: "+strconv.Itoa(u.Leases)+")")
			}
			if p.Pinned {
				p.Version += " (pinned)"
			}
			rows = append(rows, []string{p.Name, p.Type, p.Version, strings.Join(uses, ", "), cmp.Or(p.Problem, "ok")})
		}
		return output.WriteTable(s.env.Stdout, []string{"Name", "Type", "Version", "Used by", "On this node"}, rows)
	})
}
