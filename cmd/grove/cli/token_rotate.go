package cli

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/field"
)

const keysPath = "sys/grove/keys/"

// tokenRotateFlags are the flags of `grove token rotate`.
type tokenRotateFlags struct {
	accessor, reissue bool
	overlap           string
}

func newTokenRotate(env *process.Env) *cobra.Command {
	f := &tokenRotateFlags{}
	c := clientCommand(env, "rotate [TOKEN | ACCESSOR]", "Give a token a new key (default: the current token)",
		cobra.MaximumNArgs(1), f.run)
	fl := c.Flags()
	fl.BoolVar(&f.accessor, "accessor", false, "the argument is an accessor")
	fl.StringVar(&f.overlap, "overlap", "",
		"time for which the previous key still works (default 1h); 0 ends it at once")
	fl.BoolVar(&f.reissue, "reissue", false, "replace the lost new key of a rotation whose overlap is running")
	c.MarkFlagsMutuallyExclusive("overlap", "reissue")
	return c
}

func (f *tokenRotateFlags) run(s *session, args []string) error {
	accessor, err := f.target(s, args)
	if err != nil {
		return err
	}
	body := map[string]any{}
	if s.flags.Changed("overlap") {
		body["overlap"] = f.overlap
	}
	if f.reissue {
		body["reissue"] = true
	}
	key := s.client.EnsureIdempotencyKey()
	a, err := s.rotate(accessor, body)
	if overlap, invalid := field.ParseDuration(f.overlap); mayHaveHappened(a, err) && accessor == "" &&
		f.overlap != "" && invalid == nil && overlap == 0 {
		s.warn("The token may have been rotated. If its key no longer works, the new one is lost: " +
			"ask for a rotation by its accessor.")
	} else if mayHaveHappened(a, err) {
		s.warn("The token may have been rotated. To get its new key, repeat the command with -idempotency-key=%s", key)
	}
	if err != nil {
		return err
	}
	return s.print.Response(a)
}

// mayHaveHappened reports whether a failed write may have happened.
func mayHaveHappened(a *client.Response, err error) bool {
	if refusal, ok := errors.AsType[*client.APIError](err); ok {
		return refusal.Status >= http.StatusInternalServerError
	}
	return a == nil && err != nil && !errors.Is(err, client.ErrPrinted)
}

// target returns the accessor of the token to rotate, "" for the current token.
func (f *tokenRotateFlags) target(s *session, args []string) (accessor string, err error) {
	if err := s.client.LoadToken(); err != nil {
		return "", err
	}
	switch id := tokenArg(args); {
	case id == "" && (f.accessor || len(args) > 0):
		return "", errors.New("want a token, or an accessor with -accessor; without an argument, " +
			"the current token is rotated")
	case f.accessor && !accessorForm.MatchString(id):
		return "", errors.New("the argument is no accessor: to name a token by its value, omit -accessor")
	case f.accessor:
		return id, nil
	case id == "" || id == s.client.Token:
		return "", nil
	default:
		a, err := s.client.Preparatory().Call(s.ctx, http.MethodPost, "auth/token/lookup", nil,
			map[string]any{"token": id})
		if err != nil {
			return "", fmt.Errorf("looking up the accessor of the token: %w", err)
		}
		if accessor, _ = a.Data()["accessor"].(string); accessor == "" {
			return "", errors.New("a batch token cannot be rotated")
		}
		return accessor, nil
	}
}

// rotate uses the route for the caller's own tokens if the caller may not use that of administrators.
func (s *session) rotate(accessor string, body map[string]any) (*client.Response, error) {
	const action = "rotating token"
	if accessor == "" {
		return s.put(action, keysPath+"rotate-self", body)
	}
	body["accessor"] = accessor
	a, err := s.put(action, keysPath+"rotate", body)
	if !isForbidden(err) {
		return a, err
	}
	delete(body, "accessor")
	own, ownErr := s.put(action, ownPath+"tokens/"+accessor+"/rotate", body)
	if hasStatus(ownErr, http.StatusNotFound) ||
		isForbidden(ownErr) && !strings.Contains(ownErr.Error(), "permission denied: ") {
		return a, err // only the first refusal can have a reason
	}
	return own, ownErr
}

func newTokenReportLeak(env *process.Env) *cobra.Command {
	return clientCommand(env, "report-leak [KEY]", "Revoke an API key that has leaked, without any permission",
		cobra.MaximumNArgs(1), func(s *session, args []string) error {
			body := map[string]any{}
			if len(args) > 0 {
				body["token"] = tokenArg(args)
			}
			if err := s.promptIfMissing(body, "token", "Key (will be hidden)"); err != nil {
				return err
			}
			s.client.SetToken("") // the server may belong to somebody else
			if _, err := s.put("reporting a leaked key", keysPath+"report-leak", body); err != nil {
				return err
			}
			return s.printLine("Success! The key is revoked, if it existed and its role accepts reports. " +
				"A key that is bound to a certificate stays valid.")
		})
}
