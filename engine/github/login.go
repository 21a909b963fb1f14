package github

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	maxToken   = 1024 // bytes of a personal access token
	tokenLabel = "login/token"
)

// member is an authenticated member of the organization.
type member struct {
	id                 int64 // stays when the user is renamed
	user, organization string
	teams              []string // the names and slugs of the GitHub teams
	policies           []string
	warnings           []string
	config             *config
}

// login authenticates a personal access token. An invalid token and the token of a non-member get
// the same response.
func (m *method) login(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	text := strings.TrimSpace(rq.Text("token"))
	if text == "" {
		return nil, engine.Invalid("missing token")
	}
	caller, err := m.authenticate(ctx, rq, text)
	if err == nil && !engine.AddressAllowed(caller.config.BoundCIDRs, rq.Client.Address) {
		err = engine.ErrForbidden
	}
	if err != nil {
		return nil, err
	}
	sealed, err := rq.Seal(tokenLabel, []byte(text))
	if err != nil {
		return nil, err
	}
	params := caller.config.TokenParams
	params.Policies = caller.policies
	return &engine.Response{Warnings: caller.warnings, Login: &engine.Login{
		TokenParams: params, Alias: caller.user, Groups: caller.teams, DisplayName: caller.user,
		Data:     base64.RawStdEncoding.EncodeToString(sealed),
		Metadata: map[string]string{"username": caller.user, "org": caller.organization}, InDirectory: true,
		Account: "github " + strconv.FormatInt(caller.id, 10),
	}}, nil
}

// authenticate resolves a personal access token to a member and the member's policies.
func (m *method) authenticate(ctx context.Context, rq *engine.Request, text string) (*member, error) {
	c, err := loadConfig(rq.Storage)
	switch {
	case c == nil:
		return nil, cmp.Or(err, engine.Invalid("configuration has not been set"))
	case len(text) > maxToken, strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }):
		return nil, engine.ErrForbidden
	}
	gh, err := m.newClient(rq.Outside, c, text)
	if err != nil {
		return nil, err
	}
	var user struct {
		ID    int64  `json:"id"`
		Login string `json:"login"`
	}
	found, _, err := gh.get(ctx, "/user", nil, &user)
	switch {
	case err != nil:
		return nil, err
	case !found || user.Login == "":
		return nil, engine.ErrForbidden
	}
	caller := &member{id: user.ID, user: user.Login, config: c}
	if err := gh.checkMembership(ctx, caller); err != nil {
		return nil, err
	}
	return caller, gh.resolvePolicies(ctx, rq.Storage, caller)
}

// checkMembership verifies that the user belongs to the configured organization, and records the
// organization's current name.
func (gh *client) checkMembership(ctx context.Context, caller *member) error {
	c := caller.config
	all, found, err := getAllPages[organization](ctx, gh, "/user/orgs")
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(o organization) bool { return o.ID == c.OrganizationID })
	if !found || i < 0 {
		return engine.ErrForbidden
	}
	caller.organization = all[i].Login
	if !strings.EqualFold(caller.organization, c.Organization) {
		caller.warnings = append(caller.warnings,
			fmt.Sprintf("the organization name has changed to %q. "+
				"It is recommended to verify and update the organization name in the config: organization_id=%d",
				caller.organization, c.OrganizationID))
	}
	return nil
}

// resolvePolicies collects the policies of the configuration, of the user's GitHub teams in the
// organization, and of the user.
func (gh *client) resolvePolicies(ctx context.Context, tx *engine.Tx, caller *member) error {
	all, found, err := getAllPages[githubTeam](ctx, gh, "/user/teams")
	if err != nil {
		return err
	}
	if !found {
		return engine.ErrForbidden
	}
	for _, t := range all {
		if t.Organization.ID == caller.config.OrganizationID {
			caller.teams = append(caller.teams, t.Name, t.Slug)
		}
	}
	teamPolicies, err := teams.policies(tx, caller.teams...)
	if err != nil {
		return err
	}
	userPolicies, err := users.policies(tx, caller.user)
	caller.policies = engine.ParsePolicies(slices.Concat(caller.config.Policies, teamPolicies, userPolicies))
	return err
}

// Renew implements engine.Method. It authenticates the stored GitHub token again, and the policies
// must be unchanged.
func (m *method) Renew(ctx context.Context, rq *engine.Request, rec *token.Record) (engine.RenewalTTLs, error) {
	sealed, err := base64.RawStdEncoding.DecodeString(rec.Login.Data)
	if err != nil {
		return engine.RenewalTTLs{}, fmt.Errorf("decoding the sealed GitHub token: %w", err)
	}
	text, err := rq.Open(tokenLabel, sealed)
	if err != nil {
		return engine.RenewalTTLs{}, err
	}
	caller, err := m.authenticate(ctx, rq, string(text))
	switch {
	case errors.Is(err, engine.ErrForbidden):
		return engine.RenewalTTLs{}, engine.Invalid("GitHub no longer accepts this login's token, " +
			"or its user has left the organization: not renewing")
	case err != nil:
		return engine.RenewalTTLs{}, err
	case !engine.SamePolicies(caller.policies, rec.Policies):
		return engine.RenewalTTLs{}, engine.Invalid("policies do not match, not renewing")
	}
	ttls := caller.config.RenewalTTLs()
	ttls.User = &engine.DirectoryUser{Alias: caller.user, Groups: caller.teams}
	return ttls, nil
}

// StoredTTLs returns the TTLs that a renewal would have, without asking another system.
func (*method) StoredTTLs(_ context.Context, rq *engine.Request, _ *token.Record) (engine.RenewalTTLs, error) {
	c, err := loadConfig(rq.Storage)
	if c == nil {
		return engine.RenewalTTLs{}, cmp.Or(err, engine.ErrNotFound)
	}
	return c.RenewalTTLs(), nil
}
