package entity

import (
	"math"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/cbor"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
)

func (c *EntityLogin) AppendFields(b []byte) ([]byte, bool) {
	w := cbor.NewWriter(slices.Grow(b, 1024))
	writeTransact(&w, 1, &c.Transact)
	writeClaim(&w, 2, &c.Claim)
	w.Text(3, c.Alias)
	return w.Finish()
}

func (c *EntityLogin) ReadFields(r *cbor.Reader) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			readTransact(r, &c.Transact)
		case 2:
			readClaim(r, &c.Claim)
		case 3:
			c.Alias = r.Text()
		default:
			r.Fail()
		}
	}
}

// writeTransact leaves a transaction with a listing, a renewal or Sets to the library.
func writeTransact(w *cbor.Writer, k byte, t *core.Transact) {
	if len(t.Listed) > 0 || t.Renew != nil || len(t.Sets) > 0 {
		w.Fail()
	}
	outer := w.BeginMap(k)
	if !t.Caller.IsZero() {
		core.WriteCaller(w, 1, &t.Caller)
	}
	w.RequiredText(2, t.Mount)
	w.RequiredText(3, t.UUID)
	w.Maps(4, len(t.Reads), func(i int) {
		w.RequiredText(1, t.Reads[i].Key)
		w.RequiredUint(2, t.Reads[i].Version)
	})
	w.Maps(6, len(t.Writes), func(i int) {
		w.RequiredUint(1, uint64(t.Writes[i].Kind))
		w.RequiredText(2, t.Writes[i].Key)
		w.Bytes(3, t.Writes[i].Value)
	})
	if t.Login != nil {
		transact := w.BeginMap(7)
		w.Record(1, &t.Login.Token)
		w.Text(2, t.Login.Alias)
		w.EndMap(transact)
	}
	w.EndMap(outer)
}

func readTransact(r *cbor.Reader, t *core.Transact) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			core.ReadCaller(r, &t.Caller)
		case 2:
			t.Mount = r.Text()
		case 3:
			t.UUID = strings.Clone(r.Text()) // may become the key of a storage
		case 4:
			t.Reads = cbor.ReadList(r, readRead)
		case 6:
			t.Writes = cbor.ReadList(r, readWrite)
		case 7:
			t.Login = new(core.Login)
			readLogin(r, t.Login)
		default:
			r.Fail()
		}
	}
}

func readRead(r *cbor.Reader, read *core.Read) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			read.Key = r.Text()
		case 2:
			read.Version = r.Uint(math.MaxUint64)
		default:
			r.Fail()
		}
	}
}

func readWrite(r *cbor.Reader, w *core.Write) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			w.Kind = core.WriteKind(r.Uint(math.MaxUint8))
		case 2:
			w.Key = strings.Clone(r.Text()) // the storage keeps it
		case 3:
			w.Value = r.Bytes()
		default:
			r.Fail()
		}
	}
}

func readLogin(r *cbor.Reader, l *core.Login) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			r.Record(&l.Token)
		case 2:
			l.Alias = r.Text()
		default:
			r.Fail()
		}
	}
}

func writeClaim(w *cbor.Writer, k byte, c *identity.Claim) {
	outer := w.BeginMap(k)
	w.RequiredText(1, c.Mount)
	w.RequiredText(2, c.Name)
	w.Pairs(3, c.Metadata)
	w.Texts(4, c.Groups)
	w.Bytes(5, c.Entity[:])
	if !c.NewAlias.IsZero() {
		w.Bytes(6, c.NewAlias[:])
	}
	w.Texts(7, c.Policies)
	w.Pairs(8, c.Custom)
	w.Text(40, c.GroupSource)
	w.Pairs(41, c.LoginCustom)
	w.EndMap(outer)
}

func readClaim(r *cbor.Reader, c *identity.Claim) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			c.Mount = r.Text()
		case 2:
			c.Name = r.Text()
		case 3:
			c.Metadata = r.Pairs()
		case 4:
			c.Groups = r.Texts()
		case 5:
			r.Array(c.Entity[:])
		case 6:
			r.Array(c.NewAlias[:])
		case 7:
			c.Policies = r.Texts()
		case 8:
			c.Custom = r.Pairs()
		case 40:
			c.GroupSource = r.Text()
		case 41:
			c.LoginCustom = r.Pairs()
		default:
			r.Fail()
		}
	}
}
