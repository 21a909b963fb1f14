package audit

import (
	"encoding/json"
	"strconv"
	"sync/atomic"
	"time"
)

// Trail is the place of a record among those of its node. Readers use it to notice missing and
// repeated records. Test records have none.
type Trail struct {
	// Device identifies the salt. Only hashes of the same device are comparable.
	Device string `json:"device"`
	Node   string `json:"node"`
	// Sequence counts the records since Start, from 1. All devices give a record the same number.
	Sequence uint64 `json:"sequence"`
	// Start is when the node began to record: at its start, or when it got its first device.
	Start string `json:"start"`
}

// series numbers the records of a period in which a node has had devices without interruption.
type series struct {
	start string
	last  atomic.Uint64
}

func newSeries(now time.Time) *series { return &series{start: now.UTC().Format(time.RFC3339Nano)} }

// position is a Trail without the device. The zero value stands for none.
type position struct {
	node     []byte // as JSON
	start    string
	sequence uint64
}

// SetNode sets the ID by which records name this node.
func (b *Broker) SetNode(id string) {
	text, _ := json.Marshal(id) // a text cannot fail
	b.node.Store(&text)
}

// reserve returns the first of the next n positions.
func (b *Broker) reserve(s *deviceSet, n int) position {
	if s.series == nil {
		return position{}
	}
	return position{*b.node.Load(), s.series.start, s.series.last.Add(uint64(n)) - uint64(n) + 1}
}

func (f *format) appendTrail(out []byte, p position) []byte {
	if p.sequence == 0 {
		return out
	}
	out = append(append(out, `,"trail":{"device":"`...), f.saltID...)
	out = append(append(out, `","node":`...), p.node...)
	out = strconv.AppendUint(append(out, `,"sequence":`...), p.sequence, 10)
	return append(append(append(out, `,"start":"`...), p.start...), `"}`...)
}
