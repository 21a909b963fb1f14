package clusterapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// If all nodes are lost, an ordinary write that the archive lacks costs only itself. A change of the keys
// costs the whole archive once the operator has discarded the old ones, and a lost restore brings back the
// state that it has replaced. These requests therefore need a working archive before their effect, and
// succeed only when the archive has that effect.

// ignoreArchive is the field with which an operator accepts the risk.
const ignoreArchive = "ignore_archive"

const (
	// effectWait leaves time for the base snapshot that follows a restore.
	effectWait = 30 * time.Second
	flushWait  = 10 * time.Second
)

// errClientGone keeps a request from taking effect minutes after its client has reported a failure.
var errClientGone = apierror.BadRequest("the client has given up while the leader was reading the archive")

// archiveRisk is the consequence of an archive that lacks the effect of a request.
type archiveRisk string

const (
	riskOfKeys    archiveRisk = "after the loss of all nodes, only the old keys would open the archive"
	riskOfRestore archiveRisk = "the loss of all nodes would undo the restore"
)

// refusal is the error of a request that has had no effect. Only the log has the cause, because it can
// name the store, and the steps of a rekey have no token.
func (risk archiveRisk) refusal(rq *request.Context, cause error) error {
	rq.Node.Log.Warn("refused a request that the archive cannot record", "error", cause)
	return apierror.BadRequest("nothing was changed, because this cluster cannot write to its archive, or "+
		"read it back: %s. See `grove operator archive status` and the server's log, and try again, "+
		"or accept that with -ignore-archive (%s)", risk, ignoreArchive)
}

// withRefusal adds the refusal of a dry run to that of requireArchive, so that a script learns of both at once.
func withRefusal(first, ofDryRun error) error {
	if e, ok := errors.AsType[*fsm.Error](ofDryRun); ok && e.Code == fsm.Invalid {
		return apierror.New(http.StatusBadRequest, first.Error(), e.Error())
	}
	return first
}

// flushArchive and verifyArchive do nothing unless the cluster writes an archive.
func flushArchive(rq *request.Context, timeout time.Duration) error {
	return callArchive(rq, timeout, request.Archive.FlushArchive)
}

func verifyArchive(rq *request.Context) error {
	return callArchive(rq, fsm.VerifyTimeout, func(archive request.Archive, ctx context.Context) error {
		err := cmp.Or(rq.Input.AllowTime(fsm.VerifyTimeout+effectWait+activationTimeout), archive.VerifyArchive(ctx))
		if err == nil && rq.Input.HTTP.Context().Err() != nil {
			return errClientGone
		}
		return err
	})
}

func callArchive(rq *request.Context, timeout time.Duration, call func(request.Archive, context.Context) error) error {
	if rq.Node.Archive == nil || !rq.Node.Archives() || !rq.Node.IsPrimary() {
		return nil
	}
	ctx, cancel := context.WithTimeout(rq.Ctx, timeout)
	defer cancel()
	return call(rq.Node.Archive, ctx)
}

// requireArchive refuses a request before its effect unless the archive is current.
func requireArchive(rq *request.Context, risk archiveRisk) (err error) {
	switch {
	case rq.Fields.Boolean(ignoreArchive):
	case risk == riskOfKeys:
		err = verifyArchive(rq)
	default: // a restore gets a new base, which needs no earlier object
		err = flushArchive(rq, flushWait)
	}
	if err != nil {
		return risk.refusal(rq, err)
	}
	return nil
}

// requireArchiveForKeys is requireArchive for a change of the keys. It also refuses at a demoted cluster
// without a successor: the archive depends on that cluster's keys, but takes no new ones from it.
func (a *API) requireArchiveForKeys(rq *request.Context) error {
	if a.Archive == nil || rq.Node.IsPrimary() || rq.Fields.Boolean(ignoreArchive) {
		return requireArchive(rq, riskOfKeys)
	}
	own := rq.Node.ClusterIdentity().ClusterID
	if st, err := a.Archive.ArchiveStatus(rq.Ctx); err != nil || st.Primary == "" || st.Primary == own {
		return apierror.BadRequest("nothing was changed, because this cluster is not the primary and knows of no "+
			"other: %s. Promote a site, or wait until `grove operator standby status` names the primary, "+
			"or accept that with -ignore-archive (%s)", riskOfKeys, ignoreArchive)
	}
	rq.Advise("%s", standbyKeysWarning)
	return nil
}

const standbyKeysWarning = "this cluster is a standby, so a change of its keys reaches the archive only with its " +
	"promotion: keep the keys of the primary"

// awaitArchive waits until the archive has the effect of a request. If the operator has accepted the risk,
// a failure is only a warning.
func awaitArchive(rq *request.Context, risk archiveRisk) error {
	if !rq.Fields.Boolean(ignoreArchive) {
		return flushArchive(rq, effectWait)
	}
	if err := flushArchive(rq, flushWait); err != nil {
		risk.warn(rq, err)
	}
	return nil
}

func (risk archiveRisk) warn(rq *request.Context, cause error) {
	rq.Node.Log.Warn("the archive lacks the effect of a request", "risk", risk, "error", cause)
	tell := rq.Warn
	if risk == riskOfKeys {
		tell = rq.Advise // the responses of a rekey have no field for warnings
	}
	tell("THE ARCHIVE LACKS THIS CHANGE until `grove operator archive status` shows no lag: %s", risk)
}

// errNotArchived reports an effect that the archive lacks. Clients would repeat the request after a status of
// 500, and show only the answer to the repeat.
func errNotArchived(rq *request.Context, cause error, effect, remedy string) error {
	rq.Node.Log.Warn("the archive lacks the effect of a request", "effect", effect, "error", cause)
	return apierror.New(http.StatusConflict, effect+", but not archived yet (see `grove operator archive status`): "+remedy)
}

// recentAdoption is how long a key counts as the repeat of an adoption while the end of the archive is unknown.
// Later it is a spare key of a script that starts a node, which must not depend on the store.
const recentAdoption = 24 * time.Hour

// mayLackAdoptedKeys reports whether the archive may end before the adoption of the present unseal keys.
func (a *API) mayLackAdoptedKeys(rq *request.Context) bool {
	adopted := presentKeys(rq).AdoptedAt
	if adopted == 0 || a.Archive == nil || !rq.Node.Archives() {
		return false
	}
	if st, err := a.Archive.ArchiveStatus(rq.Ctx); err == nil && st.Last.At != 0 {
		return st.LagEntries > 0 && st.Last.At <= adopted // several entries can have one time
	}
	return rq.Node.LocalInstant().Sub(adopted) < recentAdoption
}

// checkEscrowMayEnd refuses to end the keys that open the archive, if no new ones will open it.
func checkEscrowMayEnd(rq *request.Context) error {
	if !rq.Node.Archives() || presentKeys(rq).Escrow.IsZero() || rq.Fields.Boolean(ignoreArchive) {
		return nil
	}
	return apierror.BadRequest("nothing was changed, because the cluster would be left without unseal keys that open "+
		"its archive: rekey with a root token or with -init, or accept that with -ignore-archive (%s)", ignoreArchive)
}

// checkSealKeyMayEnd refuses a rotation after which no key that the operator has opens the archive.
func checkSealKeyMayEnd(rq *request.Context) error {
	n := rq.Cluster()
	if !n.Archives() || !n.IsPrimary() || !snapshotKeys(n).NeedsSealKey() || rq.Fields.Boolean(ignoreArchive) {
		return nil
	}
	return apierror.BadRequest("nothing was changed, because only the new seal key would open the archive, and nobody "+
		"has it yet: get unseal keys with `grove operator rekey` first, or accept that with -ignore-archive (%s) and "+
		"save the new key at once", ignoreArchive)
}

// archiveStagedKeys returns when staged unseal keys, which nobody has received, open the archive. Otherwise
// it withdraws them.
func (a *API) archiveStagedKeys(rq *request.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) error {
	cause := awaitArchive(rq, riskOfKeys)
	if cause == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(rq.Ctx), activationTimeout)
	defer cancel()
	if err := a.UnsealKeys.WithdrawUnsealKeys(ctx, replaces, next); err != nil {
		return fsm.Errorf(fsm.OutcomeUnknown, "the rekey is unfinished, because the archive lacks the new keys: "+
			"keep the old ones, and rekey again: %v", err)
	}
	return riskOfKeys.refusal(rq, cause)
}
