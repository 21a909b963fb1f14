package cli

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/cmd/grove/process"
)

func newKVMetadataGet(env *process.Env) *cobra.Command {
	return kvCommand(env, "get PATH", "Show the settings and the versions of a secret",
		cobra.ExactArgs(1), func(s *kvSession, args []string) error {
			p, err := s.locateVersioned(args[0], "metadata")
			if err != nil {
				return err
			}
			a, err := s.read(p.route("metadata"), nil)
			if err != nil {
				return err
			}
			if !s.print.ForHumans() {
				return s.print.Response(a)
			}
			return s.printMetadata(p, a.Data())
		})
}

// printMetadata prints the settings of a secret, and then a section for each version.
func (s *kvSession) printMetadata(p kvPath, metadata map[string]any) error {
	versions, _ := metadata["versions"].(map[string]any)
	delete(metadata, "versions")
	err := errors.Join(s.print.PathSection("Metadata Path", p.route("metadata")), s.print.Section("Metadata", metadata))
	numerically := func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) }
	for _, number := range slices.SortedFunc(maps.Keys(versions), numerically) {
		version, _ := versions[number].(map[string]any)
		err = cmp.Or(err, s.printLine(""), s.print.Section("Version "+number, version))
	}
	return err
}

func newKVMetadataPut(env *process.Env) *cobra.Command {
	return new(metadataFlags).command(env, http.MethodPut, "put PATH",
		"Set the settings of a secret, and create it if necessary")
}

func newKVMetadataPatch(env *process.Env) *cobra.Command {
	f := &metadataFlags{}
	c := f.command(env, http.MethodPatch, "patch PATH", "Change some settings or custom metadata of a secret")
	c.Flags().StringArrayVar(&f.removeCustom, "remove-custom-metadata", nil,
		"key to remove from the custom metadata; may be repeated")
	return c
}

// metadataFlags are the flags of `kv metadata put` and `kv metadata patch`.
type metadataFlags struct {
	set                  *pflag.FlagSet
	maxVersions          int
	casRequired          bool
	deleteVersionAfter   string
	custom, removeCustom []string
}

func (f *metadataFlags) command(env *process.Env, method, use, short string) *cobra.Command {
	c := kvCommand(env, use, short, cobra.ExactArgs(1), func(s *kvSession, args []string) error {
		body, err := f.body()
		if err != nil {
			return err
		}
		p, err := s.locateVersioned(args[0], "metadata")
		if err != nil {
			return err
		}
		return s.writeAndPrint(method, p.route("metadata"), body)
	})
	f.set = c.Flags()
	f.set.IntVar(&f.maxVersions, "max-versions", -1, "number of versions to keep; 0: as the mount says; -1: unchanged")
	f.set.BoolVar(&f.casRequired, "cas-required", false, "refuse writes without -cas")
	f.set.StringVar(&f.deleteVersionAfter, "delete-version-after", "",
		"delete each new version after this time; 0s: as the mount says")
	f.set.StringArrayVar(&f.custom, "custom-metadata", nil,
		"description of the secret as KEY=VALUE, which is not secret itself; may be repeated")
	return c
}

// body returns the API fields for the flags that were set.
func (f *metadataFlags) body() (map[string]any, error) {
	body, custom := map[string]any{}, map[string]any{}
	if f.maxVersions >= 0 {
		body["max_versions"] = f.maxVersions
	}
	if f.set.Changed("cas-required") {
		body["cas_required"] = f.casRequired
	}
	if f.set.Changed("delete-version-after") {
		d, err := process.ParseDuration(f.deleteVersionAfter)
		if err != nil || d < 0 {
			return nil, fmt.Errorf("-delete-version-after=%s: want a duration such as 720h, or 0s",
				f.deleteVersionAfter)
		}
		body["delete_version_after"] = d.String()
	}
	for _, pair := range f.custom {
		key, value, ok := strings.Cut(pair, "=")
		if !ok {
			return nil, fmt.Errorf("-custom-metadata=%s: want KEY=VALUE", pair)
		}
		custom[key] = value
	}
	for _, key := range f.removeCustom {
		custom[key] = nil
	}
	if len(custom) > 0 {
		body["custom_metadata"] = custom
	}
	return body, nil
}

func newKVMetadataDelete(env *process.Env) *cobra.Command {
	return kvCommand(env, "delete PATH", "Erase a secret with all its versions",
		cobra.ExactArgs(1), func(s *kvSession, args []string) error {
			if err := refuseFolder(args[0]); err != nil {
				return err
			}
			p, err := s.locateVersioned(args[0], "metadata")
			if err != nil {
				return err
			}
			a, err := s.delete("deleting "+p.route("metadata"), p.route("metadata"), nil)
			if err != nil {
				return err
			}
			return s.printOutcome(a, deletedMessage, p.route("metadata"))
		})
}
