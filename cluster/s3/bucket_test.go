package s3_test

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster/s3"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/s3test"
)

func open(t *testing.T, store *s3test.Server, change func(*fsm.S3Target)) *s3.Bucket {
	t.Helper()
	target := fsm.S3Target{Bucket: store.Bucket, Region: "us-east-1", Endpoint: store.URL, AccessKeyID: s3test.AccessKeyID}
	change(&target)
	b, err := s3.Open(s3.Config{Target: target, SecretKey: s3test.SecretKey})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Close)
	return b
}

func upload(t *testing.T, b *s3.Bucket, key, content string) error {
	return b.Upload(t.Context(), key, io.NewSectionReader(strings.NewReader(content), 0, int64(len(content))))
}

func TestUploadAndList(t *testing.T) {
	store := s3test.Start(t)
	b := open(t, store, func(target *fsm.S3Target) { target.KMS, target.KMSKey = true, "alias/backups" })
	want := []s3.Object{{Key: "a b/größe+1", Size: 5}, {Key: "a b/in parts", Size: 17 << 20}}
	for _, o := range slices.Backward(want) {
		if err := upload(t, b, o.Key, strings.Repeat("x", int(o.Size))); err != nil {
			t.Fatal(err)
		}
	}
	if got := store.LastUpload.Load().Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"); got != "alias/backups" {
		t.Errorf("got the KMS key %q, want alias/backups", got)
	}
	if got, err := b.List(t.Context(), "a b/"); err != nil || len(got) != 2 || got[1].Key != want[1].Key ||
		got[1].Size != want[1].Size || got[1].Version == got[0].Version || got[0].Size != want[0].Size {
		t.Errorf("got %v and the error %v, want %v", got, err, want)
	}
}

func TestFailedUploadLeavesNoObject(t *testing.T) {
	store := s3test.Start(t)
	store.Corrupt.Store(true)
	object := "s3://" + store.Bucket + "/a"
	for want, change := range map[string]func(*fsm.S3Target){
		"verifying the upload: " + object + " differs": func(*fsm.S3Target) {},
		"uploading " + object + ": InvalidAccessKeyId": func(target *fsm.S3Target) { target.AccessKeyID = "OTHER" },
		"uploading s3://missing/a: NoSuchBucket":       func(target *fsm.S3Target) { target.Bucket = "missing" },
	} {
		if err := upload(t, open(t, store, change), "a", "content"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if keys := store.Keys(); len(keys) > 0 {
		t.Errorf("got the objects %q, want none", keys)
	}
}

func TestUploadsMeetAPolicyThatDemandsConditions(t *testing.T) {
	store := s3test.Start(t)
	store.DemandsConditions.Store(true)
	b := open(t, store, func(*fsm.S3Target) {})
	for key, size := range map[string]int{"small": 1, "in parts": 17 << 20} {
		if err := upload(t, b, key, strings.Repeat("x", size)); err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
	if err := upload(t, b, "small", "x"); err != nil {
		t.Errorf("repeating an upload: %v", err)
	}
	if err := upload(t, b, "small", "y"); !errors.Is(err, fs.ErrExist) {
		t.Errorf("other content for a taken key: got %v, want fs.ErrExist", err)
	}
	if got, err := b.Get(t.Context(), "small"); string(got) != "x" {
		t.Errorf("got %q and the error %v, want the first content", got, err)
	}
}

func TestErrorsOfUnsuitableStoresNameTheCause(t *testing.T) {
	store := s3test.Start(t)
	store.RejectsConditions.Store(true)
	b := open(t, store, func(*fsm.S3Target) {})
	if err := upload(t, b, "snapshot", "x"); err != nil {
		t.Errorf("a snapshot needs no condition: %v", err)
	}
	if err := b.Create(t.Context(), "log", []byte("x")); !strings.Contains(fmt.Sprint(err), "conditional writes") {
		t.Errorf("got %v, want an error about conditional writes", err)
	}
	store.Glacier.Store(true)
	if _, err := b.Get(t.Context(), "snapshot"); !strings.Contains(fmt.Sprint(err), "Glacier") || s3.IsMissing(err) {
		t.Errorf("got %v, want an error about Glacier", err)
	}
}
