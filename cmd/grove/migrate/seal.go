package migrate

import (
	"cmp"
	"net/http"

	"github.com/tokengrove/grove/cmd/grove/client"
)

const sealText = "The old server has a seal and Grove has none, so Grove's data directory reveals all copied " +
	"secrets. Add a seal block to each node."

// compareSeals reports a target that protects its disk less than the old server. Vault and OpenBao
// always have a seal.
func (m *migration) compareSeals() error {
	if m.isChild {
		return nil
	}
	old, oldErr := true, error(nil)
	if m.oldIsGrove {
		old, oldErr = m.hasSeal(m.Old)
	}
	present, err := m.hasSeal(m.cluster)
	if err := cmp.Or(oldErr, err); err != nil {
		return err
	}
	if old && !present {
		m.differ(Seal, "sys/seal-status", sealText)
	}
	return nil
}

// hasSeal asks a node of Grove, which shows the type shamir also without a seal.
func (m *migration) hasSeal(c *client.Client) (bool, error) {
	a, err := m.call(c, http.MethodGet, "sys/seal-status", nil, nil)
	if err != nil {
		return false, err
	}
	status := object(a.Fields)
	return status.flag("recovery_seal") || status.flag("sealed_by_keys"), nil
}
