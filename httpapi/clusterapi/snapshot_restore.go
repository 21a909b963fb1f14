package clusterapi

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// restoreFields come from the query, because the body is the snapshot.
var restoreFields = engine.Fields{
	"dry_run": engine.Boolean, ignoreArchive: engine.Boolean, revertPlugins: engine.Strings, reviveCredentials: engine.Boolean,
	takeOverField: engine.Boolean,
}

// revertPlugins names the mounts of plugins whose storage goes back in a restore.
const revertPlugins = "revert_plugins"

var (
	rehearsalFields  = restoreFields.With(engine.Fields{"force": engine.Boolean})
	rehearsalFeature = request.Feature{Name: "a rehearsal", Since: fsm.RehearsalVersion}
)

// restoreSnapshot restores a snapshot that was taken from this cluster.
func (a *API) restoreSnapshot(rq *request.Context) (*wire.Response, error) {
	return a.restoreFrom(rq, fsm.RestoreOptions{})
}

// forceSnapshot restores a snapshot from any cluster.
func (a *API) forceSnapshot(rq *request.Context) (*wire.Response, error) {
	return a.restoreFrom(rq, fsm.RestoreOptions{Force: true})
}

// rehearseSnapshot has a route of its own, because an earlier release would ignore a parameter, and restore.
func (a *API) rehearseSnapshot(rq *request.Context) (*wire.Response, error) {
	return a.restoreFrom(rq, fsm.RestoreOptions{Force: rq.Fields.Boolean("force"), Rehearsal: true})
}

func (a *API) restoreFrom(rq *request.Context, o fsm.RestoreOptions) (*wire.Response, error) {
	if !o.Rehearsal && rq.Input.HTTP.URL.Query().Has("rehearsal") {
		return nil, apierror.BadRequest("rehearsal is no parameter: send the snapshot to sys/storage/raft/snapshot-rehearsal")
	}
	var err error
	if o.TakeOver, err = readTakeOver(rq, o.Rehearsal); err != nil {
		return nil, err
	}
	o.RevertPlugins = rq.Fields.Strings(revertPlugins)
	o.ReviveCredentials = rq.Fields.Boolean(reviveCredentials)
	if rq.Fields.Boolean("dry_run") {
		return a.previewRestore(rq, o)
	}
	if err := requireArchive(rq, riskOfRestore); err != nil {
		_, other := a.restoreUpload(rq, o, true)
		return nil, withRefusal(err, other)
	}
	c, err := a.restoreUpload(rq, o, false)
	if err != nil {
		return nil, err
	}
	a.warnOfKeysInClear(rq, &c)
	if c.AwaitsKeys {
		rq.Warn("SEALED DATA CANNOT BE READ, so nothing is restored yet. Within 24 hours, give any node %d unseal "+
			"keys of the snapshot's cluster with `grove operator unseal`. The last key restores the snapshot.",
			c.Keys.UnsealThreshold)
		return wire.System(showLocked(rq, &c, o.Rehearsal)), nil
	}
	data := showRestore(rq, &c, "snapshot", o.Rehearsal)
	showEndedCredentials(rq, &c, o, data)
	return wire.System(data), nil
}

// restorer is implemented by Snapshots that take all options of a restore.
type restorer interface {
	RestoreSnapshotWith(context.Context, io.Reader, fsm.RestoreOptions) (fsm.RestoreReport, error)
	PreviewRestoreWith(context.Context, io.Reader, fsm.RestoreOptions) (fsm.RestoreReport, error)
}

// restoreUpload restores the snapshot in the body of the request, or previews that.
func (a *API) restoreUpload(rq *request.Context, o fsm.RestoreOptions, preview bool) (fsm.RestoreReport, error) {
	body := wire.Upload(rq.Input.Writer, rq.Input.HTTP)
	plain := len(o.RevertPlugins) == 0 && !o.Rehearsal && !o.ReviveCredentials && !o.TakeOver
	switch r, ok := a.Snapshots.(restorer); {
	case plain && preview:
		return a.Snapshots.PreviewRestore(rq.Ctx, body, o.Force)
	case plain:
		return a.Snapshots.RestoreSnapshot(rq.Ctx, body, o.Force)
	case o.Rehearsal && (!ok || rehearsalFeature.Missing(rq.Node)):
		return fsm.RestoreReport{}, rehearsalFeature.Refusal()
	case o.TakeOver && !ok:
		return fsm.RestoreReport{}, apierror.BadRequest("%s: restore without it, and write sys/grove/take-over", takeOverField)
	case o.ReviveCredentials && !ok:
		return fsm.RestoreReport{}, apierror.BadRequest("%s: the storage of this node does not support it", reviveCredentials)
	case !ok || (len(o.RevertPlugins) > 0 && !rq.Node.SupportsVersion(fsm.CatalogVersion)):
		return fsm.RestoreReport{}, apierror.BadRequest("%s: this cluster has no plugins", revertPlugins)
	case preview:
		return r.PreviewRestoreWith(rq.Ctx, body, o)
	default:
		return r.RestoreSnapshotWith(rq.Ctx, body, o)
	}
}

// showRestore returns the data of a finished restore, and adds its warnings. They call the
// restored state source: "snapshot" or "moment".
func showRestore(rq *request.Context, c *fsm.RestoreReport, source string, rehearsal bool) map[string]any {
	// Mark the request as charged: the caller's token may not exist in the restored state.
	rq.Outcome.Decided, rq.Outcome.Index = true, c.Applied
	if c.KeepsEnded && c.Returned == 0 {
		rq.Warn("the state of the whole cluster is now that of %s: %d tokens live, and %d tokens created since the %s are gone.",
			rq.Clock().Time(c.At).Format(time.RFC3339), c.Tokens, c.Lost, source)
	} else {
		rq.Warn("the state of the whole cluster is now that of %s: %d tokens live, of which %d had been revoked, "+
			"used up or never created in this cluster and WORK AGAIN; "+
			"%d tokens created since the %s are gone. Revoke the tokens that must not work. "+
			"Check the clock of every node: tokens that have expired since stay invalid.",
			rq.Clock().Time(c.At).Format(time.RFC3339), c.Tokens, c.Returned, c.Lost, source)
	}
	warnOfAging(rq, c, source)
	warnOfOtherSystems(rq, c, rehearsal)
	warnOfEffects(rq, c, source)
	warnOfCaller(rq, c, source)
	if c.Effects != nil && len(c.Effects.CutCalls) > 0 {
		rq.Warn("%s", rq.Names().DescribeCutCalls(c.Effects.CutCalls))
	}
	if keys := rq.Node.Keys; keys != nil && c.Keys.SealKey.IsZero() {
		c.Unreadable = keys.Check() != nil // a leader of an earlier release does not report it
	}
	warnOfKeys(rq, c, "CANNOT BE READ")
	if rq.Node.Archives() && presentKeys(rq).Interim {
		rq.Warn("the archive of this cluster still opens with the unseal keys that it had before the restore: " +
			"keep them until `grove operator rekey` has replaced them")
	}
	data := restoreData(rq, c, rehearsal)
	data["store_epoch"], data["state_hash"], data["index"] = c.StoreEpoch, c.Hash, c.Applied
	// An error would withhold the report, which names the tokens that work again.
	if err := awaitArchive(rq, riskOfRestore); err != nil {
		riskOfRestore.warn(rq, err)
		data["archive_pending"] = true
	}
	return data
}

func (a *API) previewRestore(rq *request.Context, o fsm.RestoreOptions) (*wire.Response, error) {
	c, err := a.restoreUpload(rq, o, true)
	if err != nil {
		return nil, err
	}
	a.warnOfKeysInClear(rq, &c)
	if c.AwaitsKeys {
		rq.Warn("SEALED DATA WOULD BE UNREADABLE: the snapshot is encrypted, so a restore would wait for %d unseal "+
			"keys of its cluster. For a plan, give them to this dry run with -keys-file.", c.Keys.UnsealThreshold)
		data := showLocked(rq, &c, o.Rehearsal)
		data["dry_run"] = true
		return wire.System(data), nil
	}
	data := showPreview(rq, &c, "snapshot", o.Rehearsal)
	showEndedCredentials(rq, &c, o, data)
	return wire.System(data), nil
}

// showLocked returns what a restore and its preview know of a snapshot that the cluster cannot open.
func showLocked(rq *request.Context, c *fsm.RestoreReport, rehearsal bool) map[string]any {
	warnOfOtherSystems(rq, c, rehearsal)
	data := restoreData(rq, c, rehearsal)
	for _, unknown := range []string{"tokens", "tokens_returned", "tokens_lost"} {
		delete(data, unknown)
	}
	data["awaits_keys"] = true
	return data
}

// showPreview is showRestore for a dry run.
func showPreview(rq *request.Context, c *fsm.RestoreReport, source string, rehearsal bool) map[string]any {
	rq.Warn("this was a dry run, and nothing was changed. After a restore to the state of %s, "+
		"%d revoked or used-up tokens would work again, and %d tokens would be gone.",
		rq.Clock().Time(c.At).Format(time.RFC3339), c.Returned, c.Lost)
	warnOfAging(rq, c, source)
	warnOfOtherSystems(rq, c, rehearsal)
	warnOfEffects(rq, c, source)
	warnOfCaller(rq, c, source)
	warnOfKeys(rq, c, "WOULD BE UNREADABLE")
	data := restoreData(rq, c, rehearsal)
	data["dry_run"] = true
	return data
}

// warnOfKeysInClear warns if another cluster's secrets come to a node that has no seal, although its configuration
// does not ask for that. A snapshot that the client has decrypted does not show whether its cluster has a seal.
func (a *API) warnOfKeysInClear(rq *request.Context, c *fsm.RestoreReport) {
	if a.impliesSeal() && c.Cluster != rq.State.Cluster.ClusterID {
		rq.Warn("KEYS IN CLEAR: this node has no seal, so a copy of its data directory reveals the restored secrets. " +
			"Seal each node with `grove operator unseal -migrate`, or add a seal block")
	}
}

// warnOfKeys says what it takes to decrypt a snapshot that this cluster cannot decrypt.
func warnOfKeys(rq *request.Context, c *fsm.RestoreReport, verdict string) {
	if !c.Unreadable {
		return
	}
	remedy := "Restore it on a new cluster that has that key as its seal_key_file"
	if c.Keys.Seal != "" {
		remedy += fmt.Sprintf(", or with the seal block %q of the snapshot's cluster", c.Keys.Seal)
	}
	if n := c.Keys.UnsealThreshold; n > 0 {
		remedy = fmt.Sprintf("After the restore, give one node %d unseal keys of the snapshot's cluster with `grove "+
			"operator unseal`", n)
	}
	key := "a seal key"
	if !c.Keys.SealKey.IsZero() {
		key = fmt.Sprintf("the seal key %x", c.Keys.SealKey)
	}
	rq.Warn("SEALED DATA %s: the secrets of the snapshot need %s, and this cluster cannot decrypt them. %s",
		verdict, key, remedy)
}

// effectWarnings introduce the objects on which a restore has an effect. otherArchive replaces text
// for the archive of another cluster.
var effectWarnings = []struct {
	effect             fsm.RestoreEffect
	text, otherArchive string
}{
	{fsm.RestoreReturns, "the restore brings back what was deleted since the snapshot", "the restore adds to this cluster"},
	{fsm.RestoreReverts, "the restore undoes the changes since the snapshot", "the restore replaces in this cluster"},
	{fsm.RestoreRemoves, "the restore deletes what was created since the snapshot", "the restore deletes from this cluster"},
	{fsm.RestoreKeeps, "the restore keeps these as they are now", ""},
	{fsm.RestoreOmits, "the restore does not bring these back", ""},
	{fsm.RestoreEnded, "these credentials have ended since the snapshot, and only -revive-credentials " +
		"(revive_credentials=true) brings them back", "these credentials have ended in this cluster, and stay ended"},
}

func warnOfAging(rq *request.Context, c *fsm.RestoreReport, source string) {
	if c.Aged > time.Minute {
		rq.Warn("TOKENS END EARLY: the tokens and leases of the %s lose %s, because cluster time has run ahead of the "+
			"clocks, and does not go back. If the clocks are right, only a snapshot from before that keeps them in full, "+
			"on a new cluster", source, c.Aged.Round(time.Minute))
	}
}

// warnOfOtherSystems says whether the restored cluster acts on the databases and webhooks of the restored state.
func warnOfOtherSystems(rq *request.Context, c *fsm.RestoreReport, rehearsal bool) {
	switch {
	case rehearsal:
		rq.Warn("REHEARSAL: until `grove operator take-over`, this cluster ends no restored lease in another system, " +
			"rotates no database password, sends no notice, runs no plugin and asks no old server.")
	case leavesCopy(rq, c) && c.AwaitsKeys && !rq.Fields.Boolean("dry_run"):
		rq.Warn("After the last key, %s", copyWarning)
	case leavesCopy(rq, c):
		warnOfCopy(rq)
	case c.Cluster != "" && c.Cluster != rq.State.Cluster.ClusterID:
		rq.Warn("LEASES END HERE TOO: after the restore, this cluster ends the leases of the cluster %s and rotates its "+
			"static roles. If that cluster still runs, this one must not reach its databases and webhooks.", c.Cluster)
	case rq.Node.InRehearsal(): // only in a dry run
		rq.Warn("LEASES END HERE TOO: the restore ends the rehearsal. This cluster then ends the leases that it has " +
			"taken from another one, and rotates its static roles.")
	}
}

// warnOfEffects summarizes the effects for clients that show only warnings.
func warnOfEffects(rq *request.Context, c *fsm.RestoreReport, source string) {
	if c.Effects == nil {
		rq.Warn("the leader runs an earlier release, so locks, signing keys, " +
			"policies and the data of login methods are those of the snapshot: " +
			"repeat the locks, key rotations and deletions since then")
		return
	}
	if listed := len(c.Effects.Returned); uint64(listed) < c.Returned {
		rq.Warn("only %d of the %d tokens that work again are listed, the topmost of each tree first",
			listed, c.Returned)
	}
	if n := c.Effects.ExtendedCount; n > 0 {
		rq.Warn("%d tokens regain uses that they have spent, or a lifetime that was shortened", n)
	}
	otherArchive := source == "moment" && c.Cluster != rq.Node.ClusterIdentity().ClusterID
	for _, w := range effectWarnings {
		if otherArchive {
			w.text = cmp.Or(w.otherArchive, w.text)
		}
		var parts []string
		for _, change := range c.Effects.Changes {
			if change.Effect == w.effect {
				parts = append(parts, change.Summary())
			}
		}
		if len(parts) > 0 {
			rq.Warn("%s: %s", strings.Replace(w.text, "snapshot", source, 1), strings.Join(parts, "; "))
		}
	}
	warnOfTransitKeys(rq, c.Effects.Changes)
	warnOfPasswords(rq, c.Effects.Changes)
}

// warnOfPasswords explains the passwords of databases that a restore cannot keep.
func warnOfPasswords(rq *request.Context, changes []fsm.RestoreChange) {
	for _, c := range changes {
		switch {
		case c.Kind == "plugin_storage" && c.Effect == fsm.RestoreReverts:
			rq.Warn("PASSWORDS may be lost that these plugins have rotated since: %s", c.Summary())
		case c.Effect != fsm.RestoreRemoves:
		case c.Kind == "database/password":
			rq.Warn("static roles get NEW PASSWORDS at once, because their current ones are unknown: %s", c.Summary())
		case c.Kind == "database/root_password":
			rq.Warn("ROOT PASSWORDS may be lost. Without one, a connection issues nothing and sets no password until "+
				"you reset it: %s", c.Summary())
		case c.Kind == "database/config":
			rq.Warn("ROOT PASSWORDS from rotate-root are lost with later connections (%d).", c.Count)
		}
	}
}

// warnOfTransitKeys explains the loss of key versions, which only a snapshot of another cluster causes.
func warnOfTransitKeys(rq *request.Context, changes []fsm.RestoreChange) {
	_, versions, _ := transitFolders(rq.Cluster())
	kind := "transit/" + path.Base(versions)
	lost := 0
	for _, c := range changes {
		if c.Kind == kind && (c.Effect == fsm.RestoreRemoves || c.Effect == fsm.RestoreReverts) {
			lost += c.Count
		}
	}
	if lost > 0 {
		rq.Warn("CIPHERTEXTS BECOME UNREADABLE: the restore deletes or replaces %d versions of transit keys, "+
			"which are listed as %s. Only an earlier snapshot of this cluster with its keys, "+
			"or a backup of the transit key, can then decrypt what they have encrypted", lost, kind)
	}
}

// restoreData returns the fields that a restore and its preview share.
func restoreData(rq *request.Context, c *fsm.RestoreReport, rehearsal bool) map[string]any {
	calendar := rq.Clock().Calendar()
	data := map[string]any{
		"snapshot_cluster_id": c.Cluster, "snapshot_index": c.Index,
		"snapshot_time": calendar.Time(c.At).Format(time.RFC3339Nano),
		"tokens":        c.Tokens, "tokens_returned": c.Returned, "tokens_lost": c.Lost,
		"secrets_readable": !c.Unreadable,
	}
	if rehearsal {
		data["rehearsal"] = true
	} else if leavesCopy(rq, c) {
		data["copy"] = true
	}
	if !c.Keys.SealKey.IsZero() {
		data["seal_key_id"] = fmt.Sprintf("%x", c.Keys.SealKey)
	}
	if e := c.Effects; e != nil {
		data["returned_tokens"] = restoredTokens(calendar, e.Returned)
		data["extended_tokens"] = restoredTokens(calendar, e.Extended)
		data["tokens_extended"], data["changes"] = e.ExtendedCount, append([]fsm.RestoreChange{}, e.Changes...)
	}
	return data
}

// restoredTokens returns tokens with the field names of a lookup.
func restoredTokens(calendar token.Calendar, tokens []fsm.RestoredToken) []map[string]any {
	rows := make([]map[string]any, len(tokens))
	for i, t := range tokens {
		rows[i] = map[string]any{
			"accessor": t.Accessor, "parent": t.Parent, "display_name": t.DisplayName, "path": t.Path,
			"policies": wire.OrEmpty(t.Policies),
			"meta":     t.Meta, "num_uses": t.UsesLeft, "locked": t.Locked, "expire_time": nil,
		}
		if t.Deadline != 0 {
			rows[i]["expire_time"] = formatInstant(calendar, t.Deadline)
		}
	}
	return rows
}
