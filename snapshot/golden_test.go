package snapshot

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/tokengrove/grove/fsm"
)

var update = flag.Bool("update", false, "write fixtures of the current version that are missing, and all dumps")

// TestGolden restores the fixtures of every released format version. Together they must have every
// kind of row.
func TestGolden(t *testing.T) {
	if *update {
		writeFixtures(t)
	}
	missing := fsm.RowNames()
	for version := 1; version <= Version; version++ {
		files, err := filepath.Glob(fmt.Sprintf("testdata/v%d-*.snap", version))
		if err != nil {
			t.Fatal(err)
		}
		if len(files) < 3 {
			t.Errorf("version %d has the fixtures %v, want 3 or more", version, files)
		}
		for _, file := range files {
			m := readFixture(t, file)
			t.Run(filepath.Base(file), func(t *testing.T) { compareFixture(t, file, m) })
			if err := m.Freeze().Rows(func(kind fsm.RowKind, _ any) error { delete(missing, kind); return nil }); err != nil {
				t.Fatal(err)
			}
		}
	}
	for kind, name := range missing {
		t.Errorf("no fixture has a row of kind %d (%s): add a sample to writeFixtures, and run scripts/golden", kind, name)
	}
}

func readFixture(t *testing.T, file string) *fsm.Machine {
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	m, err := Read(bytes.NewReader(b))
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	return m
}

func compareFixture(t *testing.T, file string, m *fsm.Machine) {
	got, dump := rows(t, m), strings.TrimSuffix(file, ".snap")+".rows"
	if *update {
		if err := os.WriteFile(dump, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(dump)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("the restored rows differ from %s; got\n%s", dump, got)
	}
}

// writeFixtures writes missing fixtures. It keeps existing ones, which may come from a release.
func writeFixtures(t *testing.T) {
	for name, m := range map[string]*fsm.Machine{
		"empty":      fsm.New(),
		"all-kinds":  sample(t, 40).machine,
		"joining":    sample(t, 1).machine,
		"audit":      sample(t, 2).machine,
		"members":    sample(t, 2).machine,
		"reclaiming": sampleDeadTokens(t).machine,
		"answers":    sampleIdempotency(t).machine,
		"cubbyholes": sampleStorage(t).machine,
		"sealing":    sampleDataKeys(t).machine,
		"leases":     sampleLeases(t).machine,
		"restored":   sampleRestored(t),
		"burials":    samplePendingDeaths(t).machine,

		"catalog":         sampleCatalog(t),
		"tickets":         sampleTickets(t),
		"hosting":         sampleHosting(t),
		"plugin-uses":     samplePluginUses(t),
		"namespaces":      sampleNamespaces(t),
		"calendar":        sampleCalendar(t),
		"backup-folders":  sampleBackupFolders(t),
		"undo":            sampleUndo(t),
		"token-controls":  sampleTokenControls(t),
		"keys":            sampleKeys(t),
		"revoked-filters": sampleRevokedFilters(t),
		"journal":         sampleJournal(t),
		"adoption-hold":   sampleAdoptionHold(t),
		"suspension":      sampleSuspension(t),
		"identities":      sampleIdentities(t),
		"secrets":         sampleSecrets(t),
		"operations":      sampleOperations(t).machine,
		"certificates":    sampleCertificates(t),
		"archive":         sampleArchive(t),
		"incidents":       sampleIncidents(t),
		"name-history":    sampleNameHistory(t),
		"retained":        sampleRetained(t),
		"stages":          sampleStages(t),
		"customers":       sampleCustomers(t),
		"foreign-keys":    sampleForeignKeys(t),
		"unfinished-work": sampleUnfinishedWork(t),
	} {
		file := filepath.Join("testdata", fmt.Sprintf("v%d-%s.snap", Version, name))
		if _, err := os.Stat(file); err == nil {
			continue
		}
		if err := os.WriteFile(file, writeSnapshot(t, m), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// rows formats the rows of m, one per line: the kind, then the body in CBOR diagnostic notation.
func rows(t *testing.T, m *fsm.Machine) []byte {
	t.Helper()
	var b bytes.Buffer
	err := encodeRows(m.Freeze(), func(head, body []byte) error {
		text, err := cbor.Diagnose(body)
		fmt.Fprintf(&b, "%d %s\n", head[0], text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}
