package request

// DescribeSharedQuotas tells an operator that one team can use up these quotas for the others. Each name is the
// type of a quota, a slash and its name.
func DescribeSharedQuotas(names ...string) string {
	return "all namespaces share the quotas without a path, so one team can use them up for the others: " +
		QuoteNames(names) + ". Give them a path, or keep each team below them with grove namespace limits"
}
