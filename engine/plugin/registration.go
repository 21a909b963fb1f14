package plugin

import (
	"encoding/hex"

	"github.com/tokengrove/grove/fsm/catalog"
)

// BinaryOf returns the Binary of a registration, with its decrypted environment. The user of a mount also sets
// Generation, from catalog.Table.Generation.
func BinaryOf(p catalog.Plugin, o catalog.Opener) (Binary, error) {
	env, err := p.Env(o)
	return Binary{
		Name: p.Name, Version: p.Version, Command: p.Command, Args: p.Args, Env: env,
		SHA256: hex.EncodeToString(p.SHA256[:]), Generation: p.Revision,
	}, err
}
