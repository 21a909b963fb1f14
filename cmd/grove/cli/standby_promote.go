package cli

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/wire"
)

func newStandbyPromote(env *process.Env) *cobra.Command {
	var force bool
	var yes yesFlag
	c := clientCommand(env, "promote", "Make this standby the primary, and stop the old one",
		cobra.NoArgs, func(s *session, _ []string) error {
			if yes.asks(s) {
				if err := s.confirmPromotion(); err != nil {
					return err
				}
			}
			return s.promote(force)
		})
	c.Long = "Make this standby the primary. Afterwards the tokens of the old primary work here, " +
		"and those of the standby do not. The archive then needs the unseal keys or the seal of this cluster. " +
		"If the primary still works, use `grove operator standby switchover`, which loses no write."
	c.Flags().BoolVar(&force, "force", false,
		"if the archive is damaged or unreachable, use the state that the standby has")
	yes.register(c)
	return c
}

// confirmPromotion tells a person what the promotion loses, and asks.
func (s *session) confirmPromotion() error {
	st, err := s.readArchiveStatus()
	if err != nil {
		return err
	} else if st.Role == "primary" {
		return process.Exit(2, fmt.Errorf("the cluster at %s is not a standby: its role is primary", s.client.Addr))
	}
	s.warn("%s", describeLoss(&st, time.Now()))
	if st.Error != "" {
		s.warn("The standby reports an error, so the promotion may need -force: %s", output.SingleLine(st.Error))
	}
	s.warnOfLacks(&st)
	return s.mustConfirm("Stop the old primary, and make "+s.client.Addr+" the primary?", "nothing was promoted")
}

// recentWrite is the age up to which the last archived write shows that the primary runs.
const recentWrite = 10 * time.Second

func describeLoss(st *wire.ArchiveStatus, now time.Time) string {
	last, err := time.Parse(time.RFC3339Nano, st.LastTime)
	switch {
	case err != nil:
		return "The standby has not read the state of the primary yet, so the loss is unknown."
	case st.Demoted:
		return "The primary was demoted. No write is lost, unless a site has served since."
	}
	age, verdict := max(0, now.Sub(last)), "An idle primary looks like a lost one."
	if age < recentWrite {
		verdict = "THE PRIMARY SEEMS TO BE RUNNING."
	}
	return fmt.Sprintf("Lost are all writes after %s, %v ago, also revocations.\n%s\n"+
		"If it works, run `grove operator standby switchover` there, which loses nothing.",
		last.Format(time.RFC3339), age.Round(time.Second), verdict)
}

func (s *session) warnOfLacks(st *wire.ArchiveStatus) {
	if lacks := st.Lacks.String(); lacks != "" {
		s.warn("The standby lacks %s.", output.SingleLine(lacks))
	}
}

// promote promotes the cluster of s, and prints the report.
func (s *session) promote(force bool) error {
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
	rows := []output.Row{
		{Key: "Role", Value: "primary"}, {Key: "Replaced Cluster", Value: p.Replaced},
		{Key: "State Of", Value: p.Last.Time}, {Key: "May Be Missing", Value: missing},
		{Key: "Tokens", Value: p.Tokens},
	}
	if lacks := p.Lacks.String(); lacks != "" {
		rows = append(rows, output.Row{Key: "Site Lacks", Value: lacks})
	}
	return s.print.Object(a.Data(), rows)
}
