package backup

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cluster/s3"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/detach"
)

// Keys encrypts data with the keyring of the cluster.
type Keys interface {
	Seal(plain, context []byte) ([]byte, error)
	Open(sealed, context []byte) ([]byte, error)
}

// uploadScheduledSnapshot saves a snapshot in the data directory, and uploads and verifies it.
// It lists the bucket first, so an outage costs no snapshot.
func (svc *Service) uploadScheduledSnapshot(ctx context.Context, s fsm.Schedule, run *fsm.SnapshotRun) error {
	bucket, err := svc.connect(ctx, s)
	if err != nil {
		return err
	}
	defer bucket.Close()
	names, err := svc.listObjects(ctx, s, bucket)
	if err != nil {
		return err
	}
	if err := svc.checkFolder(ctx, s, func() ([]string, error) { return names, nil }); err != nil {
		return err
	}
	f, err := svc.newSpool(func(w io.Writer) error {
		return svc.saveScheduled(ctx, &quotaWriter{ctx: ctx, file: w}, run)
	})
	if err != nil {
		return err
	}
	defer f.remove()
	if err := verifySaved(f); err != nil {
		return err
	}
	place, key := svc.bucketPlace(s), bucketFolder(s)+svc.newFileName(s, run, svc.scheduleTag(s))
	upload := func(ctx context.Context) error { return bucket.Upload(ctx, key, f.SectionReader) }
	if err := place.Do(ctx, 3*detach.TransferTimeout(f.Size()), upload); err != nil { // it writes, reads and may delete
		return err
	}
	run.File = bucket.URL(key)
	return nil
}

// inBucket calls f with the key of each file of a schedule, until the first error.
func (svc *Service) inBucket(
	ctx context.Context, s fsm.Schedule, names []string, f func(b *s3.Bucket, ctx context.Context, key string) error,
) error {
	bucket, err := svc.connect(ctx, s)
	if err != nil {
		return err
	}
	defer bucket.Close()
	for _, name := range names {
		call := func(ctx context.Context) error { return f(bucket, ctx, bucketFolder(s)+name) }
		if err := svc.bucketPlace(s).Do(ctx, detach.CallTimeout, call); err != nil {
			return err
		}
	}
	return nil
}

// listObjects is listSnapshots for a bucket.
func (svc *Service) listObjects(ctx context.Context, s fsm.Schedule, bucket *s3.Bucket) (names []string, err error) {
	folder, tag := bucketFolder(s), svc.scheduleTag(s)
	objects, err := detach.Call(ctx, svc.bucketPlace(s), detach.CallTimeout, func(ctx context.Context) ([]s3.Object, error) {
		return bucket.List(ctx, folder+s.FilePrefix+"-")
	})
	for _, o := range objects {
		if name := strings.TrimPrefix(o.Key, folder); isOwnFile(name, s, tag) {
			names = append(names, name)
		}
	}
	return names, err
}

func (svc *Service) bucketPlace(s fsm.Schedule) detach.Place {
	return svc.calls.At("s3://" + s.S3.Bucket)
}

// connect is openBucket with a deadline, because the credentials may come from a file or a program.
func (svc *Service) connect(ctx context.Context, s fsm.Schedule) (*s3.Bucket, error) {
	return detach.Call(ctx, svc.bucketPlace(s), detach.CallTimeout, func(context.Context) (*s3.Bucket, error) {
		return svc.openBucket(s)
	})
}

func (svc *Service) openBucket(s fsm.Schedule) (*s3.Bucket, error) {
	c := s3.Config{Target: *s.S3, Getenv: os.Getenv}
	if s.S3.AccessKeyID != "" {
		secret, err := svc.cfg.Keys.Open(s.S3.Secret, fsm.S3SecretContext(s.Name))
		if err != nil {
			return nil, fmt.Errorf("aws_secret_access_key cannot be decrypted, so write the schedule again with it: %w",
				err)
		}
		c.SecretKey, c.SessionToken, _ = strings.Cut(string(secret), "\n")
	}
	return s3.Open(c)
}

// s3Secret is the secret of a schedule in both forms.
type s3Secret struct{ sealed, plain []byte }

// openS3Secrets returns the secrets that this node can decrypt, by the name of their schedule.
func (svc *Service) openS3Secrets() map[string]s3Secret {
	secrets := map[string]s3Secret{}
	for _, s := range svc.schedules() {
		if s.S3 == nil || s.S3.AccessKeyID == "" {
			continue
		}
		if plain, err := svc.cfg.Keys.Open(s.S3.Secret, fsm.S3SecretContext(s.Name)); err == nil {
			secrets[s.Name] = s3Secret{s.S3.Secret, plain}
		}
	}
	return secrets
}

// resealTimeout covers the time in which the leader adds a data key under its own seal key.
const resealTimeout = 5 * time.Second

// resealS3Secrets encrypts the secrets again that a restore has made unreadable: it keeps the
// schedules, but the snapshot of another cluster replaces the keyring.
func (svc *Service) resealS3Secrets(ctx context.Context, secrets map[string]s3Secret) {
	ctx, cancel := context.WithTimeout(ctx, resealTimeout)
	defer cancel()
	for _, s := range svc.schedules() {
		secret, ok := secrets[s.Name]
		if !ok || s.S3 == nil || !slices.Equal(s.S3.Secret, secret.sealed) {
			continue
		}
		if _, err := svc.cfg.Keys.Open(secret.sealed, fsm.S3SecretContext(s.Name)); err == nil {
			continue
		}
		err := svc.putS3Secret(ctx, s, secret.plain)
		for err != nil && ctx.Err() == nil {
			task.Sleep(ctx, restoreRetryInterval)
			err = svc.putS3Secret(ctx, s, secret.plain)
		}
		if err != nil {
			svc.cfg.Logger.Error("failed to keep the S3 credentials of a schedule through the restore: "+
				"write the schedule again", "name", s.Name, "error", err)
		}
	}
}

func (svc *Service) putS3Secret(ctx context.Context, s fsm.Schedule, plain []byte) (err error) {
	target := *s.S3
	if target.Secret, err = svc.cfg.Keys.Seal(plain, fsm.S3SecretContext(s.Name)); err != nil {
		return err
	}
	s.S3 = &target
	r, err := svc.cfg.Node.Propose(ctx, &fsm.PutSchedule{Schedule: s})
	if err != nil {
		return err
	}
	return r.Err()
}

func (svc *Service) schedules() (all []fsm.Schedule) {
	svc.cfg.Replica.View(func(m *fsm.Machine) { all = m.Maintenance().Schedules() })
	return all
}

func (svc *Service) schedule(name string) (s fsm.Schedule, ok bool) {
	svc.cfg.Replica.View(func(m *fsm.Machine) { s, ok = m.Maintenance().Schedule(name) })
	return s, ok
}

// destinationChanged reports whether the schedule that s was now has another destination in S3.
func (svc *Service) destinationChanged(s fsm.Schedule) bool {
	present, _ := svc.schedule(s.Name)
	return present.S3 != nil && !sameFolder(present, s)
}
