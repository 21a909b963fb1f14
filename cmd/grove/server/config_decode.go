package server

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/field"
)

// decoder stores the items of one block in Go values. Vault options that Grove ignores cause a
// warning, and unknown options an error.
type decoder struct {
	where string // the block's name in messages, such as `listener "tcp"`; "" at the top level
	// values maps option names to destinations of the types that setValue supports.
	values   map[string]any
	blocks   map[string]func(item) error
	ignored  []string
	warnings *[]string
	// lost also gets the warnings about restrictions without effect. It may be nil.
	lost *[]string
}

// warnOfIgnored reports an option without effect.
func (d *decoder) warnOfIgnored(it item, warning error) {
	*d.warnings = append(*d.warnings, warning.Error())
	if d.lost != nil && restricts(it) {
		*d.lost = append(*d.lost, warning.Error())
	}
}

func (d *decoder) decode(items []item) error {
	seen := map[string]bool{}
	for _, it := range items {
		if len(it.keys) == 0 {
			continue
		}
		key := it.keys[0]
		block, isBlock := d.blocks[key]
		dst, isValue := d.values[key]
		if isValue && seen[key] {
			*d.warnings = append(*d.warnings,
				it.errorf("option %q%s is set twice: the last value applies", key, d.location()).Error())
		}
		seen[key] = true
		switch {
		case isBlock:
			if err := block(it); err != nil {
				return err
			}
		case isValue && slices.Contains(formerlyIgnored, key):
			d.decodeLeniently(it, dst)
		case isValue && len(it.keys) > 1:
			return it.errorf("option %q is written as a block: want %s = …", key, key)
		case isValue && it.value == "" && !isText(dst): // an empty template value keeps the default
		case isValue:
			if err := setValue(dst, it.value); err != nil {
				return it.errorf("option %q: %v", key, err)
			}
		case slices.Contains(d.ignored, key):
			d.warnOfIgnored(it, it.errorf("option %q%s has no effect in Grove", key, d.location()))
		case it.mayBeUnknown:
			*d.warnings = append(*d.warnings, it.errorf("unknown option %q%s is ignored", key, d.location()).Error())
		default:
			return it.errorf("unknown option %q%s", key, d.location())
		}
	}
	return nil
}

// formerlyIgnored lists the options that earlier releases accepted with any value. A wrong value is
// only a warning, so that an upgraded node starts.
var formerlyIgnored = []string{
	"log_file", "log_rotate_bytes", "log_rotate_duration", "log_rotate_max_files",
	"default_max_request_duration", "max_request_duration",
	"max_request_size", "proxy_protocol_authorized_addrs", "unauthenticated_metrics_access",
	"disable_unauthed_rekey_endpoints", "disable_unauthed_generate_root_endpoints",
	"require_request_header", "redact_version", "redact_addresses", "redact_cluster_name",
	"disable_replication_status_endpoints", "tls_key_exchange_preferences",
	"plugin_directory", "plugin_file_uid", "plugin_file_permissions", "plugin_auto_register",
	"plugin_auto_download", "plugin_download_max_size", "plugin_download_behavior",
}

func (d *decoder) decodeLeniently(it item, dst any) {
	if it.value == "" && !isText(dst) {
		return
	}
	if err := setValue(dst, it.value); err != nil {
		d.warnOfIgnored(it, it.errorf("option %q is ignored: %v", it.keys[0], err))
	}
}

// isText reports whether dst is a string option, for which "" is a valid value.
func isText(dst any) bool {
	_, ok := dst.(*string)
	return ok
}

// decodeBlock decodes the items inside a block.
func (d *decoder) decodeBlock(it item) error {
	items, ok := it.value.([]item)
	if !ok {
		return it.errorf("%s: want a block in braces", it.keys[0])
	}
	return d.decode(items)
}

func (d *decoder) location() string {
	if d.where == "" {
		return ""
	}
	return " in " + d.where
}

// tolerant returns a copy of the item in which unknown options are only warnings, at any depth.
func (it item) tolerant() item {
	it.mayBeUnknown = true
	if inner, ok := it.value.([]item); ok {
		inner = slices.Clone(inner)
		for i := range inner {
			inner[i] = inner[i].tolerant()
		}
		it.value = inner
	}
	return it
}

// label returns a block's label, such as raft in `storage "raft"`.
func (it item) label() string {
	if len(it.keys) < 2 {
		return ""
	}
	return it.keys[1]
}

// setValue converts v and stores it in dst. Like Vault, it accepts true, "true" and 1 as booleans,
// numbers as strings, and quoted numbers as numbers.
func setValue(dst, v any) error {
	switch d := dst.(type) {
	case *string:
		return setText(d, v)
	case *bool:
		b, err := strconv.ParseBool(fmt.Sprint(v))
		if _, isBlock := v.([]item); err != nil || isBlock {
			return fmt.Errorf("want true or false, got %s", describe(v))
		}
		*d = b
	case *int:
		n, err := strconv.Atoi(field.PlainInteger(scalar(v)))
		if err != nil {
			return fmt.Errorf("want a whole number, got %s", describe(v))
		}
		*d = n
	case *int64:
		n, err := strconv.ParseInt(field.PlainInteger(scalar(v)), 10, 64)
		if err != nil {
			return fmt.Errorf("want a whole number, got %s", describe(v))
		}
		*d = n
	case *float64:
		f, err := strconv.ParseFloat(scalar(v), 64)
		if err != nil {
			return fmt.Errorf("want a number, got %s", describe(v))
		}
		*d = f
	case *time.Duration:
		t, err := process.ParseDuration(field.PlainInteger(scalar(v)))
		if err != nil {
			return fmt.Errorf("want a number of seconds or a duration such as \"768h\", got %s", describe(v))
		}
		*d = t
	case *[]string:
		return setTexts(d, v)
	case *[]tls.CurveID:
		return setKeyExchanges(d, v)
	default:
		return fmt.Errorf("internal: option of type %T", dst)
	}
	return nil
}

func setText(dst *string, v any) error {
	switch v := v.(type) {
	case string:
		*dst = v
	case json.Number:
		*dst = v.String()
	default:
		return fmt.Errorf("want a string, got %s", describe(v))
	}
	return nil
}

// setTexts accepts a list of strings or one comma-separated string.
func setTexts(dst *[]string, v any) error {
	*dst = nil
	if s, ok := v.(string); ok {
		for _, part := range strings.Split(s, ",") {
			*dst = append(*dst, strings.TrimSpace(part))
		}
		return nil
	}
	list, ok := v.([]any)
	if !ok {
		return fmt.Errorf("want a list of strings, got %s", describe(v))
	}
	for _, e := range list {
		s, ok := e.(string)
		if !ok {
			return fmt.Errorf("want a list of strings, but one element is %s", describe(e))
		}
		*dst = append(*dst, s)
	}
	return nil
}

// scalar returns a number or string as text, and "" for other values.
func scalar(v any) string {
	switch v := v.(type) {
	case string:
		return v
	case json.Number:
		return v.String()
	}
	return ""
}

// describe names a value of the wrong type in an error.
func describe(v any) string {
	switch v := v.(type) {
	case nil:
		return "null"
	case string:
		return strconv.Quote(v)
	case json.Number, bool:
		return fmt.Sprint(v)
	case []any:
		return "a list"
	}
	return "a block"
}
