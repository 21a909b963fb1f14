package core_test

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

// TestHostileCommands checks that unusual input either survives a round trip or is refused before
// it is proposed. An entry that cannot be decoded would stop all nodes.
func TestHostileCommands(t *testing.T) {
	want := &core.RevokePrefix{Prefix: "a\xff\xfe\x00"}
	k, body, err := fsmtest.Registry.EncodeCommand(want)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := fsmtest.Registry.DecodeCommand(k, body); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("bytes that are no UTF-8: %+v, %v", got, err)
	}
	huge := &core.CreateToken{Token: token.Record{Policies: make([]string, 1<<20+1)}}
	var e *core.Error
	if _, _, err := fsmtest.Registry.EncodeCommand(huge); !errors.As(err, &e) || e.Code != core.Invalid {
		t.Errorf("a list that no decoder takes: %v, want Invalid", err)
	}
}

func TestResultRoundTrip(t *testing.T) {
	want := make([]core.Result, 2)
	n := 0
	fsmtest.Fill(reflect.ValueOf(&want[0]).Elem(), &n)
	b, err := core.AppendResults(nil, want)
	if err != nil {
		t.Fatal(err)
	}
	got, err := core.DecodeResults(b)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}

func sampleEntry() core.Entry {
	return core.Entry{At: 1234567890123456789, Groups: []core.Group{
		{Session: core.SessionID{1, 2}, Low: 300, Items: []core.Item{{Seq: 301, Kind: core.KindTick, Body: []byte{0xa0}}, {Seq: 302, Kind: core.KindTick, Body: []byte{0xa0}}}},
		{Items: []core.Item{{Kind: core.KindTick, Body: []byte{0xa0}}}},
	}}
}

func TestEntryRoundTrip(t *testing.T) {
	want := sampleEntry()
	b := core.AppendEntry(nil, want)
	got, err := core.DecodeEntry(b)
	for _, g := range got.Groups {
		for i := range g.Items {
			it := &g.Items[i]
			if body := b[it.Offset() : it.Offset()+len(it.Body)]; !bytes.Equal(body, it.Body) {
				t.Errorf("item %d is said to be at %d, where %x is, not %x", it.Seq, it.Offset(), body, it.Body)
			}
			it.ClearOffset()
		}
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}

func TestEntryUnknownVersion(t *testing.T) {
	b := core.AppendEntry(nil, sampleEntry())
	b[0] = core.EntryVersion + 1
	_, err := core.DecodeEntry(b)
	if err == nil || errors.Is(err, core.ErrCorrupt) || !strings.Contains(err.Error(), "unknown entry version 2") {
		t.Errorf("got %v, want an unknown-version error that is not ErrCorrupt", err)
	}
}

func TestEntryCorrupt(t *testing.T) {
	b := core.AppendEntry(nil, sampleEntry())
	for n := range b {
		if _, err := core.DecodeEntry(b[:n]); !errors.Is(err, core.ErrCorrupt) {
			t.Errorf("first %d bytes: got %v, want ErrCorrupt", n, err)
		}
	}
	if _, err := core.DecodeEntry(append(b, 0)); !errors.Is(err, core.ErrCorrupt) {
		t.Errorf("one byte more: got %v, want ErrCorrupt", err)
	}
}

func TestApplyStops(t *testing.T) {
	tick := core.Item{Kind: core.KindTick, Body: []byte{0xa0}}
	for name, it := range map[string]core.Item{
		"unknown kind":  {Kind: 9999, Body: []byte{0xa0}},
		"unknown field": {Kind: core.KindUseToken, Body: []byte{0xa1, 0x18, 0x63, 0x01}},
		"wrong type":    {Kind: core.KindRevokePrefix, Body: []byte{0xa1, 0x02, 0x01}},
		"not CBOR":      {Kind: core.KindTick, Body: []byte{0xff}},
		"once of once":  {Kind: core.KindOnce, Body: []byte{0xa2, 0x04, 0x18, 0x5a, 0x05, 0x41, 0xa0}},
		"once of none":  {Kind: core.KindOnce, Body: []byte{0xa2, 0x04, 0x19, 0x27, 0x0f, 0x05, 0x41, 0xa0}},
		"wrap of wrap":  {Kind: wrapping.KindWrap, Body: []byte{0xa2, 0x06, 0x18, 0x82, 0x07, 0x41, 0xa0}},
		"once of wrap":  {Kind: core.KindOnce, Body: []byte{0xa2, 0x04, 0x18, 0x82, 0x05, 0x41, 0xa0}},
		"wrap of none":  {Kind: wrapping.KindWrap, Body: []byte{0xa2, 0x06, 0x19, 0x27, 0x0f, 0x07, 0x41, 0xa0}},
		"no caller":     {Kind: core.KindOnce, Body: []byte{0xa2, 0x04, 0x03, 0x05, 0x41, 0xa0}},
	} {
		t.Run(name, func(t *testing.T) {
			m := fsmtest.Registry.NewMachine()
			entry := core.AppendEntry(nil, core.Entry{At: 5, Groups: []core.Group{{Items: []core.Item{tick, it}}}})
			if _, err := m.Apply(1, entry); err == nil {
				t.Fatal("applied, want an error")
			}
			if m.Index() != 0 || m.Now(0) != 0 {
				t.Errorf("index %d time %d after a bad entry, want nothing changed", m.Index(), m.Now(0))
			}
		})
	}
	m := fsmtest.Registry.NewMachine()
	if _, err := m.Apply(7, core.AppendEntry(nil, core.Entry{At: 5})); err != nil {
		t.Fatal(err)
	}
	if _, err := m.Apply(7, core.AppendEntry(nil, core.Entry{At: 5})); err == nil {
		t.Error("the same index applied twice, want an error")
	}
}

func FuzzDecodeEntry(f *testing.F) {
	f.Add(core.AppendEntry(nil, sampleEntry()))
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := core.DecodeEntry(b)
		if err != nil {
			return
		}
		again, err := core.DecodeEntry(core.AppendEntry(nil, e))
		if err != nil || !reflect.DeepEqual(again, e) {
			t.Errorf("encoded again: %+v, %v\nwant %+v", again, err, e)
		}
		for _, g := range e.Groups {
			for _, it := range g.Items {
				fsmtest.Registry.DecodeCommand(it.Kind, it.Body) // must not panic
			}
		}
	})
}

func FuzzDecodeResults(f *testing.F) {
	b, _ := core.AppendResults(nil, []core.Result{{Code: core.Invalid, Message: "no", Token: &token.Record{Accessor: "a"}}})
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		if rs, err := core.DecodeResults(b); err == nil {
			if _, err := core.AppendResults(nil, rs); err != nil {
				t.Errorf("decoded but not encoded: %v", err)
			}
		}
	})
}
