package cbor

import (
	"math"

	"github.com/tokengrove/grove/fsm/token"
)

// Record appends a token record.
func (w *Writer) Record(k byte, rec *token.Record) {
	outer := w.BeginMap(k)
	w.key(1)
	w.b = appendHash(w.b, &rec.Hash)
	w.key(2)
	w.b = appendText(w.b, string(rec.Accessor))
	w.Hash(3, &rec.Parent)
	w.RequiredUint(4, uint64(rec.Type))
	w.Text(5, rec.DisplayName)
	w.Pairs(6, rec.Meta)
	w.Texts(7, rec.Policies)
	w.Text(8, rec.Path)
	w.Text(9, rec.Role)
	w.Texts(10, rec.BoundCIDRs)
	w.RequiredInt(11, int64(rec.Created))
	w.Int(12, int64(rec.TTL))
	w.Int(13, int64(rec.ExplicitMax))
	w.Int(14, int64(rec.Period))
	w.Uint(15, uint64(rec.NumUses))
	w.Bool(16, rec.Renewable)
	w.Uint(17, uint64(rec.UsesLeft))
	w.Int(18, int64(rec.Deadline))
	w.Int(19, int64(rec.Renewed))
	w.Int(20, int64(rec.LeaseTTL))
	if !rec.Login.IsZero() {
		w.login(21, &rec.Login)
	}
	w.Bool(22, rec.Settled)
	if rec.Inherited != nil {
		w.inherited(23, rec.Inherited)
	}
	w.Text(28, string(rec.Limits))
	w.Uint(30, uint64(rec.Budget))
	w.Text(32, string(rec.Hint))
	w.Bool(34, rec.TrackUsage)
	w.Text(50, rec.FullName)
	w.Text(57, string(rec.Constraints))
	w.EndMap(outer)
}

// Record reads a token record. It overwrites rec, and reuses the memory of its metadata and policies.
func (r *Reader) Record(rec *token.Record) { r.record(rec, nil) }

// record implements Record. It adds the fields to shared, unless that is nil.
func (r *Reader) record(rec *token.Record, shared *SharedFields) {
	meta, policies := rec.Meta, rec.Policies
	*rec = token.Record{}
	f := r.Fields()
	input := r.s
	for start := 0; r.Next(&f); start = len(input) - len(r.s) {
		switch f.Key {
		case 1:
			r.Hash(&rec.Hash)
		case 2:
			rec.Accessor = token.Accessor(r.Text())
		case 3:
			r.Hash(&rec.Parent)
		case 4:
			rec.Type = token.Type(r.Uint(math.MaxUint8))
		case 5:
			rec.DisplayName = r.Text()
		case 6:
			rec.Meta = r.pairsInto(meta)
		case 7:
			rec.Policies = r.textsInto(policies)
		case 8:
			rec.Path = r.Text()
		case 9:
			rec.Role = r.Text()
		case 10:
			rec.BoundCIDRs = r.Texts()
		case 11:
			rec.Created = r.Instant()
		case 12:
			rec.TTL = r.Duration()
		case 13:
			rec.ExplicitMax = r.Duration()
		case 14:
			rec.Period = r.Duration()
		case 15:
			rec.NumUses = uint32(r.Uint(math.MaxUint32))
		case 16:
			rec.Renewable = r.Bool()
		case 17:
			rec.UsesLeft = uint32(r.Uint(math.MaxUint32))
		case 18:
			rec.Deadline = r.Instant()
		case 19:
			rec.Renewed = r.Instant()
		case 20:
			rec.LeaseTTL = r.Duration()
		case 21:
			r.login(&rec.Login)
		case 22:
			rec.Settled = r.Bool()
		case 23:
			rec.Inherited = r.inherited()
		case 28:
			rec.Limits = token.PackedLimits(r.Text())
		case 30:
			rec.Budget = token.BudgetID(r.Uint(math.MaxUint64))
		case 32:
			rec.Hint = token.Hint(r.Text())
		case 34:
			rec.TrackUsage = r.Bool()
		case 50:
			rec.FullName = r.Text()
		case 57:
			rec.Constraints = token.PackedConstraints(r.Text())
		default:
			r.ok = false
		}
		if shared != nil {
			shared.add(f.Key, input, start, len(input)-len(r.s))
		}
	}
}

func (w *Writer) login(k byte, l *token.Login) {
	outer := w.BeginMap(k)
	w.Text(1, l.Mount)
	w.Text(2, l.Entity)
	w.Text(3, l.Data)
	w.Text(4, l.Creators)
	w.Text(40, string(l.Proof))
	w.Text(45, l.Issuers)
	w.Text(46, string(l.Account))
	w.Bool(47, l.Bound)
	w.Text(48, string(l.Origin))
	w.Bool(49, l.NamedOnly)
	w.EndMap(outer)
}

func (r *Reader) login(l *token.Login) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			l.Mount = r.Text()
		case 2:
			l.Entity = r.Text()
		case 3:
			l.Data = r.Text()
		case 4:
			l.Creators = r.Text()
		case 40:
			l.Proof = token.PackedProof(r.Text())
		case 45:
			l.Issuers = r.Text()
		case 46:
			l.Account = token.PackedAccount(r.Text())
		case 47:
			l.Bound = r.Bool()
		case 48:
			l.Origin = token.Origin(r.Text())
		case 49:
			l.NamedOnly = r.Bool()
		default:
			r.ok = false
		}
	}
}

func (w *Writer) inherited(k byte, in *token.Inherited) {
	outer := w.BeginMap(k)
	w.Text(1, in.DisplayName)
	w.Pairs(2, in.Meta)
	w.EndMap(outer)
}

func (r *Reader) inherited() *token.Inherited {
	in := new(token.Inherited)
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			in.DisplayName = r.Text()
		case 2:
			in.Meta = r.Pairs()
		default:
			r.ok = false
		}
	}
	return in
}
