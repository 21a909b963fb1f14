package backups

import "github.com/tokengrove/grove/engine"

// scheduleSchema describes the inputs of a schedule.
var scheduleSchema = &engine.Schema{Replaces: true, Groups: []engine.Group{
	{Title: "Schedule", Fields: []engine.Field{
		{Name: "storage_type", Kind: engine.Text, Default: "aws-s3", Choices: []string{"aws-s3", "local"}},
		{Name: "interval", Kind: engine.Seconds, Help: "For example 30m or 24h. A plain number counts seconds."},
		// It has no default, which an emptied input would send.
		{Name: "retain", Kind: engine.Integer,
			Help: "A new schedule keeps a week by default. The oldest is deleted after a new one is verified."},
		{Name: "path_prefix", Kind: engine.Text,
			Help: "A folder in the bucket, or an absolute path on the leader's machine."},
		{Name: "file_prefix", Kind: engine.Text, Default: "vault-snapshot"},
	}},
	{Title: "Only for S3", Fields: []engine.Field{
		{Name: "aws_s3_bucket", Kind: engine.Text, Help: "It must exist."},
		{Name: "aws_s3_region", Kind: engine.Text, Help: "The default is us-east-1."},
		{Name: "aws_access_key_id", Kind: engine.Text,
			Help: "Leave it empty to use the role or the environment of the leader."},
		{
			Name: "aws_secret_access_key", Kind: engine.Text, Secret: true,
			Help: "Leave it empty to keep the stored one.",
		},
		{Name: "aws_session_token", Kind: engine.Text, Secret: true, Help: "Only for temporary credentials."},
		{Name: "aws_s3_endpoint", Kind: engine.Text, Help: "The URL of a store other than AWS."},
		{Name: "aws_s3_ca_cert", Kind: engine.Text, Format: engine.Multiline,
			Help: "Certificates in PEM format, instead of those of the system."},
		{Name: "aws_s3_kms_key", Kind: engine.Text, Help: "The ID or ARN of a key, instead of the default key of S3."},
		{Name: "aws_s3_enable_kms", Kind: engine.Boolean},
		{Name: "aws_s3_server_side_encryption", Kind: engine.Boolean},
		{Name: "aws_s3_force_path_style", Kind: engine.Boolean},
		{Name: "aws_s3_disable_tls", Kind: engine.Boolean},
	}},
	{Title: "Only for a folder on the leader", Fields: []engine.Field{
		{Name: "local_max_space", Kind: engine.Integer, Help: "The limit for all kept files. 0 means none."},
	}},
}}

var titles = map[string]string{
	"storage_type": "Storage", "retain": "Snapshots to keep", "path_prefix": "Folder",
	"file_prefix": "Start of the file names", "aws_s3_bucket": "Bucket", "aws_s3_region": "Region",
	"aws_access_key_id": "Access key ID", "aws_secret_access_key": "Secret access key",
	"aws_session_token": "Session token", "aws_s3_endpoint": "Endpoint", "aws_s3_ca_cert": "CA of the endpoint",
	"aws_s3_kms_key": "KMS key", "aws_s3_enable_kms": "Encrypt with KMS",
	"aws_s3_server_side_encryption": "Encrypt with a key of S3",
	"aws_s3_force_path_style":       "Put the bucket into the path",
	"aws_s3_disable_tls":            "Connect without TLS", "local_max_space": "Space in bytes",
}

var storageTypes = map[string]string{"aws-s3": "S3 or a compatible store", "local": "A folder on the leader"}
