package postgresql

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

const (
	// maxTeamIterations is four times PostgreSQL's default. The driver would compute ten million, which takes seconds.
	maxTeamIterations = 16384
	maxLoginMessage   = 64 << 10

	headerBytes   = 5 // the type of a message, and its length
	readyForQuery = 'Z'
	challengeCode = "\x00\x00\x00\x0b" // starts the body of AuthenticationSASLContinue
)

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
	if len(b.checked) == 0 {
		if err := b.receive(); err != nil {
			return 0, err
		}
		message := b.arriving.Bytes()
		b.arriving = bytes.Buffer{}
		if err := b.checkLogin(message[0], message[headerBytes:]); err != nil {
			return 0, err
		}
		b.checked = message
	}
	n := copy(p, b.checked)
	b.checked = b.checked[n:]
	return n, nil
}

// receive completes the arriving message.
func (b *boundedMessages) receive() error {
	if err := b.fillTo(headerBytes); err != nil {
		return err
	}
	switch length := int64(binary.BigEndian.Uint32(b.arriving.Bytes()[1:])); {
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
	if b.loggedIn = kind == readyForQuery; kind != 'R' || !bytes.HasPrefix(body, []byte(challengeCode)) {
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
