package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm"
)

const memoryPath = "sys/grove/memory"

func newOperatorMemory(env *process.Env) *cobra.Command {
	var budget string
	c := clientCommand(env, "memory", "Show or set the memory budget of the cluster",
		cobra.NoArgs, func(s *session, _ []string) error {
			if s.flags.Changed("budget") {
				if _, err := s.put("setting the memory budget",
					memoryPath, map[string]any{"budget": budget}); err != nil {
					return err
				}
			}
			a, err := s.get("reading the memory budget", memoryPath)
			if err != nil {
				return err
			}
			return s.print.Object(a.Data(), memoryRows(a.Data()))
		})
	c.Long = "Show the memory budget and what uses it. When the budget is used up, the cluster refuses new tokens " +
		"and data. It derives the budget from the voter with the least memory, unless -budget sets one."
	c.Flags().StringVar(&budget, "budget", "", `set the budget to a size such as 2GiB, or to "auto"`)
	return c
}

// memoryRows describes the budget, and then the areas in use, largest first.
func memoryRows(d map[string]any) []output.Row {
	budget := "none yet"
	switch size := fsm.FormatBytes(integerOf(d["budget_bytes"])); {
	case integerOf(d["configured_bytes"]) != 0:
		budget = size + ", set by an operator"
	case integerOf(d["automatic_bytes"]) != 0:
		budget = fmt.Sprintf("%s, from the memory of %s", size, output.Text(d["smallest_voter"]))
	}
	rows := []output.Row{
		{Key: "Budget", Value: budget},
		{
			Key:   "Used",
			Value: fmt.Sprintf("%s (%d%%)", fsm.FormatBytes(integerOf(d["used_bytes"])), integerOf(d["used_percent"])),
		},
		{Key: "Level", Value: d["level"]},
	}
	areas, _ := d["areas"].(map[string]any)
	largestFirst := func(a, b string) int {
		return cmp.Or(cmp.Compare(integerOf(areas[b]), integerOf(areas[a])), cmp.Compare(a, b))
	}
	for _, name := range slices.SortedFunc(maps.Keys(areas), largestFirst) {
		if n := integerOf(areas[name]); n > 0 {
			rows = append(rows, output.Row{Key: name, Value: fsm.FormatBytes(n)})
		}
	}
	return rows
}

// memoryStatusRows returns the row of `grove status` for a budget that is low or full. Servers of
// earlier releases report none.
func (s *session) memoryStatusRows() []output.Row {
	a, err := s.get("checking the memory budget", "sys/grove/cluster")
	if err != nil {
		return nil
	}
	level, _ := a.Fields["memory_level"].(string)
	if level == "" || fsm.MemoryLevel(level) == fsm.MemoryOK {
		return nil
	}
	return []output.Row{{Key: "Memory Budget", Value: level + " (an operator sees more with grove operator memory)"}}
}

// integerOf returns a JSON number, 0 for any other value.
func integerOf(v any) int64 {
	number, _ := v.(json.Number)
	n, _ := number.Int64()
	return n
}
