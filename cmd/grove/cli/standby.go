package cli

import (
	"errors"
	"fmt"
	"net/http"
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
		newStandbyFollow(env), newArchiveStatus(env), newStandbyPromote(env), newStandbyDemote(env))
}

func newStandbyFollow(env *process.Env) *cobra.Command {
	var access accessFlags
	c := clientCommand(env, "follow [LOCATION]", "Make this cluster a standby, which serves no client",
		cobra.MaximumNArgs(1), func(s *session, args []string) error {
			fields, err := access.fields(s, args)
			if err == nil {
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
	return c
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
					"writes: %w. Promote the other site when `grove operator standby status` shows Complete there", err))
			}
			return s.printLine("Success! The archive has every write. Promote the other site now.")
		})
	c.Long = "The first half of a planned switch. No site serves until `grove operator standby promote`."
	return c
}

// awaitStandby waits until a demoted cluster has shipped the rest of its log.
func (s *session) awaitStandby() error {
	const interval, patience = 200 * time.Millisecond, 30 * time.Second
	for deadline := time.Now().Add(patience); ; time.Sleep(interval) {
		var st wire.ArchiveStatus
		a, err := s.client.Call(s.ctx, http.MethodGet, archivePath+"status", nil, nil)
		if err == nil {
			err = a.DecodeData(&st)
		}
		switch {
		case err != nil || st.Role == "standby":
			return err
		case st.Role != "demoting" || time.Now().After(deadline):
			return errors.New("its role is " + st.Role + ". " + st.Error)
		}
	}
}
