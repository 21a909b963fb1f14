package reference

func prepareBudgets(l *lab) {
	create := func(policy string) string {
		id := l.asRoot("POST auth/token/create", object{
			"policies": []string{policy}, "ttl": "1h", "budget_requests": 10000, "budget_refill": "month", "budget_tokens": 50,
		}).at("auth", "client_token")
		l.undo("POST auth/token/revoke", object{"token": id})
		return id
	}
	l.caller = create("example")
	other := l.call(l.T, create("web"), "GET sys/grove/budgets/self", nil).at("data", "id")
	l.values["<budget ID>"] = func() string { return other }
}

func prepareCustomers(l *lab) {
	l.values["<accessor of an earlier key>"] = func() string {
		accessor := l.asRoot("POST auth/token/create", object{"policies": []string{"web"}, "ttl": "1h"}).at("auth", "accessor")
		l.undo("POST auth/token/revoke-accessor", object{"accessor": accessor})
		return accessor
	}
}
