package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/internal/detach"
	"github.com/tokengrove/grove/internal/plugindir"
)

// Config configures a Broker.
type Config struct {
	Stdout io.Writer // output for file_path=stdout; nil discards
	// Report, if set, is called with an error when a device starts to fail and with nil when it
	// recovers. It runs on the device's goroutine and must not block.
	Report func(path string, err error)
	Now    func() time.Time // nil: time.Now
	Syslog string           // path of the syslog socket; "": the standard paths
	// Permissions restricts the devices that Probe accepts. nil accepts all.
	Permissions *Permissions
	// PluginDirectory is the folder in which Probe accepts no file.
	PluginDirectory plugindir.Dir
	// Declared are the devices of the node's configuration. Permissions do not apply to them. On
	// this node, their settings override those in the table.
	Declared []table.Device
}

// Broker sends records to the audit devices of a node. It is safe for concurrent use.
type Broker struct {
	cfg     Config
	mu      sync.Mutex // serializes Sync
	current atomic.Pointer[deviceSet]
	mask    atomic.Pointer[func(*Auth)] // see MaskStoredTokens
	node    atomic.Pointer[[]byte]      // see SetNode
	checks  detach.Detacher             // of Config.Permissions

	enabling   sync.Mutex  // serializes the proposals of EnableDeclared
	reconciled atomic.Bool // EnableDeclared has succeeded once
	// candidate is a declared device that has failed its test, or nil. It keeps running, so that the node
	// notices its recovery, and so that a stuck one is not opened again for each request.
	candidate atomic.Pointer[device]
}

// deviceSet holds the running devices for one version of the audit table.
type deviceSet struct {
	table   *table.Table
	devices []*device
	series  *series // nil without devices
	broken  []error // errors of devices that this build cannot open
}

// New returns a Broker without devices.
func New(c Config) *Broker {
	if c.Stdout == nil {
		c.Stdout = io.Discard
	}
	if c.Report == nil {
		c.Report = func(string, error) {}
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	b := &Broker{cfg: c}
	b.SetNode("")
	b.current.Store(&deviceSet{table: &table.Table{}})
	return b
}

// Table returns the table whose devices are open.
func (b *Broker) Table() *table.Table { return b.current.Load().table }

// Sync opens and closes devices to match the table that read returns. read runs under the lock, so
// an older table never replaces a newer one. Sync does not wait for devices to open: a device that
// cannot be opened fails each record and tries again with the next.
func (b *Broker) Sync(read func() *table.Table) {
	for _, d := range b.replaceDevices(read) {
		d.writer.close() // without the lock, for which requests may wait
	}
}

// replaceDevices starts the devices of the table, and returns those that are no longer needed.
func (b *Broker) replaceDevices(read func() *table.Table) (unused []*device) {
	b.mu.Lock()
	defer b.mu.Unlock()
	old, want := b.current.Load(), read()
	if old.table == want {
		return nil
	}
	next := &deviceSet{table: want}
	if len(want.Devices) > 0 {
		next.series = cmp.Or(old.series, newSeries(b.cfg.Now()))
	}
	kept := map[*device]bool{}
	for _, d := range want.Devices {
		if own, ok := b.Declared(d.Path); ok {
			d.Type, d.Options = own.Type, own.Options
		}
		if k := old.find(&d); k != nil {
			next.devices, kept[k] = append(next.devices, k), true
			continue
		}
		opened, err := b.cfg.start(d)
		if err != nil {
			err = fmt.Errorf("audit device %s: %w", d.Path, err)
			next.broken = append(next.broken, err)
			b.cfg.Report(d.Path, err)
			continue
		}
		next.devices = append(next.devices, opened)
	}
	b.current.Store(next)
	for _, d := range old.devices {
		if !kept[d] {
			unused = append(unused, d)
		}
	}
	if d := b.candidate.Swap(nil); d != nil {
		unused = append(unused, d)
	}
	return unused
}

// find returns the running device with the configuration d, or nil.
func (s *deviceSet) find(d *table.Device) *device {
	for _, k := range s.devices {
		if reflect.DeepEqual(k.Device, *d) {
			return k
		}
	}
	return nil
}

// Failures returns, by path, the number of records that each device has failed to write since it
// was started.
func (b *Broker) Failures() map[string]uint64 {
	all := map[string]uint64{}
	for _, d := range b.current.Load().devices {
		all[d.Path] = d.failures.Load()
	}
	return all
}

// Works reports whether requests can be recorded: a device works, or none is needed. It does not wait.
func (b *Broker) Works() bool {
	if d := b.candidate.Load(); d != nil && !d.writer.works() {
		return false
	}
	s := b.current.Load()
	return len(s.devices)+len(s.broken) == 0 ||
		slices.ContainsFunc(s.devices, func(d *device) bool { return d.writer.works() })
}

// Failing returns the paths of the devices that do not work now. It does not wait.
func (b *Broker) Failing() (paths []string) {
	s := b.current.Load()
	for _, enabled := range s.table.Devices {
		if !slices.ContainsFunc(s.devices, func(d *device) bool { return d.Path == enabled.Path && d.writer.works() }) {
			paths = append(paths, enabled.Path)
		}
	}
	return paths
}

// CheckDisable returns an error if the device at path works, and would leave only devices that fail.
func (b *Broker) CheckDisable(path string) error {
	var working, failing []string
	for _, d := range b.current.Load().devices {
		if d.writer.works() {
			working = append(working, d.Path)
		} else {
			failing = append(failing, d.Path)
		}
	}
	if len(failing) > 0 && slices.Equal(working, []string{path}) {
		return fmt.Errorf("it cannot write to %s", strings.Join(failing, ", "))
	}
	return nil
}

// Reopen reopens all files and connections, as needed after log rotation.
func (b *Broker) Reopen() {
	for _, d := range b.current.Load().devices {
		d.writer.reopen()
	}
}

// Close closes all devices.
func (b *Broker) Close() { b.Sync(func() *table.Table { return &table.Table{} }) }

// Probe checks that d can be enabled through the API on this node. It validates the options and
// checks them against Config.Permissions. Unless skip_test is set, it then opens d temporarily and,
// like Vault, writes a test record with the given request ID.
func (b *Broker) Probe(d table.Device, request string) error {
	o, _ := b.cfg.parse(&d) // probe reports the error
	if f, ok := o.sink.(*file); ok {
		if err := b.cfg.PluginDirectory.CheckSetting(context.Background(), f.path); err != nil {
			return fmt.Errorf("file_path %w", err)
		}
	}
	failed, err := b.probe(d, request, b.cfg.Permissions)
	if failed != nil {
		failed.writer.close()
	}
	return err
}

// checkTimeout bounds the check of Config.Permissions, which follows the links of a path.
const checkTimeout = 5 * time.Second

// probe is Probe. It returns a device that has not written the test record, and the caller closes it.
func (b *Broker) probe(d table.Device, request string, p *Permissions) (failed *device, err error) {
	o, err := b.cfg.parse(&d)
	if err == nil {
		folder := b.checks.At("the folder of the device " + d.Path)
		err = folder.Do(context.Background(), checkTimeout, func(context.Context) error { return p.check(&o) })
	}
	if err != nil || o.skipTest {
		return nil, err
	}
	quiet := b.cfg
	quiet.Report = func(string, error) {}
	probe, err := quiet.start(d)
	if err != nil {
		return nil, err
	}
	test := b.submit(&deviceSet{table: &table.Table{}, devices: []*device{probe}}, testRecord(request), nil)
	if err := test.await(); err != nil {
		var e *deviceError
		errors.As(err, &e)
		return probe, fmt.Errorf("sanity check failed; %w", e.err)
	}
	probe.writer.close()
	return nil, nil
}

// deviceError is a write error together with the path of the device.
type deviceError struct {
	path string
	err  error
}

// Error implements error.
func (f *deviceError) Error() string { return "audit device " + f.path + ": " + f.err.Error() }

// Unwrap returns the underlying error.
func (f *deviceError) Unwrap() error { return f.err }

// Write sends r to all devices. It returns nil if at least one device wrote it or none is enabled.
func (b *Broker) Write(r *Record) error {
	b.maskStored(r)
	p := b.Submit(r)
	return p.Wait()
}

// MaskStoredTokens sets the function that hides live tokens in the records of deaths and notices. The
// records of requests arrive masked.
func (b *Broker) MaskStoredTokens(mask func(*Auth)) { b.mask.Store(&mask) }

func (b *Broker) maskStored(r *Record) {
	if mask := b.mask.Load(); mask != nil && (r.Type == "death" || r.Type == "notice") {
		(*mask)(r.Auth)
	}
}

// WriteAll writes rs in order and in batches. It returns nil if at least one device wrote all of
// them, so unlike Write it fails if no device is enabled. After an error, some records may have
// been written.
func (b *Broker) WriteAll(rs []*Record) error {
	for _, r := range rs {
		b.maskStored(r)
	}
	s, now := b.current.Load(), b.cfg.Now().UTC().Format(time.RFC3339Nano)
	all, done, first := errors.Join(s.broken...), false, b.reserve(s, len(rs))
	for _, d := range s.devices {
		if err := d.writeAll(rs, now, first, s.table.Headers); err != nil {
			all = errors.Join(all, &deviceError{d.Path, err})
		} else {
			done = true
		}
	}
	if done {
		return nil
	}
	return fmt.Errorf("no audit backend succeeded in logging %d records: %w", len(rs), all)
}
