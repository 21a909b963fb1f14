// Package passcode reads the passcodes of a login, verifies them, and generates the TOTP secrets that
// they come from.
//
// Contract: a key is in clear only on the node that serves a request. A client learns the result of
// a comparison only after fsm.VerifyMFA has counted it.
package passcode

import (
	"net/http"
	"strings"

	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Header carries the passcodes of a login in one request. The name is in canonical form.
const Header = "X-Vault-Mfa"

// Codes holds passcodes by the ID or the name of their method.
type Codes map[string]string

// of returns the passcode for a method, or "".
func (c Codes) of(m *mfa.Method) string {
	if code, ok := c[m.ID]; ok || m.Name == "" {
		return code
	}
	return c[m.Name]
}

// add accepts "123456" and "passcode=123456". It ignores the empty text, which asks for a push
// notification in other types of methods.
func (c Codes) add(method, text string) error {
	code := strings.TrimPrefix(text, "passcode=")
	switch _, repeated := c[method]; {
	case method == "":
		return apierror.BadRequest("an MFA passcode needs the ID or name of its method")
	case code == "":
		return nil
	case repeated:
		return apierror.BadRequest("found multiple passcodes for the MFA method %.128q: send one", method)
	case len(c) >= mfa.MaxMethods:
		return apierror.BadRequest("at most %d MFA passcodes are allowed", mfa.MaxMethods)
	}
	c[method] = code
	return nil
}

// FromHeader parses the values METHOD:PASSCODE of Header. A proxy may have joined them with commas.
func FromHeader(h http.Header) (Codes, error) {
	codes := Codes{}
	for _, line := range h[Header] {
		for value := range strings.SplitSeq(line, ",") {
			method, text, _ := strings.Cut(strings.TrimSpace(value), ":")
			if err := codes.add(method, text); err != nil {
				return nil, err
			}
		}
	}
	return codes, nil
}

// FromPayload parses the field mfa_payload, which has a list with one passcode for each method.
func FromPayload(payload map[string]any) (Codes, error) {
	codes := Codes{}
	for method, value := range payload {
		list, isList := value.([]any)
		if !isList {
			return nil, errPayload
		}
		for _, element := range list {
			text, isText := element.(string)
			if !isText {
				return nil, errPayload
			}
			if err := codes.add(method, text); err != nil {
				return nil, err
			}
		}
	}
	return codes, nil
}

var errPayload = apierror.BadRequest(`invalid mfa_payload: it needs a list with one string for each method, ` +
	`as in {"METHOD": ["012345"]}`)
