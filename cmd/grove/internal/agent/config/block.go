package config

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/consul-template/signals"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// findings collects the results of reading all blocks, so that one start names every problem.
type findings struct {
	blocks   []*block
	warnings []string
	errors   []error
}

// block reads the options of one block. Reading removes an option, so the unknown ones remain.
type block struct {
	found *findings
	path  string // with a final dot
	label string
	items []item
}

func (f *findings) newBlock(path string, items []item) *block {
	b := &block{found: f, path: path, items: items}
	f.blocks = append(f.blocks, b)
	return b
}

func (f *findings) warnOfUnread() {
	for _, b := range f.blocks {
		for _, it := range b.items {
			b.warn(it.key, "the agent has no such option here, and ignores it")
		}
	}
}

func (b *block) warn(key, reason string) {
	if warning := b.path + key + ": " + reason; !slices.Contains(b.found.warnings, warning) {
		b.found.warnings = append(b.found.warnings, warning)
	}
}

// lenientOptions keep their default if their value is invalid, because files that are in use may have one.
var lenientOptions = []string{
	"enable_reauth_on_new_credentials", "jwt_read_period", "reload", "reload_period", "error_fatal",
	"min", "max", "bool", "tls_max_version", "tls_disable_client_certs",
}

// lenientBlock is like lenientOptions, for the block itself and all of its options.
const lenientBlock = "cache.persist."

func (b *block) fail(key, format string, args ...any) {
	if slices.Contains(lenientOptions, key) || strings.HasPrefix(strings.ToLower(b.path+key)+".", lenientBlock) {
		b.warn(key, fmt.Sprintf(format, args...)+"; the default applies")
		return
	}
	b.found.errors = append(b.found.errors, fmt.Errorf("%s%s: %s", b.path, key, fmt.Sprintf(format, args...)))
}

func (b *block) remove(keys ...string) (removed []item) {
	b.items = slices.DeleteFunc(b.items, func(it item) bool {
		matches := slices.Contains(keys, strings.ToLower(it.key))
		if matches {
			removed = append(removed, it)
		}
		return matches
	})
	return removed
}

func (b *block) has(key string) bool {
	return slices.ContainsFunc(b.items, func(it item) bool { return strings.EqualFold(it.key, key) })
}

// ignore warns of options that the agent can safely do without.
func (b *block) ignore(reason string, keys ...string) {
	for _, it := range b.remove(keys...) {
		b.warn(it.key, "ignored, because "+reason)
	}
}

// refuseUnread makes errors of the remaining options with a prefix.
func (b *block) refuseUnread(prefix string) {
	for _, it := range b.items {
		if strings.HasPrefix(it.key, prefix) {
			b.fail(it.key, "the agent has no such option, and cannot safely ignore it")
		}
	}
}

func (b *block) blocks(keys ...string) (blocks []*block) {
	for _, it := range b.remove(keys...) {
		if !it.isBlock {
			b.fail(it.key, "want a block in braces")
			continue
		}
		blocks = append(blocks, b.found.newBlock(b.path+it.key+".", it.items))
	}
	return blocks
}

// merged joins all blocks of a name. The result is empty if there are none.
func (b *block) merged(key string) *block {
	var items []item
	for _, part := range b.blocks(key) {
		items, part.items = append(items, part.items...), nil
	}
	return b.found.newBlock(b.path+key+".", items)
}

// last returns the last block of a name, or an empty one.
func (b *block) last(key string) *block {
	parts := b.blocks(key)
	if len(parts) == 0 {
		return b.merged(key)
	}
	for _, part := range parts[:len(parts)-1] {
		b.warn(key, "the block is repeated, and only the last one counts: move the options that you need into it")
		part.items = nil
	}
	return parts[len(parts)-1]
}

// labeled returns the blocks that are written as `key "label" {}` or as `key { type = "label" }`.
func (b *block) labeled(keys ...string) (blocks []*block) {
	for _, outer := range b.blocks(keys...) {
		blocks = append(blocks, outer.unwrapLabels()...)
	}
	return blocks
}

func (b *block) unwrapLabels() (blocks []*block) {
	isOption := func(it item) bool { return !it.isBlock || it.key == "config" }
	if len(b.items) == 0 || slices.ContainsFunc(b.items, isOption) || b.label != "" && b.label != "sink" {
		b.label = cmp.Or(b.text("type"), b.label)
		return []*block{b}
	}
	for _, it := range b.items {
		inner := b.found.newBlock(b.path, it.items)
		inner.label = it.key
		blocks = append(blocks, inner.unwrapLabels()...)
	}
	b.items = nil
	return blocks
}

// list returns the values of an option. As in Vault, repeated lists add up, and a single value replaces
// the earlier ones.
func (b *block) list(keys ...string) (texts []string) {
	for _, it := range b.remove(keys...) {
		if it.isBlock {
			b.fail(it.key, "want a value, not a block")
		}
		if !it.inList {
			texts = nil
		}
		texts = append(texts, it.text)
	}
	return texts
}

// values is like list, for an option whose values all count. It warns of those that a repetition replaces.
func (b *block) values(key string) []string {
	written := 0
	for _, it := range b.items {
		if strings.EqualFold(it.key, key) {
			written++
		}
	}
	texts := b.list(key)
	if len(texts) < written {
		b.warn(key, fmt.Sprintf(`a repetition replaces the earlier values: to keep all, write %s = ["…", "…"]`, key))
	}
	return texts
}

// allNames is like names, but no repetition replaces a value. A list of denials must not lose an entry.
func (b *block) allNames(keys ...string) []string {
	for i, it := range b.items {
		if slices.Contains(keys, strings.ToLower(it.key)) {
			b.items[i].inList = true
		}
	}
	return b.names(keys...)
}

// names joins the lists of an option's spellings. A text with commas is a list too.
func (b *block) names(keys ...string) (names []string) {
	for _, key := range keys {
		for name := range strings.SplitSeq(strings.Join(b.values(key), ","), ",") {
			if name = strings.TrimSpace(name); name != "" {
				names = append(names, name)
			}
		}
	}
	return names
}

// text returns the last value of an option, or "".
func (b *block) text(keys ...string) string {
	if texts := b.list(keys...); len(texts) > 0 {
		return texts[len(texts)-1]
	}
	return ""
}

func (b *block) required(key string) string {
	text := b.text(key)
	if text == "" {
		b.fail(key, "this option is required")
	}
	return text
}

// choice returns one of the allowed values, by default the first.
func (b *block) choice(key string, allowed ...string) string {
	text := cmp.Or(b.text(key), allowed[0])
	if !slices.Contains(allowed, text) {
		b.fail(key, "got %q, want one of %s", text, strings.Join(allowed, ", "))
	}
	return text
}

func convert[T any](b *block, key string, fallback T, want string, parse func(string) (T, error)) T {
	text := b.text(key)
	if text == "" {
		return fallback
	}
	value, err := parse(text)
	if err != nil {
		b.fail(key, "got %q, want %s", text, want)
		return fallback
	}
	return value
}

func (b *block) boolean(key string, fallback bool) bool {
	return convert(b, key, fallback, "true or false", strconv.ParseBool)
}

func (b *block) integer(key string) int { return convert(b, key, 0, "an integer", strconv.Atoi) }

func (b *block) signal(key string, fallback os.Signal) os.Signal {
	return convert(b, key, fallback, "a signal such as SIGTERM", signals.Parse)
}

// duration returns fallback for a duration that is missing or zero.
func (b *block) duration(key string, fallback time.Duration) time.Duration {
	return cmp.Or(b.durationOrZero(key, 0), fallback)
}

// durationOrZero returns fallback only for a duration that is missing.
func (b *block) durationOrZero(key string, fallback time.Duration) time.Duration {
	d := convert(b, key, fallback, "a duration such as 30s", process.ParseDuration)
	if d < 0 {
		b.fail(key, "must not be negative")
		return fallback
	}
	return d
}

// octalLookalikes are common permissions in octal digits. As decimal numbers, they would let the group write.
var octalLookalikes = []string{"400", "440", "444", "500"}

// mode reads "0640", 0640 and the 416 of JSON alike. A number beyond 0777, such as 640, can only
// mean octal digits. The result is 0 if the option is missing, and NoPermissions if it is zero.
func (b *block) mode(key string) (mode fs.FileMode) {
	for _, it := range b.remove(key) {
		if isUnset(it) {
			continue
		}
		n, err := strconv.ParseUint(it.text, 10, 9)
		switch {
		case !it.isNumber:
			n, err = strconv.ParseUint(it.text, 8, 12) // as in Vault, bits such as setuid have no effect
		case !it.isOctal && slices.Contains(octalLookalikes, it.text):
			b.warn(key, fmt.Sprintf(`%[2]s is read as octal: write %[1]s = "0%[2]s" to confirm that, `+
				`or %[1]s = "%#[3]o" for the decimal number, as Vault reads it`, key, it.text, n))
			fallthrough
		case err != nil && !it.isOctal:
			n, err = strconv.ParseUint(it.text, 8, 9)
		}
		if err != nil {
			b.fail(key, `got %q, want permissions such as "0640"`, it.text)
		}
		mode = cmp.Or(fs.FileMode(n).Perm(), NoPermissions)
	}
	return mode
}

// exactMode is like mode, for an option whose zero does not mean the default.
func (b *block) exactMode(key string) fs.FileMode {
	mode := b.mode(key)
	if mode == NoPermissions {
		b.warn(key, "zero gives nobody but root access: remove the option to get the default")
	}
	return mode
}
