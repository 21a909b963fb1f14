package cli

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/wire"
)

const standbyPath = "sys/storage/raft/standby/"

func newOperatorStandby(env *process.Env) *cobra.Command {
	return group("standby", "Follow the archive at a second site, and fail over to it",
		newStandbyFollow(env), newStandbyStatus(env), newStandbyPromote(env), newStandbyDemote(env),
		newStandbySwitchover(env), newStandbyRejoin(env), newStandbyRevokeRoots(env))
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
			s.awaitReadiness(mendingTime) // the next request reports an error
			st, err := s.showArchiveStatus()
			if err == nil && !isReady(st) {
				return process.Exit(2, errors.New("this cluster is not ready for a promotion"))
			} else if err == nil && !isDurable(st) {
				return process.Exit(2, errors.New("no node has a copy of the archive yet"))
			}
			return err
		})
	c.Long = "Show the same as `grove operator archive status`. The exit code is 2 unless this cluster is a standby " +
		"that has the primary's state in memory and on a disk, no error, and a lag of less than ten seconds."
	return c
}

// mendingTime is the time that a leader needs to notice that an operator has mended an error.
const mendingTime = 5 * time.Second

func follows(st wire.ArchiveStatus) bool { return st.Role == "standby" || st.Role == "replaced" }

func isReady(st wire.ArchiveStatus) bool {
	const maxLagSeconds = 10
	return st.Primary != "" && st.Error == "" && st.LagSeconds < maxLagSeconds
}

// isDurable reports whether a standby would survive a restart without the store. Earlier releases list no copies.
func isDurable(st wire.ArchiveStatus) bool {
	return len(st.Copies) == 0 ||
		slices.ContainsFunc(st.Copies, func(c wire.StandbyCopy) bool { return c.Last.Timeline != 0 })
}

// hasReached reports whether a position in the archive is not before the last moment of a status.
func hasReached(timeline uint32, index uint64, st wire.ArchiveStatus) bool {
	return cmp.Or(cmp.Compare(timeline, st.Timeline), cmp.Compare(index, st.LastIndex)) >= 0
}

// awaitReadiness waits until a standby is ready, and its running nodes have that state on their disks.
func (s *session) awaitReadiness(patience time.Duration) (wire.ArchiveStatus, error) {
	var first *wire.ArchiveStatus
	return s.pollStatus(patience, func(st wire.ArchiveStatus) bool {
		if !isReady(st) {
			return false
		}
		first = cmp.Or(first, &st)
		return !slices.ContainsFunc(st.Copies, func(c wire.StandbyCopy) bool {
			return c.Reachable && !hasReached(c.Last.Timeline, c.Last.Index, *first)
		})
	})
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

// readArchiveStatus returns the status of the archive, and prints nothing.
func (s *session) readArchiveStatus() (st wire.ArchiveStatus, err error) {
	a, err := s.client.Preparatory().Call(s.ctx, http.MethodGet, archivePath+"status", nil, nil)
	if err == nil {
		err = a.DecodeData(&st)
	}
	return st, err
}

// pollStatus returns the first status of the archive for which done holds, or the last one within the patience.
func (s *session) pollStatus(patience time.Duration, done func(wire.ArchiveStatus) bool) (wire.ArchiveStatus, error) {
	for deadline := time.Now().Add(patience); ; time.Sleep(200 * time.Millisecond) {
		st, err := s.readArchiveStatus()
		if err != nil || done(st) || time.Now().After(deadline) {
			return st, err
		}
	}
}
