package backups

// section is a group of inputs in the form of a schedule.
type section struct {
	Title  string
	Inputs []input
}

// input edits the API parameter with its name.
type input struct {
	Name, Label string
	Type        string // of the HTML input, or "textarea"
	Hint        string
}

var sections = []section{
	{"Schedule", []input{
		{"interval", "Interval", "text", "For example 30m or 24h. A plain number counts seconds."},
		{"retain", "Snapshots to keep", "number", "The oldest is deleted after a new one is verified."},
		{"path_prefix", "Folder", "text", "A folder in the bucket, or an absolute path on the leader's machine."},
		{"file_prefix", "Start of the file names", "text", "The default is vault-snapshot."},
	}},
	{"Only for S3", []input{
		{"aws_s3_bucket", "Bucket", "text", "It must exist."},
		{"aws_s3_region", "Region", "text", "The default is us-east-1."},
		{"aws_access_key_id", "Access key ID", "text", "Leave it empty to use the role or the environment of the leader."},
		{"aws_secret_access_key", "Secret access key", "password", "Leave it empty to keep the stored one."},
		{"aws_session_token", "Session token", "password", "Only for temporary credentials."},
		{"aws_s3_endpoint", "Endpoint", "text", "The URL of a store other than AWS."},
		{"aws_s3_ca_cert", "CA of the endpoint", "textarea", "Certificates in PEM format, instead of those of the system."},
		{"aws_s3_kms_key", "KMS key", "text", "The ID or ARN of a key, instead of the default key of S3."},
		{"aws_s3_enable_kms", "Encrypt with KMS", "checkbox", ""},
		{"aws_s3_server_side_encryption", "Encrypt with a key of S3", "checkbox", ""},
		{"aws_s3_force_path_style", "Put the bucket into the path", "checkbox", ""},
		{"aws_s3_disable_tls", "Connect without TLS", "checkbox", ""},
	}},
	{"Only for a folder on the leader", []input{
		{"local_max_space", "Space in bytes", "number", "The limit for all kept files. 0 means none."},
	}},
}
