package diagnoseapi

import (
	"cmp"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/internal/diagnosis"
)

const (
	listSchedules = "grove operator raft snapshot schedules"

	backupGrace = 2 * time.Hour       // as in the alert rule
	maxDrillAge = 30 * 24 * time.Hour // without a schedule
)

// describeLast says when the last backup or drill succeeded.
func describeLast(calendar token.Calendar, what string, at token.Instant) string {
	if at == 0 {
		return "The cluster knows of no " + what + "."
	}
	return "The last " + what + " was on " + diagnosis.FormatTime(calendar.Time(at)) + "."
}

func checkBackupAge(f *facts) []diagnosis.Finding {
	found := diagnosis.Finding{
		Severity:    diagnosis.Critical,
		Problem:     describeLast(f.calendar, "backup", f.lastBackup),
		Consequence: "If the nodes' disks are lost, no snapshot has the present tokens and secrets.",
		Advice:      "Schedule daily snapshots into an empty folder that all nodes share, or into S3.",
		Commands: []string{"grove write sys/storage/raft/snapshot-auto/config/daily interval=24h retain=7 " +
			"storage_type=local path_prefix=FOLDER"},
	}
	interval := 24 * time.Hour
	if len(f.schedules) > 0 { // the command above could replace one, and its retention would delete backups
		found.Advice, found.Commands = "Find out why no schedule succeeds, and remove that cause.", []string{listSchedules}
		shortest := slices.MinFunc(f.schedules, func(a, b fsm.Schedule) int { return cmp.Compare(a.Interval, b.Interval) })
		interval = max(interval, shortest.Interval)
	}
	if f.lastBackup != 0 && f.now.Sub(f.lastBackup)-backupGrace <= interval {
		return nil
	}
	return []diagnosis.Finding{found}
}

// inDataDirectory reports whether a folder is in the data directory of a node. It follows no links.
func (f *facts) inDataDirectory(folder string) bool {
	return slices.ContainsFunc(f.nodes, func(n diagnosis.Node) bool {
		if n.Details == nil {
			return false
		}
		rest, err := filepath.Rel(n.Details.DataDirectory, folder)
		return err == nil && filepath.IsLocal(rest)
	})
}

func checkBackups(f *facts) []diagnosis.Finding {
	found := checkBackupAge(f)
	for _, s := range f.schedules {
		if s.S3 == nil && f.inDataDirectory(s.PathPrefix) {
			found = append(found, diagnosis.Finding{
				Severity:    diagnosis.Warning,
				Problem:     "The snapshot schedule " + s.Name + " writes into a data directory.",
				Consequence: "Its snapshots are lost together with the node's disk.",
				Advice:      "Write the schedule again with its present settings and a path_prefix on another disk.",
				Commands:    []string{"grove read " + diagnosis.ShellWord("sys/storage/raft/snapshot-auto/config/"+s.Name)},
			})
		}
		if problem := s.FolderProblem(); problem != "" {
			found = append(found, diagnosis.Finding{
				Severity:    diagnosis.Warning,
				Problem:     "The snapshot schedule " + s.Name + " misses its earlier backups: " + problem + ".",
				Consequence: "New snapshots may go to the node's own disk, and be lost with it.",
				Advice: "Mount the folder, or bring its files back. To accept the new folder instead, " +
					"write the schedule again with its present settings. A job that moves snapshots away must leave the newest one.",
				Commands: []string{"grove read " + diagnosis.ShellWord("sys/storage/raft/snapshot-auto/config/"+s.Name)},
			})
		}
		if s.Failures > 0 && s.Last.File != "" { // only the retention has failed
			found = append(found, diagnosis.Finding{
				Severity:    diagnosis.Warning,
				Problem:     "The snapshot schedule " + s.Name + " cannot apply its retention: " + s.Last.Error,
				Consequence: "Old snapshots fill the store, and erased secrets stay in them.",
				Advice: "Let the nodes delete the schedule's files, or raise retain to cover a lock on them. " +
					"The leader then tries again within minutes.",
				Commands: []string{listSchedules},
			})
		} else if s.Failures > 0 {
			found = append(found, diagnosis.Finding{
				Severity:    diagnosis.Warning,
				Problem:     "The snapshot schedule " + s.Name + " fails: " + s.Last.Error,
				Consequence: "A restore would lose all writes since its last good snapshot.",
				Advice:      "Repair the folder or the bucket. The leader then tries again within minutes.",
				Commands:    []string{listSchedules},
			})
		}
	}
	if f.snapshotKeys.NeedsSealKey() {
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     "Neither a seal nor unseal keys open the snapshots.",
			Consequence: "A new cluster cannot decrypt the secrets in a backup unless you have saved the seal key.",
			Advice: "Create unseal keys with a root token, store them, and save a new snapshot. " +
				"They replace any keys that only admit nodes.",
			Commands: []string{"grove operator rekey"},
		})
	}
	return found
}

func checkArchive(f *facts) []diagnosis.Finding {
	if f.archive.Enabled() {
		return nil
	}
	return []diagnosis.Finding{{
		Severity:    diagnosis.Warning,
		Problem:     "The cluster has no archive.",
		Consequence: "There is no point-in-time recovery and no undo, and a restore loses all writes since its snapshot.",
		Advice:      "Enable the archive in a folder that all nodes share, or at an s3:// address.",
		Commands:    []string{"grove operator archive enable LOCATION"},
	}}
}

func lacksArchiveStatus(f *facts) error {
	runsArchive := func(n diagnosis.Node) bool { return n.Details != nil && n.Details.RunsArchive }
	if f.archive.Enabled() && !slices.ContainsFunc(f.nodes, runsArchive) {
		return errors.New("no leader reports the progress of the archive")
	}
	return nil
}

func checkDrill(f *facts) []diagnosis.Finding {
	switch d := f.archive.Drills; {
	case d.Failures > 0:
		return []diagnosis.Finding{{
			Severity:    diagnosis.Critical,
			Problem:     "The last drill has failed: " + d.Last.Error,
			Consequence: "A real restore from the archive may fail too.",
			Advice:      "Remove that cause, and repeat the drill.",
			Commands:    []string{"grove operator archive drill"},
		}}
	case d.Good.End == 0 || f.now.Sub(d.Good.End) > cmp.Or(2*d.Interval, maxDrillAge):
		advice, command := "let the leader run a drill now and then once a day.", "grove operator archive drill -every=24h"
		if d.Interval != 0 {
			advice, command = "run a drill now. The schedule stays as it is.", "grove operator archive drill"
		}
		return []diagnosis.Finding{{
			Severity:    diagnosis.Warning,
			Problem:     describeLast(f.calendar, "restore drill", d.Good.End),
			Consequence: "Nothing shows that a restore works, or how long it takes.",
			Advice:      "With the archive enabled, " + advice,
			Commands:    []string{command},
		}}
	}
	return nil
}
