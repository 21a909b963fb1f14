package config

import (
	"cmp"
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

// connectionOptions say where the server is, and how TLS reaches it. They belong together, so a block vault
// takes them from an earlier one only if it has none of them.
var connectionOptions = []string{
	"address", "ca_cert", "ca_path", "client_cert", "client_key", "tls_server_name", "tls_skip_verify",
}

// mergeFiles returns a root block that has each of singleBlocks at most once.
func (f *findings) mergeFiles(program Program, files []file, address string) *block {
	root := f.newBlock("", nil)
	for _, next := range files {
		b := &block{found: f, path: next.name + ": ", items: slices.DeleteFunc(slices.Clone(next.items), isUnset)}
		for _, it := range next.items {
			if isUnset(it) && root.has(it.key) && !b.has(it.key) {
				b.warn(it.key, "an empty text does not undo the value of an earlier file: remove the option there")
			}
		}
		if program == AgentProgram {
			b.moveTokenOption()
		}
		if b.boolean("exit_after_auth", false) { // a later false does not undo it
			b.items = append(b.items, item{key: "exit_after_auth", text: "true"})
		}
		for _, single := range singleBlocks {
			if b.has(single.key) {
				root.replaceBlock(b.joinRepeated(single.key), single.required, next.name, address)
			}
		}
		root.items = append(root.items, b.items...)
	}
	return root
}

func isUnset(it item) bool { return !it.isBlock && it.text == "" }

// lastValue returns the last value of an option at the top level, or in the blocks of a name. It removes nothing.
func lastValue(items []item, path ...string) (text string) {
	for _, it := range items {
		switch {
		case !strings.EqualFold(it.key, path[0]):
		case len(path) > 1:
			text = cmp.Or(lastValue(it.items, path[1:]...), text)
		default:
			text = cmp.Or(it.text, text)
		}
	}
	return text
}

// lastValueInFiles is like lastValue, as if no block replaced another one.
func lastValueInFiles(files []file, path ...string) (text string) {
	for _, f := range files {
		text = cmp.Or(lastValue(f.items, path...), text)
	}
	return text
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

func (b *block) replaceBlock(next item, required, fileName, address string) {
	for _, earlier := range b.remove(next.key) {
		before, after := block{items: earlier.items}, block{items: next.items}
		if required != "" && (!before.has(required) || !after.has(required)) {
			next.items = slices.Concat(earlier.items, next.items)
			continue
		}
		keepsConnection := next.key == "vault" && !slices.ContainsFunc(connectionOptions, after.has) &&
			!namesAnotherServer(earlier, address)
		for _, it := range earlier.items {
			switch key := strings.ToLower(it.key); {
			case after.has(key), isUnset(it):
			case key == tokenOption: // settleTokenOption names it
			case keepsConnection && slices.Contains(connectionOptions, key) && !skipsVerification(it):
				next.items = append(next.items, it)
				if address != "" && key != "address" { // the block may be meant to work without the earlier one
					b.warn(next.key+"."+it.key, fmt.Sprintf("kept from an earlier file, because %s names no connection: "+
						"remove the option if it does not suit %s", fileName, address))
				}
			default:
				b.warn(next.key+"."+it.key, fmt.Sprintf("ignored, because %s replaces the whole block: to keep it, %s",
					fileName, howToRepeat(it)))
			}
		}
	}
	b.items = append(b.items, next)
}

// namesAnotherServer reports whether a block vault has an address that differs from a given one.
func namesAnotherServer(vault item, address string) bool {
	own := lastValue(vault.items, "address")
	return address != "" && own != "" && strings.TrimSuffix(own, "/") != strings.TrimSuffix(address, "/")
}

// skipsVerification holds for the one connection option that a later block must ask for itself.
func skipsVerification(it item) bool {
	skips, err := strconv.ParseBool(it.text)
	return strings.EqualFold(it.key, "tls_skip_verify") && (skips || err != nil)
}

func howToRepeat(it item) string {
	if it.isBlock || it.inList {
		return "repeat it in that file's block"
	}
	return fmt.Sprintf("add %s = %s to that file's block", it.key, literal(it.text))
}

// literal returns a value as a file has it.
func literal(text string) string {
	if text == "true" || text == "false" {
		return text
	}
	return strconv.Quote(text)
}
