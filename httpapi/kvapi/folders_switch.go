package kvapi

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// FoldersSwitch returns the row of fsm.SwitchKVFolders in the table of switches.
func FoldersSwitch() request.Switch {
	return request.Switch{
		Name: fsm.SwitchKVFolders,
		On: "A request for a KV folder costs one request for each secret, " +
			"and needs every right that single requests would need.",
		Off: "A request for a KV folder costs one request, a copy needs only create at its destination, " +
			"and a detailed list obeys only denies below metadata/.",
		Affected: visitAffectedMounts,
	}
}

// visitAffectedMounts describes each KV mount. Grove does not record which tokens send such requests.
func visitAffectedMounts(rq *request.Context, visit func(wire.SwitchEffect)) error {
	frozen, err := rq.Cluster().Freeze()
	if err != nil {
		return err
	}
	var quotas fsm.RateQuotas
	rq.Cluster().View(func(v fsm.ClusterView) { quotas = v.RateQuotas() })
	for mt := range frozen.Mounts {
		if mt.Type == fsm.SecretsMountType {
			visit(wire.SwitchEffect{
				Kind: "mount", ID: "sys/mounts/" + strings.TrimSuffix(mt.Path, "/"), Name: mt.Path,
				Effect: describeEffect(&mt, quotas),
			})
		}
	}
	return nil
}

func describeEffect(mt *mount.Mount, quotas fsm.RateQuotas) string {
	effect := "Each secret of a folder request takes a use and a unit of a budget"
	for _, q := range quotas.All() {
		if q.Scope.Global() || q.Scope.Mount == mt.Path {
			effect += fmt.Sprintf(", and may count against the rate limit %q", q.Name)
		}
	}
	if !request.IsVersionedKV(mt) {
		return effect + "."
	}
	return effect +
		". Copying a history needs update at the destination, and a detailed list needs read below metadata/."
}
