package holderui

import "github.com/tokengrove/grove/httpapi/ui/page"

// maxOffers bounds the names that a page offers for a choice. The user can type the others.
const maxOffers = 100

// readableSecret is a secret or a folder of secrets that the user's policies name.
type readableSecret struct {
	Pattern  string // as users write paths, without the segment "data"
	URL      string
	Writable bool
}

// readableSecrets derives the readable secrets from the user's rules. It reads none of them, so the
// audit trail records no access.
func readableSecrets(c *page.Context) (secrets []readableSecret) {
	known := map[string]bool{}
	for _, m := range c.Access().Mounts {
		if !m.IsKV() {
			continue
		}
		data := m.Path
		if m.Options.Version == "2" {
			data += "data/"
		}
		for _, r := range c.Access().RulesBelow(data) {
			s := readableSecret{Pattern: m.Path + r.Pattern(), Writable: r.Allows("update")}
			s.URL = page.URL("/ui/secrets", "path", m.Path+r.NamedPath())
			if r.Allows("read") && !known[s.Pattern] {
				known[s.Pattern] = true
				secrets = append(secrets, s)
			}
		}
	}
	return secrets
}
