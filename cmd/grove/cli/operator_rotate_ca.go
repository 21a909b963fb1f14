package cli

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// rotatePoll is the polling interval for the progress of a rotation.
const rotatePoll = 300 * time.Millisecond

// rotateFlags are the flags of `grove operator rotate-ca`.
type rotateFlags struct {
	status, detach bool
	timeout        time.Duration
}

func newOperatorRotateCA(env *process.Env) *cobra.Command {
	f := &rotateFlags{}
	c := clientCommand(env, "rotate-ca", "Rotate the CA for connections between nodes", cobra.NoArgs, f.run)
	c.Long = "Rotate the CA that signs the certificates for connections between nodes, and the gossip key. " +
		"Clients are not affected. A node that is down blocks the rotation until it returns or is removed with " +
		"`grove operator raft remove-peer`."
	fl := c.Flags()
	fl.BoolVar(&f.status, "status", false, "only show the progress of the rotation")
	fl.BoolVar(&f.detach, "detach", false, "start the rotation without waiting for it")
	fl.DurationVar(&f.timeout, "timeout", 2*time.Minute, "how long to wait; the rotation continues after a timeout")
	return c
}

func (f *rotateFlags) run(s *session, _ []string) error {
	method := http.MethodPost
	if f.status {
		method = http.MethodGet
	}
	a, err := s.do(request{action: "rotating the CA", method: method, path: "sys/grove/rotate-ca"})
	if err != nil {
		return err
	}
	if !f.status && !f.detach {
		if a, err = f.await(s, a); err != nil {
			return err
		}
	}
	if !s.print.ForHumans() {
		return s.print.Response(a)
	}
	return s.printColumns(a.Data()["authorities"], []column{
		{"Authority", "fingerprint"}, {"Signs", "signs"}, {"Until", "expire_time"},
	})
}

// await polls until the rotation is complete and returns the last response.
func (f *rotateFlags) await(s *session, a *client.Response) (*client.Response, error) {
	deadline := time.Now().Add(f.timeout)
	tick := time.NewTicker(rotatePoll)
	defer tick.Stop()
	for {
		if rotating, _ := a.Data()["rotating"].(bool); !rotating {
			return a, nil
		}
		if time.Now().After(deadline) {
			return nil, fmt.Errorf("the rotation is not complete after %s: it waits for %s",
				f.timeout, describePending(a.Data()["waiting_for"]))
		}
		select {
		case <-tick.C:
		case <-s.ctx.Done():
			return nil, s.ctx.Err()
		}
		next, err := s.get("reading the status of the CA rotation", "sys/grove/rotate-ca")
		if err != nil {
			return nil, err
		}
		if failures, _ := next.Data()["failures"].(map[string]any); len(failures) > 0 {
			return nil, blockedRotation(failures)
		}
		a = next
	}
}

// blockedRotation returns the error for nodes that cannot store their new credentials.
func blockedRotation(failures map[string]any) error {
	var causes []string
	for _, id := range slices.Sorted(maps.Keys(failures)) {
		causes = append(causes, fmt.Sprintf("node %s: %s", output.Text(id), output.Text(failures[id])))
	}
	return fmt.Errorf("the rotation waits for nodes that cannot store their new credentials, and continues by itself "+
		"when they can: %s", strings.Join(causes, "; "))
}

// describePending names the nodes that a rotation waits for.
func describePending(list any) string {
	var ids []string
	all, _ := list.([]any)
	for _, id := range all {
		ids = append(ids, output.Text(id))
	}
	if len(ids) == 0 {
		return "its next step"
	}
	return strings.Join(ids, ", ")
}
