package incidentapi

import (
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// ownerAlias returns METHOD:NAME for an entity that nobody has named, and otherwise "". It omits an alias that
// a request would resolve to another entity, because operators paste it into their next command.
func ownerAlias(n request.Cluster, id string) (alias string) {
	n.View(func(v fsm.ClusterView) {
		e, stored := v.Identities().OfToken(id)
		if !stored || !wire.IsGeneratedEntityName(e.Name) {
			return
		}
		for a := range e.Aliases.All {
			mt, enabled := v.MountTable().ByAccessor(a.Mount)
			text := wire.AliasLabel(mt.Path, a.Name)
			if found, _ := request.FindEntity(v.Root(), strings.TrimSpace(text)); enabled && found.ID == e.ID {
				alias = text
				return
			}
		}
	})
	return alias
}
