package tokenapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// CustomerNamesSwitch returns the row of fsm.SwitchCustomerNames in the table of switches.
func CustomerNamesSwitch() request.Switch {
	return request.Switch{
		Name: fsm.SwitchCustomerNames,
		On: "Applications see the name of a customer only for the tokens of that customer. " +
			"Naming a customer in a new token needs sudo or a role with key_plan.",
		Off:      "Applications see the metadata key customer of every token, also if no plan counts its requests.",
		Affected: visitForeignCustomers,
	}
}

func visitForeignCustomers(rq *request.Context, visit func(wire.SwitchEffect)) error {
	state, err := rq.Scope().Freeze()
	if err != nil {
		return err
	}
	for rec := range state.TokensWithLogin(rq.State.Now, func(token.Login) bool { return true }) {
		if rq.Ctx.Err() != nil {
			break
		}
		if len(rq.Node.ForeignCustomerKeys(new(rq.Node.Vouched(&rec)))) > 0 {
			visit(wire.SwitchEffect{
				Kind: wire.AffectedToken, ID: string(rec.Accessor), Name: rec.DisplayName,
				Effect: "Applications see an empty customer: if a customer holds it, issue a key of a role with key_plan.",
			})
		}
	}
	return apierror.AsUnavailable(rq.Ctx.Err())
}
