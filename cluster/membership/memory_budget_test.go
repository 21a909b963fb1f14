package membership

import (
	"reflect"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/fsm"
)

func TestDeriveBudget(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	servers := []raft.Server{{ID: "a"}, {ID: "b"}, {ID: "reader", Suffrage: raft.Nonvoter}}
	current := fsm.MemoryBudget{Automatic: 64 * mib, Node: "b"}
	for _, tt := range []struct {
		name    string
		current fsm.MemoryBudget
		memory  map[string]int64
		want    *fsm.DeriveMemoryBudget
	}{
		{"the smallest voter decides", fsm.MemoryBudget{}, map[string]int64{"a": 1024 * mib, "b": 256 * mib, "reader": mib}, &fsm.DeriveMemoryBudget{Bytes: 64 * mib, Node: "b"}},
		{"no voter knows its memory", fsm.MemoryBudget{}, nil, nil},
		{"a first budget does not wait for all", fsm.MemoryBudget{}, map[string]int64{"a": 1024 * mib}, &fsm.DeriveMemoryBudget{Bytes: 256 * mib, Node: "a"}},
		{"equal voters change nothing", current, map[string]int64{"a": 256 * mib, "b": 256 * mib}, nil},
		{"more memory raises it", current, map[string]int64{"a": 8448 * mib, "b": 3328 * mib}, &fsm.DeriveMemoryBudget{Bytes: 1024 * mib, Node: "b"}},
		{"a silent voter keeps it from rising", current, map[string]int64{"a": 1024 * mib}, nil},
		{"a silent voter does not keep it from falling", current, map[string]int64{"a": 128 * mib}, &fsm.DeriveMemoryBudget{Bytes: 32 * mib, Node: "a"}},
		{"the smallest voter has left", fsm.MemoryBudget{Automatic: mib, Node: "gone"}, map[string]int64{"a": 256 * mib, "b": 512 * mib}, &fsm.DeriveMemoryBudget{Bytes: 64 * mib, Node: "a"}},
	} {
		if got := deriveBudget(tt.current, servers, func(id string) int64 { return tt.memory[id] }); !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
}
