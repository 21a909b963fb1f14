package postgresql

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/tokengrove/grove/engine"
)

const (
	// maxTeamIterations is four times PostgreSQL's default. The driver would compute ten million, which takes seconds.
	maxTeamIterations = 16384
	maxLoginMessage   = 64 << 10

	headerBytes   = 5 // the type of a message, and its length
	readyForQuery = 'Z'
	challengeCode = "\x00\x00\x00\x0b" // starts the body of AuthenticationSASLContinue
)

// boundedLogin passes on the messages of a team's server, and fails if its login would keep a processor busy.
type boundedLogin struct {
	server               io.Reader
	checked              []byte // the unread rest of a message
	challenged, loggedIn bool
}

// Read implements io.Reader.
func (l *boundedLogin) Read(p []byte) (n int, err error) {
	if len(l.checked) == 0 {
		if l.loggedIn {
			return l.server.Read(p)
		}
		if l.checked, err = l.nextMessage(); err != nil {
			return 0, err
		}
	}
	n = copy(p, l.checked)
	l.checked = l.checked[n:]
	return n, nil
}

func (l *boundedLogin) nextMessage() ([]byte, error) {
	message := make([]byte, headerBytes)
	if _, err := io.ReadFull(l.server, message); err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(message[1:])
	if length < 4 || length > maxLoginMessage {
		return nil, fmt.Errorf("the server has announced a message of %d bytes during the login", length)
	}
	message = append(message, make([]byte, length-4)...)
	body := message[headerBytes:]
	if _, err := io.ReadFull(l.server, body); err != nil {
		return nil, err
	}
	if l.loggedIn = message[0] == readyForQuery; message[0] != 'R' || !bytes.HasPrefix(body, []byte(challengeCode)) {
		return message, nil
	}
	if l.challenged {
		return nil, errors.New("the server has sent a second SCRAM challenge")
	}
	l.challenged = true
	iterations, err := strconv.Atoi(string(body[bytes.LastIndexByte(body, '=')+1:]))
	if err != nil || iterations > maxTeamIterations {
		return nil, engine.Invalid("the database's scram_iterations may be at most %d in a namespace", maxTeamIterations)
	}
	return message, nil
}
