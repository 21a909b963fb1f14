// Package s3 stores files in a bucket of S3 or of a compatible store.
//
// Contract: no call waits for ever on a store that has stopped answering. Upload succeeds only after
// it has read the object back unchanged. Errors name the object and hold no credentials.
package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/detach"
)

const (
	awsEndpoint = "s3.amazonaws.com"
	attempts    = 3
	// maxObjects bounds the memory of a listing.
	maxObjects = 200_000
)

// Config describes a bucket.
type Config struct {
	// Target has the address and the access key ID. Its encrypted secret is not used.
	Target                  fsm.S3Target
	SecretKey, SessionToken string
	// Getenv provides the credentials if the target has no access key ID; see ambientCredentials.
	Getenv func(string) string
}

// Bucket is a client for one bucket.
type Bucket struct {
	name       string
	client     *minio.Client
	transport  *http.Transport
	encryption encrypt.ServerSide // nil leaves it to the bucket
}

// Open returns a client. It sends nothing.
func Open(c Config) (*Bucket, error) {
	t := &c.Target
	endpoint, err := endpointOf(t)
	if err != nil {
		return nil, err
	}
	b := &Bucket{name: t.Bucket}
	if b.transport, err = newTransport(t.CACert); err != nil {
		return nil, err
	}
	options := &minio.Options{Secure: endpoint.Scheme == "https", Region: t.Region, MaxRetries: attempts}
	if options.Creds = credentials.NewStaticV4(t.AccessKeyID, c.SecretKey, c.SessionToken); t.AccessKeyID == "" {
		if options.Creds, err = ambientCredentials(c.Getenv, t.Endpoint == ""); err != nil {
			return nil, err
		}
	}
	options.Transport = regionalTransport{next: b.transport, credentials: options.Creds}
	if t.PathStyle {
		options.BucketLookup = minio.BucketLookupPath
	}
	if b.client, err = minio.New(endpoint.Host, options); err != nil {
		return nil, fmt.Errorf("S3 endpoint %s: %w", endpoint, err)
	}
	b.client.SetS3EnableDualstack(false) // endpoints in a VPC serve the plain names
	if t.Encrypt {
		b.encryption = encrypt.NewSSE()
	} else if t.KMS {
		b.encryption, err = encrypt.NewSSEKMS(t.KMSKey, nil)
	}
	return b, err
}

func endpointOf(t *fsm.S3Target) (*url.URL, error) {
	text := cmp.Or(t.Endpoint, awsEndpoint)
	switch {
	case strings.Contains(text, "://"):
	case t.DisableTLS:
		text = "http://" + text
	default:
		text = "https://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil ||
		strings.Trim(u.Path, "/") != "" {
		return nil, errors.New("the S3 endpoint must be HOST[:PORT] or a URL without a path")
	}
	return u, nil
}

func newTransport(caPEM string) (*http.Transport, error) {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.MaxIdleConnsPerHost = 32 // a replay of the archive reads so many objects at once
	t.TLSClientConfig, t.DisableCompression = &tls.Config{MinVersion: tls.VersionTLS12}, true
	if caPEM != "" {
		t.TLSClientConfig.RootCAs = x509.NewCertPool()
		if !t.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(caPEM)) {
			return nil, errors.New("the CA of the S3 endpoint has no certificate in PEM format")
		}
	}
	return t, nil
}

// Close closes the connections.
func (b *Bucket) Close() { b.transport.CloseIdleConnections() }

// URL returns the location of an object.
func (b *Bucket) URL(key string) string { return "s3://" + b.name + "/" + key }

// Object is an entry of a listing.
type Object struct {
	Key  string
	Size int64
	// Version changes with the content.
	Version string
}

// List returns the objects whose keys start with prefix and have no further slash.
func (b *Bucket) List(ctx context.Context, prefix string) (all []Object, err error) {
	ctx, cancel := context.WithTimeout(ctx, detach.CallTimeout)
	defer cancel()
	for o := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: prefix}) {
		if err = o.Err; err == nil && len(all) == maxObjects {
			err = fmt.Errorf("it has more than %d objects", maxObjects)
		}
		if err != nil {
			break
		}
		all = append(all, Object{o.Key, o.Size, fmt.Sprint(o.ETag, o.Size, o.LastModified.UnixNano())})
	}
	// The iterator ends without an error when its context does.
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return nil, b.failure("listing", prefix, err)
	}
	return all, nil
}

// Create stores data if the key is free, and reads it back. The error wraps fs.ErrExist if the key is
// taken, which may be the result of an earlier attempt. Create never deletes the object, because others
// may have read it.
func (b *Bucket) Create(ctx context.Context, key string, data []byte) error {
	options := b.putOptions()
	options.SetMatchETagExcept("*")
	return b.put(ctx, key, data, options)
}

// Replace is Create for a key that may be taken.
func (b *Bucket) Replace(ctx context.Context, key string, data []byte) error {
	return b.put(ctx, key, data, b.putOptions())
}

func (b *Bucket) put(ctx context.Context, key string, data []byte, options minio.PutObjectOptions) error {
	putCtx, cancel := context.WithTimeout(ctx, detach.TransferTimeout(int64(len(data))))
	defer cancel()
	options.DisableMultipart = true
	_, err := b.client.PutObject(putCtx, b.name, key, bytes.NewReader(data), int64(len(data)), options)
	if isTaken(err) {
		err = fs.ErrExist
	}
	if err != nil {
		return b.failure("creating", key, err)
	}
	stored, err := b.Get(ctx, key)
	if err == nil && !bytes.Equal(stored, data) {
		err = fmt.Errorf("%s differs from what was uploaded", b.URL(key))
	}
	return err
}

// putOptions has Content-MD5 protect the payload. All stores accept it, and buckets with object lock need it.
func (b *Bucket) putOptions() minio.PutObjectOptions {
	return minio.PutObjectOptions{ServerSideEncryption: b.encryption, SendContentMd5: true, DisableContentSha256: true}
}

// Get returns the content of an object.
func (b *Bucket) Get(ctx context.Context, key string) ([]byte, error) {
	const maxPrealloc = 1 << 30 // the size is only the store's claim
	var content bytes.Buffer
	err := b.Download(ctx, key, func(r io.Reader, size int64) error {
		content.Grow(int(max(0, min(size, maxPrealloc))) + bytes.MinRead)
		_, err := content.ReadFrom(r)
		return err
	})
	return content.Bytes(), err
}

// Download passes the content of an object and its size to read.
func (b *Bucket) Download(ctx context.Context, key string, read func(r io.Reader, size int64) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(detach.CallTimeout, func() { cancel(context.DeadlineExceeded) })
	defer timer.Stop()
	body, info, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, key, minio.GetObjectOptions{})
	if err == nil {
		defer body.Close()
		timer.Reset(detach.TransferTimeout(info.Size))
		err = read(body, info.Size)
	}
	if err != nil {
		return b.failure("reading", key, cmp.Or(context.Cause(ctx), err))
	}
	return nil
}

// Delete deletes an object. A missing one is no error.
func (b *Bucket) Delete(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(ctx, detach.CallTimeout)
	defer cancel()
	if err := b.client.RemoveObject(ctx, b.name, key, minio.RemoveObjectOptions{}); err != nil {
		return b.failure("deleting", key, err)
	}
	return nil
}

// IsMissing reports whether err says that an object does not exist.
func IsMissing(err error) bool {
	var response minio.ErrorResponse
	return errors.As(err, &response) && response.Code == "NoSuchKey"
}

func isTaken(err error) bool {
	response := minio.ToErrorResponse(err)
	return response.StatusCode == http.StatusPreconditionFailed || response.Code == "ConditionalRequestConflict"
}

func isDenied(err error) bool { return minio.ToErrorResponse(err).Code == "AccessDenied" }

// remedies has advice for the error codes whose messages do not name the cause.
var remedies = map[string]string{
	"InvalidObjectState": " The object is in a storage class such as Glacier: restore it, and remove that lifecycle rule",
	"NotImplemented":     " An archive needs a store with conditional writes (If-None-Match)",
}

func (b *Bucket) failure(action, key string, err error) error {
	if code := minio.ToErrorResponse(err).Code; code != "" {
		return fmt.Errorf("%s %s: %s: %w%s", action, b.URL(key), code, err, remedies[code])
	}
	return fmt.Errorf("%s %s: %w", action, b.URL(key), err)
}
