package cli

func leaseCountQuotas() quotaType {
	return quotaType{
		name: "lease-count", noun: "lease count quota",
		columns: []column{{"Counter", "counter"}, {"Max", "max_leases"}, {"Max Per Entity", "max_leases_per_entity"}},
		keys: "It admits max_leases=N service tokens and leases together, " +
			"and max_leases_per_entity=N for each entity; one of the two keys is enough. " +
			"path is a mount or a path below one; a final * makes it a prefix, and a new quota without it is global. " +
			"role=NAME selects the logins with one role. " +
			"With path, the command replaces both limits. Without path, it changes only the given keys.",
	}
}
