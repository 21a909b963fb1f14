package server

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// unsupportedStorageError reports a storage block for Consul, a database or a bucket.
type unsupportedStorageError struct{ block *storageBlock }

func (e *unsupportedStorageError) Error() string {
	s := e.block
	return s.File + ":" + s.Position.errorf(`storage %q: Grove keeps its data on its own nodes, and supports "raft", `+
		`"file" and "inmem". "grove validate" prints the configuration that replaces this file, and "grove migrate" `+
		`copies the data from the running old server`, s.Type).Error()
}

const replacementStorage = `# This block replaces storage %q. Each node needs a folder of its own on a lasting disk.
storage "raft" {
  path = %q
%s
  # In a cluster, name each of the other nodes:
  # retry_join { leader_api_addr = "https://HOST:8200" }
}
`

// replacement returns the file of the block in HCL, with integrated storage in the place of the block.
// The comments of the file are lost.
func (e *unsupportedStorageError) replacement() (string, error) {
	text, err := textfile.Read(e.block.File)
	if err != nil {
		return "", err
	}
	items, _, err := parseItems(text)
	if err != nil {
		return "", err
	}
	items, _ = withoutOverriddenBackend(items)
	var b strings.Builder
	for _, it := range items {
		switch key := it.keys[0]; {
		case key == "storage" || key == "backend":
			fmt.Fprintf(&b, replacementStorage, e.block.Type, suggestedDataDir(), formatItems(addressOptions(it), "  "))
		case key == "ha_storage", key == "ha_backend", key == "service_registration" && it.label() == "consul":
		default:
			b.WriteString(formatItems([]item{it}, ""))
		}
	}
	return b.String(), nil
}

// suggestedDataDir returns the volume of the image for Vault's set-ups, or the folder of the packages.
func suggestedDataDir() string {
	if _, err := os.Stat("/vault/file"); err == nil {
		return "/vault/file"
	}
	return "/var/lib/grove"
}

// addressOptions returns the options of a storage block that describe the node and not the storage.
func addressOptions(storage item) []item {
	options, _ := storage.value.([]item)
	return slices.DeleteFunc(slices.Clone(options), func(it item) bool {
		return !slices.Contains([]string{"redirect_addr", "advertise_addr", "cluster_addr"}, it.keys[0])
	})
}

// identifier matches the keys that HCL accepts without quotes.
var identifier = regexp.MustCompile(`^[A-Za-z_][\w-]*$`)

// formatItems returns items in HCL. It omits the nulls of JSON, which HCL lacks.
func formatItems(items []item, indent string) string {
	var b strings.Builder
	for _, it := range items {
		if it.value == nil {
			continue
		}
		keys := slices.Clone(it.keys)
		for i, key := range keys {
			if i > 0 || !identifier.MatchString(key) {
				keys[i] = strconv.Quote(key)
			}
		}
		if _, isBlock := it.value.([]item); !isBlock {
			keys = append(keys, "=")
		}
		fmt.Fprintf(&b, "%s%s %s\n", indent, strings.Join(keys, " "), formatValue(it.value, indent))
	}
	return b.String()
}

func formatValue(value any, indent string) string {
	switch v := value.(type) {
	case string:
		return strconv.Quote(v)
	case []item:
		return "{\n" + formatItems(v, indent+"  ") + indent + "}"
	case []any:
		var elements []string
		for _, e := range v {
			elements = append(elements, formatValue(e, indent))
		}
		return "[" + strings.Join(elements, ", ") + "]"
	}
	return fmt.Sprint(value)
}
