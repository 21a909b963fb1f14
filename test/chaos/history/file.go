package history

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// line is one line of the file. Exactly one of its fields is set.
type line struct {
	Header    *Header    `json:"header,omitempty"`
	Operation *Operation `json:"op,omitempty"`
	Event     *Event     `json:"fault,omitempty"`
	Probe     *Probe     `json:"probe,omitempty"`
	IdlePhase *IdlePhase `json:"idle,omitempty"`
	Usage     *Usage     `json:"usage,omitempty"`
	Audit     *Audit     `json:"audit,omitempty"`
}

// Writer records a history, in memory for the checkers and in a file. The file has one line of JSON
// for each entry and is compressed with zstd (zstdcat prints it). Writer is safe for concurrent
// use.
type Writer struct {
	mu   sync.Mutex
	all  History
	file *os.File
	z    *zstd.Encoder
	json *json.Encoder
	err  error // the first error
}

// Make creates the file of a history.
func Make(path string, h Header) (*Writer, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("creating the history file: %w", err)
	}
	z, err := zstd.NewWriter(f, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	w := &Writer{file: f, z: z, json: json.NewEncoder(z), all: History{Header: h}}
	w.write(line{Header: &h})
	return w, w.err
}

// write appends a line. The caller holds mu, or w is not shared yet.
func (w *Writer) write(l line) {
	if w.err == nil {
		w.err = w.json.Encode(l)
	}
}

// Operation records a completed operation.
func (w *Writer) Operation(o Operation) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all.Operations = append(w.all.Operations, o)
	w.write(line{Operation: &o})
}

// Event records a fault that has ended.
func (w *Writer) Event(e Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all.Events = append(w.all.Events, e)
	w.write(line{Event: &e})
}

// Probe records a completed probe.
func (w *Writer) Probe(p Probe) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all.Probes = append(w.all.Probes, p)
	w.write(line{Probe: &p})
}

// IdlePhase records an idle phase that has ended.
func (w *Writer) IdlePhase(p IdlePhase) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all.IdlePhases = append(w.all.IdlePhases, p)
	w.write(line{IdlePhase: &p})
}

// Usage records a sample of the processor times.
func (w *Writer) Usage(u Usage) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all.Usage = append(w.all.Usage, u)
	w.write(line{Usage: &u})
}

// Close records the audit unless it is nil, closes the file and returns the history. No entry may
// be added afterwards.
func (w *Writer) Close(a *Audit) (*History, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all.Audit = a
	if a != nil {
		w.write(line{Audit: a})
	}
	return &w.all, errors.Join(w.err, w.z.Close(), w.file.Close())
}

// Read reads a history file. If the file is truncated, as after a killed run, it returns the
// complete lines before the truncation together with an error.
func Read(path string) (*History, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	z, err := zstd.NewReader(f, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer z.Close()
	h := &History{}
	d := json.NewDecoder(bufio.NewReader(z))
	for n := 1; ; n++ {
		var l line
		if err := d.Decode(&l); err == io.EOF {
			return h, nil
		} else if err != nil {
			return h, fmt.Errorf("%s, line %d: %w", path, n, err)
		}
		h.take(l)
	}
}

func (h *History) take(l line) {
	switch {
	case l.Header != nil:
		h.Header = *l.Header
	case l.Operation != nil:
		h.Operations = append(h.Operations, *l.Operation)
	case l.Event != nil:
		h.Events = append(h.Events, *l.Event)
	case l.Probe != nil:
		h.Probes = append(h.Probes, *l.Probe)
	case l.IdlePhase != nil:
		h.IdlePhases = append(h.IdlePhases, *l.IdlePhase)
	case l.Usage != nil:
		h.Usage = append(h.Usage, *l.Usage)
	case l.Audit != nil:
		h.Audit = l.Audit
	}
}
