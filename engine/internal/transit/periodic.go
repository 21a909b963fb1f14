package transit

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// scanInterval is the time between two scans of all keys of a mount.
	scanInterval = time.Minute
	// scanPage is the number of names that one step of a scan visits at most.
	scanPage = 256
)

// scanTime records the start of a mount's last complete scan.
type scanTime struct{ at, restored token.Instant }

// Due implements engine.Periodic. It rotates keys, destroys retired versions, and names the keys that
// the restore of a snapshot has brought back.
func (b *backend) Due(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	now := scanTime{rq.Now, rq.Mount.Restored.At}
	if last, ok := b.scans.Get(rq.Mount.UUID); ok && last.restored == now.restored && now.at.Sub(last.at) < scanInterval {
		return nil, nil
	}
	return scan{backend: b, began: now}.step(ctx, rq)
}

// scan is the position of a pass over the keys. It is a value, because a step may run again.
type scan struct {
	backend *backend
	began   scanTime
	after   string // a folder below settingsPrefix
	failure error  // the first one; it does not keep other keys from their rotation
}

// step visits keys until it has changed one, so that each change has a transaction of its own. A step
// that fails also ends, because it may have used up its time.
func (s scan) step(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	folders := rq.Storage.Names(settingsPrefix, s.after, scanPage)
	if len(folders) == 0 {
		s.backend.scans.Add(rq.Mount.UUID, s.began)
		return nil, s.failure
	}
	for _, folder := range folders {
		err := s.backend.maintain(ctx, rq, folder)
		if err != nil && rq.Storage.Written() {
			return nil, err
		}
		if err != nil && s.failure == nil {
			s.failure = fmt.Errorf("key %s: %w", strings.TrimSuffix(folder, "/"), err)
		}
		if rq.Storage.Written() {
			break // the next step visits this name again, which may have more to do
		}
		if s.after = folder; err != nil {
			break
		}
	}
	return &engine.Response{Then: s.step}, nil
}

// maintain makes at most one change to the keys that were created under one name.
func (b *backend) maintain(ctx context.Context, rq *engine.Request, parent string) error {
	for _, id := range rq.Storage.Names(settingsPrefix+parent, "", math.MaxInt) {
		name, err := nameFolder(rq, parent+id)
		if err != nil || rq.Storage.Written() {
			return err
		}
		k, err := b.findKey(rq, name)
		if err == nil {
			err = b.maintainKey(ctx, k)
		}
		if err != nil || rq.Storage.Written() {
			return err
		}
	}
	return nil
}

// nameFolder returns the name of a key. If a key was deleted and its name used again, the restore of a
// snapshot brings the earlier one back without a name. It then gets NAME.restored-ID.
func nameFolder(rq *engine.Request, folder string) (string, error) {
	original, restored := namesOf(folder)
	if named, _ := rq.Storage.Find(namePrefix + original); string(named) == folder {
		return original, nil
	}
	switch named, taken := rq.Storage.Find(namePrefix + restored); {
	case !taken:
		rq.Storage.Find(settingsPrefix + folder) // conflicts with a deletion
		rq.Storage.Put(namePrefix+restored, []byte(folder))
	case string(named) != folder:
		return "", fmt.Errorf("a restored key needs the name %s, which is taken", restored)
	}
	return restored, nil
}

func (b *backend) maintainKey(ctx context.Context, k *key) error {
	first, err := k.firstUnexpired()
	if err != nil {
		return err
	}
	if first > k.oldest() {
		if err := k.destroyBefore(first); err != nil {
			return err
		}
		return k.save()
	}
	if k.RotationPeriod == 0 || k.SoftDeleted {
		return nil
	}
	latest, err := k.stored(k.Latest)
	if err != nil || k.rq.Now.Sub(latest.Created) < k.RotationPeriod {
		return err
	}
	if err := b.rotate(ctx, k); err != nil {
		return err
	}
	return k.save()
}
