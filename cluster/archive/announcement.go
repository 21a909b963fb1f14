package archive

import (
	"context"
	"fmt"
	"path"
	"slices"
)

// An announcement tells the writer of an archive that a standby follows it. Its name has the tenure of the writer and
// the revision of its configuration. An operator who turns the expectation of a standby off thus voids all earlier
// announcements without the store, and only a standby that still reads the archive makes another.
func announcementName(writer Tenure, revision uint64) string {
	return fmt.Sprintf("%s-%d-standby", claimName(writer.Since), revision)
}

// AnnounceStandby tells a writer, whose configuration has that revision, that the cluster standby follows it.
func AnnounceStandby(ctx context.Context, store Store, writer Tenure, revision uint64, standby string) error {
	author := Tenure{Cluster: standby, ClaimKey: writer.ClaimKey}
	return author.storeClaim(ctx, store, announcementName(writer, revision))
}

// Standby returns the ID of the cluster that has announced itself for a revision of the configuration, or "". A file
// that is not authentic does not count.
func (l Claims) Standby(ctx context.Context, revision uint64) (string, error) {
	name := announcementName(l.own, revision)
	if !slices.Contains(l.names, path.Base(name)) {
		return "", nil
	}
	c, err := l.own.readClaim(ctx, l.store, name)
	if isDamage(err) {
		return "", nil
	}
	return c.Cluster, err
}
