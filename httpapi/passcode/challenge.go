package passcode

import (
	"cmp"
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/tokengrove/grove/engine/totp"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/person"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Challenge is the second factor that one login must show.
type Challenge struct {
	Request fsm.MFARequest
	// Seed is random, and unknown to the client. The keys of a self-enrollment derive from it, so
	// nothing is stored before the user has shown a passcode.
	Seed         []byte
	Entity       string
	Enforcements []mfa.Enforcement // those that select the login
	State        fsm.MFA           // from which they come
}

// Denied returns the error for a login whose second factor is not accepted.
func Denied(format string, args ...any) error {
	return apierror.New(http.StatusForbidden, apierror.Multi("permission denied", fmt.Sprintf(format, args...)))
}

// Constraints lists the methods that satisfy each enforcement. Groups that share their method count
// as one, because the command lines of Vault and OpenBao prompt only if there is one constraint.
func (c *Challenge) Constraints() map[string]wire.MFAConstraint {
	all := make(map[string]wire.MFAConstraint, len(c.Enforcements))
	shared, _ := c.State.Method(person.TeamMethod)
	hasShared := false
	for _, e := range c.Enforcements {
		if slices.Equal(e.Methods, []string{shared.ID}) {
			if hasShared {
				continue
			}
			hasShared = true
		}
		var choices []wire.MFAMethod
		for _, id := range e.Methods {
			m, _ := c.State.Method(id)
			_, enrolled := c.State.Secret(id, c.Entity)
			choices = append(choices, wire.MFAMethod{
				Type: "totp", ID: id, Name: m.Name, UsesPasscode: true, Enrolled: enrolled,
				SelfEnrollment: c.State.MaySelfEnroll(id, c.Entity),
			})
		}
		all[e.Name] = wire.MFAConstraint{Any: choices}
	}
	return all
}

// SelfEnroll describes the key that the entity gets if it completes the login with one of the key's
// passcodes. Every call for one login and method gives the same key.
func (c *Challenge) SelfEnroll(rq *request.Context, idOrName string) (*wire.Response, error) {
	m, _ := c.State.Method(idOrName)
	switch {
	case !slices.Contains(c.methods(), m.ID):
		return nil, apierror.BadRequest("this login does not ask for the MFA method %.128q", idOrName)
	case !m.SelfEnrollment:
		return nil, Denied("the MFA method %q does not allow self-enrollment: ask an administrator for a secret",
			m.Label())
	case !c.State.MaySelfEnroll(m.ID, c.Entity):
		return nil, Denied("the entity already has an MFA secret, and a login cannot add or replace one: " +
			"ask an administrator")
	}
	key, err := c.enrollmentKey(&m)
	if err != nil {
		return nil, err
	}
	return Describe(rq, key, &m, c.Entity)
}

func (c *Challenge) enrollmentKey(m *mfa.Method) (totp.Key, error) {
	b, err := hkdf.Key(sha256.New, c.Seed, nil, "totp "+m.ID, int(m.KeySize))
	return totp.Key{Bytes: b, Parameters: m.Parameters}, err
}

// methods returns the sorted IDs of the methods of all enforcements.
func (c *Challenge) methods() []string {
	ids := map[string]bool{}
	for _, e := range c.Enforcements {
		for _, id := range e.Methods {
			ids[id] = true
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

// Verify returns an error unless the passcodes satisfy all enforcements. They are then used up, and
// the request is completed. methods lists those whose passcodes have counted.
func (c *Challenge) Verify(rq *request.Context, codes Codes) (methods []string, err error) {
	if err := c.checkUsable(rq, codes); err != nil {
		return nil, err
	}
	command, err := c.command(rq, codes)
	if err != nil {
		return nil, err
	}
	r, err := rq.ProposeFirstStep(command)
	switch {
	case err == nil && slices.ContainsFunc(command.Attempts, func(a fsm.MFAAttempt) bool { return a.Enroll != nil }):
		rq.RecordMFA(request.MFAEnrolled)
	case err == nil:
		rq.RecordMFA(request.MFAAccepted)
	case r.Code == fsm.Forbidden && r.Refusal != nil:
		rq.RecordMFA(results[r.Refusal.Reason])
		return nil, Denied("%s", r.Message)
	}
	return command.Accepted(&r), err
}

var results = map[refusal.Reason]request.MFAResult{
	refusal.MFAWrongPasscode: request.MFAWrong, refusal.MFAUsedPasscode: request.MFAReplayed,
	refusal.MFALockedOut: request.MFALockedOut,
}

// checkUsable refuses a login that would fail with any value of its passcodes. That reveals nothing
// about a key, so it needs no log entry.
func (c *Challenge) checkUsable(rq *request.Context, codes Codes) error {
	for _, e := range c.Enforcements {
		var worst *obstacle
		usable := slices.ContainsFunc(e.Methods, func(id string) bool {
			o := c.findObstacle(rq, id, codes)
			worst = cmp.Or(worst, o)
			if o != nil && worst.unanswered && !o.unanswered {
				worst = o
			}
			return o == nil
		})
		if !usable {
			rq.RecordMFA(worst.result)
			return Denied("failed to satisfy enforcement %s: %s", e.Name, worst.reason)
		}
	}
	return nil
}

// obstacle is the reason why the passcode for a method is not compared.
type obstacle struct {
	result     request.MFAResult
	reason     string
	unanswered bool // the client sent no passcode for the method
}

// findObstacle returns nil if the passcode for a method can be compared.
func (c *Challenge) findObstacle(rq *request.Context, id string, codes Codes) *obstacle {
	m, _ := c.State.Method(id)
	s, enrolled := c.State.Secret(id, c.Entity)
	if !enrolled {
		s.Parameters = m.Parameters
	}
	switch code := codes.of(&m); {
	case code == "":
		return &obstacle{
			request.MFAUnusable, fmt.Sprintf("there is no passcode for the MFA method %q", m.Label()), true,
		}
	case !enrolled && !c.State.MaySelfEnroll(id, c.Entity):
		return &obstacle{
			request.MFAUnusable,
			fmt.Sprintf("the entity %s (%q) has no secret for the MFA method %q: ask an administrator for one",
				c.Entity, accountLabel(rq, c.Entity), m.Label()),
			false,
		}
	case s.Lockout.Active(rq.State.Now):
		return &obstacle{request.MFALockedOut, fsm.MFALockoutError(s.Lockout, rq.State.Now).Error(), false}
	case !totp.WellFormed(code, s.Parameters):
		return &obstacle{
			request.MFAUnusable,
			fmt.Sprintf("a passcode of the MFA method %q has exactly %d digits", m.Label(), s.Parameters.Digits),
			false,
		}
	}
	return nil
}

// command compares all usable passcodes.
func (c *Challenge) command(rq *request.Context, codes Codes) (*fsm.VerifyMFA, error) {
	v := &fsm.VerifyMFA{Request: c.Request, Entity: c.Entity}
	for _, e := range c.Enforcements {
		v.Constraints = append(v.Constraints, e.Methods)
	}
	for _, id := range c.methods() {
		if c.findObstacle(rq, id, codes) != nil {
			continue
		}
		m, _ := c.State.Method(id)
		a, err := c.compare(rq, &m, codes.of(&m))
		if err != nil {
			return nil, err
		}
		v.Attempts = append(v.Attempts, a)
	}
	return v, nil
}

// compare compares a passcode with the entity's secret, or with the key of a self-enrollment.
func (c *Challenge) compare(rq *request.Context, m *mfa.Method, code string) (a fsm.MFAAttempt, err error) {
	var key totp.Key
	if s, enrolled := c.State.Secret(m.ID, c.Entity); enrolled {
		a.SecretID = s.ID
		key, err = open(rq, &s)
	} else if key, err = c.enrollmentKey(m); err == nil {
		a.Enroll, err = Seal(rq, key, m.ID, c.Entity)
	}
	if err != nil {
		return a, err
	}
	a.Method = m.ID
	a.Step, err = key.Match(code, rq.Clock().RealNow())
	return a, err
}
