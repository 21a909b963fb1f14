package operator

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/damage"
)

const (
	archivePath = "sys/storage/raft/archive/config"
	// archiveRetention is longer than the default.
	archiveRetention = 90 * day
)

// rewriteSchedule writes the schedule without retain, or with a misspelled one. In a third of the cases, it deletes the
// schedule first. The request may be refused, but it must not shorten the retention.
func (r *run) rewriteSchedule() {
	r.await(serviceTime, "the schedule has several backups", func() error {
		if r.checkRetention(); len(r.backups.seen) < 2 {
			return fmt.Errorf("it has %v", r.backups.seen)
		}
		return nil
	})
	settings := r.scheduleSettings()
	delete(settings, "retain")
	if r.oneIn(2) {
		settings[[]string{"retian", "retention", "retain "}[r.rng.IntN(3)]] = r.backups.retain
	}
	deleted := r.oneIn(3)
	if deleted {
		r.logf("delete the schedule")
		r.accepted(http.MethodDelete, schedulePath, nil)
	}
	response := r.request(http.MethodPost, schedulePath, settings)
	r.logf("write the schedule with %v: %s", settings, describe(response))
	if !deleted || !isRefusal(response) {
		for range 2 { // the first one may have begun before the change, or may not have deleted anything yet
			r.awaitNextBackup(r.backups.share)
		}
	}
	r.checkRetention()
	r.accepted(http.MethodPost, schedulePath, r.scheduleSettings())
	r.checkCorrection()
}

// enableArchive enables the archive in a new folder unless the cluster has one, and returns its location.
func (r *run) enableArchive() map[string]any {
	folder := r.request(http.MethodGet, archivePath, nil).Text("data", "path_prefix")
	if folder == "" {
		folder = r.newFolder("archive")
		r.logf("enable the archive in %s", folder)
		r.accepted(http.MethodPost, archivePath,
			map[string]any{"storage_type": "local", "path_prefix": folder, "retention": archiveRetention.String()})
	}
	return map[string]any{"storage_type": "local", "path_prefix": folder}
}

func (r *run) disableArchive() {
	r.logf("disable the archive")
	r.accepted(http.MethodDelete, archivePath, nil)
}

// rewriteArchive enables the archive again without its retention, or with a misspelled one. In most cases, it disables
// the archive first. The request may be refused, but it must not shorten the retention. In half of the cases, the
// archive stays enabled during the later steps.
func (r *run) rewriteArchive() {
	settings := r.enableArchive()
	if !r.oneIn(4) {
		r.disableArchive()
	}
	if r.oneIn(2) {
		settings["retension"] = archiveRetention.String()
	}
	response := r.request(http.MethodPost, archivePath, settings)
	if r.logf("enable the archive with %v: %s", settings, describe(response)); isRefusal(response) {
		delete(settings, "retension")
		settings["retention"] = archiveRetention.String()
		r.accepted(http.MethodPost, archivePath, settings)
	}
	data, _ := r.accepted(http.MethodGet, archivePath, nil).Body["data"].(map[string]any)
	if seconds, _ := data["retention"].(float64); seconds < archiveRetention.Seconds() {
		r.failf("the retention of the archive is %s, want %s", time.Duration(seconds)*time.Second, archiveRetention)
	}
	r.checkCorrection()
	if r.oneIn(2) {
		r.disableArchive()
	}
}

// takeFolderAway unmounts the share, in half of the cases during a power cut. The schedule's folder is then gone or
// empty. Backups must go on with a complaint, until the share returns or the operator writes the schedule again.
func (r *run) takeFolderAway() {
	r.awaitRecordedBackup()
	r.awaitNoComplaint(r.scheduleStatus())
	var restarting []*machine
	if r.oneIn(2) {
		restarting = r.cutPower()
	}
	bare, empty := r.newFolder("bare"), r.oneIn(2)
	if empty {
		r.must(os.Mkdir(backupFolder(bare), 0o700))
		r.must(r.host.handOver(bare))
	}
	r.logf("unmount the share, which leaves an empty folder: %t", empty)
	r.mountShare(bare)
	r.start(restarting...)
	r.settle()
	r.awaitBackup(bare, 0)
	r.awaitNextBackup(bare) // the complaint must outlast a backup
	r.awaitComplaint("folder", r.scheduleStatus(), r.diagnose(), r.folderAlert())

	if r.oneIn(2) {
		r.logf("mount the share again")
		r.mountShare(r.backups.share)
	} else {
		r.logf("write the schedule again")
		r.checkRetention()
		r.backups.share, r.backups.seen = bare, nil
		r.accepted(http.MethodPost, schedulePath, r.scheduleSettings())
	}
	r.checkCorrection()
}

// awaitRecordedBackup waits until the cluster knows of a backup on the share. It records each before it begins the next.
func (r *run) awaitRecordedBackup() {
	r.awaitBackup(r.backups.share, 0)
	r.awaitNextBackup(r.backups.share)
}

// loseWrites starts all members from earlier images of their disks, so that the archive has writes that they lack. The
// cluster must refuse clients, and leave the backups alone. The operator then puts the latest volumes back.
func (r *run) loseWrites() {
	r.enableArchive()
	members := r.cutPower()
	volumes := map[*machine]volume{}
	for _, m := range members {
		image := r.emptyVolume(m)
		r.must(damage.Copy(image.dir, m.Data()))
		r.must(r.host.handOver(image.dir))
		volumes[m] = volume{image.dir, m.foreignFiles}
	}
	exchangeVolumes := func() {
		for _, m := range members {
			volumes[m] = r.mount(m, volumes[m])
		}
		r.start(members...)
	}
	r.start(members...)
	r.settle()
	r.checkTokens() // revokes one that the images know
	index := r.committedIndex()
	r.awaitBackup(r.backups.share, index)
	r.awaitArchived(index)

	func() {
		r.ledger.client.Lock() // the cluster may acknowledge writes until it reaches the archive
		defer r.ledger.client.Unlock()
		r.cutPower()
		r.checkRetention()
		r.logf("roll all members back to their images")
		exchangeVolumes()
		r.checkBackupsRest()
		r.cutPower()
	}()
	r.logf("put the latest volumes back")
	r.backups.seen = r.backupsOn(r.backups.share)
	exchangeVolumes()
	r.checkCorrection()
	if r.oneIn(2) {
		r.disableArchive()
	}
}

func (r *run) awaitArchived(index uint64) {
	r.await(serviceTime, fmt.Sprintf("the archive has the log index %d", index), func() error {
		var body struct {
			Data struct {
				LastIndex uint64 `json:"last_index"`
				Error     string
			}
		}
		if r.read(r.anyMember(), "sys/storage/raft/archive/status", &body); body.Data.LastIndex < index {
			return fmt.Errorf("its status is %+v", body.Data)
		}
		return nil
	})
}

// checkBackupsRest checks that a cluster that has lost writes refuses clients, and neither makes nor deletes backups.
// It may have made one before it has noticed.
func (r *run) checkBackupsRest() {
	r.await(serviceTime, "the cluster refuses clients, because the archive has writes that it lacks", func() error {
		return inParallel(r.running(), func(m *machine) error {
			response := m.addr.call(requestTimeout, http.MethodGet, secretPath, r.root, nil)
			if response.Status == http.StatusOK || !strings.Contains(response.Raw, "archive") {
				return errors.New(describe(response))
			}
			return nil
		})
	})
	r.observe(3 * backupInterval)
	present := r.backupsOn(r.backups.share)
	made, deleted := missingIn(r.backups.seen, present), missingIn(present, r.backups.seen)
	if len(made) > 1 || len(deleted) > 1 {
		r.failf("a cluster that has lost writes has made %d backups, and has deleted %d", len(made), len(deleted))
	}
}
