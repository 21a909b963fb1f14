package sysapi

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// ParameterDefaultsSwitch returns the row of fsm.SwitchParameterDefaults.
func ParameterDefaultsSwitch() request.Switch {
	return request.Switch{
		Name: fsm.SwitchParameterDefaults,
		On: "The allowed and denied values of a parameter also judge the default that a request gets " +
			"by leaving it out.",
		Off:      "A request that leaves out a parameter gets its default, even if a policy does not allow that value.",
		Affected: visitOptionalParameters,
	}
}

// visitOptionalParameters visits the rules that list values for a parameter without requiring it.
func visitOptionalParameters(rq *request.Context, visit func(wire.SwitchEffect)) error {
	for _, p := range rq.Scope().Policies() {
		for _, r := range p.Rules {
			if names := optionalParameters(&r); len(names) > 0 {
				visit(wire.SwitchEffect{Kind: "policy", ID: "sys/policies/acl/" + p.Name, Name: p.Name,
					Effect: fmt.Sprintf(
						"The rule for %.200q may refuse a request without %.200s.",
						acl.PatternText(&r), strings.Join(names, " or "))})
			}
		}
	}
	return nil
}

func optionalParameters(r *policy.Rule) (names []string) {
	for _, lists := range []map[string][]string{r.AllowedParameters, r.DeniedParameters} {
		for name, values := range lists { // order: sorted below
			if len(values) > 0 && !slices.Contains(r.RequiredParameters, name) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
