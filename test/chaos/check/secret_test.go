package check

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// secretOp returns an operation on group 1. The status 0 stands for a lost answer.
func secretOp(kind history.Kind, q history.SecretRequest, status int32, a history.SecretAnswer) history.Operation {
	q.Group = 1
	o := history.Operation{Kind: kind, Request: history.Request{Secret: q}, Answer: history.Answer{Status: status, Secret: a}}
	o.Outcome = map[int32]history.Outcome{0: history.Unknown, 2: history.Applied, 4: history.Refused, 5: history.Not}[status/100]
	return o
}

// neverAvailable excuses all errors.
type neverAvailable struct{}

func (neverAvailable) Available(int, time.Duration, time.Duration) bool { return false }

func TestSecretHistories(t *testing.T) {
	type (
		request = history.SecretRequest
		answer  = history.SecretAnswer
		ops     = []history.Operation
	)
	write := func(name uint8, value uint64, version int32) history.Operation {
		return secretOp(history.WriteSecret, request{Name: name, Value: value}, 200, answer{Version: version})
	}
	read := func(q request, value uint64, version int32) history.Operation {
		return secretOp(history.ReadSecret, q, 200, answer{Version: version, Value: value})
	}
	list := func(keys string) history.Operation {
		return secretOp(history.ListSecrets, request{}, 200, answer{Keys: keys})
	}
	move := func(status, count int32) history.Operation {
		return secretOp(history.MoveFolder, request{To: 1}, status, answer{Count: count})
	}
	writeIf := func(cas, status, version int32) history.Operation {
		return secretOp(history.WriteSecret, request{Value: 20, Conditional: true, CAS: cas}, status, answer{Version: version})
	}
	backup := func(kind history.Kind, outcome history.Outcome) history.Operation {
		return history.Operation{Kind: kind, Outcome: outcome, Request: history.Request{ID: 1}}
	}
	save, restore := backup(history.Save, history.Applied), backup(history.Restore, history.Applied)
	const unmoved, moved = "f0/s0 f0/s1", "f1/s0 f1/s1"

	// Each history follows these writes. Its operations do not overlap.
	setup := ops{write(0, 10, 1), write(0, 11, 2), write(1, 12, 1)}
	for _, tc := range []struct {
		name  string
		legal bool
		ops   ops
	}{
		{"a read sees the last write", true, ops{read(request{}, 11, 2)}},
		{"a read sees an old version", false, ops{read(request{}, 10, 1)}},
		{"two writes get the same version", false, ops{write(0, 13, 2)}},
		{"check-and-set succeeds once", true, ops{writeIf(2, 200, 3), writeIf(2, 400, 0)}},
		{"check-and-set succeeds twice", false, ops{writeIf(2, 200, 3), writeIf(2, 200, 4)}},
		{"a move takes the history along", true, ops{move(200, 2), list(moved), read(request{Folder: 1, First: true}, 10, 1)}},
		{"a move loses the history", false, ops{move(200, 2), read(request{Folder: 1}, 11, 1)}},
		{"a move overwrites", false, ops{move(200, 2), write(0, 13, 1), move(200, 1)}},
		{"a move without an answer happens late", true, ops{move(0, 0), list(unmoved), list(moved)}},
		{"a move without an answer never happens", true, ops{move(0, 0), list(unmoved)}},
		{"a move without an answer happens in part", false, ops{move(0, 0), list("f0/s1 f1/s0")}},
		{"a move without an answer is taken back", false, ops{move(0, 0), list(moved), list(unmoved)}},
		{"a move happens after a 503", false, ops{move(503, 0), list(moved)}},
		{"a restore undoes a move", true, ops{save, move(200, 2), restore, list(unmoved), write(0, 13, 3)}},
		{"a restore keeps a later write", false, ops{save, write(0, 13, 3), restore, read(request{}, 13, 3)}},
		{"a restore loses an earlier write", false, ops{save, restore, read(request{}, 10, 1)}},
		{"a failed attempt to restore takes effect", true, ops{
			save, move(200, 2), backup(history.Restore, history.Unknown), list(unmoved), write(0, 13, 3), restore, read(request{}, 11, 2),
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := &history.History{Operations: append(append(ops{}, setup...), tc.ops...)}
			for i := range h.Operations {
				o := &h.Operations[i]
				o.Number, o.Invoke, o.Return = uint64(i+1), time.Duration(2*i), time.Duration(2*i+1)
			}
			r := Run(h, neverAvailable{}, time.Minute)
			want := "kv 1 times"
			if tc.legal {
				want = ""
			}
			if got := r.Count(); got != want || r.Groups != 1 {
				t.Errorf("got violations %q in %d groups, want %q in 1", got, r.Groups, want)
			}
		})
	}
}
