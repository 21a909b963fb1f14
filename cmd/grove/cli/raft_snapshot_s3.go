package cli

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/cluster/s3"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/textfile"
	"github.com/tokengrove/grove/fsm"
)

const s3Help = "Instead of a file, give s3://BUCKET/KEY, " +
	"or s3://BUCKET/FOLDER/ for the latest scheduled snapshot in that folder. " +
	"The command reads the bucket itself, with the AWS credentials of its environment."

// s3Flags select the store behind s3:// URLs.
type s3Flags struct {
	endpoint, region, caFile string
	pathStyle                bool
}

func (f *s3Flags) register(c *cobra.Command) {
	fl := c.Flags()
	fl.StringVar(&f.endpoint, "s3-endpoint", "", "URL of a store other than AWS, also AWS_ENDPOINT_URL")
	fl.StringVar(&f.region, "s3-region", "",
		"region of the bucket, also AWS_REGION (default the one that the store reports)")
	fl.StringVar(&f.caFile, "s3-ca-cert", "", "PEM file with the CA of the store, also AWS_CA_BUNDLE")
	fl.BoolVar(&f.pathStyle, "s3-force-path-style", false, "put the bucket into the path instead of the host name")
}

func isS3URL(name string) bool { return strings.HasPrefix(name, "s3://") }

// openBucket returns the bucket of an s3:// URL, and the key or folder in it.
func (f *s3Flags) openBucket(env *process.Env, location string) (*s3.Bucket, string, error) {
	target, key, err := f.target(env, location)
	if err != nil {
		return nil, "", err
	}
	b, err := s3.Open(s3.Config{Target: target, Getenv: env.Getenv})
	return b, key, err
}

// target describes the bucket of an s3:// URL, without credentials.
func (f *s3Flags) target(env *process.Env, location string) (target fsm.S3Target, key string, err error) {
	name, key, _ := strings.Cut(strings.TrimPrefix(location, "s3://"), "/")
	if !isS3URL(location) || name == "" {
		return target, "", fmt.Errorf("%q: want s3://BUCKET/FOLDER/", location)
	}
	target = fsm.S3Target{
		Bucket: name, PathStyle: f.pathStyle, Region: cmp.Or(f.region, env.Getenv("AWS_REGION")),
		Endpoint: cmp.Or(f.endpoint, env.Getenv("AWS_ENDPOINT_URL_S3"), env.Getenv("AWS_ENDPOINT_URL")),
	}
	if file := cmp.Or(f.caFile, env.Getenv("AWS_CA_BUNDLE")); file != "" {
		target.CACert, err = textfile.Read(file)
	}
	return target, key, err
}

// openSnapshot is the function openSnapshot, which also downloads from s3:// URLs.
func (f *s3Flags) openSnapshot(s *session, name string) (file *os.File, size int64, err error) {
	if !isS3URL(name) {
		return openSnapshot(name)
	}
	b, key, err := f.openBucket(s.env, name)
	if err != nil {
		return nil, 0, err
	}
	defer b.Close()
	if key == "" || strings.HasSuffix(key, "/") {
		if key, err = s.findLatestSnapshot(b, key); err != nil {
			return nil, 0, err
		}
		fmt.Fprintf(s.env.Stderr, "The latest snapshot is %q.\n", b.URL(key))
	}
	err = b.Download(s.ctx, key, func(r io.Reader, length int64) (err error) {
		bar := s.newProgressBar(length, "downloading")
		defer finishProgressBar(bar)
		file, size, err = copySnapshot(io.TeeReader(r, bar), "verifying the download")
		return err
	})
	if s3.IsMissing(err) && path.Ext(key) != ".snap" {
		err = fmt.Errorf("%s does not exist; for the latest snapshot in a folder, end the URL with a slash", name)
	}
	return file, size, err
}

// storedSnapshot is an object that a schedule has written.
type storedSnapshot struct {
	s3.Object
	backup.FileName
}

// listSnapshots returns the scheduled snapshots in a folder, newest first. There is at least one.
func (s *session) listSnapshots(b *s3.Bucket, folder string) (found []storedSnapshot, err error) {
	objects, err := b.List(s.ctx, folder)
	if err != nil {
		return nil, err
	}
	for _, o := range objects {
		if name, ok := backup.ParseFileName(path.Base(o.Key)); ok {
			found = append(found, storedSnapshot{o, name})
		}
	}
	if len(found) == 0 {
		return nil, process.Exit(2,
			fmt.Errorf("%s has no scheduled snapshots: give the folder that is the path_prefix of the schedule",
				b.URL(folder)))
	}
	slices.SortFunc(found, func(a, b storedSnapshot) int { return b.Time.Compare(a.Time) })
	return found, nil
}

// findLatestSnapshot returns the key of the newest snapshot in a folder. It refuses to choose
// between clusters: the newest may be that of the empty cluster that is about to be restored.
func (s *session) findLatestSnapshot(b *s3.Bucket, folder string) (string, error) {
	found, err := s.listSnapshots(b, folder)
	if err != nil {
		return "", err
	}
	var latest []string
	seen := map[string]bool{}
	for _, o := range found {
		if !seen[o.Tag] {
			seen[o.Tag], latest = true, append(latest, fmt.Sprintf("%q", b.URL(o.Key)))
		}
	}
	if len(latest) > 1 {
		return "", fmt.Errorf("%s has the snapshots of %d clusters or schedules, so name one. "+
			"The latest of each are:\n  %s",
			b.URL(folder), len(latest), strings.Join(latest, "\n  "))
	}
	furthest := slices.MaxFunc(found, func(a, b storedSnapshot) int { return cmp.Compare(a.Index, b.Index) })
	if furthest.Index > found[0].Index {
		return "", fmt.Errorf("%q has the latest date, but %q has the highest log index, so name one. "+
			"A clock was wrong, or the cluster has lost writes", b.URL(found[0].Key), b.URL(furthest.Key))
	}
	return found[0].Key, nil
}

func newSnapshotList(env *process.Env) *cobra.Command {
	f := &s3Flags{}
	c := clientCommand(env, "list s3://BUCKET/FOLDER/", "List the scheduled snapshots in a bucket",
		cobra.ExactArgs(1), f.list)
	c.Long = "List the scheduled snapshots in a folder of a bucket, newest first. " +
		"The column Series is the same for the snapshots of one schedule of one cluster. " +
		"The command needs no server: it reads the bucket itself, with the AWS credentials of its environment."
	f.register(c)
	return c
}

func (f *s3Flags) list(s *session, args []string) error {
	b, folder, err := f.openBucket(s.env, strings.TrimRight(args[0], "/")+"/")
	if err != nil {
		return err
	}
	defer b.Close()
	found, err := s.listSnapshots(b, folder)
	if err != nil {
		return err
	}
	rows := make([]any, len(found))
	for i, o := range found {
		rows[i] = map[string]any{
			"time": o.Time.Format(time.RFC3339), "size": o.Size, "series": o.Tag, "url": b.URL(o.Key),
		}
	}
	if !s.print.ForHumans() {
		return s.print.Object(map[string]any{"snapshots": rows}, nil)
	}
	return s.printColumns(rows, []column{{"Time", "time"}, {"Bytes", "size"}, {"Series", "series"}, {"URL", "url"}})
}
