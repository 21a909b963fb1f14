// Package audit holds the configuration of the audit devices and the audited request headers.
// Package engine/audit implements the devices.
//
// A Table is immutable. Every change creates a new one, so equal pointers mean equal tables.
package audit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/internal/unicode15"
	"github.com/tokengrove/grove/fsm/refusal"
)

// Bounds of a table. Every record is written to every device.
const (
	MaxDevices = 32
	MaxHeaders = 256
)

// Salt is the key of a device's HMACs.
type Salt [32]byte

// Device is one entry of the table. Path ends in a slash. The CBOR keys are on disk: never
// reuse one.
type Device struct {
	Path        string            `cbor:"1,keyasint"`
	Type        string            `cbor:"2,keyasint"`
	Description string            `cbor:"3,keyasint,omitempty"`
	Options     map[string]string `cbor:"4,keyasint,omitempty"`
	Local       bool              `cbor:"5,keyasint,omitempty"`
	Salt        Salt              `cbor:"6,keyasint"`
}

// Header is a request header that is recorded. Name is in lower case.
type Header struct {
	Name string `cbor:"1,keyasint"`
	HMAC bool   `cbor:"2,keyasint,omitempty"`
}

// Table holds the devices, sorted by path, and the headers, sorted by name.
type Table struct {
	Devices []Device
	Headers []Header
}

// Device returns the device at path.
func (t *Table) Device(path string) (Device, bool) {
	i, ok := slices.BinarySearchFunc(t.Devices, path, byPath)
	if !ok {
		return Device{}, false
	}
	return t.Devices[i], true
}

// Header returns the header with the given lower-case name.
func (t *Table) Header(name string) (Header, bool) {
	i, ok := slices.BinarySearchFunc(t.Headers, name, byName)
	if !ok {
		return Header{}, false
	}
	return t.Headers[i], true
}

func byPath(d Device, path string) int { return strings.Compare(d.Path, path) }
func byName(h Header, name string) int { return strings.Compare(h.Name, name) }

// Overlaps reports whether path is equal to, below or above the path of a device.
func (t *Table) Overlaps(path string) bool {
	return slices.ContainsFunc(t.Devices, func(d Device) bool {
		return strings.HasPrefix(d.Path, path) || strings.HasPrefix(path, d.Path)
	})
}

// With returns a table with d added or replaced.
func (t *Table) With(d Device) *Table { return &Table{with(t.Devices, d, d.Path, byPath), t.Headers} }

// Without returns a table without the device at path, and whether there was one.
func (t *Table) Without(path string) (*Table, bool) {
	devices, ok := without(t.Devices, path, byPath)
	return &Table{devices, t.Headers}, ok
}

// WithHeader returns a table with h added or replaced.
func (t *Table) WithHeader(h Header) *Table {
	return &Table{t.Devices, with(t.Headers, h, h.Name, byName)}
}

// WithoutHeader returns a table without the named header, and whether there was one.
func (t *Table) WithoutHeader(name string) (*Table, bool) {
	headers, ok := without(t.Headers, name, byName)
	return &Table{t.Devices, headers}, ok
}

// with returns a copy of the sorted list with v added or replaced.
func with[T any](list []T, v T, key string, by func(T, string) int) []T {
	i, ok := slices.BinarySearchFunc(list, key, by)
	out := slices.Clone(list)
	if ok {
		out[i] = v
		return out
	}
	return slices.Insert(out, i, v)
}

// without returns the sorted list without key, and whether key existed. It does not modify list.
func without[T any](list []T, key string, by func(T, string) int) ([]T, bool) {
	i, ok := slices.BinarySearchFunc(list, key, by)
	if !ok {
		return list, false
	}
	return slices.Delete(slices.Clone(list), i, i+1), true
}

// Check verifies that the table is sorted and within its bounds, and that no paths overlap.
func (t *Table) Check() error {
	if len(t.Devices) > MaxDevices || len(t.Headers) > MaxHeaders {
		return fmt.Errorf("%d audit devices and %d headers, at most %d and %d",
			len(t.Devices), len(t.Headers), MaxDevices, MaxHeaders)
	}
	for i, d := range t.Devices {
		switch {
		case d.Type == "" || len(d.Path) < 2 || !strings.HasSuffix(d.Path, "/"):
			return fmt.Errorf("audit device %q of type %q", d.Path, d.Type)
		case i > 0 && (t.Devices[i-1].Path >= d.Path || strings.HasPrefix(d.Path, t.Devices[i-1].Path)):
			return fmt.Errorf("audit device %q after %q", d.Path, t.Devices[i-1].Path)
		}
	}
	for i, h := range t.Headers {
		if h.Name == "" || h.Name != unicode15.ToLower(h.Name) || (i > 0 && t.Headers[i-1].Name >= h.Name) {
			return fmt.Errorf("audited header %q at place %d", h.Name, i)
		}
	}
	return nil
}

// CheckDevice returns the refusal of a new device, or nil.
func (t *Table) CheckDevice(d Device) error {
	switch {
	case len(d.Path) < 2 || !strings.HasSuffix(d.Path, "/") || d.Type == "":
		return refusal.New(refusal.InvalidAuditDevice)
	case t.Overlaps(d.Path):
		return refusal.New(refusal.AuditPathInUse)
	case len(t.Devices) >= MaxDevices:
		return refusal.New(refusal.TooManyAuditDevices, len(t.Devices), MaxDevices)
	}
	return nil
}

// CheckHeader returns the refusal of a new or changed header, or nil.
func (t *Table) CheckHeader(h Header) error {
	switch _, known := t.Header(h.Name); {
	case h.Name == "" || h.Name != unicode15.ToLower(h.Name):
		return refusal.New(refusal.InvalidAuditHeader)
	case !known && len(t.Headers) >= MaxHeaders:
		return refusal.New(refusal.TooManyAuditHeaders, len(t.Headers), MaxHeaders)
	}
	return nil
}

// Estimated memory of audit devices and headers without their texts.
const (
	deviceBytes = 256
	headerBytes = 32
)

// Footprint returns the estimated memory of the table.
func (t *Table) Footprint() (n int) {
	for _, d := range t.Devices {
		n += deviceBytes + footprint.Texts(d.Path, d.Type, d.Description) + footprint.Map(d.Options, footprint.Texts)
	}
	for _, h := range t.Headers {
		n += headerBytes + footprint.Texts(h.Name)
	}
	return n
}
