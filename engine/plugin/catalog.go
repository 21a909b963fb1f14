package plugin

import (
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/catalog"
)

// Sealer encrypts and decrypts the environments of registrations.
type Sealer interface {
	catalog.Sealer
	catalog.Opener
}

// Registration returns the entry of the catalog for a valid binary. If t has an equal one, the result keeps its
// encrypted environment, so that a repeated registration replaces no process.
func Registration(t catalog.Table, r catalog.Ref, b Binary, s Sealer) (catalog.Plugin, error) {
	if old, exists := t.Get(r); exists && Describes(old, b, s) {
		return old, nil
	}
	p := catalog.Plugin{Ref: r, Command: b.Command, Args: b.Args}
	if _, err := hex.Decode(p.SHA256[:], []byte(b.SHA256)); err != nil {
		return p, err
	}
	err := p.SetEnv(s, b.Env)
	return p, err
}

// Describes reports whether a registration has the file, the arguments and the environment of b.
func Describes(p catalog.Plugin, b Binary, o catalog.Opener) bool {
	env, err := p.Env(o)
	return err == nil && p.Command == b.Command && strings.EqualFold(hex.EncodeToString(p.SHA256[:]), b.SHA256) &&
		slices.Equal(p.Args, b.Args) && slices.Equal(env, b.Env)
}

// HasReason reports whether err is an Error with that reason.
func HasReason(err error, reason Reason) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Reason == reason
}

// CheckRegistrations is CheckAll for entries of the catalog.
func (r *Runner) CheckRegistrations(ctx context.Context, plugins []catalog.Plugin) []error {
	binaries := make([]Binary, len(plugins))
	for i, p := range plugins {
		binaries[i] = Binary{Name: p.Name, Version: p.Version, Command: p.Command, SHA256: hex.EncodeToString(p.SHA256[:])}
	}
	return r.CheckAll(ctx, binaries)
}

// CheckAll returns the result of Check for each binary. Those that are not done when ctx ends get the reason
// TimedOut. Their checks go on, so that the hashes are ready for the next call.
func (r *Runner) CheckAll(ctx context.Context, binaries []Binary) []error {
	results := make(chan error, len(binaries))
	go func() {
		for _, b := range binaries {
			results <- r.Check(b)
		}
	}()
	errs := make([]error, len(binaries))
	for i, b := range binaries {
		if errs[i] = b.errorf(TimedOut, "the check of its file is not finished"); ctx.Err() != nil {
			continue
		}
		select {
		case errs[i] = <-results:
		case <-ctx.Done():
		}
	}
	return errs
}

// CheckConfigured is CheckDirectory for operators. It returns nil for a node that is not meant to run plugins.
func (r *Runner) CheckConfigured(ctx context.Context) error {
	if r = r.orEmpty(); r.cfg.Directory == "" {
		return r.cfg.Unusable
	}
	result := make(chan error, 1)
	go func() { result <- r.CheckDirectory() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return Binary{}.errorf(TimedOut, "plugin_directory does not answer")
	}
}
