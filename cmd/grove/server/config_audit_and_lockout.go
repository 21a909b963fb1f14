package server

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine/audit"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/mount"
)

func auditDecoder(device *table.Device, warnings *[]string) *decoder {
	return &decoder{where: "audit", warnings: warnings, values: map[string]any{
		"type": &device.Type, "path": &device.Path, "description": &device.Description, "local": &device.Local,
	}, blocks: map[string]func(item) error{"options": func(o item) error { return decodePairs(o, device.Options) }}}
}

// decodeAudit decodes `audit "TYPE" "PATH"`. A later block replaces one with the same path.
func (a *auditOptions) decodeAudit(it item, warnings *[]string) error {
	if len(it.keys) > 3 { // JSON flattens a block that holds only options
		it.keys, it.value = it.keys[:3], []item{{position: it.position, keys: it.keys[3:], value: it.value}}
	}
	device := table.Device{Type: it.label(), Options: map[string]string{}}
	if len(it.keys) == 3 {
		device.Path = it.keys[2]
	}
	if err := auditDecoder(&device, warnings).decodeBlock(it); err != nil {
		return err
	}
	device.Path = strings.Trim(device.Path, "/") + "/"
	if names := audit.DropUnknownOptions(&device); len(names) > 0 {
		warning := it.errorf("audit %q: the unknown options %q are ignored", device.Path, names).Error()
		*warnings, a.IgnoredOptions = append(*warnings, warning), append(a.IgnoredOptions, warning)
	}
	others, _ := (&table.Table{Devices: a.Devices}).Without(device.Path)
	switch err := audit.Validate(device); {
	case device.Path == "/":
		return it.errorf(`audit needs a type and a path: audit "file" "main" { … }`)
	case err != nil:
		return it.errorf("audit %q: %v", device.Path, err)
	case others.Overlaps(device.Path) || len(others.Devices) == table.MaxDevices:
		return it.errorf("audit %q: want at most %d devices, none below the path of another",
			device.Path, table.MaxDevices)
	}
	a.Devices = others.With(device).Devices
	return nil
}

// decodePairs stores the options of a block as strings.
func decodePairs(block item, pairs map[string]string) error {
	items, ok := block.value.([]item)
	if !ok || len(block.keys) > 1 {
		return block.errorf("%s: want a block of names and values", block.keys[0])
	}
	for _, it := range items {
		var text string
		if b, ok := it.value.(bool); ok {
			text = strconv.FormatBool(b)
		} else if err := setText(&text, it.value); err != nil {
			return it.errorf("option %q: %v", it.keys[0], err)
		}
		pairs[it.keys[0]] = text
	}
	return nil
}

// lockoutMethods are the login methods that count failed logins.
var lockoutMethods = []string{"userpass", "approle", "ldap"}

// lockoutDecoder stores the threshold outside of l, because it needs a check of its range.
func lockoutDecoder(l *mount.Lockout, threshold *int64, warnings *[]string) *decoder {
	return &decoder{where: "user_lockout", warnings: warnings, values: map[string]any{
		"lockout_threshold": threshold, "lockout_duration": &l.Duration, "lockout_counter_reset": &l.Reset,
		"disable_lockout": &l.Disabled,
	}}
}

// decodeLockout overwrites the fields of l that a user_lockout block sets.
func decodeLockout(it item, l *mount.Lockout, warnings *[]string) error {
	if len(it.keys) != 2 || it.label() != "all" && !slices.Contains(lockoutMethods, it.label()) {
		return it.errorf("user_lockout %q: want one of all, %s", it.label(), strings.Join(lockoutMethods, ", "))
	}
	threshold := int64(l.Threshold)
	if err := lockoutDecoder(l, &threshold, warnings).decodeBlock(it); err != nil {
		return err
	}
	if threshold < 0 || threshold > math.MaxInt32 || l.Duration < 0 || l.Reset < 0 {
		return it.errorf("user_lockout: values cannot be negative, and lockout_threshold is at most %d", math.MaxInt32)
	}
	if l.Disabled {
		*warnings = append(*warnings,
			it.errorf("disable_lockout is stored in mounts without lockout tuning and outlasts this block: "+
				"`grove auth tune -user-lockout-disable=false` undoes it").Error())
	}
	l.Threshold = uint32(threshold)
	return nil
}

// lockoutDefaults returns the settings by login method. A method's block overrides the block "all".
func lockoutDefaults(blocks []item) map[string]mount.Lockout {
	byMethod := map[string]mount.Lockout{}
	for _, method := range append([]string{mount.PluginType}, lockoutMethods...) { // plugins have only "all"
		var l mount.Lockout
		for _, label := range []string{"all", method} {
			for _, it := range blocks {
				if it.label() == label {
					_ = decodeLockout(it, &l, new([]string)) // validated when the file was read
					byMethod[method] = l
				}
			}
		}
	}
	return byMethod
}

// checkProtections checks the seal and the audit devices before a node starts.
func (c *config) checkProtections() error {
	if err := c.Seal.check(c.Storage.Path); err != nil {
		return err
	}
	for _, d := range c.Audit.Devices {
		if err := audit.CheckFile(d); err != nil {
			return fmt.Errorf("configuration: audit %q: %w", d.Path, err)
		}
	}
	return nil
}
