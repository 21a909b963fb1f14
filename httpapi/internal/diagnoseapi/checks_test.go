package diagnoseapi

import (
	"crypto/x509"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// soundFacts describes a cluster that lacks only an archive.
func soundFacts() *facts {
	now := token.InstantOf(time.Date(2027, 1, 15, 8, 0, 0, 0, time.UTC))
	f := &facts{now: now, lastBackup: now, auditDevices: make([]audit.Device, 2)}
	f.archive.Drills.Good.End = now
	for _, id := range []string{"a", "b", "c"} {
		details := &diagnosis.Details{Time: now.Time(), Seal: "transit", DiskFree: 2 << 30}
		f.nodes = append(f.nodes, diagnosis.Node{ID: id, Voter: true, Details: details})
	}
	return f
}

func severityOf(f *facts, name string) diagnosis.Severity {
	for _, c := range judge(f).Checks {
		if c.Name == name {
			return c.Severity
		}
	}
	return ""
}

// TestChecks covers the severities. The tests in test/e2e provoke the findings on real nodes.
func TestChecks(t *testing.T) {
	const day, warning, unknown, critical = 24 * time.Hour, diagnosis.Warning, diagnosis.Unknown, diagnosis.Critical
	for name, c := range map[string]struct {
		check  string
		want   diagnosis.Severity
		change func(*facts)
	}{
		"two releases":    {"releases", warning, func(f *facts) { f.nodes[2].Release = "0.6.0" }},
		"earlier release": {"seal", unknown, func(f *facts) { f.nodes[2].Details = nil }},
		"no members":      {"quorum", unknown, func(f *facts) { f.nodes = nil }},
		"non-voter":       {"quorum", warning, func(f *facts) { f.nodes[2].Voter = false }},
		"sick majority":   {"quorum", critical, func(f *facts) { f.nodes[1].Silent, f.nodes[2].Cause = true, "disk_failed" }},
		"slow clock":      {"clocks", warning, func(f *facts) { f.nodes[2].ClockSkew = -3 * time.Second }},
		"failing seal":    {"seal", critical, func(f *facts) { f.nodes[2].Details.SealFailure = "refused" }},
		"pending seal":    {"seal", critical, func(f *facts) { f.nodes[2].Details.SealPending = "refused" }},
		"plain listener":  {"tls", critical, func(f *facts) { f.nodes[2].Details.PlainListeners = []string{":8200"} }},
		"small disk":      {"disk", warning, func(f *facts) { f.nodes[2].Details.StateBytes = 1 << 30 }},
		"hanging disk":    {"disk", critical, func(f *facts) { f.nodes[2].Details.DiskError = "timeout" }},
		"old backup":      {"backups", critical, func(f *facts) { f.now = f.now.Add(2 * day) }},
		"old drill":       {"drill", warning, func(f *facts) { f.now = f.now.Add(31 * day) }},
		"missed drills":   {"drill", warning, func(f *facts) { f.now, f.archive.Drills.Interval = f.now.Add(3*day), day }},
		"parked lease":    {"revocations", critical, func(f *facts) { f.metrics.Revocations.Parked = 1 }},
		"expired issuer":  {"issuers", critical, func(f *facts) { f.issuers = []issuer{{certificate: new(x509.Certificate)}} }},
		"failed scan":     {"root-tokens", unknown, func(f *facts) { f.rootErr = errors.New("closed") }},
		"old state":       {"root-tokens", unknown, func(f *facts) { f.stale = true }},
		"standby":         {"root-tokens", "", func(f *facts) { f.archive.Role = fsm.RoleStandby }},
	} {
		f := soundFacts()
		before := severityOf(f, c.check)
		c.change(f)
		if after := severityOf(f, c.check); before != diagnosis.OK || after != c.want {
			t.Errorf("%s: got %q and then %q, want ok and then %q", name, before, after, c.want)
		}
		for _, found := range judge(f).Findings {
			if found.Consequence == "" || found.Advice == "" || len(found.Commands) == 0 {
				t.Errorf("%s: got %+v, want a consequence, advice and a command", name, found)
			}
		}
	}
}

func findingsOf(f *facts, check string) []diagnosis.Finding {
	return slices.DeleteFunc(judge(f).Findings, func(found diagnosis.Finding) bool { return found.Check != check })
}

func TestEachHealthCauseHasItsRemedy(t *testing.T) {
	const log = diagnosis.LogCommand
	for cause, want := range map[fsm.HealthCause]struct{ advice, command string }{
		diagnosis.CauseSealed:     {"unseal keys", "grove operator unseal"},
		diagnosis.CauseKeyService: {"access to its key service", log},
		fsm.CauseUninitialized:    {"has not joined", log},
		fsm.CauseRemoved:          {"move its data directory aside", log},
		fsm.CauseStarting:         {"If this lasts", log},
		fsm.CauseBehind:           {"If this lasts", log},
		fsm.CauseNoLeader:         {"Start the voters", log},
		fsm.CauseNoQuorum:         {"Start the voters", log},
		fsm.CauseCutOff:           {"repair the network", log},
		fsm.CauseDiskFailed:       {"replace the disk", "df -h /var/lib/grove"},
		fsm.CauseDiskSlow:         {"replace the disk", "df -h /var/lib/grove"},
		fsm.CauseAudit:            {"audit device", log},
		fsm.CauseArchive:          {"access to the archive", "grove operator archive status"},
		"of_a_later_release":      {"If this lasts", log},
	} {
		f := soundFacts()
		f.nodes[2].Cause, f.nodes[2].Reason = string(cause), "its reason"
		got := findingsOf(f, "nodes")
		if len(got) != 1 || got[0].Severity != diagnosis.Critical || !slices.Equal(got[0].Nodes, []string{"c"}) ||
			!strings.Contains(got[0].Problem, "("+string(cause)+"): its reason") ||
			!strings.Contains(got[0].Advice, want.advice) || !slices.Equal(got[0].Commands, []string{want.command}) {
			t.Errorf("%s: got %+v, want one critical finding of c with %+v", cause, got, want)
		}
	}
}

// A node measures the lag with its monotonic clock, so a real one needs over a minute for this finding.
func TestSlowArchiveIsFoundUntilItCatchesUp(t *testing.T) {
	f := soundFacts()
	f.archive.Location.PathPrefix = "/archive"
	leader := f.nodes[0].Details
	leader.RunsArchive, leader.ArchiveLag = true, 61*time.Second
	const want = "The archive lags by 1m1s: the store is slow."
	if got := findingsOf(f, "archive"); len(got) != 1 || got[0].Problem != want || got[0].Severity != diagnosis.Critical {
		t.Errorf("got %+v, want the critical finding %q", got, want)
	}
	leader.ArchiveLag = time.Minute
	if got := severityOf(f, "archive"); got != diagnosis.OK {
		t.Errorf("got %s for the lag of a minute, want ok", got)
	}
}

func TestSchedulesAreRespected(t *testing.T) {
	const week = 7 * 24 * time.Hour
	f := soundFacts()
	f.now, f.archive.Drills.Interval = f.now.Add(week), time.Hour
	f.schedules = []fsm.Schedule{{Interval: week, PathPrefix: "/backups"}}
	if got := checkBackups(f); got != nil {
		t.Errorf("got %+v, want no finding within the interval", got)
	}
	if got := checkDrill(f)[0].Commands[0]; strings.Contains(got, "-every") {
		t.Errorf("got %s, want a command that keeps the schedule", got)
	}
}

func TestCommandsQuoteNames(t *testing.T) {
	f := soundFacts()
	f.issuers = []issuer{{mount: "amy's $ca/", certificate: new(x509.Certificate)}}
	if got, want := checkIssuers(f)[0].Commands[0], `'amy'\''s $ca/config/issuers'`; !strings.Contains(got, want) {
		t.Errorf("got %s, want it to contain %s", got, want)
	}
}

func TestManualListsAllChecks(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range checks {
		if !strings.Contains(string(manual), "| `"+c.name+"` |") {
			t.Errorf("docs/monitoring.md has no row for the check %s", c.name)
		}
	}
}
