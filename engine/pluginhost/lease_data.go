package pluginhost

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/storage"
)

// leaseData is what a plugin gets back when it renews or revokes a lease. It is stored encrypted.
type leaseData struct {
	Internal json.RawMessage `json:"internal,omitempty"`
	// Data is that of the last response with any. It is nil only in leases of release 0.8.0, which dropped it above
	// 32 KiB.
	Data   json.RawMessage `json:"data,omitempty"`
	MaxTTL time.Duration   `json:"max_ttl,omitempty"`
}

// into returns a request for a lease with the data.
func (d leaseData) into(rq plugin.Request) plugin.Request {
	secret := *rq.Secret
	secret.Internal, secret.MaxTTL = d.Internal, d.MaxTTL
	rq.Data, rq.Secret = d.Data, &secret
	return rq
}

// isCheckOut reports whether the lease lends a shared account, as the libraries of the LDAP plugin do.
func (d leaseData) isCheckOut() bool {
	return storage.Field[string](d.Internal, "secret_type") == "checkout-creds"
}

// after returns the data that a renewal leaves, and whether that differs from d.
func (d leaseData) after(rs *plugin.Response) (next leaseData, changed bool) {
	next = leaseData{Internal: rs.Secret.Internal, Data: rs.Data, MaxTTL: rs.Secret.MaxTTL}
	if sameObject(rs.Data, nil) {
		next.Data = d.Data
	}
	same := sameObject(next.Internal, d.Internal) && sameObject(next.Data, d.Data) && next.MaxTTL == d.MaxTTL
	return next, !same
}

func objectOrEmpty(object json.RawMessage) json.RawMessage {
	if len(object) == 0 {
		return json.RawMessage("{}")
	}
	return object
}

func sameObject(a, b json.RawMessage) bool { return bytes.Equal(objectOrEmpty(a), objectOrEmpty(b)) }

// supports reports whether all servers support a cluster version.
func (h *Host) supports(version uint32) (supported bool) {
	h.cfg.Cluster.View(func(m *fsm.Machine) { supported = m.View().ClusterVersion() >= version })
	return supported
}

// sealLeaseData encrypts the data of a lease, or returns the reason why the cluster cannot store it. replaced is the
// size of the data that the lease has now.
func (h *Host) sealLeaseData(id string, data leaseData, replaced int) ([]byte, error) {
	plain, err := json.Marshal(data)
	if err != nil {
		return nil, err
	}
	sealed, err := h.cfg.Sealer.Seal(plain, engine.LeaseContext(id))
	switch size := len(sealed); {
	case err != nil:
		return nil, err
	case size > lease.MaxData:
		return nil, fmt.Errorf("it has %d bytes, at most %d are allowed", size, lease.MaxData)
	case size > lease.EarlierData && !h.supports(fsm.WideBoundsVersion):
		return nil, fmt.Errorf("it has %d bytes, at most %d are allowed until all servers run this release",
			size, lease.EarlierData)
	case size-replaced > lease.EarlierData && !h.hasMemoryFor(size-replaced): // the budget's reserve takes less
		return nil, fmt.Errorf("the memory budget has no room for its %d bytes", size)
	}
	return sealed, nil
}

func (h *Host) hasMemoryFor(size int) (fits bool) {
	h.cfg.Cluster.View(func(m *fsm.Machine) {
		memory := m.View().Memory()
		fits = memory.Limit() == 0 || memory.Used+int64(size) <= memory.Limit()
	})
	return fits
}

// handleLease passes the renewal or the revocation of a lease to the plugin. The calls of one lease run one after
// the other, and each gets the data that the previous one has left.
func (in *instance) handleLease(ctx context.Context, rq *plugin.Request, p *placement) (*plugin.Response, error) {
	home := namespace.Of(p.mount.Path)
	if rq.Operation == plugin.Revoke {
		return nil, in.supervisor.revocations.once(rq.Secret.ID, func() error {
			data, _ := in.host.presentData(home, rq)
			_, err := in.backend.Handle(ctx, new(data.into(*rq)))
			return err
		})
	}
	revocation := in.supervisor.revocations.of(rq.Secret.ID)
	revocation.mu.Lock()
	defer revocation.mu.Unlock()
	if revocation.done {
		return nil, &plugin.Refusal{Status: http.StatusBadRequest, Text: "lease not found"}
	}
	data, size := in.host.presentData(home, rq)
	rs, err := in.backend.Handle(ctx, new(data.into(*rq)))
	if err != nil || rs == nil || rs.Secret == nil {
		return rs, err
	}
	data, changed := data.after(rs)
	switch id := home.Key(rq.Secret.ID); {
	case !changed:
	case !in.host.supports(fsm.AmendmentVersion):
		rs.Warnings = append(rs.Warnings, "the plugin has changed the data of the lease, "+
			"which is not stored until all servers run this release")
	default:
		if why := in.amend(id, data, size); why != nil {
			revocation.done, err = in.revokeUnamended(id, data.into(*rq), why)
			return nil, err
		}
	}
	return rs, nil
}

// presentData returns the stored data of a request's lease, and its size. The sender of the request may have read
// that before a renewal. Its data counts only if the lease is gone or unreadable here.
func (h *Host) presentData(home namespace.ID, rq *plugin.Request) (data leaseData, size int) {
	var sealed []byte
	h.cfg.Cluster.View(func(m *fsm.Machine) { sealed = m.View().In(home).Leases().Data(rq.Secret.ID) })
	if sealed != nil {
		plain, err := h.cfg.Sealer.Open(sealed, engine.LeaseContext(rq.Secret.ID))
		if err == nil && json.Unmarshal(plain, &data) == nil {
			return data, len(sealed)
		}
	}
	return leaseData{Internal: rq.Secret.Internal, Data: rq.Data, MaxTTL: rq.Secret.MaxTTL}, 0
}

// amend commits the new data of a lease, whether or not the client still waits for its renewal.
func (in *instance) amend(id string, data leaseData, replaced int) error {
	sealed, err := in.host.sealLeaseData(id, data, replaced)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(in.ctx, commitTimeout)
	defer cancel()
	r, _, err := in.host.proposeUntilDone(ctx, &fsm.AmendLease{ID: id, Data: sealed})
	if err = cmp.Or(err, r.Err()); err != nil {
		return err
	}
	_ = in.host.cfg.Cluster.WaitIndex(ctx, r.Index) // for the next call; the data is stored in any case
	return nil
}

// revokeUnamended ends a lease whose renewal cannot be stored. rq has the new data. It returns the error of the
// renewal.
func (in *instance) revokeUnamended(id string, rq plugin.Request, why error) (revoked bool, err error) {
	ctx, cancel := context.WithTimeout(in.ctx, commitTimeout)
	defer cancel()
	rq.Operation = plugin.Revoke
	_, failure := in.backend.Handle(ctx, &rq)
	ctx, cancel = context.WithTimeout(in.ctx, commitTimeout) // the plugin may have used up the first one
	defer cancel()
	if _, _, err := in.host.proposeUntilDone(ctx, &fsm.AbandonLease{ID: id}); err != nil {
		in.host.cfg.Logger.Warn("failed to end a lease whose renewal is not stored", "lease", id, "error", err)
	}
	if failure == nil {
		return true, revokedRefusal(why)
	}
	err = errors.New(unrevokedText(why, failure))
	in.host.cfg.Logger.Error("the secret of a renewed lease may still work", "lease", id, "error", err)
	return false, err
}
