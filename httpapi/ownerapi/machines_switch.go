package ownerapi

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// MachinesSwitch returns the row of fsm.SwitchMachines in the table of switches.
func MachinesSwitch() request.Switch {
	return request.Switch{
		Name: fsm.SwitchMachines,
		On: "The login of a machine acts on the other tokens of its entity only if a rule names " +
			"sys/grove/own/entity.",
		Off:      "Every login that may use sys/grove/own/* can list, lock and revoke all tokens of its entity.",
		Affected: visitMethodsOfMachines,
	}
}

func visitMethodsOfMachines(rq *request.Context, visit func(wire.SwitchEffect)) error {
	for _, mt := range rq.Scope().Mounts() {
		if mt.Auth() && mt.Type != "token" && !slices.Contains(request.MethodsOfPeople, mt.Type) {
			visit(wire.SwitchEffect{
				Kind: "login method", ID: mt.Path, Name: mt.Type,
				Effect: "Its logins reach only their own trees and locks, unless they are sign-ins in a browser.",
			})
		}
	}
	return nil
}
