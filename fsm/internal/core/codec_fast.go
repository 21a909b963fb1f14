package core

import (
	"fmt"
	"math"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/cbor"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// FastCommand is a command with hand-written CBOR encoding, without reflection.
type FastCommand interface {
	// AppendFields appends the body. It returns false if the CBOR library must encode it.
	AppendFields(b []byte) ([]byte, bool)
	ReadFields(r *cbor.Reader)
}

// readFast decodes body into c, which must be zero, and reports whether it succeeded. After a
// failure c must not be used. c shares the memory of body.
func readFast(c FastCommand, body string) bool {
	r := cbor.NewReader(body)
	c.ReadFields(&r)
	return r.Done()
}

// WriteCaller writes c as the field k of a FastCommand.
func WriteCaller(w *cbor.Writer, k byte, c *Caller) {
	outer := w.BeginMap(k)
	w.Hash(1, &c.Token)
	w.Uint(2, c.Epoch)
	w.EndMap(outer)
}

// ReadCaller is the inverse of WriteCaller.
func ReadCaller(r *cbor.Reader, c *Caller) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			r.Hash(&c.Token)
		case 2:
			c.Epoch = r.Uint(math.MaxUint64)
		default:
			r.Fail()
		}
	}
}

func writeTarget(w *cbor.Writer, k byte, t *Target) {
	outer := w.BeginMap(k)
	w.Hash(1, &t.Token)
	w.Text(2, string(t.Accessor))
	if t.Lineage != (token.Lineage{}) {
		w.Bytes(3, t.Lineage[:])
	}
	w.EndMap(outer)
}

func readTarget(r *cbor.Reader, t *Target) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			r.Hash(&t.Token)
		case 2:
			t.Accessor = token.Accessor(r.Text())
		case 3:
			r.Array(t.Lineage[:])
		default:
			r.Fail()
		}
	}
}

func (c *CreateToken) AppendFields(b []byte) ([]byte, bool) {
	w := cbor.NewWriter(b)
	if !c.Caller.IsZero() {
		WriteCaller(&w, 1, &c.Caller)
	}
	w.Record(2, &c.Token)
	w.Bool(3, c.Elevated)
	w.Maps(10, len(c.Budgets), func(i int) {
		w.Uint(1, c.Budgets[i].Requests)
		w.Uint(2, c.Budgets[i].Tokens)
		w.Uint(3, uint64(c.Budgets[i].Refill))
		w.Uint(4, uint64(c.Budgets[i].WarnPercent))
		w.Uint(5, uint64(c.Budgets[i].KeptPeriods))
	})
	w.Uint(11, uint64(c.Customer))
	return w.Finish()
}

func (c *CreateToken) ReadFields(r *cbor.Reader) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			ReadCaller(r, &c.Caller)
		case 2:
			r.Record(&c.Token)
		case 3:
			c.Elevated = r.Bool()
		case 10:
			for n := r.MapsHead(); n > 0 && r.OK(); n-- {
				c.Budgets = append(c.Budgets, readBudgetLimits(r))
			}
		case 11:
			c.Customer = token.BudgetID(r.Uint(math.MaxUint64))
		default:
			r.Fail()
		}
	}
}

func readBudgetLimits(r *cbor.Reader) (l budget.Limits) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			l.Requests = r.Uint(math.MaxUint64)
		case 2:
			l.Tokens = r.Uint(math.MaxUint64)
		case 3:
			l.Refill = budget.Refill(r.Uint(math.MaxUint8))
		case 4:
			l.WarnPercent = uint8(r.Uint(math.MaxUint8))
		case 5:
			l.KeptPeriods = uint8(r.Uint(math.MaxUint8))
		default:
			r.Fail()
		}
	}
	return l
}

func (c *UseToken) AppendFields(b []byte) ([]byte, bool) {
	w := cbor.NewWriter(b)
	WriteCaller(&w, 1, &c.Caller)
	w.Bool(2, c.AnyEpoch)
	return w.Finish()
}

func (c *UseToken) ReadFields(r *cbor.Reader) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			ReadCaller(r, &c.Caller)
		case 2:
			c.AnyEpoch = r.Bool()
		default:
			r.Fail()
		}
	}
}

func (c *SpendBudget) AppendFields(b []byte) ([]byte, bool) {
	w := cbor.NewWriter(b)
	WriteCaller(&w, 1, &c.Caller)
	w.Uint(2, c.Cost)
	w.Bool(3, c.Use)
	w.Hash(4, (*token.Hash)(&c.Key))
	return w.Finish()
}

func (c *SpendBudget) ReadFields(r *cbor.Reader) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			ReadCaller(r, &c.Caller)
		case 2:
			c.Cost = r.Uint(math.MaxUint64)
		case 3:
			c.Use = r.Bool()
		case 4:
			r.Array(c.Key[:])
		default:
			r.Fail()
		}
	}
}

func (c *RenewToken) AppendFields(b []byte) ([]byte, bool) {
	w := cbor.NewWriter(b)
	WriteCaller(&w, 1, &c.Caller)
	writeTarget(&w, 2, &c.Target)
	w.Int(3, int64(c.Increment))
	w.RequiredInt(4, int64(c.DefaultTTL))
	w.RequiredInt(5, int64(c.MaxTTL))
	w.Int(6, int64(c.Period))
	w.Int(7, int64(c.ExplicitMax))
	return w.Finish()
}

func (c *RenewToken) ReadFields(r *cbor.Reader) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			ReadCaller(r, &c.Caller)
		case 2:
			readTarget(r, &c.Target)
		case 3:
			c.Increment = r.Duration()
		case 4:
			c.DefaultTTL = r.Duration()
		case 5:
			c.MaxTTL = r.Duration()
		case 6:
			c.Period = r.Duration()
		case 7:
			c.ExplicitMax = r.Duration()
		default:
			r.Fail()
		}
	}
}

func (c *RevokeToken) AppendFields(b []byte) ([]byte, bool) {
	w := cbor.NewWriter(b)
	WriteCaller(&w, 1, &c.Caller)
	writeTarget(&w, 2, &c.Target)
	return w.Finish()
}

func (c *RevokeToken) ReadFields(r *cbor.Reader) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			ReadCaller(r, &c.Caller)
		case 2:
			readTarget(r, &c.Target)
		default:
			r.Fail()
		}
	}
}

// appendFast appends the results rs, with the same bytes as the CBOR library writes. It returns false
// if the library must encode them.
func appendFast(b []byte, rs []Result) ([]byte, bool) {
	if rs == nil {
		return b, false
	}
	b = cbor.AppendListHead(b, len(rs))
	for i := range rs {
		var ok bool
		if b, ok = rs[i].appendFields(b); !ok {
			return b, false
		}
	}
	return b, true
}

// readFastResults decodes the output of appendFast.
func readFastResults(b []byte) ([]Result, bool) {
	r := cbor.NewReader(string(b))
	n := r.ListHead()
	if !r.OK() {
		return nil, false
	}
	rs := make([]Result, 0, n)
	for range n {
		var one Result
		one.readFields(&r)
		if !r.OK() {
			return nil, false
		}
		rs = append(rs, one)
	}
	return rs, r.Done()
}

func (res *Result) appendFields(b []byte) ([]byte, bool) {
	w := cbor.NewWriter(b)
	w.Uint(1, uint64(res.Code))
	w.Text(2, res.Message)
	w.Bool(3, res.Stale)
	w.RequiredUint(4, res.Index)
	if res.Caller != nil {
		w.Record(5, res.Caller)
	}
	if res.Token != nil {
		w.Record(6, res.Token)
	}
	w.Int(7, int64(res.Granted))
	w.Int(8, int64(res.Asked))
	w.Int(9, int64(res.Max))
	w.Uint(10, res.Count)
	w.RequiredInt(11, int64(res.At))
	w.Text(12, res.Report)
	if res.Refusal != nil {
		writeRefusal(&w, 13, res.Refusal)
	}
	return w.Finish()
}

func (res *Result) readFields(r *cbor.Reader) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			res.Code = Code(r.Uint(math.MaxUint8))
		case 2:
			res.Message = r.Text()
		case 3:
			res.Stale = r.Bool()
		case 4:
			res.Index = r.Uint(math.MaxUint64)
		case 5:
			res.Caller = new(token.Record)
			r.Record(res.Caller)
		case 6:
			res.Token = new(token.Record)
			r.Record(res.Token)
		case 7:
			res.Granted = r.Duration()
		case 8:
			res.Asked = r.Duration()
		case 9:
			res.Max = r.Duration()
		case 10:
			res.Count = r.Uint(math.MaxUint64)
		case 11:
			res.At = r.Instant()
		case 12:
			res.Report = r.Text()
		case 13:
			res.Refusal = new(refusal.Refusal)
			readRefusal(r, res.Refusal)
		default:
			r.Fail()
		}
	}
}

func writeRefusal(w *cbor.Writer, k byte, rf *refusal.Refusal) {
	outer := w.BeginMap(k)
	w.Uint(1, uint64(rf.Reason))
	w.Texts(2, rf.Args)
	w.Uint(3, uint64(rf.Cause))
	w.EndMap(outer)
}

func readRefusal(r *cbor.Reader, rf *refusal.Refusal) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			rf.Reason = refusal.Reason(r.Uint(math.MaxUint16))
		case 2:
			rf.Args = r.Texts()
		case 3:
			rf.Cause = refusal.Reason(r.Uint(math.MaxUint16))
		default:
			r.Fail()
		}
	}
}

// A snapshot may hold millions of tokens. Their rows are therefore encoded without reflection, with
// the same bytes as the CBOR library writes. FuzzTokenRow compares both.

// appendTokenRow appends the CBOR body of row to dst.
func appendTokenRow(dst []byte, row *forest.TokenRow) ([]byte, error) {
	w := cbor.NewWriter(dst)
	w.RequiredUint(1, row.Seq)
	w.Record(2, &row.Record)
	w.RequiredUint(3, uint64(row.State))
	w.Uint(4, row.QueuePosition)
	w.Uint(5, row.PathQueuePosition)
	w.Hash(6, &row.FormerParent)
	w.Uint(7, uint64(row.LastUsed))
	if b, ok := w.Finish(); ok {
		return b, nil
	}
	return appendRow(dst, RowToken, *row)
}

// appendRow appends the CBOR body of any row to dst, using the library.
func appendRow(dst []byte, kind RowKind, row any) ([]byte, error) {
	b, err := encMode.Marshal(row)
	if err != nil {
		return nil, fmt.Errorf("encoding snapshot row of kind %d: %w", kind, err)
	}
	return append(dst, b...), nil
}

// DecodeTokenRow decodes the body of a row of kind RowToken into row, whose texts share the memory
// of body. It reuses the memory of the metadata and policies that row had.
func DecodeTokenRow(body string, row *forest.TokenRow) error {
	_, err := decodeTokenRow(body, row, new(cbor.SharedFields))
	return err
}

// TokenRowDecoder decodes consecutive rows of kind RowToken, and skips the fields that a row repeats
// from the previous one. It needs no Restorer, so several goroutines can decode rows before
// Restorer.AddTokenBatch adds them in order. The zero value is ready for use.
type TokenRowDecoder struct {
	row    forest.TokenRow
	shared cbor.SharedFields
}

// Decode returns the row in body, which is valid until the next call and must not be changed. It shares
// the memory of this body and of earlier ones. repeated reports that the record has the same shared
// fields as the previous one; pass it to forest.Batch.Append.
func (d *TokenRowDecoder) Decode(body string) (row *forest.TokenRow, repeated bool, err error) {
	repeated, err = decodeTokenRow(body, &d.row, &d.shared)
	return &d.row, repeated, err
}

// decodeTokenRow tries the hand-written decoder first, and falls back to the CBOR library.
func decodeTokenRow(body string, row *forest.TokenRow, shared *cbor.SharedFields) (repeated bool, err error) {
	r := cbor.NewReader(body)
	hasRecord, repeated := readTokenRow(&r, row, shared)
	if hasRecord && r.Done() {
		return repeated, nil
	}
	*row, *shared = forest.TokenRow{}, cbor.SharedFields{}
	if err := DecMode.Unmarshal([]byte(body), row); err != nil {
		return false, fmt.Errorf("snapshot row of kind %d: %w", RowToken, err)
	}
	return false, nil
}

// readTokenRow overwrites row. It leaves row.Record as it is if the input has no record.
func readTokenRow(r *cbor.Reader, row *forest.TokenRow, shared *cbor.SharedFields) (hasRecord, repeated bool) {
	row.Seq, row.State, row.QueuePosition, row.PathQueuePosition = 0, 0, 0, 0
	row.FormerParent, row.LastUsed = token.Hash{}, 0
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			row.Seq = r.Uint(math.MaxUint64)
		case 2:
			hasRecord = true
			repeated = r.NextRecord(&row.Record, shared)
		case 3:
			row.State = forest.State(r.Uint(math.MaxUint8))
		case 4:
			row.QueuePosition = r.Uint(math.MaxUint64)
		case 5:
			row.PathQueuePosition = r.Uint(math.MaxUint64)
		case 6:
			r.Hash(&row.FormerParent)
		case 7:
			row.LastUsed = forest.UnixSeconds(r.Uint(math.MaxUint32))
		default:
			r.Fail()
		}
	}
	return hasRecord, repeated
}
