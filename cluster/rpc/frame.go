package rpc

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
)

// maxFrame bounds one frame of a call.
const maxFrame = 64 << 20

// maxSingleWrite is the largest payload that is copied behind its header to save a write. Each
// write costs a TLS record and a system call.
const maxSingleWrite = 64 << 10

// WriteFrame writes tag u8 | length u32 | payload.
func WriteFrame(w io.Writer, tag byte, payload []byte) error {
	head := append(make([]byte, 0, 5+min(len(payload), maxSingleWrite)), tag)
	head = binary.BigEndian.AppendUint32(head, uint32(len(payload)))
	if len(payload) <= maxSingleWrite {
		_, err := w.Write(append(head, payload...))
		return err
	}
	if _, err := w.Write(head); err != nil {
		return err
	}
	_, err := w.Write(payload)
	return err
}

// ReadFrame is the inverse of WriteFrame.
func ReadFrame(r *bufio.Reader) (byte, []byte, error) {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	size := binary.BigEndian.Uint32(head[1:])
	if size > maxFrame {
		return 0, nil, fmt.Errorf("frame of %d bytes, at most %d", size, maxFrame)
	}
	p, err := readPayload(r, size)
	return head[0], p, err
}

// readPayload reads size bytes. A large buffer grows only as data arrives, so a false length cannot
// exhaust memory.
func readPayload(r *bufio.Reader, size uint32) ([]byte, error) {
	if size <= 64<<10 {
		p := make([]byte, size)
		_, err := io.ReadFull(r, p)
		return p, err
	}
	var p bytes.Buffer
	p.Grow(64 << 10)
	_, err := io.CopyN(&p, r, int64(size))
	return p.Bytes(), err
}
