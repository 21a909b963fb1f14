package pluginapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// pin is a pinned version in a response.
type pin struct {
	Type    catalog.Type `json:"type"`
	Name    string       `json:"name"`
	Version string       `json:"version"`
}

func listPins(rq *request.Context) (*wire.Response, error) {
	pins := []pin{}
	for _, r := range rq.Scope().PluginCatalog().Pins() {
		pins = append(pins, pin(r))
	}
	return wire.System(map[string][]pin{"pinned_versions": pins}), nil
}

func readPin(rq *request.Context, r catalog.Ref) (*wire.Response, error) {
	if r.Version = rq.Scope().PluginCatalog().Pinned(r.Type, r.Name); r.Version == "" {
		return nil, apierror.ErrNotFound
	}
	return wire.System(pin(r)), nil
}

func writePin(rq *request.Context, r catalog.Ref) (*wire.Response, error) {
	if r.Version == "" {
		return nil, apierror.BadRequest("missing plugin version: set version to a registered one")
	}
	blockErr := rq.Outbound().AwaitPluginBlocks(r)
	if p, registered := rq.Scope().PluginCatalog().Get(r); registered {
		if err := rq.Outbound().CheckPluginFile(p); err != nil {
			return nil, err
		}
	} else if blockErr != nil {
		return nil, blockErr
	}
	return commitPin(rq, r)
}

// commitPin sets a pin, or removes it if r has no version.
func commitPin(rq *request.Context, r catalog.Ref) (*wire.Response, error) {
	return nil, rq.Commit(&fsm.PinPlugin{Caller: rq.CommandCaller(), Plugin: r})
}
