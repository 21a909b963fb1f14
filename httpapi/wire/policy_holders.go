package wire

// PolicyHolders is the data of sys/grove/policy-holders.
type PolicyHolders struct {
	Tokens         uint64       `json:"tokens"`
	IdentityTokens uint64       `json:"identity_tokens"` // have the policy only through their entity
	Groups         CountedNames `json:"groups"`
	Entities       CountedNames `json:"entities"`
	Members        CountedNames `json:"members"` // entities that have the policy only through groups
	Roles          CountedNames `json:"roles"`
	Incomplete     bool         `json:"incomplete"`
}

// CountedNames is the beginning of a list, and its full length.
type CountedNames struct {
	Count uint64   `json:"count"`
	Names []string `json:"names"`
	// Labels has the EntityLabel for each of the Names, if they are entities and one has a generated name.
	Labels []string `json:"labels,omitempty"`
}

const maxCountedNames = 1000

// Add counts a name, and keeps it if there is room.
func (c *CountedNames) Add(name string) {
	if c.Count++; len(c.Names) < maxCountedNames {
		c.Names = append(c.Names, name)
	}
}

// Shown returns the names for people.
func (c CountedNames) Shown() []string {
	if c.Labels != nil {
		return c.Labels
	}
	return c.Names
}
