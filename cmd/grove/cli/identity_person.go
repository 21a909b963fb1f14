package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/person"
)

// personFlags are the flags of `grove identity add-person`.
type personFlags struct {
	person.Request
	askPassword bool
}

func newIdentityAddPerson(env *process.Env) *cobra.Command {
	f := new(personFlags)
	c := clientCommand(env, "add-person NAME", "Add a person with an account, groups and passcodes",
		cobra.ExactArgs(1), f.run)
	c.Long = "Create the entity NAME with an account at a login method, add it to groups, and generate the key " +
		"for its authenticator app. A userpass account gets a generated password. The password and the key are " +
		"shown only once. Repeating the command completes an interrupted run, and replaces neither of them."
	fl := c.Flags()
	fl.StringVar(&f.Account, "account", "", "name of the account at the login method (default: NAME)")
	fl.StringVar(&f.Method, "method", "userpass", "path of the login method")
	fl.StringArrayVar(&f.Groups, "group", nil, "internal group to join; repeatable")
	fl.StringVar(&f.Passcodes, "passcodes", "", "MFA method for which to generate a key")
	fl.BoolVar(&f.askPassword, "ask-password", false, "read the password from the terminal or from standard input")
	return c
}

func (f *personFlags) run(s *session, args []string) error {
	if err := f.complete(s, args[0]); err != nil {
		return err
	}
	f.Command = s.command
	added, err := person.Add(s.personAPI, f.Request)
	if _, refused := errors.AsType[person.Refusal](err); refused {
		return process.Exit(2, err)
	}
	if err == nil {
		return s.printPerson(added, true)
	}
	if added.URL != "" { // a repeat cannot show it again
		err = errors.Join(err, s.printPerson(added, false))
	}
	return fmt.Errorf("%w\n\nThe person is not complete, and it is safe to repeat the command", err)
}

// complete validates the flags before anything is written, and asks for the password.
func (f *personFlags) complete(s *session, name string) error {
	f.Name = name
	if err := s.refuseEmptyFlags("account", "method", "passcodes"); err != nil {
		return err
	}
	switch {
	case s.client.WrapTTL != "":
		return errors.New("-wrap-ttl cannot wrap the results of several requests")
	case s.print.Field != "":
		return errors.New("-field would drop a password or key that is shown only once: use -format=json")
	case !f.askPassword:
		return nil
	}
	typed := map[string]any{}
	if err := s.promptIfMissing(typed, "password", "Password"); err != nil {
		return err
	}
	if f.Password = output.Text(typed["password"]); typed["password"] == "" {
		return errors.New("the password is empty")
	}
	return nil
}

// personAPI implements person.API.
func (s *session) personAPI(method, path string, body map[string]any, out any) (err error) {
	var a *client.Response
	if method == "LIST" {
		a, err = s.list("listing "+path, path, person.Query(body))
	} else {
		a, err = s.query("requesting "+path, method, path, body)
	}
	if err != nil || out == nil || a.Data() == nil {
		return personError(err)
	}
	return a.DecodeData(out)
}

// personError returns err as a person.API does.
func personError(err error) error {
	if refused, ok := errors.AsType[*client.APIError](err); ok {
		return person.WithStatus(refused.Status, err)
	}
	return err
}

func (s *session) printPerson(p person.Result, complete bool) error {
	if !s.print.IsTable() {
		return s.print.Encode(p)
	}
	for _, note := range p.Notes {
		s.warn("%s", note)
	}
	if complete {
		if err := s.printLine("Success! %s logs in at auth/%s as %s.", p.Name, p.Method, p.Account); err != nil {
			return err
		}
	}
	if p.Password != "" {
		if err := s.printLine("\nPassword: %s\nIt is not shown again.\n", p.Password); err != nil {
			return err
		}
	}
	if p.URL == "" {
		return nil
	}
	return printTOTPKey(s.env.Stdout, p.URL)
}
