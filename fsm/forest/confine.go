package forest

// Confine limits all scans of the view to the tokens whose source path satisfies within. The descendants of
// such a token must satisfy it, too. Scans then skip the blocks without these tokens, and evaluate no
// condition on another token. It must precede the first scan.
func (c *LiveView) Confine(within func(sourcePath string) bool) {
	c.confined = newRefSet(len(c.nodes.pages))
	for _, page := range c.paths.pages {
		if page == nil {
			continue
		}
		for i := range page {
			if p := &page[i]; p.tokens > 0 && within(p.name) {
				for r := p.first; r != 0; r = c.detail(r).source.older {
					c.confined.add(r)
				}
			}
		}
	}
}

// scannedIn returns the slots that a scan visits in the block that starts at first.
func (c *LiveView) scannedIn(first Ref) uint64 {
	if c.confined == nil {
		return ^uint64(0)
	}
	return c.confined[first/64]
}
