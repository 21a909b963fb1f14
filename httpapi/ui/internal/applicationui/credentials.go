package applicationui

import (
	"maps"
	"slices"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

func showCredentials(c *page.Context) error { return renderCredentials(c, c.Query("name"), nil) }

// renderCredentials shows all that the configuration of an application needs.
func renderCredentials(c *page.Context, name string, warnings []string) error {
	var client struct {
		ID     string `json:"client_id"`
		Secret string `json:"client_secret"`
	}
	if err := c.Read(clients.path(name), nil, &client); err != nil {
		return err
	}
	values := []page.SecretValue{{Label: "Client ID", Value: client.ID}}
	if client.Secret != "" {
		values = append(values, page.SecretValue{Label: "Client secret", Value: client.Secret})
	}
	query := page.Parameters("allowed_client_id", client.ID)
	allowing, err := catalog.KeyInfo[struct{ Issuer string }](c, page.Path(providerFolder), query)
	if err == nil && len(allowing) == 0 {
		warnings = append(warnings, "No provider allows this client ID, so nobody can sign in with it.")
	} else if err != nil && !page.IsRefusal(err) { // the user need not be allowed to list providers
		return err
	}
	for _, provider := range slices.Sorted(maps.Keys(allowing)) {
		values = append(values, page.SecretValue{Label: "Issuer of " + page.Plain(provider), Value: allowing[provider].Issuer})
	}
	return c.RenderSecret(page.Secret{
		Title: "Credentials of " + name, Values: values, Warnings: warnings, Repeatable: true, Next: home,
	})
}
