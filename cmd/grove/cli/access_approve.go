package cli

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/wire"
)

func requestIDArg(c *cobra.Command, args []string) error {
	return segmentArg("the ID of a request", 0)(c, args)
}

func accessRequestPath(id string) string { return wire.AccessRequestsPath + "/" + id }

func newAccessApprove(env *process.Env) *cobra.Command {
	var yes yesFlag
	c := clientCommand(env, "approve ID", "Approve the request of another person", requestIDArg,
		func(s *session, args []string) error {
			r, err := s.readAccessRequest(args[0])
			if err != nil {
				return err
			}
			s.describeAccessRequest(r)
			if err := yes.confirm(s, "Approve this request?", "nothing was approved"); err != nil {
				return err
			}
			return s.decide(r, map[string]any{})
		})
	c.Long = "Show a request with its requester, reason, duration, policies and warnings, and approve it. " +
		"At a terminal, the command asks first. The approval counts while your login lasts. " +
		"`grove access list` shows the IDs."
	c.Example = "  grove access approve fSFDDbwrfN8BL0mbLMd8Evxl"
	yes.register(c)
	return c
}

func newAccessDeny(env *process.Env) *cobra.Command {
	var reason string
	c := clientCommand(env, "deny ID", "Deny the request of another person", requestIDArg,
		func(s *session, args []string) error {
			r, err := s.readAccessRequest(args[0])
			if err != nil {
				return err
			}
			return s.decide(r, map[string]any{"reason": reason, "deny": true})
		})
	c.Long = "Deny a request. One denial ends it, whatever others have approved."
	c.Example = "  grove access deny fSFDDbwrfN8BL0mbLMd8Evxl -reason=duplicate"
	c.Flags().StringVar(&reason, "reason", "", "explanation for the requester and the audit trail")
	return c
}

func (s *session) readAccessRequest(id string) (*wire.AccessRequest, error) {
	a, err := s.client.Preparatory().Call(s.ctx, http.MethodGet, accessRequestPath(id), nil, nil)
	if err != nil {
		return nil, fmt.Errorf("error reading the request: %w", err)
	}
	r := new(wire.AccessRequest)
	return r, a.DecodeData(r)
}

// decide sends an approval or a denial, and prints the state of the request.
func (s *session) decide(r *wire.AccessRequest, body map[string]any) error {
	body["id"] = r.ID
	a, err := s.post("deciding on the request", wire.ApproveAccessPath+r.Offer, body)
	if err != nil {
		return err
	}
	return printDecoded(s.print, a, func(decided wire.AccessRequest) error {
		return s.printLine("Success! The request of %s is %s.", partyNames(r.Requester), requestState(&decided))
	})
}

// describeAccessRequest prints what an approver must know. It belongs to the question, so it goes to standard error.
func (s *session) describeAccessRequest(r *wire.AccessRequest) {
	for _, fact := range [][2]string{
		{"Requester", partyNames(r.Requester)}, {"Offer", r.Offer}, {"Description", r.Description},
		{"Policies", strings.Join(r.Policies, ", ")}, {"Duration", secondsText(r.TTL)},
		{"Approved by", partyNames(r.Approvals...)}, {"Reason", r.Reason},
	} {
		if fact[1] != "" {
			s.warn("%-13s%s", fact[0]+":", output.SingleLine(fact[1]))
		}
	}
	s.warnOfRisks(r.Risks)
}

func (s *session) warnOfRisks(risks []string) {
	for _, risk := range risks {
		s.warn("Warning: %s", output.SingleLine(risk))
	}
}

// requestState adds the number of approvals to the state of a pending request.
func requestState(r *wire.AccessRequest) string {
	if r.State == wire.RequestPending {
		return fmt.Sprintf("pending (%d of %d)", len(r.Approvals), r.ApprovalsRequired)
	}
	return r.State
}

// partyNames names people on one line.
func partyNames(parties ...wire.AccessParty) string {
	names := make([]string, len(parties))
	for i, p := range parties {
		names[i] = output.SingleLine(cmp.Or(p.Label, p.Name, p.EntityName, p.EntityID))
	}
	return strings.Join(names, " and ")
}

// secondsText formats a number of seconds like "1h30m".
func secondsText(seconds int64) string {
	text := (time.Duration(seconds) * time.Second).String()
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(text)
}
