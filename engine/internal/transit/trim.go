package transit

import (
	"context"
	"time"

	"github.com/tokengrove/grove/engine"
)

// keep_versions belongs to the route trim and not to config, because it destroys versions.
var trimFields = engine.Fields{"min_available_version": engine.Integer, "keep_versions": engine.Integer}

// retirementGrace is the time for which a version that keep_versions has put out of use can be brought
// back. Without it, a caller that may only rotate could destroy all versions at once.
const retirementGrace = 7 * 24 * time.Hour

func trim(_ context.Context, k *key) error {
	rq := k.rq
	if !rq.Has("min_available_version") && !rq.Has("keep_versions") {
		return engine.Invalid("missing min_available_version or keep_versions")
	}
	if n := rq.Integer("keep_versions"); rq.Has("keep_versions") && n != int64(k.KeepVersions) {
		if n != 0 && (n < 2 || n > maxVersionNumber) {
			return engine.Invalid("keep_versions must be from 2 to %d, or 0 to keep all versions", maxVersionNumber)
		}
		k.KeepVersions, k.KeepSince = int(n), rq.Now
		k.retireOldVersions()
	}
	if !rq.Has("min_available_version") {
		return nil
	}
	switch n := rq.Integer("min_available_version"); {
	case n < int64(k.oldest()):
		return engine.Invalid("minimum available version cannot be less than the oldest version, %d", k.oldest())
	case k.MinEncryption == 0:
		return engine.Invalid("minimum available version cannot be set when minimum encryption version is not set")
	case n > int64(k.MinDecryption):
		return engine.Invalid("minimum available version cannot be greater than minimum decryption version, %d",
			k.MinDecryption)
	default:
		return k.destroyBefore(int(n))
	}
}

// destroyBefore deletes the versions below a number. It deletes whole millions and thousands by their
// prefixes, so that one transaction can trim any number of versions.
func (k *key) destroyBefore(first int) error {
	if err := k.rememberTrimmed(first); err != nil {
		return err
	}
	for n := k.oldest(); n < first; {
		entry, size := k.versionEntry(n), 1
		for nextMultiple(n, size*1000) <= first {
			entry, size = entry[:len(entry)-len("000")], size*1000
		}
		if size == 1 {
			k.rq.Storage.Delete(entry)
		} else {
			k.rq.Storage.DeletePrefix(entry)
		}
		n = max(nextMultiple(n, size), k.oldest())
	}
	k.MinAvailable = first
	return nil
}

// nextMultiple returns the first multiple of size that is greater than n.
func nextMultiple(n, size int) int { return (n/size + 1) * size }

// firstKept returns the oldest version that keep_versions leaves in use.
func (s *settings) firstKept() int {
	if s.KeepVersions == 0 {
		return 1
	}
	return max(1, s.Latest-s.KeepVersions+1)
}

// retireOldVersions puts the versions before firstKept out of use. They stay stored.
func (s *settings) retireOldVersions() { s.raiseMinimums(s.firstKept(), 0) }

// raiseMinimums never lowers a minimum.
func (s *settings) raiseMinimums(decryption, encryption int) {
	s.MinDecryption = max(s.MinDecryption, decryption)
	if s.MinEncryption != 0 || encryption != 0 {
		s.MinEncryption = max(s.MinEncryption, encryption, s.MinDecryption)
	}
}

// firstUnexpired returns the version before which all have been out of use for retirementGrace. The
// restore of a snapshot starts that time again, because its purpose may be to bring them back.
func (k *key) firstUnexpired() (int, error) {
	first := k.oldest()
	since := max(k.KeepSince, k.Restored, k.rq.Mount.Restored.At)
	if k.KeepVersions == 0 || k.SoftDeleted || k.rq.Now.Sub(since) < retirementGrace {
		return first, nil
	}
	for _, successor := range k.numbersFrom(first + k.KeepVersions) {
		v, err := k.stored(successor)
		if err != nil {
			return 0, err
		}
		if k.rq.Now.Sub(v.Created) < retirementGrace {
			break
		}
		first = successor - k.KeepVersions + 1
	}
	return min(first, k.MinDecryption), nil
}
