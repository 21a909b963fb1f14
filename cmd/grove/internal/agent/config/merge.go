package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// file is one parsed file.
type file struct {
	name  string
	items []item
}

// singleBlocks exist once: that of a later file replaces that of an earlier one. Each has the option
// without which Vault refuses it. Such an incomplete block only adds to the other one.
var singleBlocks = []struct{ key, required string }{
	{"vault", ""}, {"auto_auth", "method"}, {"cache", ""}, {"api_proxy", ""}, {"template_config", ""},
	{"exec", "command"},
}

// mergeFiles returns a root block that has each of singleBlocks at most once.
func (f *findings) mergeFiles(program Program, files []file) *block {
	root := f.newBlock("", nil)
	for _, next := range files {
		b := &block{found: f, path: next.name + ": ", items: slices.DeleteFunc(slices.Clone(next.items), isUnset)}
		if program == AgentProgram {
			b.moveTokenOption()
		}
		if b.boolean("exit_after_auth", false) { // a later false does not undo it
			b.items = append(b.items, item{key: "exit_after_auth", text: "true"})
		}
		for _, single := range singleBlocks {
			if b.has(single.key) {
				root.replaceBlock(b.joinRepeated(single.key), single.required, next.name)
			}
		}
		root.items = append(root.items, b.items...)
	}
	return root
}

func isUnset(it item) bool { return !it.isBlock && it.text == "" }

// moveTokenOption turns the older use_auto_auth_token of cache into a block api_proxy, unless the file
// has one.
func (b *block) moveTokenOption() {
	if b.has("api_proxy") {
		return
	}
	var option []item
	for i, it := range b.items {
		if strings.EqualFold(it.key, "cache") {
			cache := block{items: slices.Clone(it.items)}
			option = append(option, cache.remove("use_auto_auth_token")...)
			b.items[i].items = cache.items
		}
	}
	if len(option) == 0 {
		return
	}
	if uses, err := strconv.ParseBool(option[len(option)-1].text); uses || err != nil {
		b.items = append(b.items, item{key: "api_proxy", isBlock: true, items: option})
	}
}

// joinRepeated removes the blocks of a name, and returns them as one. Vault refuses such a repetition.
func (b *block) joinRepeated(key string) item {
	joined, commands := item{key: key, isBlock: true}, 0
	parts := b.blocks(key)
	for _, part := range parts {
		if key == "exec" && part.has("command") {
			commands++
		}
		joined.items, part.items = append(joined.items, part.items...), nil
	}
	if commands > 1 {
		b.fail(key, "got %d blocks with a command, want one", commands)
	} else if len(parts) > 1 {
		b.warn(key, "the file repeats this block; its options are joined, and the last value counts")
	}
	return joined
}

func (b *block) replaceBlock(next item, required, fileName string) {
	for _, earlier := range b.remove(next.key) {
		before, after := block{items: earlier.items}, block{items: next.items}
		if required != "" && (!before.has(required) || !after.has(required)) {
			next.items = slices.Concat(earlier.items, next.items)
			continue
		}
		for _, it := range earlier.items {
			if !after.has(it.key) {
				b.warn(next.key+"."+it.key, fmt.Sprintf("ignored, because %s replaces the whole block", fileName))
			}
		}
	}
	b.items = append(b.items, next)
}
