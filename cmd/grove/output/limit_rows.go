package output

// limitRows describes the limits in the lookup of a token: a row for each inline rule, numbered by
// its creation if there are several, and a row for each ancestor.
func limitRows(limits map[string]any) (rows []Row) {
	sets, _ := limits["rules"].([]any)
	for i, set := range sets {
		rules, _ := set.(map[string]any)
		for _, kind := range []string{"allow", "deny"} {
			key := "limit_" + kind
			if len(sets) > 1 {
				key = "limit_" + Text(i+1) + "_" + kind
			}
			list, _ := rules[kind].([]any)
			for _, rule := range list {
				rows = append(rows, Row{key, rule})
			}
		}
	}
	ancestors, _ := limits["ancestors"].([]any)
	for _, a := range ancestors {
		rows = append(rows, Row{"limit_ancestor", Pairs(a)})
	}
	for _, key := range []string{"addresses", "max_depth"} {
		if limits[key] != nil {
			rows = append(rows, Row{"limit_" + key, limits[key]})
		}
	}
	return rows
}

// explanationRows describes a field of sys/grove/explain that has objects. ok is false for others.
func explanationRows(key string, v any) (rows []Row, ok bool) {
	switch key {
	case "rules":
		rules, _ := v.([]any)
		for _, rule := range rules {
			rows = append(rows, Row{"rule", Pairs(rule)})
		}
		return rows, len(rows) > 0
	case "refused_by":
		refusal, _ := v.(map[string]any)
		rows, _ = explanationRows("rules", refusal["rules"])
		for i := range rows {
			rows[i].Key = "refused_by_rule"
		}
		return append([]Row{{key, refusal["message"]}}, rows...), true
	}
	return nil, false
}

// groveRows returns the rows of a field of data that only Grove sends, and that has objects.
func groveRows(data map[string]any, key string) (rows []Row, ok bool) {
	if limits, _ := data[key].(map[string]any); key == "limits" && data["creation_ttl"] != nil && limits != nil {
		return limitRows(limits), true
	}
	if data["allowed"] != nil && data["reason"] != nil {
		return explanationRows(key, data[key])
	}
	return nil, false
}
