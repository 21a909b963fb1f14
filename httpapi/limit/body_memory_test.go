package limit

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
)

// readAll returns a handler that reads JSON bodies within a budget.
func readAll(b *BodyMemory) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer b.Count(r)()
		body, err := io.ReadAll(r.Body)
		if err == nil {
			err = ReserveDecoded(r.Body, body)
		}
		var e *fsm.Error
		switch {
		case errors.As(err, &e) && e.Code == fsm.Unavailable:
			w.WriteHeader(http.StatusServiceUnavailable)
		case err != nil:
			w.WriteHeader(http.StatusBadRequest)
		}
	})
}

// TestBodyBudget checks that only large bodies are charged to the budget.
func TestBodyBudget(t *testing.T) {
	t.Parallel()
	b := &BodyMemory{clients: map[Holder]int64{}}
	h := readAll(b)
	post := func(size int, chunked bool) int {
		r := httptest.NewRequest("POST", "/v1/x", strings.NewReader(`{"x":"`+strings.Repeat("x", size)+`"}`))
		if chunked {
			r.ContentLength = -1
		}
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		return w.Code
	}
	for _, c := range []struct {
		name       string
		left       int64
		size, want int
	}{
		{"within the budget", 2 * bodyCopies * bodyReserveStep, SmallBody + bodyReserveStep/2, 200},
		{"beyond the budget", 2 * bodyCopies * bodyReserveStep, SmallBody + 2*bodyReserveStep, 503},
		{"small, no budget", 0, 100, 200},
		{"large, no budget", 0, SmallBody, 503},
	} {
		for _, chunked := range []bool{false, true} {
			b.available = c.left
			if got := post(c.size, chunked); got != c.want {
				t.Errorf("%s (chunked: %v): %d, want %d", c.name, chunked, got, c.want)
			}
			if left := b.available; left != c.left {
				t.Errorf("%s: %d bytes are left of the budget, want %d", c.name, left, c.left)
			}
		}
	}
}

// TestDecodedSizeIsReserved checks that a short body with many values is charged its decoded size.
func TestDecodedSizeIsReserved(t *testing.T) {
	t.Parallel()
	b := &BodyMemory{clients: map[Holder]int64{}}
	h := readAll(b)
	objects := func(n int) string { return `{"a":[` + strings.Repeat(`{"":0},`, n) + `0]}` }
	for _, c := range []struct {
		name, body string
		left       int64
		want       int
	}{
		{"objects within the budget", objects(1000), 1 << 21, 200},
		{"objects beyond the budget", objects(1000), 1 << 20, 503},
		{"far too many objects", objects(maxValues), 1 << 30, 400},
		{"a text full of commas", `{"a":"\\\"` + strings.Repeat(",", maxValues) + `"}`, 2 * bodyCopies * bodyReserveStep, 200},
	} {
		b.available = c.left
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest("POST", "/v1/x", strings.NewReader(c.body)))
		if left := b.available; w.Code != c.want || left != c.left {
			t.Errorf("%s: %d %s, want %d; %d bytes are left of the budget, want %d", c.name, w.Code, w.Body, c.want, left, c.left)
		}
	}
}

// TestBodyShares checks that each client gets at most half of the remaining budget, and that
// releasing restores the budget.
func TestBodyShares(t *testing.T) {
	t.Parallel()
	b := &BodyMemory{available: 64, clients: map[Holder]int64{}}
	held := map[Holder]int64{}
	for i, want := range []int64{32, 16, 8, 4} {
		client := Holder{network: netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})}
		for b.reserve(client, nil, 1) {
			held[client]++
		}
		if held[client] != want {
			t.Errorf("client %d holds %d, want %d", i, held[client], want)
		}
	}
	for client, n := range held {
		b.release(client, nil, n)
	}
	if b.available != 64 || len(b.clients) != 0 {
		t.Errorf("%d are left, and %d clients are known", b.available, len(b.clients))
	}
}

// FuzzCountValues checks that countValues is an upper bound.
func FuzzCountValues(f *testing.F) {
	for _, s := range []string{`null`, `{}`, `[[],{"a":[1,2]}]`, `{"a":"\\\"[,","b":[{},{}]}`, `"\\"`} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var body any
		if json.Unmarshal(b, &body) != nil {
			return
		}
		if n := valuesIn(body); n > countValues(b) {
			t.Fatalf("%q has %d values, more than the %d that were counted", b, n, countValues(b))
		}
	})
}

// valuesIn counts v and all values nested in it.
func valuesIn(v any) int {
	n := 1
	switch v := v.(type) {
	case []any:
		for _, e := range v {
			n += valuesIn(e)
		}
	case map[string]any:
		for _, e := range v {
			n += valuesIn(e)
		}
	}
	return n
}

func TestTeamsBehindOneAddressHaveAShareEach(t *testing.T) {
	t.Parallel()
	const total, size, proxy = 64 << 20, 1 << 20, "192.0.2.1:1"
	b := NewBodyMemory(total)
	upload := func(team namespace.ID) (release func(), err error) {
		r := httptest.NewRequest("POST", "/v1/x", strings.NewReader(strings.Repeat("x", 2*SmallBody)))
		r.RemoteAddr = proxy
		releaseBody, response := b.Count(r), new(Response)
		_, err = io.ReadAll(r.Body)
		err = errors.Join(err, b.ChargeTo(TeamHolder(team, TokenTraffic), r.Body, response), b.ReserveResponse(response, r, size))
		return func() { releaseBody(); b.ReleaseResponse(response) }, err
	}
	var releases []func()
	for err := error(nil); err == nil; {
		var release func()
		release, err = upload("red")
		releases = append(releases, release)
	}
	release, err := upload("blue")
	if err != nil {
		t.Errorf("got %v beside a team that has its share, want room", err)
	}
	for _, release := range append(releases, release) {
		release()
	}
	if b.available != total || len(b.clients) != 0 {
		t.Errorf("got %d free bytes and the holders %v, want all %d and none", b.available, b.clients, total)
	}
}
