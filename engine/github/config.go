package github

import (
	"cmp"
	"context"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

// config is the stored configuration of a mount: the organization and the token parameters.
type config struct {
	engine.TokenParams
	Deprecated   engine.DeprecatedParams `json:"old,omitzero"`
	Organization string                  `json:"organization"`
	// OrganizationID decides membership, because a name can pass to another organization.
	OrganizationID int64  `json:"organization_id"`
	BaseURL        string `json:"base_url,omitempty"`
}

const (
	configKey      = "config"
	defaultBaseURL = "https://api.github.com"
)

// loadConfig returns the configuration, or nil if it has not been written.
func loadConfig(tx *engine.Tx) (*config, error) {
	return engine.LoadOrNil(tx, configKey, new(config))
}

func readConfig(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := loadConfig(rq.Storage)
	if c == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	data := map[string]any{"organization": c.Organization, "organization_id": c.OrganizationID, "base_url": c.BaseURL}
	c.Show(data)
	c.Deprecated.Show(data)
	return &engine.Response{Data: data}, nil
}

// writeConfig creates or updates the configuration. It fetches the organization ID from GitHub if
// the ID is not known.
func (m *method) writeConfig(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := loadConfig(rq.Storage)
	if err != nil {
		return nil, err
	}
	if c == nil {
		c = new(config)
	}
	before := *c
	engine.Set(rq.Values, "organization", &c.Organization)
	if c.Organization == "" {
		return nil, engine.Invalid("organization is a required parameter")
	}
	if rq.Has("base_url") {
		if c.BaseURL, err = parseBaseURL(rq.Text("base_url")); err != nil {
			return nil, err
		}
	}
	switch moved := c.Organization != before.Organization || c.BaseURL != before.BaseURL; {
	case rq.Has("organization_id"):
		c.OrganizationID = rq.Integer("organization_id")
	case moved: // the stored ID belongs to the previous organization
		c.OrganizationID = 0
	}
	if err := c.Update(rq.Values); err != nil {
		return nil, err
	}
	if err := c.Deprecated.Update(rq.Values, &c.TokenParams); err != nil {
		return nil, err
	}
	if c.OrganizationID == 0 {
		if c.OrganizationID, err = m.organizationID(ctx, rq.Outside, c); err != nil {
			return nil, err
		}
	}
	return nil, rq.Storage.Save(configKey, c)
}

// parseBaseURL validates base_url and returns it with a trailing slash, as Vault does.
func parseBaseURL(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	b, err := remote.ParseBase(text)
	if err != nil {
		return "", engine.Invalid("error parsing given base_url: %v", err)
	}
	return b + "/", nil
}
