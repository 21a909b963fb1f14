package auditlog

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
)

const (
	head    = `{"time":"2027-01-15T08:00:00Z",`
	request = head + `"auth":{"accessor":"HASH"},"request":{"client_token_accessor":"HASH","data":{"time":"x"}},"type":"request"}`
	foreign = head + `"auth":{"accessor":"other"},"request":{"client_token_accessor":"other"},"type":"request"}`
)

func scan(text string) (found []string, err error) {
	matches, _, err := Search{Names: []string{"clear", "HASH"}}.Find(context.Background(), FromBytes("f", []byte(text)))
	slices.SortStableFunc(matches, func(a, b Match) int { return a.Line - b.Line })
	for _, m := range matches {
		found = append(found, fmt.Sprint(m.Line, " ", m.Relation))
	}
	return found, err
}

func compressed(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	w.Write([]byte(text))
	w.Close()
	return b.String()
}

var scanCases = []struct {
	name, text string
	want       []string
}{
	{"caller", foreign + "\n" + request + "\n", []string{"2 caller"}},
	{"issued", head + `"request":{},"response":{"auth":{"accessor":"clear"}},"type":"response"}`, []string{"1 issued"}},
	{"named", head + `"request":{"data":{"accessor":"HASH"}},"type":"request"}`, []string{"1 named"}},
	{"death", head + `"auth":{"accessor":"HASH"},"request":{},"type":"death"}`, []string{"1 subject"}},
	{"prefix and CRLF", "Jan 15 host grove[1]: @cee:" + request + "\r\n", []string{"1 caller"}},
	{"cut end", request[:70], []string{"1 cut"}},
	{"cut start", request[20:] + "\n" + request, []string{"1 cut", "2 caller"}},
	{"record after a cut one", foreign[:50] + request, []string{"1 caller"}},
	{"cut record before another", request[:70] + foreign, []string{"1 cut"}},
	{"zeros after a truncation", strings.Repeat("\x00", 100_000) + request, []string{"1 caller"}},
	{"gzip with two members", compressed(request+"\n") + compressed(request+"\n"), []string{"1 caller", "2 caller"}},
	{"empty", "", nil},
}

func TestScanFindsTheRecordsOfAToken(t *testing.T) {
	for _, c := range scanCases {
		if got, err := scan(c.text); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: found %q, %v; want %q", c.name, got, err, c.want)
		}
	}
}

func FuzzScan(f *testing.F) {
	for _, c := range scanCases {
		f.Add(c.text[:min(len(c.text), 500)])
	}
	f.Fuzz(func(t *testing.T, damage string) {
		if got, err := scan("\n" + damage + "\n" + request); err != nil || len(got) == 0 || !strings.HasSuffix(got[len(got)-1], "caller") {
			t.Errorf("after %q: found %q, %v; want the last record", damage, got, err)
		}
	})
}
