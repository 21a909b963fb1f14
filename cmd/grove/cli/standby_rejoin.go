package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/wire"
)

// rejoinWait is the time in which a site that has just returned elects a leader and finds the claim of its successor.
const rejoinWait = 15 * time.Second

func newStandbyRejoin(env *process.Env) *cobra.Command {
	var access accessFlags
	c := clientCommand(env, "rejoin", "Make a former primary a standby that is ready for a promotion",
		cobra.NoArgs, func(s *session, _ []string) error {
			if s.client.PrintsOnly() {
				return errors.New("this takes several requests: print those of `standby follow` and `rotate-seal-key`")
			}
			keys, err := access.fields(s, nil)
			if err != nil {
				return err
			}
			s.client = s.client.Preparatory()
			s.allowReadBack()
			if err := s.rejoin(keys); err != nil {
				return process.Exit(2, fmt.Errorf("this cluster has not rejoined: %w", err))
			}
			return s.printLine("Success! This cluster is a standby, and ready for a promotion.")
		})
	c.Long = "Run this command against the old primary after a switchover or a promotion. It lets the cluster follow its " +
		"successor, rotates its seal key, which the promotion has locked out, and waits until it is ready. " +
		"Unless both sites have the same seal, -keys-file must give the unseal keys of the new primary. " +
		"All nodes must be running. The command can be repeated."
	access.registerKeys(c)
	return c
}

func (s *session) rejoin(keys map[string]any) error {
	st, err := s.pollStatus(rejoinWait, func(st wire.ArchiveStatus) bool { return follows(st) || !st.Enabled })
	if err != nil {
		return err
	} else if !follows(st) {
		return fmt.Errorf("its role is %s, and it knows of no successor. Check the address; a new standby needs "+
			"`grove operator standby follow`", st.Role)
	}
	// The warnings of this response ask for the steps that follow.
	if _, err := s.client.Call(s.ctx, http.MethodPut, standbyPath+"follow", nil, keys); err != nil {
		return err
	}
	st, err = s.pollStatus(mendingTime, func(st wire.ArchiveStatus) bool { return st.NeedsRotation || isReady(st) })
	switch {
	case err != nil:
		return err
	case st.Primary == st.ClusterID:
		return errors.New("the archive shows no other primary: promote a site first")
	case st.NeedsRotation:
		if _, err := s.post("rotating the seal key", "sys/grove/rotate-seal-key", nil); err != nil {
			return err
		}
		s.warn("The seal key was rotated. If you keep a copy of it, save the new one with `grove operator seal-key`.")
	}
	if st, err = s.awaitReadiness(rejoinWait); err == nil && !isReady(st) {
		err = errors.New(cmp.Or(st.Error, "it is still reading the archive: see `grove operator standby status`"))
	}
	s.warnOfLacks(&st)
	return err
}
