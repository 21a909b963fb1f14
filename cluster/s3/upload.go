package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/minio/minio-go/v7"

	"github.com/tokengrove/grove/internal/detach"
)

const (
	minPartSize = 16 << 20
	maxParts    = 10_000
)

// Upload stores the content of file under a new key, and verifies the object. It deletes an object that it
// could not verify, so that nobody takes it for a backup. Some stores refuse a conditional write and some
// policies demand one, so Upload adds the condition only after a refusal.
func (b *Bucket) Upload(ctx context.Context, key string, file *io.SectionReader) error {
	err := b.send(ctx, key, file, false)
	if isDenied(err) {
		return b.UploadIfMissing(ctx, key, file)
	}
	return b.verifyUpload(ctx, key, file, err)
}

// UploadIfMissing is Upload for a store with conditional writes. The error wraps fs.ErrExist if the key has
// other content.
func (b *Bucket) UploadIfMissing(ctx context.Context, key string, file *io.SectionReader) error {
	return b.verifyUpload(ctx, key, file, b.send(ctx, key, file, true))
}

func (b *Bucket) verifyUpload(ctx context.Context, key string, file *io.SectionReader, sendErr error) error {
	taken := isTaken(sendErr) // perhaps by an attempt whose answer was lost
	if sendErr != nil && !taken {
		return b.failure("uploading", key, sendErr)
	}
	switch err := b.compare(ctx, key, file); {
	case err == nil:
		return nil
	case taken:
		return errors.Join(b.failure("uploading", key, fs.ErrExist), err)
	default:
		return errors.Join(fmt.Errorf("verifying the upload: %w", err), b.Delete(ctx, key))
	}
}

// compare returns an error unless an object has the content of file.
func (b *Bucket) compare(ctx context.Context, key string, file *io.SectionReader) error {
	want, got := sha256.New(), sha256.New()
	if _, err := io.Copy(want, io.NewSectionReader(file, 0, file.Size())); err != nil {
		return err
	}
	err := b.Download(ctx, key, func(r io.Reader, _ int64) error {
		_, err := io.Copy(got, io.LimitReader(r, file.Size()+1))
		return err
	})
	if err == nil && !bytes.Equal(got.Sum(nil), want.Sum(nil)) {
		err = fmt.Errorf("%s differs from what was uploaded", b.URL(key))
	}
	return err
}

// send drives a multipart upload itself, because S3 takes the condition only with the last request, and the
// library sends it with the first.
func (b *Bucket) send(ctx context.Context, key string, file *io.SectionReader, ifMissing bool) error {
	ctx, cancel := context.WithTimeout(ctx, detach.TransferTimeout(file.Size()))
	defer cancel()
	whole, last := b.putOptions(), minio.PutObjectOptions{}
	if ifMissing {
		whole.SetMatchETagExcept("*")
		last.SetMatchETagExcept("*")
	}
	if !ifMissing || file.Size() < minPartSize {
		_, err := b.client.PutObject(ctx, b.name, key, io.NewSectionReader(file, 0, file.Size()), file.Size(), whole)
		return err
	}
	core := minio.Core{Client: b.client}
	id, err := core.NewMultipartUpload(ctx, b.name, key, b.putOptions())
	if err != nil {
		return err
	}
	parts, err := b.sendParts(ctx, key, id, file)
	if err == nil {
		_, err = core.CompleteMultipartUpload(ctx, b.name, key, id, parts, last)
	}
	if err != nil {
		_ = core.AbortMultipartUpload(ctx, b.name, key, id) // otherwise the bucket's lifecycle rule removes the parts
	}
	return err
}

func (b *Bucket) sendParts(ctx context.Context, key, id string, file *io.SectionReader) ([]minio.CompletePart, error) {
	var parts []minio.CompletePart
	buffer := make([]byte, max(minPartSize, file.Size()/maxParts+1))
	for offset := int64(0); offset < file.Size(); offset += int64(len(buffer)) {
		data := buffer[:min(int64(len(buffer)), file.Size()-offset)]
		if n, err := file.ReadAt(data, offset); n < len(data) {
			return nil, err
		}
		sum, number := md5.Sum(data), len(parts)+1
		part, err := minio.Core{Client: b.client}.PutObjectPart(ctx, b.name, key, id, number,
			bytes.NewReader(data), int64(len(data)),
			minio.PutObjectPartOptions{Md5Base64: base64.StdEncoding.EncodeToString(sum[:]), DisableContentSha256: true})
		if err != nil {
			return nil, err
		}
		parts = append(parts, minio.CompletePart{PartNumber: number, ETag: part.ETag})
	}
	return parts, nil
}
