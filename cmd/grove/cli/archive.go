package cli

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/wire"
)

const archivePath = "sys/storage/raft/archive/"

func newOperatorArchive(env *process.Env) *cobra.Command {
	return group("archive", "Keep every write in S3 or a folder, and go back to any moment",
		newArchiveEnable(env), newArchiveDisable(env), newArchiveStatus(env), newArchiveTimelines(env),
		newArchiveRestore(env), newArchiveRecover(env), newArchiveDrill(env))
}

func newArchiveEnable(env *process.Env) *cobra.Command {
	var access accessFlags
	settings := pflag.NewFlagSet("", pflag.ContinueOnError)
	c := clientCommand(env, "enable [LOCATION]", "Start to archive the log, or change the settings",
		cobra.MaximumNArgs(1), func(s *session, args []string) error {
			fields, err := access.fields(s, args)
			if err != nil {
				return err
			}
			settings.VisitAll(func(f *pflag.Flag) {
				if f.Changed {
					fields[strings.ReplaceAll(f.Name, "-", "_")] = f.Value.String()
				}
			})
			if _, err := s.put("enabling the archive", archivePath+"config", fields); err != nil {
				return err
			}
			if len(args) == 0 {
				return s.printLine("Success! The settings are stored. See `grove operator archive status`.")
			}
			return s.printLine("Success! The leader writes the archive. See `grove operator archive status`.")
		})
	c.Long = "Start to archive the log. Settings that are not given stay as they are. " + locationHelp
	access.register(c)
	settings.String("retention", "", "how long each moment stays restorable (default 168h)")
	settings.String("base-interval", "", "longest stretch of the log between two base snapshots (default 1h)")
	settings.Bool("has-standby", false,
		"expect a standby, which a primary learns by itself; false lets nodes start without the store again")
	settings.String("stop-after", "", "expect a standby, and stop serving when the archive was unreachable for so long")
	settings.Bool("take-over", false,
		"go on although the archive has writes that this cluster has lost, or has disappeared")
	settings.Bool("seal-key-saved", false, "confirm that you keep the seal key, if nothing else opens the archive")
	settings.Bool("force", false,
		"accept a retention below an hour, -has-standby although a node cannot read the archive, "+
			"or a move although the former archive cannot be marked as abandoned")
	c.Flags().AddFlagSet(settings)
	return c
}

func newArchiveDisable(env *process.Env) *cobra.Command {
	var force bool
	c := clientCommand(env, "disable", "Stop writing or following the archive, and keep its objects",
		cobra.NoArgs, func(s *session, _ []string) error {
			query := url.Values{"force": {strconv.FormatBool(force)}}
			if _, err := s.delete("disabling the archive", archivePath+"config", query); err != nil {
				return err
			}
			return s.printLine("Success! The cluster has no archive any more.")
		})
	c.Long = "Stop writing or following the archive. No object is deleted, and none is pruned any more."
	c.Flags().BoolVar(&force, "force", false, "go on if the archive cannot be marked as abandoned, "+
		"or let a standby serve its own, outdated state")
	return c
}

func newArchiveStatus(env *process.Env) *cobra.Command {
	c := clientCommand(env, "status", "Show the role of the cluster, the end of the archive and the lag",
		cobra.NoArgs, func(s *session, _ []string) error {
			_, err := s.showArchiveStatus()
			return err
		})
	c.Long = "Show whether this cluster is the primary or a standby, and how far its leader has written or read " +
		"the archive."
	return c
}

// showArchiveStatus prints the status, and returns it.
func (s *session) showArchiveStatus() (st wire.ArchiveStatus, err error) {
	a, err := s.get("reading the status of the archive", archivePath+"status")
	if err == nil {
		err = a.DecodeData(&st)
	}
	if err != nil {
		return st, err
	} else if !st.Enabled && s.print.ForHumans() {
		return st, s.printLine("This cluster has no archive. An operator starts one with `grove operator archive enable`.")
	}
	return st, s.print.Object(a.Data(), archiveStatusRows(&st))
}

func archiveStatusRows(st *wire.ArchiveStatus) []output.Row {
	rows := []output.Row{{Key: "Location", Value: st.Location}, {Key: "Role", Value: st.Role}}
	add := func(known bool, key, format string, args ...any) {
		if known {
			rows = append(rows, output.Row{Key: key, Value: fmt.Sprintf(format, args...)})
		}
	}
	add(st.Role == "replaced", "Replaced By", "%s, noticed at %s", st.Successor, st.RoleSince)
	add(st.Primary != "", "Follows Cluster", "%s", st.Primary)
	add(st.Timeline != 0, "Last Moment", "%s (timeline %d, index %d)", st.LastTime, st.Timeline, st.LastIndex)
	add(st.Node != "", "Lag", "%.1fs", st.LagSeconds)
	add(st.LagEntries != 0, "Waiting Entries", "%d", st.LagEntries)
	add(st.LastBase != "", "Last Base", "%s", st.LastBase)
	add(st.LastGap != "", "Last Gap Ended", "%s", st.LastGap)
	add(st.VerifiedIndex != 0, "State Hash", "equal to the primary's at index %d", st.VerifiedIndex)
	add(st.Demoted, "Demoted", "the archive ends with the demotion of the primary")
	for _, c := range st.Copies {
		add(true, "Copy On "+c.Node, "%v", c)
	}
	add(st.Lacks.String() != "", "Site Lacks", "%v", st.Lacks)
	add(st.Error != "", "Error", "%s", st.Error)
	return rows
}

func newArchiveTimelines(env *process.Env) *cobra.Command {
	var access accessFlags
	c := clientCommand(env, "timelines [LOCATION]", "List the moments that can be restored",
		cobra.MaximumNArgs(1), func(s *session, args []string) error {
			fields, err := access.fields(s, args)
			if err != nil {
				return err
			}
			a, err := s.put("listing the timelines", archivePath+"timelines", fields)
			if err != nil {
				return err
			}
			return printDecodedData(s.print, a, func(list wire.ArchiveTimelines) error {
				var rows [][]string
				for _, span := range list.Spans {
					rows = append(rows, []string{
						fmt.Sprint(span.From.Timeline), span.From.Time, span.To.Time,
						fmt.Sprintf("%d-%d", span.From.Index, span.To.Index), span.ClusterID,
					})
				}
				return output.WriteTable(s.env.Stdout, []string{"Timeline", "From", "To", "Indexes", "Cluster"}, rows)
			})
		})
	c.Long = "List the moments that can be restored. Two lines of one timeline have a gap between them. " +
		"Without a location, the archive is that of this cluster. " + locationHelp
	access.register(c)
	return c
}
