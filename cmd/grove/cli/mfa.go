package cli

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	totpPath         = "identity/mfa/method/totp"
	enforcementsPath = "identity/mfa/login-enforcement/"
)

func newMFA(env *process.Env) *cobra.Command {
	return group("mfa", "Require passcodes at login, and manage authenticators",
		group("method", "List, write and delete TOTP methods",
			newMFAMethodList(env), newMFAMethodWrite(env), newMFAMethodDelete(env)),
		group("enforcement", "List, write and delete login enforcements",
			newEnforcementList(env), newEnforcementWrite(env), newEnforcementDelete(env)),
		newMFAEnroll(env), newMFAEntities(env), newMFAReset(env), newMFAUnlock(env))
}

// mfaNameArg accepts a name that is one segment of a path, followed by at most more arguments.
func mfaNameArg(more int) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) == 0 || len(args) > 1+more || strings.Trim(args[0], ".") == "" ||
			strings.ContainsAny(args[0], "/=") {
			return fmt.Errorf("got the arguments %q, want a name without slashes and equals signs first", args)
		}
		return nil
	}
}

// printKeyInfo prints the key_info of a list as a table.
func (s *session) printKeyInfo(a *client.Response, columns []column) error {
	if !s.print.ForHumans() {
		return s.print.Response(a)
	}
	info, _ := a.Data()["key_info"].(map[string]any)
	var rows []any
	for _, key := range slices.Sorted(maps.Keys(info)) {
		row, _ := info[key].(map[string]any)
		cells := map[string]any{}
		for _, c := range columns {
			if cells[c.key] = row[c.key]; row[c.key] == nil {
				cells[c.key] = "n/a"
			}
		}
		rows = append(rows, cells)
	}
	return s.printColumns(rows, columns)
}

// mfaMethodIDs returns the IDs of methods that are given by ID or name. Only names need the list.
func (s *session) mfaMethodIDs(methods ...string) (ids []string, err error) {
	var list struct {
		Methods map[string]struct{ Name string } `json:"key_info"`
	}
	if slices.ContainsFunc(methods, func(m string) bool { return !isUUID(m) }) {
		a, err := s.list("listing MFA methods", totpPath, nil)
		if err == nil {
			err = a.DecodeData(&list)
		}
		if err != nil && !isNotFound(err) {
			return nil, err
		}
	}
	byName := map[string]string{}
	for id, m := range list.Methods {
		byName[cmp.Or(m.Name, id)] = id
	}
	for _, m := range methods {
		if byName[m] == "" && !isUUID(m) {
			return nil, process.Exit(2, fmt.Errorf("no MFA method is named %q: see %s", m, s.command("mfa method list")))
		}
		ids = append(ids, cmp.Or(byName[m], m))
	}
	return ids, nil
}

func newMFAMethodList(env *process.Env) *cobra.Command {
	c := clientCommand(env, "list", "List the TOTP methods", cobra.NoArgs, func(s *session, _ []string) error {
		a, err := s.list("listing MFA methods", totpPath, nil)
		if err != nil {
			return replaceNotFound(err, "no MFA methods")
		}
		return s.printKeyInfo(a, []column{
			{"Name", "name"}, {"ID", "id"}, {"Issuer", "issuer"}, {"Self-enrollment", "enable_self_enrollment"},
		})
	})
	c.Long = "List the TOTP methods with their names and IDs."
	return c
}

func newMFAMethodWrite(env *process.Env) *cobra.Command {
	c := clientCommand(env, "write NAME KEY=VALUE…", "Create or replace a TOTP method",
		mfaNameArg(math.MaxInt16), func(s *session, args []string) error {
			fields, err := s.parseFields(args[1:])
			if err != nil {
				return err
			}
			fields["method_name"] = args[0]
			a, err := s.put("writing the MFA method", totpPath, fields)
			switch {
			case err != nil:
				return err
			case !s.print.ForHumans():
				return s.print.Response(a)
			}
			return s.printLine("Success! Wrote MFA method: %s\nIts ID is %s",
				args[0], output.Text(a.Data()["method_id"]))
		})
	c.Long = "Create or replace a TOTP method. It needs issuer=TEXT, which authenticator apps show. " +
		"With enable_self_enrollment=true, users without any " +
		"secret get one during their next login. The other keys are max_validation_attempts, period, digits, " +
		"algorithm, skew, key_size and qr_size. " +
		"Omitted keys get their defaults. Existing secrets keep working."
	return c
}

func newMFAMethodDelete(env *process.Env) *cobra.Command {
	c := clientCommand(env, "delete METHOD", "Delete a TOTP method",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			ids, err := s.mfaMethodIDs(args[0])
			if err != nil {
				return err
			}
			if _, err := s.delete("deleting the MFA method", totpPath+"/"+ids[0], nil); err != nil {
				return err
			}
			return s.printLine("Success! Deleted MFA method: %s", args[0])
		})
	c.Long = "Delete a TOTP method, given by name or ID, with the secrets of all entities. No enforcement may use it."
	return c
}

func newEnforcementList(env *process.Env) *cobra.Command {
	c := clientCommand(env, "list", "List the login enforcements", cobra.NoArgs, func(s *session, _ []string) error {
		a, err := s.list("listing enforcements", enforcementsPath, nil)
		if err != nil {
			return replaceNotFound(err, "no login enforcements")
		}
		return s.printKeyInfo(a, []column{
			{"Name", "name"}, {"Methods", "mfa_method_ids"}, {"Accessors", "auth_method_accessors"},
			{"Types", "auth_method_types"},
			{"Groups", "identity_group_ids"}, {"Entities", "identity_entity_ids"},
		})
	})
	c.Long = "List the login enforcements with their methods and the logins that they select."
	return c
}

// enforcementFlags are the flags of `grove mfa enforcement write`.
type enforcementFlags struct{ methods, paths, types, groups, entities []string }

func newEnforcementWrite(env *process.Env) *cobra.Command {
	f := &enforcementFlags{}
	c := clientCommand(env, "write NAME", "Require a passcode from some logins", mfaNameArg(0), f.run)
	c.Long = "Create or replace a login enforcement. From now on, a login that any of -auth-path, -auth-type, " +
		"-group and -entity selects needs a passcode " +
		"of one of the methods. Existing tokens keep working."
	fl := c.Flags()
	fl.StringArrayVar(&f.methods, "method", nil,
		"name or ID of a TOTP method that satisfies the enforcement; repeatable")
	fl.StringArrayVar(&f.paths, "auth-path", nil, "path of a login method, such as ldap; repeatable")
	fl.StringArrayVar(&f.types, "auth-type", nil, "type of login methods, such as userpass; repeatable")
	fl.StringArrayVar(&f.groups, "group", nil, "name, ID or METHOD:NAME of a group, which includes its subgroups; repeatable")
	fl.StringArrayVar(&f.entities, "entity", nil, "name, ID or METHOD:NAME of an entity; repeatable")
	return c
}

func (f *enforcementFlags) run(s *session, args []string) error {
	if len(f.methods) == 0 || len(f.paths)+len(f.types)+len(f.groups)+len(f.entities) == 0 {
		return errors.New("an enforcement needs -method, and one of -auth-path, -auth-type, -group and -entity")
	}
	methods, methodsErr := s.mfaMethodIDs(f.methods...)
	accessors, pathsErr := s.authAccessors(f.paths)
	groups, groupsErr := s.identityIDs("group", f.groups...)
	entities, entitiesErr := s.identityIDs("entity", f.entities...)
	if err := cmp.Or(methodsErr, pathsErr, groupsErr, entitiesErr); err != nil {
		return err
	}
	body := map[string]any{
		"mfa_method_ids": methods, "auth_method_accessors": wire.OrEmpty(accessors),
		"auth_method_types":  wire.OrEmpty(f.types),
		"identity_group_ids": wire.OrEmpty(groups), "identity_entity_ids": wire.OrEmpty(entities),
	}
	if _, err := s.put("writing the enforcement", enforcementsPath+args[0], body); err != nil {
		return err
	}
	return s.printLine("Success! Wrote login enforcement: %s", args[0])
}

// authAccessors returns the accessors of the login methods at paths.
func (s *session) authAccessors(paths []string) (accessors []string, err error) {
	if len(paths) == 0 {
		return nil, nil
	}
	a, err := s.get("listing login methods", "sys/auth")
	if err != nil {
		return nil, err
	}
	for _, path := range paths {
		mount, ok := a.Data()[strings.TrimPrefix(strings.Trim(path, "/"), "auth/")+"/"].(map[string]any)
		if !ok {
			return nil, process.Exit(2, fmt.Errorf("no login method is enabled at %q: see %s", path, s.command("auth list")))
		}
		accessors = append(accessors, output.Text(mount["accessor"]))
	}
	return accessors, nil
}

func newEnforcementDelete(env *process.Env) *cobra.Command {
	c := clientCommand(env, "delete NAME", "Delete a login enforcement",
		mfaNameArg(0), func(s *session, args []string) error {
			if _, err := s.delete("deleting the enforcement", enforcementsPath+args[0], nil); err != nil {
				return err
			}
			return s.printLine("Success! Deleted login enforcement (if it existed): %s", args[0])
		})
	c.Long = "Delete a login enforcement. Its logins need no passcode any longer, " +
		"unless another enforcement selects them."
	return c
}
