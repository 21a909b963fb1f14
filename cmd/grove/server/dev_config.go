package server

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// loadDevConfig reads the configuration of a development cluster, which needs no file. It keeps the
// general options, the audit devices and the further listeners, and warns of all that it drops.
func loadDevConfig(f *serverFlags, env *process.Env) (*config, []string, error) {
	c, warnings, err := readConfig(f.config, env)
	if err != nil {
		return nil, nil, err
	}
	ignore := func(present bool, format string, args ...any) {
		if present {
			warnings = append(warnings, "a development server ignores "+fmt.Sprintf(format, args...))
		}
	}
	ignore(c.Storage != nil && c.Storage.Type != inmemStorage, "the storage block: -dev-data=FOLDER keeps its state")
	ignore(c.Seal.active != nil || c.Seal.unusable != nil, "the seal")
	ignore(len(c.Initialize) > 0, "initialize blocks")
	c.Listeners = slices.DeleteFunc(c.Listeners, func(l listenerBlock) bool {
		taken := samePort(l.Address, f.devListen)
		ignore(taken, "the listener %s, which has the port of -dev-listen-address", l.Address)
		return taken
	})
	c.Storage, c.Seal, c.Initialize = &storageBlock{Type: inmemStorage}, sealConfig{}, nil
	c.Join, c.SealKeyFile, c.ClusterAddr = joinSecrets{}, "", ""
	if f.devNodes > 1 {
		c.APIAddr = ""
	}
	c.Plugins.Directory = cmp.Or(f.devPlugins, c.Plugins.Directory)
	return c, append(warnings, c.reviewPlugins()...), nil
}
