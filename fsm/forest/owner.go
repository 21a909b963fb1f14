package forest

import (
	"iter"

	"github.com/tokengrove/grove/fsm/token"
)

func (p *properties) decodeLogin() token.Login {
	d := p.login()
	return d.login()
}

// Login returns the login and the entities of a token.
func (c *LiveView) Login(r Ref) token.Login {
	return c.properties.at(c.nodes.at(uint32(r)).properties).decodeLogin()
}

// Logins yields the logins of the live tokens, once for each set of properties, in an order that
// differs between replicas.
func (c *LiveView) Logins(yield func(token.Login) bool) {
	c.liveProperties(func(p *properties) bool { return yield(p.decodeLogin()) })
}

// LoginsAt yields the logins at the mount with that UUID as Logins does, each with its metadata.
func (c *LiveView) LoginsAt(mount string) iter.Seq2[token.Login, map[string]string] {
	return func(yield func(token.Login, map[string]string) bool) {
		for p := range c.liveProperties {
			if p.decodeLogin().Mount != mount {
				continue
			}
			var rec token.Record
			p.copyTo(&rec)
			if !yield(rec.Login, rec.Meta) {
				return
			}
		}
	}
}

// liveProperties yields each set of properties that a live token has.
func (c *LiveView) liveProperties(yield func(*properties) bool) {
	seen := newRefSet(len(c.properties.pages))
	for r := range c.Tokens {
		i := c.nodes.at(uint32(r)).properties
		if seen.has(Ref(i)) {
			continue
		}
		seen.add(Ref(i))
		if !yield(c.properties.at(i)) {
			return
		}
	}
}
