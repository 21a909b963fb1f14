package sim

import (
	"encoding/binary"

	"github.com/fxamacker/cbor/v2"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot/derived"
)

// checkpoint is the state of a machine at one index.
type checkpoint struct {
	rows  []byte
	state *derived.State
}

func checkpointOf(m *fsm.Machine) (checkpoint, error) {
	rows, err := encodeRows(m)
	return checkpoint{rows, derived.Capture(m)}, err
}

// thaw returns the machine that a snapshot of m restores.
func thaw(m *fsm.Machine) (*fsm.Machine, error) {
	c, err := checkpointOf(m)
	if err != nil {
		return nil, err
	}
	return c.restore()
}

// encodeRows returns the snapshot rows of m, each as kind, length and CBOR body.
func encodeRows(m *fsm.Machine) ([]byte, error) {
	var b []byte
	err := m.Freeze().Rows(func(kind fsm.RowKind, row any) error {
		body, err := encoder.Marshal(row)
		b = binary.AppendUvarint(append(b, byte(kind)), uint64(len(body)))
		b = append(b, body...)
		return err
	})
	return b, err
}

// restore builds a machine from the rows, and compares its derived state with that of the original.
// The original has usually applied a further entry, as in a running replica.
func (c checkpoint) restore() (*fsm.Machine, error) {
	r := fsm.NewRestorer()
	for b := c.rows; len(b) > 0; {
		size, n := binary.Uvarint(b[1:])
		end := 1 + n + int(size)
		if err := r.Add(fsm.RowKind(b[0]), b[1+n:end]); err != nil {
			return nil, err
		}
		b = b[end:]
	}
	m, err := r.Finish()
	if err != nil {
		return nil, err
	}
	return m, c.state.Compare(m)
}

// encoder is CBOR's core deterministic form, as the snapshot package uses it.
var encoder = func() cbor.EncMode {
	m, err := cbor.CoreDetEncOptions().EncMode()
	if err != nil {
		panic(err)
	}
	return m
}()
