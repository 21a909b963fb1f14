package output

import "fmt"

// BudgetRows describes a token budget and the enclosing ones, each with a row for every limit.
func BudgetRows(budget map[string]any) (rows []Row) {
	for key := "budget"; budget != nil; key = "outer_budget" {
		rows = append(rows, Row{key, budget["id"]})
		if budget["customer"] != nil {
			rows = append(rows, Row{"customer", budget["customer"]}, Row{"plan", budget["plan"]})
		}
		for _, limit := range []string{"requests", "tokens"} {
			if budget[limit] != nil {
				rows = append(rows, Row{
					key + "_" + limit, fmt.Sprintf("%v of %v left", budget[limit+"_left"], budget[limit]),
				})
			}
		}
		if budget["refill"] != nil {
			rows = append(rows, Row{
				key + "_refill", fmt.Sprintf("every %v, next at %v", budget["refill"], budget["refill_time"]),
			})
		}
		for _, setting := range []string{"warn_percent", "kept_periods"} {
			if budget[setting] != nil {
				rows = append(rows, Row{key + "_" + setting, budget[setting]})
			}
		}
		budget, _ = budget["parent"].(map[string]any)
	}
	return rows
}
