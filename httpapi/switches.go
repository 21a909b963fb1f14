package httpapi

import (
	"github.com/tokengrove/grove/httpapi/identityapi"
	"github.com/tokengrove/grove/httpapi/kvapi"
	"github.com/tokengrove/grove/httpapi/ownerapi"
	"github.com/tokengrove/grove/httpapi/quotaapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/sysapi"
	"github.com/tokengrove/grove/httpapi/tokenapi"
)

// switchTable has one row for each of fsm.Switches. Each row is defined in the family of routes that
// enforces its rule.
func switchTable() []request.Switch {
	return []request.Switch{
		tokenapi.DelegationSwitch(),
		tokenapi.APIKeysSwitch(),
		sysapi.ParameterDefaultsSwitch(),
		quotaapi.CreatorsSwitch(),
		kvapi.FoldersSwitch(),
		identityapi.LoginProofSwitch(),
		ownerapi.MachinesSwitch(),
		ownerapi.SignedLoginsSwitch(),
		tokenapi.CustomerNamesSwitch(),
	}
}
