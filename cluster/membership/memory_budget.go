package membership

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/fsm"
)

// maxWorkingMemory is the memory that a large node keeps for requests, caches and the runtime.
const maxWorkingMemory = 256 << 20

// budgetFor returns the memory budget of a node with that much memory. A quarter, up to
// maxWorkingMemory, is kept for requests, caches and the runtime. The state gets a third of the
// rest: a node holds two states while it installs a snapshot, and the last third is for the
// replayed log, garbage and the reserves.
func budgetFor(memory int64) int64 {
	working := min(memory/4, maxWorkingMemory)
	budget := (memory - working) / 3
	budget = budget >> 20 << 20 // whole MiB
	return min(max(budget, fsm.MinMemoryBudget), fsm.MaxMemoryBudget)
}

// deriveBudget returns the command that adapts the automatic budget to the voters, or nil if the
// budget needs no change. memoryOf returns 0 for a server that has not reported its memory. Such a
// voter may be the smallest, so the budget does not rise until all voters have reported.
func deriveBudget(
	current fsm.MemoryBudget, servers []raft.Server, memoryOf func(id string) int64,
) *fsm.DeriveMemoryBudget {
	var smallest *fsm.DeriveMemoryBudget
	complete := true
	for _, s := range servers {
		id := string(s.ID)
		memory := memoryOf(id)
		if s.Suffrage != raft.Voter {
			continue
		}
		if memory <= 0 {
			complete = false
			continue
		}
		budget := budgetFor(memory)
		isSmaller := smallest == nil || budget < smallest.Bytes
		// Among voters with equal budgets, keep the one that the current budget names.
		if isSmaller || (budget == smallest.Bytes && id == current.Node) {
			smallest = &fsm.DeriveMemoryBudget{Bytes: budget, Node: id}
		}
	}
	if smallest == nil {
		return nil
	}
	unchanged := smallest.Bytes == current.Automatic && smallest.Node == current.Node
	lowers := current.Automatic == 0 || smallest.Bytes < current.Automatic // 0 is no budget yet
	if unchanged || (!complete && !lowers) {
		return nil
	}
	return smallest
}

// updateMemoryBudget keeps the automatic budget in line with the memory that the voters report.
func (svc *Service) updateMemoryBudget(ctx context.Context, servers []raft.Server) {
	if svc.clusterVersion() < fsm.MemoryBudgetVersion {
		return
	}
	c := deriveBudget(svc.memoryStatus().MemoryBudget, servers, func(id string) int64 {
		report, _ := svc.reports.get(id)
		return report.info.Memory
	})
	if c == nil {
		return
	}
	if _, err := svc.cfg.Proposer.Apply(ctx, c); err != nil {
		svc.cfg.Logger.Debug("failed to update the memory budget", "error", err)
		return
	}
	svc.cfg.Logger.Info("derived the memory budget from the voter with the least memory",
		"budget", fsm.FormatBytes(c.Bytes), "node", c.Node)
}

func (svc *Service) memoryStatus() (s fsm.MemoryStatus) {
	svc.cfg.Replica.View(func(m *fsm.Machine) { s = m.Memory() })
	return s
}

// memoryRecoveredPercent is the usage of the budget below which a recovery is logged. It is lower
// than the level of the first warning, so that a usage near that level does not flood the log.
const memoryRecoveredPercent = 75

// logMemoryLevel logs a message if the usage of the budget has reached a higher level than logged,
// the level of the last message, or has recovered. It returns the value of logged for the next
// call.
func (svc *Service) logMemoryLevel(logged fsm.MemoryLevel) fsm.MemoryLevel {
	s := svc.memoryStatus()
	figures := []any{"used", fsm.FormatBytes(s.Used), "budget", fsm.FormatBytes(s.Limit())}
	switch level := s.Level(); {
	case level == fsm.MemoryFull && logged != fsm.MemoryFull:
		svc.cfg.Logger.Error("the memory budget is used up: refusing new tokens and data",
			append(figures, "remedy", s.Remedy())...)
	case level == fsm.MemoryLow && logged == fsm.MemoryOK:
		svc.cfg.Logger.Warn("the memory budget is almost used up", append(figures, "remedy", s.Remedy())...)
	case s.Percent() < memoryRecoveredPercent && logged != fsm.MemoryOK:
		svc.cfg.Logger.Info("memory usage is within the budget again", figures...)
	default:
		return logged
	}
	return s.Level()
}
