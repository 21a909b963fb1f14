package site

import "github.com/tokengrove/grove/fsm/refusal"

// S3Version is the cluster version from which a schedule can save its snapshots in S3.
const S3Version = 5

// S3Target is a bucket in S3 or in a compatible store, with the means to access it.
type S3Target struct {
	Bucket     string `cbor:"1,keyasint"`
	Region     string `cbor:"2,keyasint,omitempty"`
	Endpoint   string `cbor:"3,keyasint,omitempty"` // host[:port] or a URL; "" for AWS
	DisableTLS bool   `cbor:"4,keyasint,omitempty"` // for an endpoint without a scheme
	PathStyle  bool   `cbor:"5,keyasint,omitempty"`
	CACert     string `cbor:"6,keyasint,omitempty"` // PEM; "" for the roots of the system
	// AccessKeyID is "" if the leader uses the credentials of its own environment.
	AccessKeyID string `cbor:"7,keyasint,omitempty"`
	// Secret is the secret access key, a line feed and the session token, encrypted with the
	// keyring and S3SecretContext.
	Secret []byte `cbor:"8,keyasint,omitempty"`
	// Encrypt and KMS ask the store to encrypt the objects, with its own key or with KMSKey.
	Encrypt bool   `cbor:"9,keyasint,omitempty"`
	KMS     bool   `cbor:"10,keyasint,omitempty"`
	KMSKey  string `cbor:"11,keyasint,omitempty"`
}

// maxS3Blob is the largest length of the certificates and of the secret of an S3Target, in bytes.
const maxS3Blob = 16 << 10

// S3SecretContext returns the associated data of the secret of a schedule.
func S3SecretContext(schedule string) []byte { return []byte("snapshot-auto/" + schedule) }

func (t *S3Target) check() error {
	longest := max(len(t.Bucket), len(t.Region), len(t.Endpoint), len(t.AccessKeyID), len(t.KMSKey))
	if t.Bucket == "" || longest > maxScheduleText || max(len(t.CACert), len(t.Secret)) > maxS3Blob {
		return refusal.New(refusal.InvalidS3Target, maxScheduleText, maxS3Blob)
	}
	return nil
}

// sameAccess reports whether o, which may be nil, equals t. It ignores the secrets, because each
// encryption of one gives other bytes.
func (t *S3Target) sameAccess(o *S3Target) bool {
	return o != nil && t.Bucket == o.Bucket && t.Region == o.Region && t.Endpoint == o.Endpoint &&
		t.DisableTLS == o.DisableTLS && t.PathStyle == o.PathStyle && t.CACert == o.CACert &&
		t.AccessKeyID == o.AccessKeyID && t.Encrypt == o.Encrypt && t.KMS == o.KMS && t.KMSKey == o.KMSKey
}
