// Package render keeps the files and variables of templates current.
//
// consul-template evaluates the templates and replaces the files. Its runner is not used, because it
// opens connections of its own, gives up all leases when one template fails, and keeps certificates
// that end with an earlier token.
//
// A pass evaluates all templates, then writes the changed files, and then runs their commands. A
// template that fails leaves its files as they are, and does not hinder the others.
package render

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/credential"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/upstream"
)

// Renderer holds what is the same for every token.
type Renderer struct {
	config.Rendering
	Retries   int      // before exit_on_retry_failure applies
	Variables []string // NAME=VALUE for the function env, besides the environment
	Log       hclog.Logger
	Store     *credential.Store
	// ExitOnSyntaxError ends Run if a template cannot be parsed.
	ExitOnSyntaxError bool
	// Reload starts a pass, which reads the sources of the templates again.
	Reload <-chan struct{}
	// RunCommand runs the command of a changed file, and waits for it.
	RunCommand func(*config.Command)
	// OnComplete gets the NAME=VALUE of all env_templates after the first pass without a failure, and
	// from then on whenever they all work.
	OnComplete func(variables []string)

	completed atomic.Bool
	waits     waits
	devices   map[string][]byte // the last output for each destination that cannot be read back
	wasHeld   map[string]bool   // the keys of the inputs that have had a credential
}

// session is the work of a Renderer with one token.
type session struct {
	*Renderer
	client *api.Client
	inputs *inputs

	certificateCalls map[string][]string // of this pass; see certificateKey
	hurry            time.Duration       // if this pass has failed to replace a credential, the longest pause before the next
}

// Run renders until ctx ends or exit_on_retry_failure applies. It keeps the credentials in the store,
// and reads everything else anew with the client's token. Calls must not overlap.
func (r *Renderer) Run(ctx context.Context, client *api.Client) error {
	if r.devices == nil {
		r.waits, r.devices, r.wasHeld = waits{}, map[string][]byte{}, map[string]bool{}
	}
	s := &session{Renderer: r, client: client, inputs: newInputs()}
	defer s.inputs.close()
	var retry <-chan time.Time
	for retries := 0; ; {
		started := time.Now()
		switch err := s.renderAll(ctx); {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			retry, retries = nil, 0
		case r.ExitOnSyntaxError && errors.Is(err, errSyntax):
			return err
		case r.ExitOnRetryFailure && isFatal(err) && (retries >= r.Retries || errors.Is(err, errInTemplate)):
			return fmt.Errorf("exit_on_retry_failure: %w", err)
		case retry == nil:
			pause := r.retryPause(retries)
			r.Log.Error("cannot render; keeping the previous content",
				"retry_in", pause.Round(time.Millisecond).String(), "error", err)
			retry = time.After(pause)
		}
		var earlyRetry <-chan time.Time // does not count towards exit_on_retry_failure
		if s.hurry > 0 {
			earlyRetry = time.After(upstream.Backoff(0, s.hurry, s.hurry))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-earlyRetry:
		case <-retry:
			retry, retries = nil, retries+1
		case <-s.inputs.changed:
		case <-r.waits.next(started):
		case <-r.Reload:
		}
	}
}

func (s *session) renderAll(ctx context.Context) error {
	s.inputs.startPass()
	s.certificateCalls, s.hurry = map[string][]string{}, 0
	outputs, variables, err := s.evaluate(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err = errors.Join(err, s.publish(outputs)); err == nil {
		s.inputs.dropUnused()
		s.Store.ReleaseUnused(credential.Template, s.inputs.has)
		s.completed.Store(true)
	}
	if s.completed.Load() && len(variables) == s.countVariables() {
		s.OnComplete(variables)
	}
	return err
}

func (r *Renderer) countVariables() (n int) {
	for _, t := range r.Templates {
		if t.Variable != "" {
			n++
		}
	}
	return n
}

// evaluate returns the results of the templates that work, and the errors of the others.
func (s *session) evaluate(ctx context.Context) (outputs []output, variables []string, failures error) {
	for i, t := range s.Templates {
		e := &execution{session: s, ctx: ctx, template: &t}
		content, err := e.execute()
		switch {
		case err != nil:
			failures = errors.Join(failures, fmt.Errorf("%s: %w", t.Name(), markIfTolerated(&t, err)))
			continue
		case t.Variable != "":
			variables = append(variables, t.Variable+"="+string(content))
		default:
			e.outputs = append(e.outputs, output{File: t.Destination, content: content})
		}
		if s.waits.holdsBack(i, t.Wait, e.outputs) {
			continue
		}
		for _, o := range e.outputs {
			o.commands = []*config.Command{&t.Command}
			outputs = addOutput(outputs, o)
		}
	}
	return outputs, variables, failures
}

// publish writes the files, and then runs each distinct command of the changed ones once.
func (s *session) publish(outputs []output) (failures error) {
	var commands []*config.Command
	for _, o := range outputs {
		if last, ok := s.devices[o.Path]; ok && bytes.Equal(last, o.content) {
			continue
		}
		changed, err := o.write()
		if failures = errors.Join(failures, err); err != nil || !changed {
			continue
		}
		if isDevice(o.Path) {
			s.devices[o.Path] = o.content
		}
		s.Log.Info("rendered", "path", o.Path)
		commands = append(commands, o.commands...)
	}
	for i, c := range commands {
		isSame := func(other *config.Command) bool { return slices.Equal(other.Args, c.Args) }
		if len(c.Args) > 0 && !slices.ContainsFunc(commands[:i], isSame) {
			s.RunCommand(c)
		}
	}
	return failures
}
