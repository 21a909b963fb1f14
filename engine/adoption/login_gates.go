package adoption

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
)

// errGatesHidden reports that only a login shows whether the old server admits a role.
var errGatesHidden = errors.New("the old server does not show its lockouts, entities and MFA to Grove's token")

// oldEntity is the entity of a role at the old server. It is zero before the role's first login.
type oldEntity struct {
	ID       string   `json:"id"`
	Disabled bool     `json:"disabled"`
	Groups   []string `json:"group_ids"` // direct and inherited
}

// inspectGates tells without a login whether the old server gives a token for a valid secret ID of a
// role. It returns a refusal for a locked role ID, a disabled entity and an enforcement of MFA.
func (s *OldServer) inspectGates(ctx context.Context, mount, roleID string) (err error) {
	if s.namespace != "" { // the enforcements of its parents apply, too
		return errGatesHidden
	}
	defer func() {
		if errors.Is(err, ErrForbidden) || errors.Is(err, errNotFound) {
			err = errGatesHidden
		}
	}()
	var methods map[string]struct{ Accessor string }
	if err := s.get(ctx, "sys/auth", &methods); err != nil {
		return err
	}
	accessor := methods[mount[len("auth/"):]].Accessor
	if accessor == "" {
		return errGatesHidden
	}
	if err := s.checkLockout(ctx, accessor, roleID); err != nil {
		return err
	}
	alias := map[string]string{"alias_name": roleID, "alias_mount_accessor": accessor}
	answer, err := s.post(ctx, "identity/lookup/entity", alias)
	var body struct{ Data oldEntity }
	switch {
	case err != nil:
		return err
	case len(answer) > 0 && json.Unmarshal(answer, &body) != nil:
		return errors.New("the answer of the old server describes no entity")
	case body.Data.Disabled:
		return fmt.Errorf("%w: the entity of the role is disabled there", ErrLoginRefused)
	}
	return s.checkEnforcements(ctx, accessor, body.Data)
}

func (s *OldServer) checkLockout(ctx context.Context, accessor, roleID string) error {
	var locked struct {
		Namespaces []struct {
			Mounts []struct {
				Accessor string   `json:"mount_accessor"`
				Aliases  []string `json:"alias_identifiers"`
			} `json:"mount_accessors"`
		} `json:"by_namespace"`
	}
	err := s.get(ctx, "sys/locked-users", &locked)
	for _, namespace := range locked.Namespaces {
		for _, m := range namespace.Mounts {
			if m.Accessor == accessor && slices.Contains(m.Aliases, roleID) {
				return fmt.Errorf("%w: the role ID is locked out there", ErrLoginRefused)
			}
		}
	}
	return err
}

func (s *OldServer) checkEnforcements(ctx context.Context, accessor string, entity oldEntity) error {
	const folder = "identity/mfa/login-enforcement/"
	names, err := s.list(ctx, folder)
	for _, name := range names {
		var e struct {
			Accessors []string `json:"auth_method_accessors"`
			Types     []string `json:"auth_method_types"`
			Entities  []string `json:"identity_entity_ids"`
			Groups    []string `json:"identity_group_ids"`
		}
		if err := s.get(ctx, folder+url.PathEscape(name), &e); err != nil {
			return err
		}
		if slices.Contains(e.Accessors, accessor) || slices.Contains(e.Types, "approle") ||
			slices.Contains(e.Entities, entity.ID) ||
			slices.ContainsFunc(entity.Groups, func(id string) bool { return slices.Contains(e.Groups, id) }) {
			return fmt.Errorf("%w: it asks the role for a second factor", ErrLoginRefused)
		}
	}
	return err
}
