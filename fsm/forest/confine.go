package forest

// Confine limits all scans of the view to the tokens whose source path satisfies within. Scans then
// skip the blocks that hold none of these tokens, and evaluate conditions only on these tokens.
//
// Confine must be called before the first scan. If within accepts the path of a token, it must also
// accept the paths of all descendants of that token.
func (c *LiveView) Confine(within func(sourcePath string) bool) {
	c.confined = newRefSet(len(c.nodes.pages))
	for _, page := range c.paths.pages {
		if page == nil {
			continue
		}
		for i := range page {
			path := &page[i]
			if path.tokens > 0 && within(path.name) {
				for ref := path.first; ref != 0; ref = c.detail(ref).source.older {
					c.confined.add(ref)
				}
			}
		}
	}
}

// scannedIn returns a mask with one bit for each of the 64 slots of the block that starts at first.
// A scan visits the slots whose bits are set.
func (c *LiveView) scannedIn(first Ref) uint64 {
	if c.confined == nil {
		return ^uint64(0)
	}
	return c.confined[first/64]
}
