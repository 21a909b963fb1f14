package ownerapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// SignedLoginsSwitch returns the row of fsm.SwitchSignedLogins in the table of switches.
func SignedLoginsSwitch() request.Switch {
	return request.Switch{
		Name: fsm.SwitchSignedLogins,
		On: "New certificates and identity tokens of a limited token do not log in, and only those of a login " +
			"log in as its owner.",
		Off:      "They all log in, except those of a narrowed token in the name of its owner.",
		Affected: visitMethodsOfSignedLogins,
	}
}

func visitMethodsOfSignedLogins(rq *request.Context, visit func(wire.SwitchEffect)) error {
	for _, mt := range rq.Scope().Mounts() {
		if mt.Auth() && (mt.Type == "cert" || mt.Type == "jwt" || mt.Type == "oidc") {
			visit(wire.SwitchEffect{
				Kind: "login method", ID: mt.Path, Name: mt.Type,
				Effect: "If it trusts a key of Grove, it refuses the credentials that limited tokens obtain from now on.",
			})
		}
	}
	return nil
}
