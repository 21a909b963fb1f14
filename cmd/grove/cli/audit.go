package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

const auditPath = "sys/audit"

func newAuditList(env *process.Env) *cobra.Command {
	var detailed bool
	c := clientCommand(env, "list", "List the audit devices", cobra.NoArgs, func(s *session, _ []string) error {
		a, err := s.get("listing audits", auditPath)
		if err != nil {
			return err
		}
		return s.printAuditDevices(a.Data(), detailed)
	})
	c.Flags().BoolVar(&detailed, "detailed", false, "also show the options")
	return c
}

func newAuditEnable(env *process.Env) *cobra.Command {
	var path, description string
	var local bool
	c := clientCommand(env, "enable TYPE [KEY=VALUE…]", "Enable an audit device: file, syslog or socket",
		cobra.MinimumNArgs(1), func(s *session, args []string) error {
			options, err := s.parseFields(args[1:])
			if err != nil {
				return err
			}
			kind := strings.ToLower(strings.TrimSpace(args[0]))
			at := cmp.Or(s.mountPath(path), kind)
			body := map[string]any{"type": kind, "description": description, "options": options, "local": local}
			if _, err := s.put("enabling audit device", auditPath+"/"+at, body); err != nil {
				return err
			}
			return s.printLine("Success! Enabled the %s audit device at: %s/", kind, at)
		})
	c.Flags().StringVar(&path, "path", "", "path of the device (default: its type)")
	c.Flags().StringVar(&description, "description", "", "description of the device")
	c.Flags().BoolVar(&local, "local", false, "stored for compatibility; has no effect")
	return c
}

func newAuditDisable(env *process.Env) *cobra.Command {
	return clientCommand(env, "disable PATH", "Disable an audit device",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			at := s.mountPath(args[0])
			if _, err := s.delete("disabling audit device", auditPath+"/"+at, nil); err != nil {
				return err
			}
			return s.printLine("Success! Disabled audit device (if it was enabled) at: %s/", at)
		})
}

func (s *session) printAuditDevices(devices map[string]any, detailed bool) error {
	switch {
	case !s.print.ForHumans():
		return s.print.Object(devices, nil)
	case len(devices) == 0:
		return process.Exit(2, fmt.Errorf("no audit devices are enabled"))
	}
	cs := []column{{"Path", "path"}, {"Type", "type"}, {"Description", "description"}}
	if detailed {
		cs = append(cs, column{"Local", "local"}, column{"Options", "options"})
	}
	var list []any
	for _, path := range slices.Sorted(maps.Keys(devices)) {
		if d, ok := devices[path].(map[string]any); ok {
			d["options"] = output.Pairs(d["options"])
			list = append(list, d)
		}
	}
	return s.printColumns(list, cs)
}
