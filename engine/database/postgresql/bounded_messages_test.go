package postgresql

import (
	"bytes"
	"encoding/binary"
	"io"
	"runtime"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

func encoded(messages ...pgproto3.BackendMessage) (stream []byte) {
	for _, m := range messages {
		stream, _ = m.Encode(stream)
	}
	return stream
}

func challenge(iterations string) pgproto3.BackendMessage {
	return &pgproto3.AuthenticationSASLContinue{Data: []byte("r=a,s=YQ==,i=" + iterations)}
}

func TestLoginAtATeamsServerIsBounded(t *testing.T) {
	conf, err := parseConfined("postgresql://u@db.test/d")
	if err != nil {
		t.Fatal(err)
	}
	for refusal, stream := range map[string][]byte{
		"at most 16384":    encoded(&pgproto3.NoticeResponse{}, challenge("10000000")),
		"second SCRAM":     encoded(challenge("4096"), &pgproto3.AuthenticationOk{}, challenge("4096")),
		"too large":        append(encoded(&pgproto3.ReadyForQuery{TxStatus: 'I'}), "v\x00\x7f\x00\x00"...),
		"during the login": []byte("R\x7f\x00\x00\x00"),
		io.EOF.Error():     encoded(challenge("4096"), &pgproto3.ReadyForQuery{TxStatus: 'I'}, &pgproto3.DataRow{Values: [][]byte{make([]byte, 2*maxLoginMessage)}}),
	} {
		frontend := conf.ConnConfig.BuildFrontend(bytes.NewReader(stream), io.Discard)
		for err = nil; err == nil; {
			_, err = frontend.Receive()
		}
		if !strings.Contains(err.Error(), refusal) {
			t.Errorf("got %v, want %q", err, refusal)
		}
	}
}

func TestUnfinishedMessageTakesNoMemory(t *testing.T) {
	conf, err := parseConfined("postgresql://u@db.test/d")
	if err != nil {
		t.Fatal(err)
	}
	stream := append(encoded(&pgproto3.ReadyForQuery{TxStatus: 'I'}), "D\x00\x7f\x00\x00ab"...)
	frontend := conf.ConnConfig.BuildFrontend(bytes.NewReader(stream), io.Discard)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for err == nil {
		_, err = frontend.Receive()
	}
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; used > 1<<20 {
		t.Errorf("two bytes of a message of 8 MiB have allocated %d bytes", used)
	}
}

func TestDriverGetsNoMessageThatItWouldOnlyKeep(t *testing.T) {
	used := []pgproto3.BackendMessage{&pgproto3.ParameterStatus{Name: "client_encoding", Value: "UTF8"}, &pgproto3.NoData{}}
	stream := encoded(&pgproto3.ParameterStatus{Name: "other"}, used[0], &pgproto3.NotificationResponse{}, used[1])
	if got, _ := io.ReadAll(&boundedMessages{server: bytes.NewReader(stream)}); !bytes.Equal(got, encoded(used...)) {
		t.Errorf("got %q, want %q", got, encoded(used...))
	}
}

func FuzzBoundedMessages(f *testing.F) {
	f.Add(encoded(challenge("4096"), &pgproto3.ReadyForQuery{TxStatus: 'I'}, &pgproto3.NoData{}))
	f.Fuzz(func(t *testing.T, stream []byte) {
		got, _ := io.ReadAll(&boundedMessages{server: bytes.NewReader(stream)})
		for len(got) > 0 {
			size := max(headerBytes, 1+int(binary.BigEndian.Uint32(got[1:])))
			if size > len(got) || !bytes.Contains(stream, got[:size]) {
				t.Fatalf("got %q, want whole messages of %q", got, stream)
			}
			got = got[size:]
		}
	})
}
