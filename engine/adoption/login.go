package adoption

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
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
	return s.loginAnd(ctx, path, credentials, func(token.ID) {})
}

// loginAnd is like login, but calls inspect with the token before its revocation.
func (s *OldServer) loginAnd(
	ctx context.Context, path string, credentials map[string]string, inspect func(token.ID),
) error {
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
			Token string `json:"client_token"`
		}
	}
	switch {
	case json.Unmarshal(answer, &body) != nil || body.Auth == nil:
		return errors.New("the answer of the old server describes no login")
	case body.Auth.Token == "":
		return ErrSecondFactor
	}
	inspect(token.ID(body.Auth.Token))
	_, _ = s.withToken(body.Auth.Token).post(ctx, "auth/token/revoke-self", nil) // otherwise it expires, and nobody has its ID
	return nil
}

func rolePath(mount, role string) string { return escapePath(mount + "role/" + role) }

// isMissing reports the answers about a role or a secret ID that the old server lacks.
func isMissing(err error) bool { return errors.Is(err, errInvalid) || errors.Is(err, errNotFound) }

// SecretID returns the terms of a secret ID, or nil if the role lacks it.
func (s *OldServer) SecretID(ctx context.Context, mount, role, secretID string) (*engine.SecretID, error) {
	payload, err := json.Marshal(map[string]string{"secret_id": secretID})
	if err != nil {
		return nil, err
	}
	asked := s.now()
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

// LookupSecretID is like SecretID. It also returns nil if the role has another role ID, because it is
// then not the original of Grove's role.
func (s *OldServer) LookupSecretID(
	ctx context.Context, mount, role, roleID, secretID string,
) (*engine.SecretID, error) {
	terms, err := s.SecretID(ctx, mount, role, secretID)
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

// AdmitSecretID returns ErrLoginRefused unless the old server gives a token for a secret ID that it
// has. A lookup does not tell that, and a login does. But a login spends a use, which racing first
// logins would lose, and fails from Grove's address if the secret ID is bound to others. In these
// cases AdmitSecretID reads the gates of the login instead. It returns the uses that it has spent.
func (s *OldServer) AdmitSecretID(ctx context.Context, mount string, l engine.FirstLogin) (spent uint32, err error) {
	role, roleID, secretID := l.Role, l.RoleID, l.SecretID
	if l.Terms.Uses > 0 {
		// An original that cannot be destroyed would keep its uses. Nobody has this random secret ID.
		if err := s.Revoke(ctx, Revocation{Mount: mount, Role: role, SecretID: rand.Text()}); err != nil {
			return 0, fmt.Errorf("a secret ID with limited uses is only adopted if Grove may destroy it: %w", err)
		}
		if err := s.inspectGates(ctx, mount, roleID); !errors.Is(err, errGatesHidden) {
			return 0, err
		}
	}
	err = s.login(ctx, mount+"login", map[string]string{"role_id": roleID, "secret_id": secretID})
	if errors.Is(err, errAddress) {
		if err = s.inspectGates(ctx, mount, roleID); errors.Is(err, errGatesHidden) {
			err = fmt.Errorf("%w from Grove's address, and %w", ErrLoginRefused, err)
		}
		return 0, err
	}
	return 1, err
}

// maxSpentUses is the most uses of an original that Grove spends itself.
const maxSpentUses = 10

// RetireSecretID destroys the original r of an adopted secret ID, which should have that many uses. The
// result bars the tokens that may stem from a use that Grove also counts.
//
// A destruction does not tell how many uses were left. Grove therefore spends few uses itself, which proves
// that no other login has one, however slow it is. Of many uses it spends one, which tells the time of the
// old server. A lookup then shows the uses that others have spent until then, and all later tokens of the
// role are barred until the slowest login from before the destruction has ended.
func (s *OldServer) RetireSecretID(
	ctx context.Context, o fsm.OwedRevocation, r Revocation, roleID string, uses uint32,
) (fsm.SettledRevocation, error) {
	done, began := fsm.SettledRevocation{Key: o.Key, Destroyed: true}, s.now()
	var own *Token // stays nil if the login or the lookup fails
	path, credentials := r.Mount+"login", map[string]string{"role_id": roleID, "secret_id": r.SecretID}
	if uses > maxSpentUses {
		_ = s.loginAnd(ctx, path, credentials, func(id token.ID) { own, _ = s.Lookup(ctx, id) })
	} else {
		for uses > 0 && s.login(ctx, path, credentials) == nil {
			uses--
		}
	}
	terms, err := s.SecretID(ctx, r.Mount, r.Role, r.SecretID)
	if err == nil {
		err = s.Revoke(ctx, r)
	}
	switch {
	case terms == nil && uses == 0: // Grove has spent all uses itself
	case terms == nil || own == nil || own.IssueTime.IsZero() || terms.Uses != uses-1:
		done.Role, done.Since = o.Role, o.Since
	default:
		done.Role, done.Since = o.Role, token.InstantOf(own.IssueTime).Add(time.Nanosecond)
		done.Until = done.Since.Add(s.now().Sub(began))
	}
	return done, err
}

// SecretIDAccessors lists the accessors of the secret IDs of a role, which the old server may lack.
func (s *OldServer) SecretIDAccessors(ctx context.Context, mount, role string) ([]string, error) {
	accessors, err := s.list(ctx, rolePath(mount, role)+"/secret-id")
	if errors.Is(err, errInvalid) {
		return nil, nil
	}
	return accessors, err
}
