package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/wire"
)

// passcodeTries is the number of times that a login asks a person for passcodes.
const passcodeTries = 3

// completeMFA returns the response with the token of a login, and asks for passcodes if the server
// requires them. With -non-interactive it prints the requirement and ends the command, as Vault does.
func (s *session) completeMFA(login *client.Response) (*client.Response, error) {
	var body struct{ Auth wire.Auth }
	if err := json.Unmarshal(login.Body, &body); err != nil || body.Auth.MFARequirement == nil {
		return login, nil // the caller reports a response without a token
	}
	if s.nonInteractive {
		if err := s.print.Response(login); err != nil {
			return nil, err
		}
		return nil, process.Exit(0, nil)
	}
	r := body.Auth.MFARequirement
	if err := s.offerEnrollment(r); err != nil {
		return nil, err
	}
	for try := 1; ; try++ {
		payload, err := s.askForPasscodes(r)
		if err != nil {
			return nil, err
		}
		a, err := s.put("validating the passcode", "sys/mfa/validate", map[string]any{
			"mfa_request_id": r.RequestID, "mfa_payload": payload,
		})
		refused, ok := errors.AsType[*client.APIError](err)
		if !ok || refused.Status != http.StatusForbidden || try == passcodeTries || !s.canConfirm() {
			return a, err
		}
		reasons := strings.Split(strings.TrimSpace(strings.Join(refused.Messages, "")), "\t* ")
		fmt.Fprintln(s.env.Stderr, "Not accepted:", output.EscapeControls(reasons[len(reasons)-1]))
	}
}

// offerEnrollment shows a key for each method at which the user must enroll. It fails if the user
// cannot satisfy an enforcement.
func (s *session) offerEnrollment(r *wire.MFARequirement) error {
	shown := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(r.Constraints)) {
		choices := r.Constraints[name].Choices()
		if len(choices) == 0 {
			return process.Exit(2,
				fmt.Errorf("the enforcement %q needs a passcode, and you have no secret for it: "+
					"ask an administrator to run grove mfa enroll", name))
		}
		m := choices[0]
		if m.Enrolled || shown[m.ID] {
			continue
		}
		shown[m.ID] = true
		wrapTTL := s.client.WrapTTL
		s.client.WrapTTL = "" // it is meant for the token
		a, err := s.put("enrolling", totpPath+"/self-enroll", map[string]any{
			"mfa_request_id": r.RequestID, "method_id": m.ID,
		})
		if s.client.WrapTTL = wrapTTL; err != nil {
			return err
		}
		if err := printTOTPKey(s.env.Stderr, output.Text(a.Data()["url"])); err != nil {
			return err
		}
	}
	return nil
}

// askForPasscodes asks for one passcode for each enforcement. An empty answer moves on to the next
// method that the enforcement accepts.
func (s *session) askForPasscodes(r *wire.MFARequirement) (map[string][]string, error) {
	payload := map[string][]string{}
	answered := func(m wire.MFAMethod) bool { return payload[m.ID] != nil }
	for _, name := range slices.Sorted(maps.Keys(r.Constraints)) {
		choices := r.Constraints[name].Choices()
		for i := 0; !slices.ContainsFunc(choices, answered); i++ {
			if i == len(choices) {
				return nil, fmt.Errorf("the enforcement %q needs a passcode: enter one, or use -mfa=%s:PASSCODE",
					name, choices[0].Label())
			}
			fmt.Fprintf(s.env.Stderr, "Passcode for %s: ", output.SingleLine(choices[i].Label()))
			text, err := s.readSecret()
			if err != nil {
				return nil, fmt.Errorf("reading the passcode: %w", err)
			}
			if code := strings.Join(strings.Fields(text), ""); code != "" { // apps show "123 456"
				payload[choices[i].ID] = []string{code}
			}
		}
	}
	return payload, nil
}
