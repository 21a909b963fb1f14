package forest

import "github.com/tokengrove/grove/fsm/token"

func (p *properties) decodeLogin() token.Login {
	d := p.login()
	return d.login()
}

// Logins yields the logins of the live tokens, once for each set of properties, in an order that
// differs between replicas.
func (c *LiveView) Logins(yield func(token.Login) bool) {
	seen := newRefSet(len(c.properties.pages))
	for r := range c.Tokens {
		i := c.nodes.at(uint32(r)).properties
		if seen.has(Ref(i)) {
			continue
		}
		if seen.add(Ref(i)); !yield(c.properties.at(i).decodeLogin()) {
			return
		}
	}
}
