package diagnoseapi

import (
	"crypto/x509"
	"errors"
	"os"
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

// TestChecks covers the severities. The tests in test/e2e and cluster provoke the findings on real nodes.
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
		"later cause":     {"nodes", critical, func(f *facts) { f.nodes[2].Cause = "of_a_later_release" }},
		"cleaned up":      {"nodes", warning, func(f *facts) { f.cleanedUp = []fsm.Member{{ID: "d"}} }},
		"being removed":   {"nodes", diagnosis.OK, func(f *facts) { f.cleanedUp = []fsm.Member{{ID: "c"}} }},
		"failing lookup":  {"names", warning, func(f *facts) { f.nodes[2].Details.LookupWarning = "the lookup of a fails" }},
		"slow clock":      {"clocks", warning, func(f *facts) { f.nodes[2].ClockSkew = -3 * time.Second }},
		"failing seal":    {"seal", critical, func(f *facts) { f.nodes[2].Details.SealFailure = "refused" }},
		"other seal":      {"seal", critical, func(f *facts) { f.nodes[2].Details.Seal = "static" }},
		"other seal key":  {"seal", critical, func(f *facts) { f.nodes[2].Details.SealOtherKey = true }},
		"pending seal":    {"seal", critical, func(f *facts) { f.nodes[2].Details.SealPending = "refused" }},
		"plain listener":  {"tls", critical, func(f *facts) { f.nodes[2].Details.PlainListeners = []string{":8200"} }},
		"small disk":      {"disk", warning, func(f *facts) { f.nodes[2].Details.StateBytes = 1 << 30 }},
		"full disk":       {"disk", critical, func(f *facts) { f.nodes[2].DiskFull = true }},
		"full majority":   {"quorum", critical, func(f *facts) { f.nodes[1].DiskFull, f.nodes[2].DiskFull = true, true }},
		"hanging disk":    {"disk", critical, func(f *facts) { f.nodes[2].Details.DiskError = "timeout" }},
		"old backup":      {"backups", critical, func(f *facts) { f.now = f.now.Add(2 * day) }},
		"old drill":       {"drill", warning, func(f *facts) { f.now = f.now.Add(31 * day) }},
		"missed drills":   {"drill", warning, func(f *facts) { f.now, f.archive.Drills.Interval = f.now.Add(3*day), day }},
		"parked lease":    {"revocations", critical, func(f *facts) { f.metrics.Revocations.Parked = 1 }},
		"missing right":   {"revocations", warning, func(f *facts) { f.missingRights = []missingRight{{"db/config/a", "b"}} }},
		"open role":       {"token-roles", warning, func(f *facts) { f.openRoles = []location{{"red/", "jobs"}} }},
		"direct callback": {"login-roles", warning, func(f *facts) { f.directCallbackRoles = []string{"auth/oidc/role/a"} }},
		"expired issuer":  {"issuers", critical, func(f *facts) { f.issuers = []issuer{{certificate: new(x509.Certificate)}} }},
		"lost namespace":  {"restored-keys", warning, func(f *facts) { f.restoreTraces.lost = []string{"lost-1"} }},
		"displaced mount": {"restored-keys", warning, func(f *facts) { f.restoreTraces.moved = []string{"transit_1/"} }},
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

func TestArchiveMayLagByAMinute(t *testing.T) {
	f := soundFacts()
	f.archive.Location.PathPrefix = "/archive"
	for lag, want := range map[time.Duration]diagnosis.Severity{time.Minute: diagnosis.OK, 61 * time.Second: diagnosis.Critical} {
		f.nodes[0].Details.RunsArchive, f.nodes[0].Details.ArchiveLag = true, lag
		if got := severityOf(f, "archive"); got != want {
			t.Errorf("got %s for a lag of %s, want %s", got, lag, want)
		}
	}
}

func TestAMissingBackupFolderIsAFinding(t *testing.T) {
	f := soundFacts()
	f.schedules = []fsm.Schedule{{PathPrefix: "/backups", FolderList: &[]fsm.ScheduleFolder{{Node: "a", Newest: 1, MissingSince: 2}}}}
	if got := checkBackups(f); len(got) != 1 || !strings.Contains(got[0].Problem, "/backups is gone or is another one") {
		t.Errorf("got %+v, want the missing folder", got)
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

func TestEachSwitchSaysWhatIsAtRiskAndWhatToDo(t *testing.T) {
	for _, s := range fsm.Switches() {
		if got := switchTexts[s]; got.risk == "" || got.preparation == "" {
			t.Errorf("got %+v for the switch %s, want both texts", got, s)
		}
	}
}
