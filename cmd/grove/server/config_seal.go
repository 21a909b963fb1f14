package server

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cmd/grove/keyservice"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm"
)

// sealConfig holds the seal blocks of a configuration.
//
// A block that Grove cannot use is no error of the file. Release 0.3.0 ignored seal blocks, and a
// node that ran with one must still start; check decides.
type sealConfig struct {
	blocks   []item // those of the present file, until load has seen them
	active   *keyservice.Service
	disabled []*keyservice.Service
	// shamir and shamirDisabled record a block seal "shamir". An active key service takes precedence.
	shamir, shamirDisabled bool
	// implied means that the data directory has no seal, and takes the unseal keys only when an operator gives them.
	implied  bool
	unusable error // of the first block that is not disabled and cannot be used
}

// sealOptions are the values of one seal block.
type sealOptions struct {
	values   map[string]*string
	disabled bool
}

func (o *sealOptions) decoder(sealType string, warnings *[]string) *decoder {
	d := &decoder{
		where: fmt.Sprintf("seal %q", sealType), ignored: []string{"name", "priority"}, warnings: warnings,
		values: map[string]any{"disabled": &o.disabled},
	}
	o.values = map[string]*string{}
	for _, name := range keyservice.Options(sealType) {
		o.values[name] = new(string)
		d.values[name] = o.values[name]
	}
	return d
}

// decodeSeal returns the content of a seal block. It reads `disabled` even if other options are wrong.
func decodeSeal(it item, warnings *[]string) (keyservice.Block, error) {
	b := keyservice.Block{Type: it.label(), Options: map[string]string{}}
	items, isBlock := it.value.([]item)
	if !isBlock {
		return b, it.errorf("seal: want a block in braces")
	}
	var o sealOptions
	d := o.decoder(b.Type, warnings)
	var first error
	for _, option := range items {
		if flag, ok := option.value.(bool); ok { // Vault reads every option as a text
			option.value = fmt.Sprint(flag)
		}
		if err := d.decode([]item{option}); first == nil && len(o.values) > 0 { // New reports an unknown type
			first = err
		}
	}
	for name, value := range o.values {
		b.Options[name] = *value
	}
	b.Disabled = o.disabled
	return b, first
}

// load creates the services of the blocks in file, and returns warnings that start with line:column.
func (s *sealConfig) load(file string, env *process.Env) (warnings []string) {
	for _, it := range s.blocks {
		b, err := decodeSeal(it, &warnings)
		if err == nil {
			if err = s.add(b, env); err != nil {
				err = it.errorf("seal %q: %v", b.Type, err)
			}
		}
		if err == nil {
			continue
		}
		warnings = append(warnings, err.Error()+"; the block has no effect")
		if !b.Disabled && s.unusable == nil {
			s.unusable = fmt.Errorf("%s:%w", file, err)
		}
	}
	s.blocks = nil
	return warnings
}

// loadVariable creates the service that VAULT_SEAL_TYPE names, unless a block is active.
func (s *sealConfig) loadVariable(env *process.Env) (warnings []string) {
	sealType := env.Setting("", "SEAL_TYPE")
	if sealType == "" || s.active != nil || s.unusable != nil {
		return nil
	}
	if err := s.add(keyservice.Block{Type: sealType}, env); err != nil {
		s.unusable = fmt.Errorf("the variable SEAL_TYPE names the seal %q: %w", sealType, err)
		return []string{s.unusable.Error() + "; the variable has no effect"}
	}
	return nil
}

func (s *sealConfig) add(b keyservice.Block, env *process.Env) error {
	if b.Type == fsm.ShamirSeal {
		s.shamir, s.shamirDisabled = s.shamir || !b.Disabled, s.shamirDisabled || b.Disabled
		return nil
	}
	service, err := keyservice.New(b, env.Getenv)
	switch {
	case err != nil:
		return err
	case b.Disabled:
		s.disabled = append(s.disabled, service)
	case s.active != nil:
		return errors.New("only one seal can be active: set disabled = true in the block of the previous one")
	default:
		s.active = service
	}
	return nil
}

// imply makes the unseal keys the seal of a node that neither names one nor asks for keys in clear, as they are
// in Vault. A member whose keys are in clear keeps them so, because nobody may have the keys of its cluster.
//
//	the data directory                          shamir  implied
//	is new, or has no credentials               true    true     init or the join decides
//	belongs to a member with keys in clear      false   true     only a migration seals it
//	is not Raft's, or is sealed and can open    true    false    as with a block seal "shamir"
//	opens only with a missing block             false   false    checkStored refuses it
func (s *sealConfig) imply(storage *storageBlock) {
	if s.active != nil || s.unusable != nil || s.shamir || s.shamirDisabled {
		return
	}
	f := pki.SealedFile(storage.Path)
	switch {
	case storage.Type.standalone():
		s.shamir = true
	case f.Envelope != nil: // a directory that only a missing block opens is refused
		s.shamir = f.UnsealKeysEnvelope() != nil || s.hasServiceFor(f)
	default:
		s.implied = true
		s.shamir = !cluster.HasCluster(storage.Path) || !hasCredentials(storage.Path)
	}
}

func hasCredentials(dataDir string) bool {
	_, err := os.Stat(filepath.Join(dataDir, "credentials.json"))
	return err == nil
}

// check refuses an unusable block, unless the node already keeps its keys in clear. A sealed node
// must not take a mistake in its new block for the removal of its seal.
func (s *sealConfig) check(dataDir string) error {
	if hasCredentials(dataDir) && pki.SealType(dataDir) == "" {
		return nil
	}
	return s.validate()
}

// validate refuses an unusable block.
func (s *sealConfig) validate() error {
	if s.unusable != nil {
		return fmt.Errorf("configuration: %w", s.unusable)
	}
	return nil
}

// checkStored refuses a configuration that lacks the seal of its data directory.
func (s *sealConfig) checkStored(dataDir string) error {
	stored := pki.SealType(dataDir)
	if stored == fsm.ShamirSeal && (s.shamir || s.shamirDisabled || s.active != nil) {
		return nil // as in Vault, the block of a key service suffices to leave the unseal keys
	}
	if stored == "" || s.hasServiceFor(pki.SealedFile(dataDir)) || s.returnsToUnsealKeys(dataDir) {
		return nil
	}
	return fmt.Errorf("configuration: a seal %q encrypts the keys in %s, "+
		"so the node does not start without that block. "+
		"Put the block back. To change or remove a seal, keep its block with disabled = true for one start", stored, dataDir)
}

// hasServiceFor reports whether a block has the type of the present or a former key service of f.
func (s *sealConfig) hasServiceFor(f seal.File) bool {
	opens := func(service *keyservice.Service) bool {
		return service != nil && f.EnvelopeOfType(service.Type()) != nil
	}
	return opens(s.active) || slices.ContainsFunc(s.disabled, opens)
}

// returnsToUnsealKeys reports whether this may be the configuration that a node had before its key service.
// The unseal keys then open the node as a former seal.
func (s *sealConfig) returnsToUnsealKeys(dataDir string) bool {
	f := pki.SealedFile(dataDir)
	if s.active != nil || f.UnsealKeysEnvelope() == nil {
		return false
	}
	return s.shamir || (s.shamirDisabled && !s.hasServiceFor(f))
}

// wantsUnsealKeys reports whether the unseal keys are the active seal.
func (s *sealConfig) wantsUnsealKeys() bool { return s.shamir && s.active == nil }

// keeper returns a Keeper of the services.
func (s *sealConfig) keeper() *seal.Keeper {
	var active seal.Service
	if s.active != nil {
		active = s.active
	}
	var disabled []seal.Service
	for _, service := range s.disabled {
		disabled = append(disabled, service)
	}
	switch {
	case s.implied:
		return seal.NewImpliedKeeper(disabled, rand.Reader)
	case s.wantsUnsealKeys():
		return seal.NewShamirKeeper(disabled, rand.Reader)
	}
	return seal.NewKeeper(active, disabled, rand.Reader)
}

// describeDisk says what a stolen data directory reveals with this configuration.
func (c *config) describeDisk() string {
	if c.Seal.wantsUnsealKeys() && c.Seal.implied {
		return "there is no seal block, so the unseal keys become the seal, and the node needs them at each start. " +
			"A stolen disk then reveals no secret, key, name, policy or metadata. " +
			"A node that joins a cluster without a seal has none either."
	}
	if c.Seal.wantsUnsealKeys() {
		return `with the seal "shamir", a stolen disk reveals no secret, key, name, policy or metadata. ` +
			"The node needs the unseal keys at each start. " +
			"A node that has run without them needs `grove operator unseal -migrate` and a restart first."
	}
	if c.Seal.active == nil {
		return "there is no seal, so the data directory holds its own keys. " +
			"A stolen disk or a copy of it reveals every stored secret, " +
			"such as KV values, database passwords and signing keys, and lets its holder join the cluster. " +
			"Add a seal block. A node without any also takes the unseal keys with `grove operator unseal -migrate`."
	}
	text := fmt.Sprintf("with the seal %q, a stolen disk reveals names, policies and the metadata of tokens, "+
		"but no secret or key.", c.Seal.active.Type())
	if c.Seal.active.Type() == "static" || c.SealKeyFile != "" || c.Join.Key != "" || c.Join.KeyFile != "" {
		text += " That is true only if the static key, the seal key file and the cluster key are not on the same disk."
	}
	return text
}

// UseSeal calls use with the seals of a node's configuration, for commands that read its data
// directory. Without paths, the node has no seal.
func UseSeal(paths []string, env *process.Env, use func(keeper *seal.Keeper, dataDir string) error) error {
	if len(paths) == 0 {
		return use(new(seal.Keeper), "")
	}
	c, _, err := loadConfig(paths, env)
	if err != nil {
		return err
	}
	if err := c.Seal.check(c.Storage.Path); err != nil {
		return err
	}
	return use(c.Seal.keeper(), c.Storage.Path)
}
