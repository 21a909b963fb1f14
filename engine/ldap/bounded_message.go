package ldap

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
)

// The limits of a server that a team runs. asn1-ber allocates several hundred bytes for each element, and copies
// the content once for each level above it.
const (
	maxElements     = 1 << 17 // of one login
	maxDepth        = 8
	maxControlsSize = 4 << 10 // bytes; go-ldap decodes the strings in a control as BER again
)

// The memory of a decoded message.
const (
	elementBytes  = 400
	contentCopies = maxDepth + 2 // one for each level, and that of boundedConn
)

// Parts of the encoding (X.690, RFC 4511).
const (
	constructedBit = 0x20
	longTag        = 0x1f
	longLengthBit  = 0x80
	controlsTag    = 0xa0
)

var errMessageShape = errors.New("an LDAP message is malformed, or has too many elements")

// boundedConn passes a message on only after it has checked its shape.
type boundedConn struct {
	net.Conn
	input        *bufio.Reader // reads Conn
	elementsLeft int
	message      bytes.Buffer
	raw          *limitedConn
}

// checked returns c, which is b or a TLS connection on it, with the check of messages if b belongs to a namespace.
func (b *limitedConn) checked(c net.Conn) net.Conn {
	if !b.confined {
		return c
	}
	return &boundedConn{Conn: c, input: bufio.NewReader(c), elementsLeft: maxElements, raw: b}
}

// Read implements io.Reader.
func (c *boundedConn) Read(p []byte) (int, error) {
	if c.message.Len() == 0 {
		before := c.elementsLeft
		err := readElement(io.TeeReader(c.input, &c.message), 0, &c.elementsLeft)
		if err == nil {
			err = c.raw.memory.Grow((before - c.elementsLeft) * elementBytes)
		}
		if err != nil {
			c.message.Reset()
			c.raw.misshapen.Store(errors.Is(err, errMessageShape))
			return 0, err
		}
	}
	return c.message.Read(p)
}

// readElement consumes one element, and subtracts it and its descendants from left.
func readElement(r io.Reader, depth int, left *int) error {
	tag, length, err := readHeader(r)
	if err != nil {
		return err
	}
	if *left--; *left < 0 || depth > maxDepth || depth == 1 && tag == controlsTag && length > maxControlsSize {
		return errMessageShape
	}
	if tag&constructedBit == 0 {
		_, err = io.CopyN(io.Discard, r, length)
		return err
	}
	for content := (&io.LimitedReader{R: r, N: length}); content.N > 0 && err == nil; {
		err = readElement(content, depth+1, left)
	}
	return err
}

// readHeader refuses long tags and indefinite lengths, which LDAP does not use.
func readHeader(r io.Reader) (tag byte, length int64, err error) {
	var b [4]byte
	if _, err := io.ReadFull(r, b[:2]); err != nil {
		return 0, 0, err
	}
	tag, digits := b[0], int(b[1]&^longLengthBit)
	switch {
	case tag&longTag == longTag, b[1]&longLengthBit != 0 && (digits == 0 || digits > len(b)):
		return 0, 0, errMessageShape
	case b[1]&longLengthBit == 0:
		return tag, int64(b[1]), nil
	}
	_, err = io.ReadFull(r, b[:digits])
	for _, digit := range b[:digits] {
		length = length<<8 | int64(digit)
	}
	return tag, length, err
}
