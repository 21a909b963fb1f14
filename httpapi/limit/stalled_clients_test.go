package limit

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/internal/stall"
)

// silentClient neither sends nor reads until its connection is closed.
type silentClient struct {
	http.ResponseWriter
	ctx   context.Context
	close context.CancelFunc
}

func (c silentClient) Read([]byte) (int, error) {
	<-c.ctx.Done()
	return 0, io.ErrClosedPipe
}

func (c silentClient) Write(p []byte) (int, error) { return c.Read(p) }

func (c silentClient) Close() error {
	c.close()
	return nil
}

// serveSilentClient runs h for a client that stops after the start of its body, and returns when h blocks or ends.
func serveSilentClient(t *testing.T, address int, start string, h http.HandlerFunc) {
	var client silentClient
	client.ctx, client.close = context.WithCancel(t.Context())
	conn := stall.NewConn(client)
	r := httptest.NewRequestWithContext(conn.Context(t.Context()), "PUT", "/", io.MultiReader(strings.NewReader(start), client))
	r.RemoteAddr = fmt.Sprintf("192.0.2.%d:1", address)
	go conn.Serve(h, client, r)
	synctest.Wait()
}

func TestStalledTransfersGiveUpTheirMemory(t *testing.T) {
	const size = 1 << 20
	for _, kind := range []string{"bodies", "responses"} {
		for _, waits := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				b := NewBodyMemory(32 * size)
				for address := range 40 {
					serveSilentClient(t, address, strings.Repeat("x", size), func(w http.ResponseWriter, r *http.Request) {
						defer b.Count(r)()
						var response Response
						defer b.ReleaseResponse(&response)
						if kind == "bodies" {
							io.Copy(io.Discard, r.Body)
						} else if b.ReserveResponse(&response, r, size) == nil {
							w.Write(nil)
						}
					})
				}
				var response Response
				r := httptest.NewRequest("GET", "/", nil)
				r.RemoteAddr = "198.51.100.1:1"
				if b.ReserveResponse(&response, r, 4*size) == nil {
					t.Fatalf("%s gave way before they had stalled", kind)
				}
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				if waits {
					b.AwaitValue(ctx, &response, 4*size)
				} else {
					<-ctx.Done()
					b.ReserveResponse(&response, r, 4*size)
				}
				synctest.Wait()
				if got := response.Held(); got != 4*size {
					t.Errorf("beside stalled %s, waiting = %v: got %d bytes, want %d", kind, waits, got, 4*size)
				}
				if b.requests.Len() == 0 {
					t.Errorf("all %s were dropped, want only as many as needed", kind)
				}
			})
		}
	}
}

func TestAStalledReaderGivesUpItsSlot(t *testing.T) {
	for name, newcomer := range map[string]Share{"the same owner": {Entity: ClientID{1}}, "another owner": {Entity: ClientID{2}}} {
		synctest.Test(t, func(t *testing.T) {
			slots := NewSharedSlots(1, 1, 10, 10*time.Second)
			serveSilentClient(t, 1, "", func(w http.ResponseWriter, r *http.Request) {
				release, _ := slots.Acquire(r.Context(), r.RemoteAddr, Share{Entity: ClientID{1}})
				defer release()
				w.Write(nil)
			})
			if _, err := slots.Acquire(t.Context(), "198.51.100.1:1", newcomer); err != nil {
				t.Errorf("%s: got %v, want a slot", name, err)
			}
		})
	}
}
