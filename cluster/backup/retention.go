package backup

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm"
)

// indexInName returns the log index in the name of a scheduled snapshot. See Service.fileName.
func indexInName(name string) uint64 {
	parts := strings.Split(name, "-")
	index, _ := strconv.ParseUint(parts[len(parts)-2], 10, 64)
	return index
}

// replaceable returns the snapshots of one schedule that a new one may replace, oldest first. It goes by the log
// index in their names, because a wrong clock may have dated them. It omits those beyond the index applied. They
// belong to a history that the cluster has lost, perhaps without knowing, and may be the only copy of its writes.
func replaceable[T any](files []T, name func(T) string, applied uint64) []T {
	files = slices.DeleteFunc(slices.Clone(files), func(f T) bool { return indexInName(name(f)) > applied })
	slices.SortFunc(files, func(a, b T) int {
		return cmp.Or(cmp.Compare(indexInName(name(a)), indexInName(name(b))), cmp.Compare(name(a), name(b)))
	})
	return files
}

// mayDelete reports whether the retention of s still applies. While a snapshot is saved, the cluster may learn
// that it has lost writes, and an operator may delete the schedule or raise its retention.
func (svc *Service) mayDelete(ctx context.Context, s fsm.Schedule) bool {
	present, ok := svc.schedule(s.Name)
	return ok && present.Retain <= s.Retain && svc.cfg.CheckServing(ctx) == nil
}
