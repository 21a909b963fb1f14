package signin

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/authenticator"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

const passcodePath = page.SignIn + "/passcode"

// passcodeForm is the second step of a sign-in.
type passcodeForm struct {
	First       *form
	Requirement string // the JSON of a wire.MFARequirement, which the browser sends back
	Inputs      []passcodeInput
	Optional    bool // an enforcement accepts any of several inputs
	Err         error
}

// passcodeInput asks for the passcode of one method.
type passcodeInput struct {
	Method wire.MFAMethod
	Key    *authenticator.Key // nil unless the user enrolls now
}

// askForPasscodes shows the second step, with the reason why an earlier attempt was refused.
func askForPasscodes(c *page.Context, f *form, r *wire.MFARequirement, refused error) error {
	encoded, err := json.Marshal(r)
	if err != nil {
		return err
	}
	p := &passcodeForm{First: f, Requirement: string(encoded), Err: refused}
	for _, name := range slices.Sorted(maps.Keys(r.Constraints)) {
		choices := r.Constraints[name].Choices()
		if len(choices) == 0 {
			return page.Errorf(http.StatusForbidden, "This sign-in needs a passcode (%s), "+
				"and you have no authenticator for it. Ask an administrator to set one up.", name)
		}
		p.Optional = p.Optional || len(choices) > 1
		for _, m := range choices {
			if err := p.addInput(c, r.RequestID, m); err != nil {
				return err
			}
		}
	}
	return c.Render(page.View{
		Template: "passcode", Title: "Enter your passcode", Status: page.Status(refused), Data: p,
	})
}

func (p *passcodeForm) addInput(c *page.Context, requestID string, m wire.MFAMethod) error {
	if slices.ContainsFunc(p.Inputs, func(in passcodeInput) bool { return in.Method.ID == m.ID }) {
		return nil
	}
	in := passcodeInput{Method: m}
	if !m.Enrolled {
		in.Key = new(authenticator.Key)
		body := map[string]string{"mfa_request_id": requestID, "method_id": m.ID}
		if err := c.Write(page.Path("identity/mfa/method/totp/self-enroll"), body, in.Key); err != nil {
			return err
		}
	}
	p.Inputs = append(p.Inputs, in)
	return nil
}

// checkPasscodes completes a sign-in. After a refused passcode the user may try again; any other
// error leads back to the first step.
func checkPasscodes(c *page.Context, f *form) error {
	var r wire.MFARequirement
	if err := json.Unmarshal([]byte(c.Form("requirement")), &r); err != nil || len(r.Constraints) == 0 {
		return page.Errorf(http.StatusBadRequest, "This sign-in is incomplete. Try again.")
	}
	payload := map[string][]string{}
	for _, constraint := range r.Constraints {
		for _, m := range constraint.Any {
			payload[m.ID] = []string{strings.Join(strings.Fields(c.Form("passcode-"+m.ID)), "")} // apps show "123 456"
		}
	}
	body := map[string]any{"mfa_request_id": r.RequestID, "mfa_payload": payload}
	rs, err := c.Call(page.Call{Method: http.MethodPost, Path: page.Path("sys/mfa/validate"), Body: body})
	switch page.Status(err) {
	case 0:
		return acceptLogin(c, f, rs)
	case http.StatusForbidden:
		return askForPasscodes(c, f, &r, page.Errorf(http.StatusForbidden, "Not accepted: %s.",
			strings.TrimPrefix(err.Error(), "permission denied: ")))
	case http.StatusBadRequest:
		return page.Errorf(http.StatusBadRequest, "This sign-in has expired. Try again.")
	}
	return err
}
