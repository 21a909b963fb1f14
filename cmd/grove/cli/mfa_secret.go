package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/engine/totp"
	"github.com/tokengrove/grove/fsm/identity"
)

func isUUID(text string) bool {
	_, ok := identity.ParseID(text)
	return ok
}

// identityIDs returns the IDs of entities or groups that are given by ID or name, for a command that changes
// what applies to them.
func (s *session) identityIDs(kind string, texts ...string) (ids []string, err error) {
	defer func(ttl string) { s.client.WrapTTL = ttl }(s.client.WrapTTL)
	s.client.WrapTTL = "" // it is meant for the command's own response
	for _, text := range texts {
		if isUUID(text) {
			ids = append(ids, text)
			continue
		}
		if strings.Contains(text, ":") { // it may be METHOD:NAME
			id, err := s.findIDToChange(identityKind(kind), text)
			if err != nil {
				return nil, err
			}
			ids = append(ids, id)
			continue
		}
		a, err := s.put("looking up the "+kind, "identity/lookup/"+kind, map[string]any{"name": text})
		if err != nil {
			return nil, err
		}
		id, _ := a.Data()["id"].(string)
		if id == "" {
			s.reportMiss(identityKind(kind), text)
			return nil, process.Exit(2, fmt.Errorf("no %s is named %q", kind, text))
		}
		ids = append(ids, id)
	}
	return ids, nil
}

func newMFAEnroll(env *process.Env) *cobra.Command {
	c := clientCommand(env, "enroll METHOD [ENTITY]", "Generate the secret for an authenticator app",
		cobra.RangeArgs(1, 2), func(s *session, args []string) error {
			entities, err := s.identityIDs("entity", args[1:]...)
			if err != nil {
				return err
			}
			path, body := totpPath+"/generate", map[string]any{"method_id": args[0]}
			if len(entities) > 0 {
				path, body["entity_id"] = totpPath+"/admin-generate", entities[0]
			}
			a, err := s.put("generating the secret", path, body)
			switch {
			case err != nil:
				return err
			case a.Data() == nil:
				return process.Exit(2,
					errors.New("no secret was generated: to replace the existing one, "+
						"an administrator runs grove mfa reset first"))
			case !s.print.ForHumans():
				return s.print.Response(a)
			}
			return printTOTPKey(s.env.Stdout, output.Text(a.Data()["url"]))
		})
	c.Long = "Generate a TOTP secret for the entity of the current token, or for the given entity, and print it, " +
		"which is the only time that it is shown. " +
		"A terminal also shows it as a QR code. METHOD and ENTITY are names or IDs. " +
		"An existing secret is never replaced."
	return c
}

// printTOTPKey shows the key of an otpauth URL to a person.
func printTOTPKey(w io.Writer, address string) error {
	u, err := url.Parse(address)
	if err != nil {
		return errors.New("the response has no valid otpauth URL")
	}
	var code string
	if f, ok := w.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		modules, err := totp.Modules(address)
		if err != nil {
			return err
		}
		code = drawModules(modules) + "\n"
	}
	_, err = fmt.Fprintf(w, "Add this key to your authenticator app. It is not shown again.\n\n%sKey: %s\nURL: %s\n",
		code, output.EscapeControls(u.Query().Get("secret")), output.EscapeControls(address))
	return err
}

// drawModules draws two rows of a QR code in each line, black on white in any colour scheme.
func drawModules(rows [][]bool) string {
	glyphs := map[[2]bool]string{{false, false}: " ", {true, false}: "▀", {false, true}: "▄", {true, true}: "█"}
	var b strings.Builder
	for y := 0; y < len(rows); y += 2 {
		b.WriteString("\x1b[30;107m")
		for x, upper := range rows[y] {
			b.WriteString(glyphs[[2]bool{upper, y+1 < len(rows) && rows[y+1][x]}])
		}
		b.WriteString("\x1b[0m\n")
	}
	return b.String()
}

// secretCommand returns a command that changes the secret of an entity.
func secretCommand(env *process.Env, name, short, verb, done string) *cobra.Command {
	return clientCommand(env, name+" METHOD ENTITY", short, cobra.ExactArgs(2), func(s *session, args []string) error {
		entities, err := s.identityIDs("entity", args[1])
		if err != nil {
			return err
		}
		body := map[string]any{"method_id": args[0], "entity_id": entities[0]}
		_, err = s.do(request{
			action: "changing the secret", method: http.MethodPut, path: totpPath + "/" + verb, body: body,
			success: fmt.Sprintf("Success! %s: %s", done, args[1]),
		})
		return err
	})
}

func newMFAReset(env *process.Env) *cobra.Command {
	c := secretCommand(env, "reset", "Destroy the secret of an entity", "admin-destroy",
		"Destroyed the secret (if it existed) of")
	c.Long = "Destroy the TOTP secret of an entity, for example after the loss of a phone. " +
		"If the method allows self-enrollment, the next login with the " +
		"entity's credentials can get a new one; run `grove mfa enroll` at once to prevent that. " +
		"The command warns if there was no secret, and if the entity has secrets for other methods. " +
		"METHOD and ENTITY are names or IDs."
	return c
}

func newMFAUnlock(env *process.Env) *cobra.Command {
	c := secretCommand(env, "unlock", "End the lockout of an entity", "admin-unlock", "Unlocked")
	c.Long = "End the lockout that wrong passcodes have caused, and forget them. METHOD and ENTITY are names or IDs."
	return c
}

func newMFAEntities(env *process.Env) *cobra.Command {
	var locked bool
	c := clientCommand(env, "entities METHOD", "List the entities that have a secret",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			ids, err := s.mfaMethodIDs(args[0])
			if err != nil {
				return err
			}
			a, err := s.listAllSecrets(ids[0], locked)
			if err != nil {
				return replaceNotFound(err, "no entities")
			}
			return s.printKeyInfo(a, []column{
				{"Name", "name"}, {"ID", "entity_id"}, {"Enrolled", "creation_time"}, {"Locked until", "locked_until"},
			})
		})
	c.Long = "List the entities that have a secret for a TOTP method, with the end of their lockout."
	c.Flags().BoolVar(&locked, "locked", false, "list only the entities that are locked out")
	return c
}

// listAllSecrets joins the pages of a method's entities into one response.
func (s *session) listAllSecrets(method string, locked bool) (all *client.Response, err error) {
	var keys []any
	info := map[string]any{}
	for after := ""; ; after = output.Text(keys[len(keys)-1]) {
		a, err := s.list("listing entities", totpPath+"/"+method+"/entities",
			url.Values{"after": {after}, "locked": {strconv.FormatBool(locked)}})
		if err != nil && (all == nil || !isNotFound(err)) {
			return nil, err
		}
		pageKeys, _ := a.Data()["keys"].([]any)
		pageInfo, _ := a.Data()["key_info"].(map[string]any)
		if all = cmp.Or(all, a); len(pageKeys) == 0 {
			break
		}
		keys = append(keys, pageKeys...)
		maps.Copy(info, pageInfo)
	}
	all.Fields["data"] = map[string]any{"keys": keys, "key_info": info}
	all.Body, err = json.Marshal(all.Fields)
	return all, err
}
