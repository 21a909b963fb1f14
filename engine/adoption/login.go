package adoption

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// ErrSecondFactor is the answer that a password or a secret ID alone gives no token.
var ErrSecondFactor = errors.New("the old server asks for a second factor, so a login is not adopted: " +
	"set up MFA in Grove, and set a password or issue a secret ID")

// ErrLoginRefused is wrapped if the old server gives no token for a login.
var ErrLoginRefused = errors.New("the old server refuses the login")

// errAddress is the answer that a secret ID or its role is bound to other addresses than Grove's.
var errAddress = errors.New("the old server refuses Grove's address")

// withToken returns a client that authenticates with another token, or with none.
func (s *OldServer) withToken(token string) *OldServer {
	other := *s
	other.token = token
	return &other
}

// CheckPassword logs a user in at a mount such as auth/userpass/, and revokes the token at once.
func (s *OldServer) CheckPassword(ctx context.Context, mount, user, password string) (bool, error) {
	err := s.login(ctx, mount+"login/"+user, map[string]string{"password": password})
	if errors.Is(err, ErrLoginRefused) || errors.Is(err, errAddress) {
		return false, nil
	}
	return err == nil, err
}

// login logs in, and revokes the token at once.
func (s *OldServer) login(ctx context.Context, path string, credentials map[string]string) error {
	answer, err := s.withToken("").post(ctx, escapePath(path), credentials)
	if errors.Is(err, errInvalid) || errors.Is(err, ErrForbidden) || errors.Is(err, errNotFound) {
		if bytes.Contains(answer, []byte("source address")) {
			return errAddress
		}
		return ErrLoginRefused
	}
	if err != nil {
		return err
	}
	var body struct {
		Auth *struct {
			Token    string `json:"client_token"`
			Accessor token.Accessor
		}
	}
	switch {
	case json.Unmarshal(answer, &body) != nil || body.Auth == nil:
		return errors.New("the answer of the old server describes no login")
	case body.Auth.Token == "":
		return ErrSecondFactor
	}
	// The token may lack the policy default, or be bound to other addresses. A batch token has no accessor.
	_, err = s.withToken(body.Auth.Token).post(ctx, "auth/token/revoke-self", nil)
	if err != nil && body.Auth.Accessor != "" {
		_ = s.Revoke(ctx, Revocation{Accessor: body.Auth.Accessor}) // otherwise it expires, and nobody has its ID
	}
	return nil
}

func rolePath(mount, role string) string { return escapePath(mount + "role/" + role) }

// isMissing reports the answers about a role or a secret ID that the old server lacks.
func isMissing(err error) bool { return errors.Is(err, errInvalid) || errors.Is(err, errNotFound) }

// readSecretID returns the terms of a secret ID, or nil if the role lacks it.
func (s *OldServer) readSecretID(ctx context.Context, mount, role, secretID string) (*engine.SecretID, error) {
	payload, err := json.Marshal(map[string]string{"secret_id": secretID})
	if err != nil {
		return nil, err
	}
	asked := s.realNow()
	answer, header, err := s.exchange(ctx, http.MethodPost, rolePath(mount, role)+"/secret-id/lookup", payload)
	if isMissing(err) || err == nil && len(answer) == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var body struct{ Data *engine.SecretID }
	if json.Unmarshal(answer, &body) != nil || body.Data == nil || body.Data.Accessor == "" ||
		strings.Contains(body.Data.Accessor, "/") {
		return nil, errors.New("the answer of the old server describes no secret ID")
	}
	// The header has whole seconds. A proxy may have set it, so an earlier time proves nothing.
	date, _ := http.ParseTime(header.Get("Date")) // without one, only the tolerance applies
	body.Data.Lead = max(date.Add(time.Second).Sub(asked), clockTolerance)
	return body.Data, nil
}

// LookupSecretID is like readSecretID. It also returns nil if the role has another role ID, because it is
// then not the original of Grove's role.
func (s *OldServer) LookupSecretID(
	ctx context.Context, mount, role, roleID, secretID string,
) (*engine.SecretID, error) {
	terms, err := s.readSecretID(ctx, mount, role, secretID)
	if terms == nil {
		return nil, err
	}
	var original struct {
		ID string `json:"role_id"`
	}
	if err := s.get(ctx, rolePath(mount, role)+"/role-id", &original); err != nil || original.ID != roleID {
		return nil, err
	}
	return terms, nil
}

func (s *OldServer) loginAs(ctx context.Context, mount string, l engine.AppRoleLogin) error {
	return s.login(ctx, mount+"login", map[string]string{"role_id": l.RoleID, "secret_id": l.SecretID})
}

// AdmitSecretID returns ErrLoginRefused unless the old server gives a token for a secret ID that it
// has. A lookup does not tell that, and a login does. But a login fails from Grove's address if the secret
// ID is bound to others, and may spend a use even if it fails. In these cases AdmitSecretID reads the gates
// of the login instead. A limited secret ID passes hidden gates, because SpendUses logs in with it.
func (s *OldServer) AdmitSecretID(ctx context.Context, mount string, l engine.AppRoleLogin, limited bool) error {
	if !limited {
		if err := s.loginAs(ctx, mount, l); !errors.Is(err, errAddress) {
			return err
		}
	}
	switch err := s.inspectGates(ctx, mount, l.RoleID); {
	case !errors.Is(err, errGatesHidden):
		return err
	case !limited:
		return fmt.Errorf("%w from Grove's address, and %w", ErrLoginRefused, err)
	}
	return nil
}

// Bounds of one call of SpendUses.
const (
	maxSpentUses = 256
	// spendingTime excludes the slowest login. Otherwise one pause of either server would leave uses at the
	// old server, without which the secret ID would then fail.
	spendingTime = 3 * time.Second
	// slowLogin is the most time that is kept free for the next login.
	slowLogin = 5 * time.Second
)

// SpendUses logs in with a limited secret ID, of whose uses the old server has at most that many. Only
// a login proves that no other client has a use: a destruction does not tell how many were left, and a
// lookup may be outdated by then. The result also holds after an error.
func (s *OldServer) SpendUses(
	ctx context.Context, mount string, l engine.AppRoleLogin, most uint32,
) (uses engine.SpentUses, err error) {
	uses.Left = most
	began := s.now()
	countLeft := func() error {
		terms, err := s.LookupSecretID(ctx, mount, l.Role, l.RoleID, l.SecretID)
		if err == nil {
			uses.Left = min(uses.Left, cmp.Or(terms, new(engine.SecretID)).Uses)
		}
		return err
	}
	// A login with a used-up secret ID would count towards the lockout of its role, and one at a closed
	// gate would cost a use.
	if err = countLeft(); err == nil && uses.Left > 0 {
		err = s.AdmitSecretID(ctx, mount, l, true)
	}
	var total, slowest time.Duration
	preparation := s.now().Sub(began)
	for err == nil && uses.Left > 0 && uses.Spent < maxSpentUses && total-slowest < spendingTime {
		// A cancelled login may cost a use, so none starts that is likely to outlast ctx.
		if end, ok := ctx.Deadline(); ok && time.Until(end) < min(max(preparation/2, 2*slowest), slowLogin) {
			if uses.Spent == 0 {
				err = errors.New("the old server is too slow for moving the uses of a secret ID")
			}
			break
		}
		start := s.now()
		if err = s.loginAs(ctx, mount, l); err == nil {
			uses.Spent, uses.Left = uses.Spent+1, uses.Left-1
		}
		took := s.now().Sub(start)
		total, slowest = total+took, max(slowest, took)
	}
	switch {
	case errors.Is(err, errAddress):
		uses.Immovable = true
		err = fmt.Errorf("%w from Grove's address, so a secret ID of %srole/%s with limited uses is not adopted: "+
			"issue a new one in Grove", ErrLoginRefused, mount, l.Role)
	case errors.Is(err, ErrLoginRefused), errors.Is(err, ErrSecondFactor):
		_ = countLeft() // otherwise the next call corrects the number
	}
	return uses, err
}

// SecretIDAccessors lists the accessors of the secret IDs of a role, which the old server may lack.
func (s *OldServer) SecretIDAccessors(ctx context.Context, mount, role string) ([]string, error) {
	accessors, err := s.list(ctx, rolePath(mount, role)+"/secret-id")
	if errors.Is(err, errInvalid) {
		return nil, nil
	}
	return accessors, err
}
