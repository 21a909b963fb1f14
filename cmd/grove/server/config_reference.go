package server

import (
	"crypto/tls"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/tokengrove/grove/cmd/grove/keyservice"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/mount"
)

// ConfigBlock lists the options that a block of the configuration accepts.
type ConfigBlock struct {
	Options map[string]ConfigOption
	Ignored []string // accepted with a warning
}

// ConfigOption describes an option or a nested block.
type ConfigOption struct {
	Type    string
	Default string // "" if the zero value selects the default
}

// ConfigBlocks describes all blocks by their names in messages, for the reference. It asks the
// decoders, so it cannot differ from what the server reads.
func ConfigBlocks() map[string]ConfigBlock {
	blocks := map[string]ConfigBlock{"Top level": defaultConfig().topLevelDecoder(nil).describe()}
	for _, d := range []*decoder{
		newListenerBlock("tcp").decoder(nil), newListenerBlock("ext_authz").decoder(nil),
		new(listenerBlock).telemetryDecoder(nil),
		new(storageBlock).decoder(nil), new(joinBlock).decoder(nil), new(registrationBlock).decoder(nil),
		auditDecoder(new(table.Device), nil), lockoutDecoder(new(mount.Lockout), new(int64), nil),
		new(pluginBlock).decoder(nil),
	} {
		blocks[d.where] = d.describe()
	}
	for _, sealType := range keyservice.Types() {
		d := new(sealOptions).decoder(sealType, nil)
		blocks[d.where] = d.describe()
	}
	return blocks
}

func (d *decoder) describe() ConfigBlock {
	b := ConfigBlock{Options: map[string]ConfigOption{}}
	for _, name := range d.ignored {
		if isRefused := d.lost != nil && slices.Contains(restrictingOptions, name); !isRefused {
			b.Ignored = append(b.Ignored, name)
		}
	}
	for name := range d.blocks {
		b.Options[name] = ConfigOption{Type: "block"}
	}
	for name, dst := range d.values {
		option := ConfigOption{Type: optionType(dst)}
		if value := reflect.ValueOf(dst).Elem(); !value.IsZero() {
			option.Default = fmt.Sprint(value)
		}
		b.Options[name] = option
	}
	return b
}

// optionType names the type of a destination of setValue.
func optionType(dst any) string {
	switch dst.(type) {
	case *bool:
		return "boolean"
	case *int, *int64:
		return "integer"
	case *float64:
		return "number"
	case *time.Duration:
		return "duration"
	case *[]string, *[]tls.CurveID:
		return "list"
	}
	return "string"
}
