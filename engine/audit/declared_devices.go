package audit

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/internal/detach"
)

// Replica is the replicated state that holds the audit table.
type Replica interface {
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
	Barrier(ctx context.Context) error
	View(f func(m *fsm.Machine))
}

// Validate checks the type and options of d without opening it.
func Validate(d table.Device) error {
	_, err := new(Config).parse(&d)
	return err
}

// CheckFile returns an error if d writes to a file that cannot be opened, unless skip_test is set.
func CheckFile(d table.Device) error {
	o, err := new(Config).parse(&d)
	if f, ok := o.sink.(*file); ok && err == nil && !o.skipTest {
		return checkOpens(f.path, f)
	}
	return err
}

// checkOpens opens and closes a sink, and gives up if that hangs.
func checkOpens(name string, s sink) error {
	return new(detach.Detacher).At(name).Do(context.Background(), detach.CallTimeout, func(context.Context) error {
		err := s.open()
		if err == nil {
			s.close()
		}
		return err
	})
}

// Declared returns the device that this node's configuration declares at path. b may be nil.
func (b *Broker) Declared(path string) (table.Device, bool) {
	if b != nil {
		for _, d := range b.cfg.Declared {
			if d.Path == path {
				return d, true
			}
		}
	}
	return table.Device{}, false
}

// HasDeclared reports whether the node's configuration declares any device. b may be nil.
func (b *Broker) HasDeclared() bool { return b != nil && len(b.cfg.Declared) > 0 }

// EnableDeclared adds missing declared devices to the replicated table and returns the table. It
// replaces devices with other settings only once after a start, so that nodes with different
// configurations do not undo each other's changes forever.
func (b *Broker) EnableDeclared(ctx context.Context, r Replica) (*table.Table, error) {
	t, initialized := readTable(r)
	if !initialized {
		return t, nil
	}
	if slices.ContainsFunc(b.cfg.Declared, func(d table.Device) bool { return b.needsUpdate(t, d) }) {
		// Without a quorum, requests fail here together instead of queueing for the lock.
		if err := r.Barrier(ctx); err != nil {
			return nil, err
		}
		b.enabling.Lock()
		defer b.enabling.Unlock()
		for _, d := range b.cfg.Declared {
			if err := b.enable(context.WithoutCancel(ctx), r, d); err != nil {
				return nil, &deviceError{d.Path, err}
			}
		}
		if t, _ = readTable(r); len(t.Devices) == 0 {
			return nil, errDeclaredDisabled
		}
	}
	if !b.reconciled.Load() {
		b.reconciled.Store(true)
	}
	return t, nil
}

var errDeclaredDisabled = errors.New("the declared audit devices were disabled through another node")

func readTable(r Replica) (t *table.Table, initialized bool) {
	r.View(func(m *fsm.Machine) { t, initialized = m.Audit(), m.Initialized() })
	return t, initialized
}

func (b *Broker) needsUpdate(t *table.Table, d table.Device) bool {
	if b.reconciled.Load() {
		return hasRoom(t, d.Path)
	}
	old, _ := t.Device(d.Path)
	return t.Overlaps(standInPath(d)) || old.Type != d.Type || old.Description != d.Description ||
		old.Local != d.Local || !maps.Equal(old.Options, replicatedOptions(d))
}

func hasRoom(t *table.Table, path string) bool {
	return !t.Overlaps(path) && len(t.Devices) < table.MaxDevices
}

// replicatedOptions omits skip_test, which nodes of cluster version 0 reject.
func replicatedOptions(d table.Device) map[string]string {
	options := maps.Clone(d.Options)
	delete(options, "skip_test")
	return options
}

// standInPath is the path of a temporary copy of d. A replacement takes two commands, and the copy
// records the requests and deaths between them.
func standInPath(d table.Device) string { return strings.TrimSuffix(d.Path, "/") + ".replacing/" }

// probeDeclared tests d, and keeps it as the candidate if it fails.
func (b *Broker) probeDeclared(d table.Device) error {
	if c := b.candidate.Load(); c != nil && c.writer.stuck() {
		return errStuck
	}
	failed, err := b.probe(d, "", nil)
	if previous := b.candidate.Swap(failed); previous != nil {
		previous.writer.close()
	}
	return err
}

// enable tests d and puts it into the table.
func (b *Broker) enable(ctx context.Context, r Replica, d table.Device) error {
	t, _ := readTable(r)
	if !b.needsUpdate(t, d) {
		return nil
	}
	if err := b.probeDeclared(d); err != nil {
		return err
	}
	for _, c := range enableCommands(t, d) {
		// A refusal usually means that another node was first, so only the final table counts.
		if _, err := r.Propose(ctx, c); err != nil {
			return err
		}
	}
	if err := r.Barrier(ctx); err != nil {
		return err
	}
	t, _ = readTable(r)
	if _, ok := t.Device(d.Path); !ok { // keep serving, so that the other device can be disabled
		b.cfg.Report(d.Path,
			fmt.Errorf("not enabled: its path overlaps another device, or %d devices exist; disable one",
				table.MaxDevices))
	}
	return nil
}

// enableCommands returns the commands that add or replace d. A replacement keeps the salt, so that
// HMACs stay comparable. An empty PurgeDead starts the death records.
func enableCommands(t *table.Table, d table.Device) []fsm.Command {
	d.Options = replicatedOptions(d)
	rand.Read(d.Salt[:])
	var commands []fsm.Command
	if old, ok := t.Device(d.Path); ok {
		d.Salt, old.Path = old.Salt, standInPath(d)
		commands = append(commands, &fsm.EnableAudit{Device: old}, &fsm.DisableAudit{Path: d.Path})
	} else if standIn, ok := t.Device(standInPath(d)); ok {
		d.Salt = standIn.Salt
	}
	return append(commands, &fsm.PurgeDead{}, &fsm.EnableAudit{Device: d}, &fsm.DisableAudit{Path: standInPath(d)})
}
