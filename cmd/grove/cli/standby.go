package cli

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/wire"
)

const standbyPath = "sys/storage/raft/standby/"

func newOperatorStandby(env *process.Env) *cobra.Command {
	return group("standby", "Follow the archive at a second site, and switch between the sites",
		newStandbyFollow(env), newStandbyStatus(env), newStandbyPromote(env), newStandbyDemote(env),
		newStandbyRevokeRoots(env))
}

func newStandbyFollow(env *process.Env) *cobra.Command {
	var access accessFlags
	var force bool
	c := clientCommand(env, "follow [LOCATION]", "Make this cluster a standby, which serves no client",
		cobra.MaximumNArgs(1), func(s *session, args []string) error {
			s.allowReadBack()
			fields, err := access.fields(s, args)
			if err == nil {
				fields["force"] = force
				_, err = s.put("following the archive", standbyPath+"follow", fields)
			}
			if err != nil {
				return err
			}
			return s.printLine("Success! This cluster is a standby. See `grove operator standby status`.")
		})
	c.Long = "Make this cluster a standby of the cluster that writes an archive, or give a standby new keys. " +
		"Unless both clusters have the same seal, it needs -keys-file. " + locationHelp
	access.register(c)
	c.Flags().BoolVar(&force, "force", false, "go on although this cluster is in use, and a promotion deletes its state")
	return c
}

func newStandbyStatus(env *process.Env) *cobra.Command {
	c := clientCommand(env, "status", "Show the role of the cluster, and whether it can be promoted",
		cobra.NoArgs, func(s *session, _ []string) error {
			// The leader needs a moment to notice that an operator has mended an error.
			s.pollStatus(5*time.Second, isReady) // the next request reports an error
			st, err := s.showArchiveStatus()
			if err == nil && !isReady(st) {
				return process.Exit(2, errors.New("this cluster is not ready for a promotion"))
			}
			return err
		})
	c.Long = "Show the same as `grove operator archive status`. The exit code is 2 unless this cluster is a standby " +
		"that has the primary's state, no error, and a lag of less than ten seconds."
	return c
}

func isReady(st wire.ArchiveStatus) bool {
	const maxLagSeconds = 10
	return st.Primary != "" && st.Error == "" && st.LagSeconds < maxLagSeconds
}

func newStandbyPromote(env *process.Env) *cobra.Command {
	var force bool
	c := clientCommand(env, "promote", "Make this standby the primary, and stop the old one",
		cobra.NoArgs, func(s *session, _ []string) error {
			s.client.ExtendTimeout(fsm.ReplayTimeout)
			a, err := s.put("promoting the standby", standbyPath+"promote", map[string]any{"force": force})
			var p wire.Promotion
			if err == nil {
				err = a.DecodeData(&p)
			}
			if err != nil {
				return err
			}
			span := time.Duration(p.MissingSeconds * float64(time.Second)).Round(100 * time.Millisecond)
			missing := fmt.Sprint("the writes of at most the last ", span)
			if p.Complete {
				missing = "nothing"
			}
			return s.print.Object(a.Data(), []output.Row{
				{Key: "Role", Value: "primary"}, {Key: "Replaced Cluster", Value: p.Replaced},
				{Key: "State Of", Value: p.Last.Time}, {Key: "May Be Missing", Value: missing},
				{Key: "Tokens", Value: p.Tokens},
			})
		})
	c.Long = "Make this standby the primary. Afterwards the tokens of the old primary work here, " +
		"and those of the standby do not. The archive then needs the unseal keys or the seal of this cluster."
	c.Flags().BoolVar(&force, "force", false,
		"if the archive is damaged or unreachable, use the state that the standby has")
	return c
}

func newStandbyDemote(env *process.Env) *cobra.Command {
	c := clientCommand(env, "demote", "Stop serving, archive the last writes, and become a standby",
		cobra.NoArgs, func(s *session, _ []string) error {
			s.allowReadBack()
			if _, err := s.put("demoting the primary", standbyPath+"demote", nil); err != nil {
				return err
			}
			if err := s.awaitStandby(); err != nil {
				return process.Exit(2, fmt.Errorf("this cluster has stopped serving, but the archive may lack its last "+
					"writes: %w. Promote the other site when `grove operator archive status` shows the role standby here", err))
			}
			return s.printLine("Success! The archive has every write. Promote the other site now.")
		})
	c.Long = "The first half of a planned switch. No site serves until `grove operator standby promote`. " +
		"Keep this cluster running until then, so that it can confirm that no write is missing."
	return c
}

func newStandbyRevokeRoots(env *process.Env) *cobra.Command {
	var self bool
	c := clientCommand(env, "revoke-roots", "Revoke the other root tokens of a site that does not serve",
		cobra.NoArgs, func(s *session, _ []string) error {
			s.allowReadBack()
			which := "others"
			if self {
				which = "self"
			}
			a, err := s.put("revoking root tokens", standbyPath+"revoke-roots", map[string]any{"tokens": which})
			var revoked wire.RevokedRoots
			if err == nil {
				err = a.DecodeData(&revoked)
			}
			if err != nil {
				return err
			}
			return s.print.Object(a.Data(), []output.Row{{Key: "Revoked Root Tokens", Value: len(revoked.Accessors)}})
		})
	c.Long = "Revoke all root tokens that only this site has, except yours, with their descendants. Those are the " +
		"tokens from `grove operator generate-root` there, and all those of a standby whose primary has other tokens."
	c.Flags().BoolVar(&self, "self", false, "revoke only your own token instead")
	return c
}

// awaitStandby waits until a demoted cluster has shipped the rest of its log.
func (s *session) awaitStandby() error {
	st, err := s.pollStatus(30*time.Second, func(st wire.ArchiveStatus) bool { return st.Role != "demoting" })
	if err == nil && st.Role != "standby" {
		err = errors.New(strings.TrimRight("its role is "+st.Role+": "+st.Error, ":. "))
	}
	return err
}

// pollStatus returns the first status of the archive for which done holds, or the last one within the patience.
func (s *session) pollStatus(patience time.Duration, done func(wire.ArchiveStatus) bool) (wire.ArchiveStatus, error) {
	for deadline := time.Now().Add(patience); ; time.Sleep(200 * time.Millisecond) {
		var st wire.ArchiveStatus
		a, err := s.client.Preparatory().Call(s.ctx, http.MethodGet, archivePath+"status", nil, nil)
		if err == nil {
			err = a.DecodeData(&st)
		}
		if err != nil || done(st) || time.Now().After(deadline) {
			return st, err
		}
	}
}
