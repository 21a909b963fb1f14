package core_test

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/cbor"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

// TestTokenRow checks that the fast codec encodes and decodes token rows like the CBOR library.
func TestTokenRow(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(3, 4))
	for round := range fsmtest.InputSize(30, 2000) {
		var row, back forest.TokenRow
		randomize(reflect.ValueOf(&row).Elem(), r)
		want, err := core.EncMode.Marshal(row)
		if err != nil {
			t.Fatal(err)
		}
		got, err := core.AppendTokenRow([]byte("before"), &row)
		if err != nil || !bytes.Equal(got, append([]byte("before"), want...)) {
			t.Fatalf("round %d: %+v is written as\n%x, %v, want\n%x", round, row, got, err, want)
		}
		fast := cbor.NewReader(string(want))
		core.ReadTokenRow(&fast, &back, new(cbor.SharedFields))
		if !fast.Done() || !reflect.DeepEqual(back, row) {
			t.Fatalf("round %d: %x is read as\n%+v, want\n%+v", round, want, back, row)
		}
	}
}

// TestTokenRowDecoder changes one field from row to row. It checks that the decoder notices each change,
// and that it reports a repetition if and only if the field is not among the shared ones.
func TestTokenRowDecoder(t *testing.T) {
	t.Parallel()
	own := []string{"Hash", "Accessor", "Parent", "Created", "UsesLeft", "Deadline", "Renewed", "LeaseTTL"}
	r := rand.New(rand.NewPCG(7, 8))
	var decoder core.TokenRowDecoder
	var row forest.TokenRow
	record := reflect.ValueOf(&row.Record).Elem()
	for round := range fsmtest.InputSize(300, 3000) {
		i := r.IntN(record.NumField())
		name, field := record.Type().Field(i).Name, record.Field(i)
		before := field.Interface()
		if field.SetZero(); r.IntN(3) > 0 {
			randomize(field, r)
		}
		row = forest.TokenRow{
			Seq: uint64(round), Record: row.Record, QueuePosition: r.Uint64N(2), PathQueuePosition: r.Uint64N(2),
			FormerParent: token.Hash{byte(r.IntN(2))}, LastUsed: forest.UnixSeconds(r.IntN(2)),
		}
		body, err := core.AppendTokenRow(nil, &row)
		if err != nil {
			t.Fatal(err)
		}
		got, repeated, err := decoder.Decode(string(body))
		if err != nil || !reflect.DeepEqual(*got, row) {
			t.Fatalf("round %d, new %s: got\n%+v, %v, want\n%+v", round, name, got, err, row)
		}
		want := round > 0 && (slices.Contains(own, name) || reflect.DeepEqual(before, field.Interface()))
		if repeated != want {
			t.Fatalf("round %d, new %s: repeated is %v, want %v", round, name, repeated, want)
		}
	}
}

// TestTokenRowLeftToTheLibrary checks that a row that is too long for the fast codec survives a
// round trip.
func TestTokenRowLeftToTheLibrary(t *testing.T) {
	t.Parallel()
	row := forest.TokenRow{Seq: 1, State: forest.Active, Record: token.Record{Policies: make([]string, cbor.MaxElements+1)}}
	body, err := core.AppendTokenRow(nil, &row)
	if err != nil {
		t.Fatal(err)
	}
	var back forest.TokenRow
	if err := core.DecodeTokenRow(string(body), &back); err != nil || !reflect.DeepEqual(back, row) {
		t.Errorf("read back as %+v, %v", back, err)
	}
}

// TestTokenRowRefuses checks that malformed rows are refused.
func TestTokenRowRefuses(t *testing.T) {
	t.Parallel()
	for name, body := range map[string][]byte{
		"nothing":                        {},
		"half a map":                     {0xa2, 0x01, 0x01},
		"an unknown field":               {0xa1, 0x17, 0x01},
		"a key twice":                    {0xa2, 0x01, 0x01, 0x01, 0x01},
		"bytes at the end":               {0xa1, 0x01, 0x01, 0x00},
		"a state of 256":                 {0xa1, 0x03, 0x19, 0x01, 0x00},
		"a field of a list":              {0xa1, 0x01, 0x80},
		"an indefinite map":              {0xbf, 0x01, 0x01, 0xff},
		"an unknown field of the record": {0xa1, 0x02, 0xa1, 0x18, 0x18, 0x01},
	} {
		var row forest.TokenRow
		if err := core.DecodeTokenRow(string(body), &row); err == nil {
			t.Errorf("%s was read as %+v", name, row)
		}
	}
}

// FuzzTokenRow checks that a TokenRowDecoder agrees with the CBOR library on any two consecutive rows.
func FuzzTokenRow(f *testing.F) {
	r := rand.New(rand.NewPCG(5, 6))
	for range 20 {
		var row forest.TokenRow
		randomize(reflect.ValueOf(&row).Elem(), r)
		body, err := core.AppendTokenRow(nil, &row)
		if err != nil {
			f.Fatal(err)
		}
		if len(body) < 4096 {
			f.Add(body, body)
			f.Add(body, body[:len(body)-1])
			f.Add(body[:len(body)-1], body)
		}
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		var decoder core.TokenRowDecoder
		for _, body := range [][]byte{first, second} {
			var want forest.TokenRow
			got, _, err := decoder.Decode(string(body))
			wantErr := core.DecMode.Unmarshal(body, &want)
			if (err == nil) != (wantErr == nil) {
				t.Fatalf("%x: %v, the library says %v", body, err, wantErr)
			}
			if err == nil && !reflect.DeepEqual(*got, want) {
				t.Errorf("%x is read as\n%+v, want\n%+v", body, *got, want)
			}
		}
	})
}
