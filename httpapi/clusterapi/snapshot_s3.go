package clusterapi

import (
	"cmp"
	"crypto/x509"
	"maps"
	"net/url"
	"path"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

const (
	defaultS3Region = "us-east-1"
	// maxS3Prefix leaves room for the file name in the 1,024 bytes of a key.
	maxS3Prefix = 768
)

var (
	validBucket = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._-]{1,61}[A-Za-z0-9]$`)
	validRegion = lazyregexp.New(`^[A-Za-z0-9_-]{1,64}$`)
)

// readS3Fields completes a schedule that saves in a bucket.
func readS3Fields(rq *request.Context, s *fsm.Schedule) error {
	if !rq.Node.SupportsVersion(fsm.S3Version) {
		return apierror.BadRequest("%v", refusal.New(refusal.S3Unsupported, fsm.S3Version))
	}
	s.S3 = s3TargetOf(rq.Fields)
	if err := cmp.Or(checkS3Prefix(s.PathPrefix, s.FilePrefix), checkS3Target(s.S3)); err != nil {
		return err
	}
	if rq.Fields.Integer("local_max_space") != 0 {
		rq.Warn("local_max_space has no effect with storage_type=aws-s3")
	}
	if e := s.S3.Endpoint; strings.HasPrefix(e, "http://") || s.S3.DisableTLS && !strings.HasPrefix(e, "https://") {
		rq.Warn("the snapshots are sent without TLS, so their accessors, " +
			"policies and metadata can be read on the network")
	}
	old, _ := findSchedule(rq)
	if err := readS3Secret(rq, s.S3, old.S3, fsm.S3SecretContext(s.Name)); err != nil {
		return err
	}
	if hasSessionToken(rq, s.S3, fsm.S3SecretContext(s.Name)) {
		rq.Advise(temporaryCredentials, "the snapshots fail")
	}
	return nil
}

const temporaryCredentials = "the stored AWS credentials are temporary, and Grove cannot renew them. When they " +
	"expire, %s. Give the nodes a role, or store a permanent access key"

// hasSessionToken reports whether t, which may be nil, holds temporary credentials.
func hasSessionToken(rq *request.Context, t *fsm.S3Target, context []byte) bool {
	if t == nil || t.AccessKeyID == "" || rq.Node.Keys == nil {
		return false
	}
	secret, _ := rq.Node.Keys.Open(t.Secret, context) // the first use of the store reports the error
	_, session, _ := strings.Cut(string(secret), "\n")
	return session != ""
}

// s3Fields describe a bucket.
var s3Fields = engine.Fields{
	"aws_s3_bucket": engine.Text, "aws_s3_region": engine.Text, "aws_s3_endpoint": engine.Text,
	"aws_s3_ca_cert":    engine.Text,
	"aws_access_key_id": engine.Text, "aws_secret_access_key": engine.Text, "aws_session_token": engine.Text,
	"aws_s3_disable_tls": engine.Boolean, "aws_s3_force_path_style": engine.Boolean,
	"aws_s3_server_side_encryption": engine.Boolean, "aws_s3_enable_kms": engine.Boolean, "aws_s3_kms_key": engine.Text,
}

// s3TargetOf returns the bucket that the s3Fields describe, without its secret.
func s3TargetOf(f engine.Values) *fsm.S3Target {
	return &fsm.S3Target{
		Bucket: f.Text("aws_s3_bucket"), Region: cmp.Or(f.Text("aws_s3_region"), defaultS3Region),
		Endpoint:   f.Text("aws_s3_endpoint"),
		DisableTLS: f.Boolean("aws_s3_disable_tls"), PathStyle: f.Boolean("aws_s3_force_path_style"),
		CACert:      f.Text("aws_s3_ca_cert"),
		AccessKeyID: strings.TrimSpace(f.Text("aws_access_key_id")),
		Encrypt:     f.Boolean("aws_s3_server_side_encryption"), KMS: f.Boolean("aws_s3_enable_kms"),
		KMSKey: f.Text("aws_s3_kms_key"),
	}
}

// checkS3Prefix refuses keys that stores or proxies would rewrite. The listing would miss them, and
// retention would never delete them.
func checkS3Prefix(pathPrefix, filePrefix string) error {
	folder := "/" + strings.Trim(pathPrefix, "/")
	if len(folder) > maxS3Prefix || path.Clean(folder) != folder ||
		strings.ContainsFunc(folder+filePrefix, unicode.IsControl) {
		return apierror.BadRequest("path_prefix %q: want a folder in the bucket such as grove/daily, "+
			"of at most %d bytes, "+
			"without empty segments, dots as segments, or control characters in it or in file_prefix",
			pathPrefix, maxS3Prefix-1)
	}
	return nil
}

func checkS3Target(t *fsm.S3Target) error {
	switch {
	case !validBucket.MatchString(t.Bucket):
		return apierror.BadRequest("aws_s3_bucket %q: want the name of a bucket, of 3 to 63 letters, digits, "+
			"dots and hyphens", t.Bucket)
	case !validRegion.MatchString(t.Region):
		return apierror.BadRequest("aws_s3_region %q: want a name such as eu-central-1", t.Region)
	case t.Endpoint != "" && !validS3Endpoint(t.Endpoint):
		return apierror.BadRequest("aws_s3_endpoint: want HOST[:PORT] or an http or https URL, " +
			"without credentials, bucket or path")
	case t.CACert != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(t.CACert)):
		return apierror.BadRequest("aws_s3_ca_cert: want certificates in PEM format")
	case t.Encrypt && t.KMS:
		return apierror.BadRequest("aws_s3_server_side_encryption and aws_s3_enable_kms are mutually exclusive")
	case t.KMSKey != "" && !t.KMS:
		return apierror.BadRequest("aws_s3_kms_key needs aws_s3_enable_kms=true")
	}
	return nil
}

func validS3Endpoint(text string) bool {
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	return err == nil && u.Hostname() != "" && (u.Scheme == "http" || u.Scheme == "https") &&
		strings.TrimSuffix(text, "/") == u.Scheme+"://"+u.Host
}

// readS3Secret encrypts the secret of the request. Without one, t keeps the secret of old, which
// may be nil, unless that would go with another key ID or to another server.
func readS3Secret(rq *request.Context, t, old *fsm.S3Target, context []byte) (err error) {
	key := strings.TrimSpace(rq.Fields.Text("aws_secret_access_key"))
	session := strings.TrimSpace(rq.Fields.Text("aws_session_token"))
	switch {
	case strings.ContainsFunc(t.AccessKeyID+key+session, unicode.IsControl):
		return apierror.BadRequest(
			"aws_access_key_id, aws_secret_access_key and aws_session_token must each be one line of text")
	case t.AccessKeyID == "" && key+session == "":
		return nil
	case t.AccessKeyID == "":
		return apierror.BadRequest("aws_secret_access_key and aws_session_token need aws_access_key_id")
	case key != "" && rq.Node.Keys == nil:
		return apierror.ErrUnsupportedPath
	case key != "":
		t.Secret, err = rq.Node.Keys.Seal([]byte(key+"\n"+session), context)
		return err
	}
	if session != "" || old == nil || old.AccessKeyID != t.AccessKeyID || old.Endpoint != t.Endpoint ||
		old.DisableTLS != t.DisableTLS {
		return apierror.BadRequest("aws_secret_access_key is needed: " +
			"the stored one is kept only with the same aws_access_key_id and endpoint")
	}
	t.Secret = old.Secret
	return nil
}

// addS3Fields adds the settings of a bucket to the description of its schedule, except the secret.
func addS3Fields(data map[string]any, t *fsm.S3Target) {
	maps.Copy(data, map[string]any{
		"storage_type": "aws-s3", "aws_s3_bucket": t.Bucket, "aws_s3_region": t.Region, "aws_s3_endpoint": t.Endpoint,
		"aws_s3_disable_tls": t.DisableTLS, "aws_s3_force_path_style": t.PathStyle, "aws_s3_ca_cert": t.CACert,
		"aws_access_key_id":             t.AccessKeyID,
		"aws_s3_server_side_encryption": t.Encrypt, "aws_s3_enable_kms": t.KMS, "aws_s3_kms_key": t.KMSKey,
	})
}
