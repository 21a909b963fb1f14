package cli

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/person"
)

// groupPolicy returns the policy of a group. Its paths take the engine from the metadata of the
// group, so they match only for members. An older account or token may list a policy of that name
// already.
func groupPolicy(name string) string {
	const rules = `path "ENGINE/metadata/" { capabilities = ["list"] }
path "ENGINE/data/shared/*" { capabilities = ["create", "read", "update", "patch", "delete"] }
path "ENGINE/metadata/shared/*" { capabilities = ["read", "list"] }
path "ENGINE/undelete/shared/*" { capabilities = ["update"] }
path "ENGINE/data/HOME/*" { capabilities = ["create", "read", "update", "patch", "delete"] }
path "ENGINE/metadata/HOME/*" { capabilities = ["read", "list", "delete"] }
path "ENGINE/undelete/HOME/*" { capabilities = ["update"] }
path "auth/userpass/users/{{identity.entity.aliases.userpass.name}}/password" { capabilities = ["update"] }
`
	return strings.NewReplacer("ENGINE", "{{identity.groups.names."+name+".metadata.engine}}",
		"HOME", "home/{{identity.entity.name}}").Replace(rules)
}

// newIdentityAddTeam returns the command that sets up an identity group. It creates no namespace.
func newIdentityAddTeam(env *process.Env) *cobra.Command {
	var issuer string
	c := clientCommand(env, "add-team NAME", "Set up a team with passcodes, a shared folder and home folders",
		setupNameArg, func(s *session, args []string) error {
			name := args[0]
			if name == "auth" || name == "app" {
				return process.Exit(2, fmt.Errorf("the path %s/ is reserved: choose another name", name))
			}
			return s.setUpGroup(name, issuer)
		})
	c.Long = "Enable the login method userpass, and create a KV engine, a policy, a group and a login " +
		"enforcement that are all called NAME. The members of the group need a passcode to log in. They share " +
		"NAME/shared/, and each has the folder NAME/home/PERSON/. The team uses the MFA method NAME, or else " +
		person.TeamMethod + ". If neither exists, the command creates NAME. Write " + person.TeamMethod + " first, so " +
		"that a person needs one authenticator for all teams. The " +
		"command offers userpass on the sign-in page and changes nothing else that exists, so it is safe to repeat."
	c.Flags().StringVar(&issuer, "issuer", "", "name of your organization in authenticator apps, for a new MFA method (default: NAME)")
	return c
}

// findGroupMethod returns the name of a group's MFA method, and the method if it exists. Only an operator
// creates the shared method, because the right to reset its keys reaches the members of all groups.
func (s *session) findGroupMethod(group string) (string, map[string]any, error) {
	for _, name := range []string{group, person.TeamMethod} {
		if method, err := s.findMFAMethod(name); method != nil || err != nil {
			return name, method, err
		}
	}
	return group, nil, nil
}

func (s *session) setUpGroup(name, issuer string) error {
	methodName, method, err := s.findGroupMethod(name)
	if err != nil {
		return err
	}
	if err := s.runSetup(s.groupSteps(name, methodName, cmp.Or(issuer, name))); err != nil {
		return err
	}
	if method == nil {
		s.warn("This team has its own authenticator keys. For one authenticator in all teams, write the MFA method "+
			"%s before you add teams, or move them to it later.", person.TeamMethod)
	}
	if method != nil && issuer != "" && method["issuer"] != issuer {
		s.warn("Warning: the MFA method %s keeps its issuer %q.", methodName, method["issuer"])
	}
	if method["enable_self_enrollment"] == true {
		s.warn("Warning: the MFA method %s allows self-enrollment, so a member without a key needs only a password.", methodName)
	}
	if err := s.offerUserpass(); hasStatus(err, http.StatusForbidden) {
		s.warn("Warning: the sign-in page does not offer userpass. Repeat the command with a token that may change that.")
	} else if err != nil {
		return fmt.Errorf("%w\n\nThe setup is not complete, and it is safe to repeat the command", err)
	}
	return s.printLine("Success! Add each member with: %s PERSON -group=%s -passcodes=%s",
		s.command("identity add-person"),
		name, methodName)
}

// offerUserpass lists userpass on the sign-in page, unless an operator has hidden it.
func (s *session) offerUserpass() error {
	mount, err := s.mountFinder("sys/auth", "userpass")()
	config, _ := mount["config"].(map[string]any)
	switch visibility := config["listing_visibility"]; {
	case err != nil || visibility == "unauth":
		return err
	case visibility == "hidden":
		s.warn("Warning: the sign-in page hides userpass. To offer it, run: %s -listing-visibility=unauth userpass"+orAsk,
			s.command("auth tune"))
		return nil
	}
	body := map[string]any{"listing_visibility": "unauth"}
	if _, err := s.query("tuning userpass", http.MethodPost, "sys/auth/userpass/tune", body); err != nil {
		return err
	}
	return s.printLine("The sign-in page now offers userpass.")
}

// groupSteps creates the policy before the KV engine. An engine that exists without that policy holds the
// secrets of others, so it does not fit.
func (s *session) groupSteps(name, method, issuer string) []setupStep {
	policy := policyStep(name, groupPolicy(name))
	return []setupStep{
		{
			title: "the login method userpass", path: "sys/auth/userpass", find: s.mountFinder("sys/auth", "userpass"),
			body: map[string]any{"type": "userpass", "config": map[string]any{
				"listing_visibility": "unauth", "default_lease_ttl": "12h", "max_lease_ttl": "12h",
			}},
			fits: hasValues(map[string]any{"type": "userpass"}),
		},
		policy,
		{
			title: "the KV engine " + name, path: "sys/mounts/" + name, find: s.mountFinder("sys/mounts", name),
			body: map[string]any{"type": "kv", "options": map[string]any{"version": "2"}},
			fits: func(stored map[string]any) bool {
				earlier, _ := s.readIfExists(policy.path)
				return stored["type"] == "kv" && earlier != nil
			},
		},
		{
			title: "the group " + name, path: "identity/group/name/" + name,
			body: map[string]any{"policies": []any{name}, "metadata": map[string]any{"engine": name}},
		},
		{
			title: "the MFA method " + method, path: totpPath, body: map[string]any{"method_name": method, "issuer": issuer},
			find: func() (map[string]any, error) { return s.findMFAMethod(method) }, fits: hasValues(nil),
		},
		s.enforcementStep(name, method),
	}
}

// enforcementStep requires the MFA method of a group from its members.
func (s *session) enforcementStep(name, method string) setupStep {
	complete := func(body map[string]any) error {
		methods, methodsErr := s.mfaMethodIDs(method)
		groups, groupsErr := s.identityIDs("group", name)
		if err := cmp.Or(methodsErr, groupsErr); err != nil {
			return err
		}
		body["mfa_method_ids"], body["identity_group_ids"] = []any{methods[0]}, []any{groups[0]}
		return nil
	}
	return setupStep{
		title: "the login enforcement " + name, path: enforcementsPath + name, body: map[string]any{}, complete: complete,
		fits: func(stored map[string]any) bool {
			want := map[string]any{}
			return complete(want) == nil && hasValues(want)(stored)
		},
	}
}

// mountFinder returns a setupStep.find for an entry of a table of mounts.
func (s *session) mountFinder(table, path string) func() (map[string]any, error) {
	return func() (map[string]any, error) {
		mounts, err := s.readIfExists(table)
		mount, _ := mounts[path+"/"].(map[string]any)
		return mount, err
	}
}

// findMFAMethod returns the TOTP method with that name, or nil.
func (s *session) findMFAMethod(name string) (map[string]any, error) {
	a, err := s.list("listing MFA methods", totpPath, nil)
	if hasStatus(err, http.StatusNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	methods, _ := a.Data()["key_info"].(map[string]any)
	for _, m := range methods {
		if method, _ := m.(map[string]any); method["name"] == name {
			return method, nil
		}
	}
	return nil, nil
}
