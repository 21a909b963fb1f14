package cli

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/wire"
)

// accessRequestFlags are the flags of `grove access request`.
type accessRequestFlags struct {
	reason, ttl, resume      string
	noWait, store, tokenOnly bool
}

func newAccessRequest(env *process.Env) *cobra.Command {
	f := new(accessRequestFlags)
	c := clientCommand(env, "request OFFER", "Ask for an offer, wait for its approval, and get the token", f.checkArgs, f.run)
	c.Long = "Ask for the policies of an offer, wait until others have approved, and print a token with a fixed end. " +
		"The token is a child of your login, which stays stored unless you add -store. " +
		"A request outlasts an interrupted wait: continue with -resume and the same login. " +
		"The exit code is 2 if the request is denied or ends."
	c.Example = "  grove access request production -reason=INC-42 -ttl=30m -token-only"
	fl := c.Flags()
	fl.StringVar(&f.reason, "reason", "", "why you need the access; approvers and the audit trail see it")
	fl.StringVar(&f.ttl, "ttl", "", "lifetime of the token from its collection (default: the longest of the offer)")
	fl.StringVar(&f.resume, "resume", "", "wait for the request with this ID instead of making a new one")
	fl.BoolVar(&f.noWait, "no-wait", false, "only ask, and print the request")
	fl.BoolVar(&f.store, "store", false, "store the token in place of your login, and do not print it")
	fl.BoolVar(&f.tokenOnly, "token-only", false, "only print the token")
	c.MarkFlagsMutuallyExclusive("no-wait", "store", "token-only")
	for _, name := range []string{"reason", "ttl", "no-wait"} {
		c.MarkFlagsMutuallyExclusive("resume", name)
	}
	return c
}

func (f *accessRequestFlags) checkArgs(c *cobra.Command, args []string) error {
	switch {
	case !c.Flags().Changed("resume"):
		return offerArg(0)(c, args)
	case len(args) > 0:
		return errors.New("-resume takes no offer, because the request has one")
	}
	return requestIDArg(c, []string{f.resume})
}

func (f *accessRequestFlags) validate(s *session) error {
	switch {
	case f.resume == "" && strings.TrimSpace(f.reason) == "":
		return errors.New("a request needs -reason=TEXT, which the approvers see")
	case f.noWait:
	case s.client.HasIdempotencyKey() || s.client.PrintsOnly():
		return errors.New("-idempotency-key, -output-curl-string and -output-policy apply to one request: add -no-wait")
	case f.store && s.client.WrapTTL != "":
		return errors.New("-store needs the token itself, so it excludes -wrap-ttl")
	case s.print.Field == "token" && !f.store:
		f.tokenOnly = true
	case s.print.Field != "":
		return errors.New("-field would drop the token, which is shown only once: use -token-only or -format=json")
	}
	return s.refuseEmptyFlags("ttl")
}

func (f *accessRequestFlags) run(s *session, args []string) error {
	if err := f.validate(s); err != nil {
		return err
	}
	if f.noWait {
		return f.askOnly(s, args[0])
	}
	switch {
	case f.tokenOnly && s.client.WrapTTL != "":
		s.print.Field = "wrapping_token"
	case f.tokenOnly:
		s.print.Field = "token"
	}
	// An approval is spent only once, so a broken token helper must show before the wait.
	place, store, err := (&loginFlags{noStore: !f.store}).tokenStore(s)
	if err != nil {
		return err
	}
	id := f.resume
	if id == "" {
		asker := *s
		asker.client = s.client.ForPreparation()
		r, _, err := f.ask(&asker, args[0])
		if err != nil {
			return err
		}
		id = r.ID
		s.warn("Waiting for the approval. After an interruption, continue with: %s", s.resumeCommand(id))
	}
	r, err := s.awaitApproval(id)
	if err != nil {
		return err
	}
	s.client.EnsureIdempotencyKey() // a lost response must not cost the approval
	a, err := s.post("collecting the token", accessRequestPath(id)+"/collect", map[string]any{})
	if err != nil {
		return err
	}
	s.warn("Approved by %s. The token ends in %s, and cannot be renewed.", partyNames(r.Approvals...), secondsText(r.TTL))
	if f.store {
		return s.storeCollected(a, place, store)
	}
	return s.print.Response(a)
}

// ask makes a request, and tells the user how others approve it.
func (f *accessRequestFlags) ask(s *session, offer string) (r wire.AccessRequest, a *client.Response, err error) {
	body := map[string]any{"reason": f.reason}
	if f.ttl != "" {
		body["ttl"] = f.ttl
	}
	s.client.EnsureIdempotencyKey() // a retry must not ask twice
	if a, err = s.post("asking for "+offer, wire.RequestAccessPath+offer, body); err != nil {
		return r, nil, err
	}
	if err := a.DecodeData(&r); err != nil {
		return r, nil, err
	}
	s.warn("Your request needs %s. Others approve it with: %s %s\nor on the page %s",
		pluralize(int64(r.ApprovalsRequired), "approval"), s.command("access approve"), r.ID, s.approvalPage(r.ID))
	return r, a, nil
}

func (f *accessRequestFlags) askOnly(s *session, offer string) error {
	r, a, err := f.ask(s, offer)
	if err != nil {
		return err
	}
	if !s.print.ForHumans() {
		return s.print.Response(a)
	}
	return s.printLine("Success! Wait for the token with: %s", s.resumeCommand(r.ID))
}

func (s *session) resumeCommand(id string) string {
	return s.command("access request") + " -resume=" + id
}

// approvalPage returns the address of a request's page. An approver in a namespace signs in there.
func (s *session) approvalPage(id string) string {
	site, path := strings.TrimSuffix(s.client.Addr, "/"), "/ui/approvals/"+id
	if namespace := s.client.Namespace(); namespace != "" {
		return site + "/ui/sign-in?" + url.Values{"namespace": {namespace}, "next": {path}}.Encode()
	}
	return site + path
}

// awaitApproval returns a request as soon as it has all its approvals. It outlasts outages of the server.
func (s *session) awaitApproval(id string) (r wire.AccessRequest, err error) {
	poller := s.client.Preparatory()
	poller.ExtendTimeout(longPoll)
	var query url.Values // the first read does not wait, so that a wrong login shows at once
	for {
		a, err := s.pollThroughOutages(poller, accessRequestPath(id), func() url.Values { return query }, time.Time{})
		switch {
		case s.ctx.Err() != nil:
			return r, fmt.Errorf("the wait was interrupted, and the request stays open. Continue with: %s", s.resumeCommand(id))
		case err != nil:
			return r, fmt.Errorf("error waiting for the approval: %w", err)
		}
		if err := a.DecodeData(&r); err != nil {
			return r, err
		}
		if r.State != wire.RequestPending {
			return r, refuseUnapproved(&r)
		}
		if !r.CanCollect {
			return r, process.Exit(2, errors.New("only the login that asked can collect the token: use that login, or ask again"))
		}
		query = url.Values{"wait": {longPoll.String()}}
	}
}

// refuseUnapproved explains why a request that is no longer pending yields no token.
func refuseUnapproved(r *wire.AccessRequest) error {
	switch {
	case r.State == wire.RequestApproved:
		return nil
	case r.Denial != nil && r.Denial.Reason != "":
		return process.Exit(2,
			fmt.Errorf("the request was denied by %s: %s", partyNames(*r.Denial), output.SingleLine(r.Denial.Reason)))
	case r.Denial != nil:
		return process.Exit(2, fmt.Errorf("the request was denied by %s", partyNames(*r.Denial)))
	}
	return process.Exit(2, fmt.Errorf("the request is %s: ask again", r.State))
}

// storeCollected replaces the stored login. If that fails, it prints the token, which no request returns again.
func (s *session) storeCollected(a *client.Response, place string, store func(token string) error) error {
	auth, _ := a.Fields["auth"].(map[string]any)
	token, _ := auth["client_token"].(string)
	if token == "" {
		return errors.New("the response contains no token")
	}
	if err := store(token); err != nil {
		return errors.Join(err, s.print.Response(a))
	}
	s.warnOfTokenVariable()
	s.warn("The token has replaced your login in %s. Log in again when it has ended.", place)
	return nil
}

func newAccessWithdraw(env *process.Env) *cobra.Command {
	c := clientCommand(env, "withdraw ID", "Withdraw a request of your own", requestIDArg, func(s *session, args []string) error {
		if _, err := s.delete("withdrawing the request", accessRequestPath(args[0]), nil); err != nil {
			return err
		}
		return s.printLine("Success! Withdrew the request %s", args[0])
	})
	c.Long = "Withdraw a request with its approvals. To give back a token that you have collected, revoke it."
	c.Example = "  grove access withdraw fSFDDbwrfN8BL0mbLMd8Evxl"
	return c
}
