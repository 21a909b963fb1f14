package rafttransport

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestARequestFailsOnSilenceAndNotOnItsTotalTime(t *testing.T) {
	const size, bytesPerSecond = 5_000_000, 250_000
	for name, tc := range map[string]struct {
		received int // before the member falls silent
		answers  bool
		want     error
		took     time.Duration
	}{
		"a narrow link":            {size, true, nil, 20 * time.Second},
		"silent during a transfer": {3 * bytesPerSecond, false, os.ErrDeadlineExceeded, 3*time.Second + raftTimeout},
		"silent after a transfer":  {size, false, os.ErrDeadlineExceeded, 40*time.Second + raftTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			defer near.Close()
			go func() {
				for range tc.received / bytesPerSecond {
					time.Sleep(time.Second)
					io.CopyN(io.Discard, far, bytesPerSecond)
				}
				if tc.answers {
					far.Write([]byte{1})
				}
			}()
			conn, start := &patientConn{Conn: near}, time.Now()
			conn.SetDeadline(start.Add(raftTimeout))
			_, err := conn.Write(make([]byte, size))
			if err == nil {
				_, err = conn.Read(make([]byte, 1))
			}
			if !errors.Is(err, tc.want) || time.Since(start) != tc.took {
				t.Errorf("%s: got %v after %v, want %v after %v", name, err, time.Since(start), tc.want, tc.took)
			}
		})
	}
}
