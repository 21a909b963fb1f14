package cli

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/textfile"
)

const (
	adoptionPath   = "sys/grove/migration/adoption"
	dependentsPath = "sys/grove/migration/dependents"
)

// adoptFlags are the flags of `grove migrate adopt`.
type adoptFlags struct {
	oldServerFlags
	duration, checkInterval string
}

func newMigrateAdopt(env *process.Env) *cobra.Command {
	f := &adoptFlags{}
	c := clientCommand(env, "adopt", "Let the living tokens of the old server work in Grove", cobra.NoArgs, f.run)
	c.Long = `Let the living tokens of the old server work in Grove.

During the adoption, a revocation in Grove also revokes the matching tokens at the old server, with their
children and leases. Earlier revocations of many tokens end nothing there: they only bar their matches,
and suspend the tokens that may descend from them.`
	f.register(c)
	c.Flags().StringVar(&f.duration, "for", "", "how long tokens are adopted, such as 168h")
	c.Flags().StringVar(&f.checkInterval, "check-interval", "1m",
		"how often Grove looks for revocations at the old server")
	return c
}

func (f *adoptFlags) run(s *session, _ []string) error {
	token, err := f.readToken()
	body := map[string]any{
		"address": f.address, "token": token, "duration": f.duration, "check_interval": f.checkInterval,
	}
	if f.namespace != "" {
		body["namespace"] = f.namespace
	}
	for name, file := range map[string]string{
		"ca_cert": f.caCert, "client_cert": f.clientCert, "client_key": f.clientKey,
	} {
		if err == nil && file != "" {
			body[name], err = textfile.Read(file)
		}
	}
	switch {
	case err != nil:
		return err
	case f.duration == "":
		return errors.New("-for is needed, such as -for=168h")
	}
	if _, err := s.put("starting the adoption", adoptionPath, body); err != nil {
		return err
	}
	return s.printLine("Success! Grove adopts the tokens of %s for %s", f.address, f.duration)
}

func showAdoption(s *session, _ []string) error {
	return s.printResponse(s.get("reading the state of the adoption", adoptionPath))
}

// stopFlags are the flags of `grove migrate stop`.
type stopFlags struct{ dryRun, yes, detach bool }

func newMigrateStop(env *process.Env) *cobra.Command {
	f := &stopFlags{}
	c := clientCommand(env, "stop", "End the adoption of tokens", cobra.NoArgs, f.run)
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "only list the clients that would be cut off; "+
		"the exit code is 2 if there are any, or if the list is incomplete")
	c.Flags().BoolVar(&f.detach, "detach", false,
		"let adopted tokens outlive their parents at the old server; also works after the end")
	c.Flags().BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	return c
}

func (f *stopFlags) run(s *session, _ []string) error {
	if f.detach && f.dryRun {
		return errors.New("-detach cannot be combined with -dry-run, which lists the tokens that it concerns")
	}
	list, anyCutOff, complete, err := s.describeDependents(f.detach)
	switch {
	case f.dryRun && err != nil:
		return err
	case f.dryRun && anyCutOff:
		fmt.Fprint(s.env.Stdout, list)
		return process.Exit(2, errors.New("the end of the adoption would cut these clients off"))
	case f.dryRun && !complete:
		fmt.Fprint(s.env.Stdout, list)
		return process.Exit(2,
			errors.New("clients may depend on the adoption: mend what was not checked, and try again"))
	case f.dryRun:
		fmt.Fprint(s.env.Stdout, list)
		return s.printLine("No known client depends on the adoption")
	case err != nil: // nothing may keep an operator from ending the adoption
		s.warn("WARNING! The clients that are cut off cannot be listed: %v", err)
	}
	fmt.Fprint(s.env.Stderr, list)
	question := "End the adoption, and cut these clients off?"
	if !complete {
		question = "End the adoption, and perhaps cut clients off that are not listed?"
	}
	if (anyCutOff || !complete) && !f.yes && s.canConfirm() && !s.confirm(question) {
		return errors.New("the adoption continues")
	}
	end := request{action: "ending the adoption", method: http.MethodDelete, path: adoptionPath}
	if f.detach {
		end.query = url.Values{"detach": {"true"}}
	}
	if _, err := s.do(end); err != nil {
		return err
	}
	if anyCutOff {
		return s.printLine("Success! Grove adopts nothing more. The listed clients cannot renew or log in, " +
			"unless grove migrate adopt runs again")
	}
	return s.printLine("Success! Grove adopts no more tokens")
}

// dependents are the clients of one kind that need the adoption.
type dependents struct {
	Count int
	Names []string
}

// describeDependents returns the list of the clients that the end of the adoption cuts off.
func (s *session) describeDependents(detach bool) (list string, anyCutOff, complete bool, err error) {
	a, err := s.client.Preparatory().Call(s.ctx, http.MethodGet, dependentsPath, nil, nil)
	if err != nil {
		return "", false, false, err
	}
	var data struct {
		Renewing      dependents `json:"renewing_tokens"`
		SecretIDs     dependents `json:"secret_ids"`
		Suspended     dependents `json:"suspended_tokens"`
		Parentless    dependents `json:"tokens_with_unknown_parent"`
		Tokens, Users dependents
		Unchecked     []string
		Detached      bool
	}
	if err := a.DecodeData(&data); err != nil {
		return "", false, false, err
	}
	var b strings.Builder
	describe := func(title string, d dependents) {
		if d.Count == 0 {
			return
		}
		anyCutOff = true
		fmt.Fprintf(&b, "%s (%d):\n", title, d.Count)
		for _, name := range d.Names {
			fmt.Fprintf(&b, "  %s\n", output.SingleLine(name))
		}
		if more := d.Count - len(d.Names); more > 0 {
			fmt.Fprintf(&b, "  and %d more\n", more)
		}
	}
	describe("Adopted tokens that expire at their deadline, because renewals no longer extend them", data.Renewing)
	describe("Adopted tokens that may descend from a revoked one, and stay suspended until the hold is released",
		data.Suspended)
	describe("Tokens of the old server that were not adopted", data.Tokens)
	describe("Users whose password was not adopted", data.Users)
	describe("Secret IDs that were not adopted, or have uses left at the old server", data.SecretIDs)
	if cutsOff := anyCutOff; detach || data.Detached {
		describe("Detached tokens, which keep working when their unknown parent is revoked, and remain renewable "+
			"if they are periodic", data.Parentless)
		anyCutOff = cutsOff
	} else if data.Parentless.Count > 0 {
		describe("Adopted tokens with an unknown parent, which are suspended when an adopted token that may be their "+
			"ancestor is revoked", data.Parentless)
		b.WriteString("  They end with their parents only while Grove can ask the old server.\n" +
			"  Give their holders tokens of Grove, and revoke each with grove token revoke -accessor.\n" +
			"  Or let them outlive their parents in every case with grove migrate stop -detach.\n")
	}
	for _, reason := range data.Unchecked {
		fmt.Fprintf(&b, "Not checked: %s\n", output.SingleLine(reason))
	}
	return b.String(), anyCutOff, len(data.Unchecked) == 0, nil
}
