package audit

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/enginetest"
	table "github.com/tokengrove/grove/fsm/audit"
)

func TestFile(t *testing.T) {
	file := tempFile(t)
	broker := newBroker(t, Config{}, fileAt("f/", file, "mode", "0640"))
	mustWrite(t, broker, sample("request"))
	mustWrite(t, broker, sample("response"))
	es := entries(t, read(t, file))
	if len(es) != 2 || es[0]["type"] != "request" || es[1]["type"] != "response" {
		t.Fatalf("got %v", es)
	}
	if _, err := time.Parse(time.RFC3339Nano, es[0]["time"].(string)); err != nil {
		t.Error(err)
	}
	if st, err := os.Stat(file); err != nil || st.Mode().Perm() != 0o640 {
		t.Errorf("mode %v, %v, want 0640", st.Mode(), err)
	}
}

func TestFileModeStays(t *testing.T) {
	file := filepath.Join(t.TempDir(), "a")
	if err := os.WriteFile(file, nil, 0o604); err != nil {
		t.Fatal(err)
	}
	mustWrite(t, newBroker(t, Config{}, fileAt("f/", file, "mode", "0000")), sample("request"))
	if st, err := os.Stat(file); err != nil || st.Mode().Perm() != 0o604 {
		t.Errorf("mode %v, %v, want 0604 as before", st.Mode(), err)
	}
}

// A record gets its own line after a killed process has left a partial one. That process may be
// this node before a restart, or another node that shares the file.
func TestKilledWriter(t *testing.T) {
	file := tempFile(t)
	mustWrite(t, newBroker(t, Config{}, fileAt("f/", file)), sample("request"))
	const half = `{"type":"request","time":"2026-`
	add := func() {
		f, err := os.OpenFile(file, os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteString(half); err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
	add()
	broker := newBroker(t, Config{}, fileAt("f/", file))
	mustWrite(t, broker, sample("response"))
	add()
	mustWrite(t, broker, sample("response"))
	if es := entries(t, validLines(read(t, file))); len(es) != 3 {
		t.Errorf("%d records, want 3", len(es))
	}
}

// validLines returns the lines of b that are valid JSON.
func validLines(b []byte) (out []byte) {
	for line := range bytes.Lines(b) {
		if json.Valid(line) {
			out = append(out, line...)
		}
	}
	return out
}

func TestStdout(t *testing.T) {
	var out bytes.Buffer
	mustWrite(t, newBroker(t, Config{Stdout: &out}, fileAt("f/", "stdout")), sample("request"))
	if len(entries(t, out.Bytes())) != 1 {
		t.Errorf("got %q", out.String())
	}
}

// No record is lost while the file is renamed and reopened.
func TestRotation(t *testing.T) {
	file := tempFile(t)
	broker := newBroker(t, Config{}, fileAt("f/", file))
	var stop atomic.Bool
	var wrote atomic.Int64
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for !stop.Load() {
				if err := broker.Write(sample("request")); err != nil {
					t.Error(err)
					return
				}
				wrote.Add(1)
			}
		})
	}
	var all int
	for i := range 5 {
		n := wrote.Load()
		eventually(t, "records before the rotation", func() bool { return wrote.Load() > n+10 || t.Failed() })
		if err := os.Rename(file, fmt.Sprint(file, i)); err != nil {
			t.Fatal(err)
		}
		broker.Reopen()
		eventually(t, "the new file", func() bool { _, err := os.Stat(file); return err == nil })
	}
	stop.Store(true)
	wg.Wait()
	for i := range 5 {
		all += len(entries(t, read(t, fmt.Sprint(file, i))))
	}
	if all += len(entries(t, read(t, file))); all != int(wrote.Load()) {
		t.Errorf("%d records in six files, %d were acknowledged", all, wrote.Load())
	}
}

func TestDeletedFileIsCreatedAgain(t *testing.T) {
	file := t.TempDir() + "/audit.log"
	broker := newBroker(t, Config{}, fileAt("f/", file))
	for range 3 {
		if err := broker.Write(sample("request")); err != nil {
			t.Fatal(err)
		}
		if got := len(entries(t, read(t, file))); got != 1 {
			t.Fatalf("got %d records, want 1", got)
		}
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
	}
}

// A write fails if the only device is full, and succeeds once there is a second device.
func TestFullDisk(t *testing.T) {
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip("no /dev/full")
	}
	broker := newBroker(t, Config{}, fileAt("full/", "/dev/full"))
	err := broker.Write(sample("request"))
	if err == nil || !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "no audit backend succeeded") {
		t.Fatalf("the only device is full: %v", err)
	}
	setDevices(broker, fileAt("full/", "/dev/full"), fileAt("second/", "discard"))
	mustWrite(t, broker, sample("request"))
}

func TestFullFileSystem(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=64k"); err != nil {
		t.Skipf("no small file system here: %v", err)
	}
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	file, ballast := filepath.Join(dir, "audit.log"), filepath.Join(dir, "ballast")
	if err := os.WriteFile(ballast, make([]byte, 16<<10), 0o600); err != nil {
		t.Fatal(err)
	}
	var reports atomic.Int64
	broker := New(Config{Report: func(string, error) { reports.Add(1) }})
	setDevices(broker, fileAt("f/", file))
	defer broker.Close()
	wrote := 0
	for broker.Write(sample("response")) == nil {
		if wrote++; wrote > 1000 {
			t.Fatal("the 64 KiB file system is not full after 1000 records")
		}
	}
	for range 3 {
		if err := broker.Write(sample("response")); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("got %v, want ENOSPC", err)
		}
	}
	if reports.Load() != 1 {
		t.Errorf("%d reports, want one failure report", reports.Load())
	}
	// Once there is space, the next record gets its own line, even after a partial one.
	full := read(t, file)
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	mustWrite(t, broker, sample("response"))
	if full[len(full)-1] == '\n' {
		return // by chance no line was cut off
	}
	n := len(entries(t, full[:bytes.LastIndexByte(full, '\n')+1]))
	if es := entries(t, validLines(read(t, file))); len(es) != n+1 {
		t.Errorf("%d records after there was room, want %d and one on a line of its own", len(es), n)
	}
	if n < wrote {
		t.Errorf("%d whole records in the full file, %d were acknowledged", n, wrote)
	}
	// The report follows the acknowledgment of the record.
	eventually(t, "the report that it works", func() bool { return reports.Load() == 2 })
}

func TestSocket(t *testing.T) {
	l := listen(t)
	got := make(chan string, 10)
	var first atomic.Pointer[net.Conn]
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			first.CompareAndSwap(nil, &c)
			go func() {
				for sc := bufio.NewScanner(c); sc.Scan(); {
					got <- sc.Text()
				}
			}()
		}
	}()
	broker := newBroker(t, Config{}, socketAt("s/", "tcp", l.Addr().String()))
	mustWrite(t, broker, sample("request"))
	if e := entries(t, []byte(<-got)); e[0]["type"] != "request" {
		t.Errorf("got %v", e)
	}
	(*first.Load()).Close()
	// TCP may lose the first write after the peer has closed. The device then dials again.
	eventually(t, "a record over a new connection", func() bool {
		broker.Write(sample("response"))
		select {
		case line := <-got:
			return strings.Contains(line, `"type":"response"`)
		default:
			return false
		}
	})
}

func TestSyslog(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	c := listenPacket(t, "unixgram", path)
	d := table.Device{Path: "s/", Type: "syslog", Options: map[string]string{"facility": "local3", "tag": "who", "write_timeout": "30s"}}
	mustWrite(t, newBroker(t, Config{Syslog: path}, d), sample("request"))
	text := string(nextDatagram(t, c))
	if head := fmt.Sprintf(" who[%d]: {", os.Getpid()); !strings.HasPrefix(text, "<158>") || !strings.Contains(text, head) {
		t.Errorf("got %q, want <19*8+6> and %q", text, head)
	}
}

// A peer that does not read delays requests at most until the timeout. With a second device, writes
// still succeed.
func TestBlockedSocket(t *testing.T) {
	l := listen(t) // never accepts or reads
	const timeout = 300 * time.Millisecond
	stuck := socketAt("stuck/", "tcp", l.Addr().String(), "write_timeout", timeout.String())
	file := tempFile(t)
	broker := newBroker(t, Config{}, stuck, fileAt("f/", file))
	big := sample("request")
	big.PlainRequest = []string{"fill"}
	big.Request.ID = strings.Repeat("x", 1<<20) // data would be shortened
	wrote := 0
	for end := time.Now().Add(30 * time.Second); ; wrote++ {
		if err := broker.Write(big); err != nil {
			t.Fatalf("with a second device: %v", err)
		}
		if d := broker.current.Load().devices[1]; d.Path != "stuck/" {
			t.Fatal("the second device is not stuck/")
		} else if len(d.writer.lines) > 0 || d.writer.busySince.Load() != 0 {
			break // Write has stopped waiting for this device
		}
		if wrote > 64 && time.Now().After(end) {
			t.Skip("the system buffers everything")
		}
	}
	if n := bytes.Count(read(t, file), []byte("\n")); n != wrote+1 {
		t.Errorf("%d records in the file, want %d", n, wrote+1)
	}
	setDevices(broker, stuck)
	errs := make(chan error, 100)
	for range 100 {
		go func() { errs <- broker.Write(big) }()
	}
	recorded := 0
	for range 100 {
		select {
		case err := <-errs:
			if err == nil {
				// The kernel's socket buffers may still have some space.
				recorded++
			}
		case <-time.After(60 * time.Second):
			t.Fatal("a request waits for a blocked device")
		}
	}
	if recorded > 50 {
		t.Errorf("the only device is blocked, and has recorded %d of 100 MiB", recorded)
	}
}

// gate is a writer that blocks until open is closed.
type gate struct {
	open  chan struct{}
	asked atomic.Bool // set by the first Write
}

func (g *gate) Write(b []byte) (int, error) {
	g.asked.Store(true)
	<-g.open
	return len(b), nil
}

// A write that never returns, as on a dead network file system, times out. Later ones fail at once.
func TestStuck(t *testing.T) {
	g := &gate{open: make(chan struct{})}
	broker := newBroker(t, Config{Stdout: g}, fileAt("f/", "stdout", "write_timeout", "50ms"))
	var err error
	// On a busy machine, opening the sink can also exceed the timeout and cause errStuck.
	eventually(t, "an answer of the open device", func() bool {
		err = broker.Write(sample("request"))
		return !errors.Is(err, errStuck)
	})
	if !errors.Is(err, errTimeout) {
		t.Fatalf("got %v, want errTimeout", err)
	}
	d := broker.current.Load().devices[0]
	eventually(t, "it is known to be stuck", func() bool { return g.asked.Load() && d.writer.stuck() })
	if err := broker.Write(sample("request")); !errors.Is(err, errStuck) {
		t.Errorf("got %v, want a refusal at once", err)
	}
	if n := len(d.writer.lines); n > 1 {
		t.Errorf("%d records wait for a stuck device", n)
	}
	close(g.open)
	eventually(t, "it works again", func() bool { return broker.Write(sample("request")) == nil })
}

// Records beyond the queue's capacity fail and are not retained.
func TestQueueIsBounded(t *testing.T) {
	g := &gate{open: make(chan struct{})}
	broker := newBroker(t, Config{Stdout: g}, fileAt("f/", "stdout", "write_timeout", "1s"))
	defer close(g.open)
	var wg sync.WaitGroup
	var failed atomic.Int64
	for range 2 * queueLines {
		wg.Go(func() {
			if broker.Write(sample("request")) != nil {
				failed.Add(1)
			}
		})
	}
	wg.Wait()
	if n := len(broker.current.Load().devices[0].writer.lines); n > queueLines || failed.Load() != 2*queueLines {
		t.Errorf("%d lines wait, %d of %d failed", n, failed.Load(), 2*queueLines)
	}
}

func TestProbe(t *testing.T) {
	broker := New(Config{})
	dir := t.TempDir()
	file := filepath.Join(dir, "audit.log")
	if err := broker.Probe(fileAt("f/", file), "id"); err != nil {
		t.Fatal(err)
	}
	if e := entries(t, read(t, file)); len(e) != 1 || at(e[0], "request", "path") != "sys/audit/test" {
		t.Errorf("got %v", e)
	}
	for name, d := range map[string]table.Device{
		"a folder":     fileAt("f/", dir),
		"below a file": fileAt("f/", filepath.Join(file, "x")),
		"a full disk":  fileAt("f/", "/dev/full"),
		"no listener":  socketAt("s/", "tcp", enginetest.ClosedPort(t)),
	} {
		if err := broker.Probe(d, "id"); err == nil {
			t.Errorf("%s: accepted", name)
		} else if name == "a folder" && !strings.Contains(err.Error(), "sanity check failed; unable to open") {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := broker.Probe(socketAt("s/", "tcp", enginetest.ClosedPort(t), "skip_test", "true"), "id"); err != nil {
		t.Errorf("no listener, with skip_test: %v", err)
	}
	pipe := filepath.Join(dir, "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Skip(err)
	}
	if err := broker.Probe(fileAt("f/", pipe), "id"); !errors.Is(err, syscall.ENXIO) {
		t.Errorf("a pipe without a reader: %v", err)
	}
}

// Sync keeps unchanged devices open, and removing a device does not fail concurrent writes.
func TestSync(t *testing.T) {
	file := tempFile(t)
	broker := newBroker(t, Config{}, fileAt("f/", file))
	mustWrite(t, broker, sample("request"))
	kept := broker.current.Load().devices[0]
	setDevices(broker, fileAt("f/", file), fileAt("g/", "discard"))
	if ds := broker.current.Load().devices; len(ds) != 2 || ds[0] != kept {
		t.Error("a device that stays was opened again")
	}
	var stop atomic.Bool
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for !stop.Load() {
				if err := broker.Write(sample("request")); err != nil {
					t.Errorf("a record while devices change: %v", err)
					return
				}
			}
		})
	}
	for i := range 50 {
		if i%2 == 0 {
			setDevices(broker, fileAt("h/", "discard"))
		} else {
			setDevices(broker, fileAt("f/", file))
		}
	}
	stop.Store(true)
	wg.Wait()
	setDevices(broker)
	mustWrite(t, broker, sample("request")) // succeeds without devices
	old := &table.Table{Devices: []table.Device{fileAt("x/", "discard")}}
	broker.Sync(func() *table.Table { return old })
	if broker.Table() != old {
		t.Error("the table is not the one that was read")
	}
}

// If the only device has a type that this build does not support, writes fail and name the type.
func TestUnknownType(t *testing.T) {
	broker := newBroker(t, Config{}, table.Device{Path: "x/", Type: "tape"})
	if err := broker.Write(sample("request")); err == nil || !strings.Contains(err.Error(), "tape") {
		t.Errorf("got %v", err)
	}
}
