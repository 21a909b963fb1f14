package postgresql

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

const (
	// maxTeamIterations is four times PostgreSQL's default. The driver would compute ten million, which takes seconds.
	maxTeamIterations = 16384
	maxLoginMessage   = 64 << 10

	// maxVersionMessage is small, because the driver makes a string of each byte of such a message.
	maxVersionMessage = 1 << 10

	headerBytes   = 5                  // the type of a message, and its length
	challengeCode = "\x00\x00\x00\x0b" // starts the body of AuthenticationSASLContinue
)

// The types of messages.
const (
	authentication  = 'R'
	notification    = 'A'
	parameterStatus = 'S'
	protocolVersion = 'v'
	readyForQuery   = 'Z'
)

// newBoundedFrontend is pgproto3.NewFrontend for a team's server.
func newBoundedFrontend(r io.Reader, w io.Writer) *pgproto3.Frontend {
	return pgproto3.NewFrontend(&boundedMessages{server: bufio.NewReader(r)}, requestWriter{w})
}

// requestWriter begins a new answer with each request.
type requestWriter struct{ server io.Writer }

func (w requestWriter) Write(p []byte) (int, error) {
	remote.BeginAnswer(w.server)
	return w.server.Write(p)
}

// boundedMessages passes on each message of a team's server when all of it has arrived, because the driver allocates
// whatever length a message announces. It fails if the login would keep a processor busy.
type boundedMessages struct {
	server               io.Reader
	arriving             bytes.Buffer // outlasts an error, because the driver reads on after a deadline
	checked              []byte       // the unread rest of a message
	challenged, loggedIn bool
}

// Read implements io.Reader.
func (b *boundedMessages) Read(p []byte) (int, error) {
	for len(b.checked) == 0 {
		if err := b.receive(); err != nil {
			return 0, err
		}
		message := b.arriving.Bytes()
		b.arriving = bytes.Buffer{}
		if err := b.checkLogin(message[0], message[headerBytes:]); err != nil {
			return 0, err
		}
		if !accumulates(message[0], message[headerBytes:]) {
			b.checked = message
		}
	}
	n := copy(p, b.checked)
	b.checked = b.checked[n:]
	return n, nil
}

// accumulates reports whether the driver would keep a message for as long as the connection lasts, without using it.
func accumulates(kind byte, body []byte) bool {
	if kind != parameterStatus {
		return kind == notification
	}
	name, _, _ := bytes.Cut(body, []byte{0})
	return string(name) != "client_encoding" && string(name) != "standard_conforming_strings"
}

// receive completes the arriving message.
func (b *boundedMessages) receive() error {
	if err := b.fillTo(headerBytes); err != nil {
		return err
	}
	header := b.arriving.Bytes()
	switch length := int64(binary.BigEndian.Uint32(header[1:])); {
	case header[0] == protocolVersion && length > maxVersionMessage:
		return remote.TooLong(maxVersionMessage)
	case !b.loggedIn && length > maxLoginMessage:
		return fmt.Errorf("the server has announced a message of %d bytes during the login", length)
	case length > remote.MaxAnswer:
		return remote.TooLong(remote.MaxAnswer)
	default:
		return b.fillTo(1 + length)
	}
}

func (b *boundedMessages) fillTo(size int64) error {
	_, err := io.CopyN(&b.arriving, b.server, max(0, size-int64(b.arriving.Len())))
	return err
}

func (b *boundedMessages) checkLogin(kind byte, body []byte) error {
	if b.loggedIn {
		return nil
	}
	if b.loggedIn = kind == readyForQuery; kind != authentication || !bytes.HasPrefix(body, []byte(challengeCode)) {
		return nil
	}
	if b.challenged {
		return errors.New("the server has sent a second SCRAM challenge")
	}
	b.challenged = true
	iterations, err := strconv.Atoi(string(body[bytes.LastIndexByte(body, '=')+1:]))
	if err != nil || iterations > maxTeamIterations {
		return engine.Invalid("the database's scram_iterations may be at most %d in a namespace", maxTeamIterations)
	}
	return nil
}
