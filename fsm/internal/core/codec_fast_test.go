package core_test

import (
	"bytes"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/tokengrove/grove/fsm/cbor"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

// fastKinds are the commands that are written and read without reflection.
var fastKinds = []core.Kind{core.KindCreateToken, core.KindUseToken, core.KindRenewToken, core.KindRevokeToken, kvstore.KindWriteSecret, entity.KindEntityLogin, core.KindSpendBudget}

// randomize sets every field reachable from v to a random value, zero and extreme ones included.
func randomize(v reflect.Value, r *rand.Rand) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).Tag.Get("cbor") != "-" {
				randomize(v.Field(i), r)
			}
		}
	case reflect.String:
		v.SetString(randomText(r))
	case reflect.Bool:
		v.SetBool(r.IntN(2) == 0)
	case reflect.Int64:
		v.SetInt(int64(randomNumber(r)))
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(randomNumber(r) & (1<<(8*v.Type().Size()) - 1))
	case reflect.Array:
		if r.IntN(3) == 0 {
			return
		}
		for i := range v.Len() {
			randomize(v.Index(i), r)
		}
	case reflect.Slice:
		if n := r.IntN(4); n > 0 {
			v.Set(reflect.MakeSlice(v.Type(), n, n))
			for i := range n {
				randomize(v.Index(i), r)
			}
		}
	case reflect.Map:
		if n := r.IntN(4); n > 0 {
			m := map[string]string{}
			for range n {
				m[randomText(r)] = randomText(r)
			}
			v.Set(reflect.ValueOf(m))
		}
	case reflect.Pointer:
		if r.IntN(2) == 0 {
			v.Set(reflect.New(v.Type().Elem()))
			randomize(v.Elem(), r)
		}
	default:
		panic("randomize: " + v.Kind().String())
	}
}

func randomText(r *rand.Rand) string {
	b := make([]byte, []int{0, 1, 5, 23, 24, 255, 256, 70000}[r.IntN(5+r.IntN(4))])
	for i := range b {
		b[i] = byte(r.IntN(256))
	}
	return string(b)
}

func randomNumber(r *rand.Rand) uint64 {
	edge := []uint64{0, 1, 23, 24, 255, 256, 65535, 65536, math.MaxUint32, math.MaxUint32 + 1, math.MaxInt64, math.MaxInt64 + 1, math.MaxUint64}
	if r.IntN(3) == 0 {
		return r.Uint64() >> r.IntN(64)
	}
	return edge[r.IntN(len(edge))]
}

// TestFastCodec checks that the fast codec handles random values without a fallback, with the same
// bytes and fields as the CBOR library.
func TestFastCodec(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for round := range fsmtest.InputSize(30, 2000) {
		for _, k := range fastKinds {
			c := fsmtest.Registry.NewCommand(k)
			randomize(reflect.ValueOf(c).Elem(), r)
			if login, ok := c.(*entity.EntityLogin); ok { // no login has these
				login.Transact.Listed, login.Transact.Renew, login.Transact.Sets = nil, nil, nil
			}
			want, err := core.EncMode.Marshal(c)
			if err != nil {
				t.Fatal(err)
			}
			got, ok := c.(core.FastCommand).AppendFields(nil)
			if !ok || !bytes.Equal(got, want) {
				t.Fatalf("round %d: %+v is written as\n%x, %v, want\n%x", round, c, got, ok, want)
			}
			back := fsmtest.Registry.NewCommand(k)
			if !core.ReadFast(back.(core.FastCommand), string(want)) || !reflect.DeepEqual(back, c) {
				t.Fatalf("round %d: %x is read as\n%+v, want\n%+v", round, want, back, c)
			}
		}
		rs := make([]core.Result, 1+r.IntN(3))
		randomize(reflect.ValueOf(&rs).Elem(), r)
		if len(rs) == 0 {
			continue
		}
		want, err := core.EncMode.Marshal(rs)
		if err != nil {
			t.Fatal(err)
		}
		got, ok := core.AppendFast(nil, rs)
		if !ok || !bytes.Equal(got, want) {
			t.Fatalf("round %d: results are written as\n%x, %v, want\n%x", round, got, ok, want)
		}
		if back, ok := core.ReadFastResults(want); !ok || !reflect.DeepEqual(back, rs) {
			t.Fatalf("round %d: %x is read as\n%+v, want\n%+v", round, want, back, rs)
		}
	}
}

// TestFastCodecGivesUp checks that unusual input is left to the CBOR library.
func TestFastCodecGivesUp(t *testing.T) {
	for name, body := range map[string][]byte{
		"a long form of a short number": {0xa1, 0x18, 0x01, 0xa0},
		"keys in another order":         {0xa2, 0x02, 0xf5, 0x01, 0xa0},
		"a key twice":                   {0xa2, 0x02, 0xf5, 0x02, 0xf5},
		"a field that is false":         {0xa2, 0x01, 0xa0, 0x02, 0xf4},
		"an unknown field":              {0xa2, 0x01, 0xa0, 0x03, 0xf5},
		"bytes at the end":              {0xa1, 0x01, 0xa0, 0x00},
		"nothing":                       {},
		"half a map":                    {0xa2, 0x01, 0xa0},
		"an indefinite map":             {0xbf, 0x01, 0xa0, 0xff},
	} {
		if core.ReadFast(new(core.UseToken), string(body)) {
			t.Errorf("%s was read without the library", name)
		}
	}
	if _, ok := (&entity.EntityLogin{Transact: core.Transact{Listed: []core.Listing{{}}}}).AppendFields(nil); ok {
		t.Error("a login with a listing was written without the library")
	}
	long := &core.CreateToken{Token: token.Record{Policies: make([]string, cbor.MaxElements+1)}}
	if _, ok := long.AppendFields(nil); ok {
		t.Error("a long list was written without the library")
	}
	if _, body, err := fsmtest.Registry.EncodeCommand(long); err != nil {
		t.Error(err)
	} else if got, err := fsmtest.Registry.DecodeCommand(core.KindCreateToken, body); err != nil || !reflect.DeepEqual(got, long) {
		t.Errorf("a long list is not read back: %v", err)
	}
}

// FuzzFastCommands checks that the CBOR library agrees on every input that the fast codec accepts.
func FuzzFastCommands(f *testing.F) {
	for _, k := range fastKinds {
		_, body, err := fsmtest.Registry.EncodeCommand(fsmtest.Filled(k))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(uint8(k), body)
	}
	f.Fuzz(func(t *testing.T, kind uint8, body []byte) {
		fast, ok := fsmtest.Registry.NewCommand(core.Kind(kind)).(core.FastCommand)
		if !ok || !core.ReadFast(fast, string(body)) {
			return
		}
		want := fsmtest.Registry.NewCommand(core.Kind(kind))
		if err := core.DecMode.Unmarshal(body, want); err != nil {
			t.Fatalf("%x was read as %+v, the library says %v", body, fast, err)
		}
		if !reflect.DeepEqual(fast.(core.Command), want) {
			t.Fatalf("%x was read as\n%+v, the library reads\n%+v", body, fast, want)
		}
	})
}

// FuzzFastResults is FuzzFastCommands for results.
func FuzzFastResults(f *testing.F) {
	rs := make([]core.Result, 2)
	n := 0
	fsmtest.Fill(reflect.ValueOf(&rs[0]).Elem(), &n)
	b, err := core.AppendResults(nil, rs)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		got, ok := core.ReadFastResults(b)
		if !ok {
			return
		}
		var want []core.Result
		if err := core.DecMode.Unmarshal(b, &want); err != nil {
			t.Fatalf("%x was read as %+v, the library says %v", b, got, err)
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("%x was read as\n%+v, the library reads\n%+v", b, got, want)
		}
	})
}
