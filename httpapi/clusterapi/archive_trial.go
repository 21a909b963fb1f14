package clusterapi

import (
	"context"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// archiveTrier is an Archive whose members can try a configuration. The method is not part of Archive,
// because other programs may implement that.
type archiveTrier interface {
	TryArchive(ctx context.Context, c fsm.ArchiveConfig) (failed, untested []string)
}

// stopsSooner reports whether a node that cannot read the archive stops sooner with next than with present.
func stopsSooner(next, present fsm.ArchiveConfig) bool {
	return next.HasStandby && !present.HasStandby ||
		next.StopAfter != 0 && (present.StopAfter == 0 || next.StopAfter < present.StopAfter)
}

// tryArchive has all members read the archive of c. Without force, it refuses a configuration that would
// stop one of them. Other findings become warnings.
func (a *API) tryArchive(rq *request.Context, c fsm.ArchiveConfig) error {
	stops, effect := c.HasStandby && !c.Role.Follows(), "the archive stalls while such a node leads"
	if stops {
		effect = "with has_standby, such a node refuses all clients"
	}
	if hasSessionToken(rq, c.Location.S3, []byte(fsm.ArchiveSecretContext)) {
		rq.Advise(temporaryCredentials, "the archive stalls, and nodes with has_standby can refuse all clients")
	}
	members, ok := a.Archive.(archiveTrier)
	if !ok {
		return nil
	}
	failed, untested := members.TryArchive(rq.Ctx, c)
	if len(failed) > 0 {
		text := "not every node can read the archive, and " + effect + ": " + strings.Join(failed, "; ")
		if stops && !rq.Fields.Boolean("force") {
			return apierror.BadRequest("%s. Give every node access, or accept that with force=true", text)
		}
		rq.Warn("%s", text)
	}
	if stops && len(untested) > 0 {
		rq.Warn("nodes that are down or run an earlier release were not tested, and will refuse all clients "+
			"unless they can read the archive: %s", strings.Join(untested, "; "))
	}
	return nil
}
