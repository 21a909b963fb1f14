package audit

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	table "github.com/tokengrove/grove/fsm/audit"
)

// The default and the maximum of write_timeout. There is a maximum because every request may have
// to wait that long.
const (
	defaultWriteTimeout = 2 * time.Second
	maxWriteTimeout     = 30 * time.Second
)

const maxPrefix = 4096

// options holds the parsed options of a device and the sink that they describe.
type options struct {
	format
	timeout time.Duration // for one write
	// skipTest enables the device without a test record, since its receiver may not be running yet.
	skipTest bool
	sink     sink
}

// parse decodes the options of d.
func (c *Config) parse(d *table.Device) (options, error) {
	o := options{format: format{hasher: newHasher(d.Salt)}, timeout: defaultWriteTimeout}
	p := optionParser{options: d.Options}
	o.raw = p.boolean("log_raw", false)
	o.accessors = p.boolean("hmac_accessor", true)
	o.elide = p.boolean("elide_list_responses", false)
	o.timeout = p.duration("write_timeout", defaultWriteTimeout)
	o.skipTest = p.boolean("skip_test", false)
	o.prefix = d.Options["prefix"]
	switch f := d.Options["format"]; {
	case f == "jsonx":
		p.fail(`format "jsonx" is not supported: "json" is`)
	case f != "" && f != "json":
		p.fail("unknown format type %q: \"json\" is allowed", f)
	}
	if p.boolean("fallback", false) {
		p.fail("fallback devices are not supported: every device gets every record")
	}
	for _, name := range []string{"filter", "exclude"} {
		if d.Options[name] != "" {
			p.fail("option %q is not supported: every device gets every record in full", name)
		}
	}
	if len(o.prefix) > maxPrefix || strings.ContainsAny(o.prefix, "\r\n\x00") {
		p.fail("prefix must be at most %d bytes long, without line breaks or NUL bytes", maxPrefix)
	}
	switch d.Type {
	case "file":
		o.sink = p.file(c)
	case "syslog":
		o.sink = p.syslog(c, o.timeout)
	case "socket":
		o.sink = p.socket(o.timeout)
	default:
		return o, fmt.Errorf("unknown backend type: %q: invalid configuration", d.Type)
	}
	if p.err != nil {
		return o, fmt.Errorf("%w: invalid configuration", p.err)
	}
	return o, nil
}

// optionParser parses options and keeps the first error.
type optionParser struct {
	options map[string]string
	err     error
}

func (p *optionParser) fail(form string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf(form, args...)
	}
}

func (p *optionParser) text(name, fallback string) string {
	if v := p.options[name]; v != "" {
		return v
	}
	return fallback
}

func (p *optionParser) boolean(name string, fallback bool) bool {
	v := p.text(name, strconv.FormatBool(fallback))
	b, err := strconv.ParseBool(v)
	if err != nil {
		p.fail("option %q: %q is neither true nor false", name, v)
	}
	return b
}

func (p *optionParser) duration(name string, fallback time.Duration) time.Duration {
	v := p.text(name, "")
	if v == "" {
		return fallback
	}
	d, err := time.ParseDuration(v)
	if n, e := strconv.Atoi(v); e == nil && n <= int(maxWriteTimeout/time.Second) {
		d, err = time.Duration(n)*time.Second, nil
	}
	if err != nil || d <= 0 || d > maxWriteTimeout {
		p.fail("option %q: %q must be a positive duration of at most %s", name, v, maxWriteTimeout)
		return fallback
	}
	return d
}

// mode parses an octal file mode. 0 keeps the mode of an existing file.
func (p *optionParser) mode(name string) os.FileMode {
	v := p.text(name, "0600")
	n, err := strconv.ParseUint(v, 8, 32)
	switch {
	case err != nil || n > 0o777:
		p.fail("option %q: %q is not a file mode such as 0600", name, v)
	case n&0o111 != 0:
		p.fail("option %q: %q: an audit log cannot be executable", name, v)
	}
	return os.FileMode(n)
}

// DropUnknownOptions removes the options that the type of d does not have, and returns their sorted
// names. A node of an earlier release could not open a device that has them.
func DropUnknownOptions(d *table.Device) (names []string) {
	known := optionNames(d.Type)
	d.Options = maps.Clone(d.Options)
	for _, name := range slices.Sorted(maps.Keys(d.Options)) {
		if !slices.Contains(known, name) {
			names = append(names, name)
			delete(d.Options, name)
		}
	}
	return names
}
