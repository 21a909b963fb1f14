package propose

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/rpc"
)

func TestLeaderOfAnEarlierReleaseGetsPlainCalls(t *testing.T) {
	t.Parallel()
	var calls timedCalls
	var sent []string
	earlier := func(kind byte, arg []byte) ([]byte, error) {
		if sent = append(sent, string(arg)); kind != rpc.CallPropose {
			return nil, rpc.RefusedError("unknown call 80") // the text of release 0.7.0
		}
		return []byte("results"), nil
	}
	current := func(_ byte, arg []byte) ([]byte, error) {
		sent = append(sent, string(arg))
		return append(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, 9), 4), "results"...), nil
	}
	var times commitTimes
	for i, send := range []func(byte, []byte) ([]byte, error){earlier, earlier, current} {
		out, got, err := calls.call(leadership.Target{Term: uint64(1 + i/2)}, []byte("timed"), []byte("plain"), send)
		if times = got; err != nil || string(out) != "results" {
			t.Fatalf("call %d: got %q and %v, want the results", i, out, err)
		}
	}
	if want := []string{"timed", "plain", "plain", "timed"}; !slices.Equal(sent, want) {
		t.Errorf("sent %v, want %v", sent, want)
	}
	if times.commit != 9*time.Nanosecond || times.disk != 4*time.Nanosecond {
		t.Errorf("got %+v, want the times of the leader", times)
	}
}

func TestOtherFailuresOfATimedCallAreNotRepeated(t *testing.T) {
	t.Parallel()
	for _, failure := range []error{rpc.RefusedError("the disks are full"), errors.New("the connection is lost"), nil} {
		count := 0
		_, _, err := new(timedCalls).call(leadership.Target{Term: 1}, nil, nil, func(byte, []byte) ([]byte, error) {
			count++
			return []byte("short"), failure
		})
		if count != 1 || err == nil || rpc.NotApplied(err) != rpc.NotApplied(failure) {
			t.Errorf("%v: got %d calls and %v, want one call and the same outcome", failure, count, err)
		}
	}
}

func FuzzCutTraces(f *testing.F) {
	f.Add(append(appendTraces(nil, []string{"00-trace-span-01", ""}), "rest"...))
	f.Add([]byte{0, 1, 255, 'x'})
	f.Add([]byte{255, 255})
	f.Fuzz(func(t *testing.T, b []byte) {
		traces, rest, ok := cutTraces(b)
		if again := append(appendTraces(nil, traces), rest...); ok && !bytes.Equal(again, b) {
			t.Errorf("%q is encoded again as %q", b, again)
		}
	})
}
