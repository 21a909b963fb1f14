package sim

import "github.com/tokengrove/grove/fsm"

// budgetCommand sets a memory budget, sometimes an invalid one. The simulated state stays far below
// the smallest budget, so every later command passes it.
func (g *generator) budgetCommand() fsm.Command {
	bytes := int64(g.r.IntN(4)) * fsm.MinMemoryBudget / 2
	if g.r.IntN(2) == 0 {
		return &fsm.DeriveMemoryBudget{Bytes: bytes, Node: "sim"}
	}
	return &fsm.PutMemoryBudget{Caller: g.caller(), Bytes: bytes}
}

func (m *model) setBudget(bytes int64) fsm.Code {
	if m.stage < raised || bytes != 0 && bytes < fsm.MinMemoryBudget {
		return fsm.Invalid
	}
	return 0
}
