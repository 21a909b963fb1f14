package config

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// tokenOption belongs in api_proxy. The agent also has an older form of it in cache.
const tokenOption = "use_auto_auth_token"

// tokenUse is a value of tokenOption.
type tokenUse struct{ adds, forces bool }

func parseTokenUse(text string) (tokenUse, error) {
	if strings.EqualFold(text, "force") {
		return tokenUse{adds: true, forces: true}, nil
	}
	adds, err := strconv.ParseBool(text)
	return tokenUse{adds: adds}, err
}

// moveTokenOption turns the option of cache into a block api_proxy, unless the file has one.
func (b *block) moveTokenOption() {
	var option []item
	for i, it := range b.items {
		if strings.EqualFold(it.key, "cache") {
			cache := block{items: slices.Clone(it.items)}
			option = append(option, cache.remove(tokenOption)...)
			b.items[i].items = cache.items
		}
	}
	if len(option) == 0 || b.has("api_proxy") {
		return
	}
	if uses, err := strconv.ParseBool(option[len(option)-1].text); uses || err != nil {
		b.items = append(b.items, item{key: "api_proxy", isBlock: true, items: option})
	}
}

// writtenTokenOption returns the value that would count if no block replaced another one.
func writtenTokenOption(program Program, files []file) string {
	text := lastValueInFiles(files, "api_proxy", tokenOption)
	if program == AgentProgram {
		return cmp.Or(text, lastValueInFiles(files, "cache", tokenOption))
	}
	return text
}

// settleTokenOption handles a written value that another block has displaced. That value would hand the
// agent's token to the clients of a listener that works without it. It therefore counts only if the token
// has no other use, because the agent could not start otherwise.
func (c *Config) settleTokenOption(root *block, written string) {
	use, err := parseTokenUse(cmp.Or(written, "false"))
	line := fmt.Sprintf("write api_proxy { %s = %s } in the last file", tokenOption, literal(written))
	switch {
	case err != nil:
		root.warn(tokenOption, fmt.Sprintf(`ignored, because %q is none of true, false and "force"`, written))
	case use == tokenUse{c.Proxy.AddsToken, c.Proxy.ForcesToken}:
	case use.adds && c.Method != nil && !c.needsToken() && len(c.Sinks) == 0:
		c.Proxy.AddsToken, c.Proxy.ForcesToken = use.adds, use.forces
		root.warn(tokenOption, "it counts only as long as the agent has no sink or template: to be sure of it, "+line)
	case len(c.Proxy.Listeners) > 0:
		root.warn(tokenOption, fmt.Sprintf("the value %s is ignored, because another block decides: to apply it, %s",
			literal(written), line))
	}
}
