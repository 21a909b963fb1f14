package clusterapi_test

import (
	"os"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const (
	s3Config = "sys/storage/raft/snapshot-auto/config/s3"
	s3Secret = "the-secret-access-key"
)

func s3Schedule(changes ...obj) obj {
	return apitest.Merged(obj{
		"interval": "1h", "storage_type": "aws-s3", "aws_s3_bucket": "backups", "aws_s3_endpoint": "127.0.0.1:9000",
		"aws_access_key_id": "ID", "aws_secret_access_key": s3Secret,
	}, changes...)
}

func TestS3SecretIsProtected(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.RaiseClusterVersion()
	s.Enable("file", s.File)
	s.Post(rootID, s3Config, s3Schedule(obj{"aws_session_token": "the-session"})).Want(204).Advises("credentials are temporary")
	s.Post(rootID, s3Config, s3Schedule(obj{"retain": 9, "aws_secret_access_key": nil})).Want(204)
	s.Get(rootID, s3Config).Want(200).Is("data.storage_type", "aws-s3").Is("data.aws_s3_region", "us-east-1").Is("data.retain", 9).
		Is("data.aws_access_key_id", "ID").Is("data.aws_secret_access_key", nil).Is("data.aws_session_token", nil)
	var stored fsm.Schedule
	s.Store.View(func(m *fsm.Machine) { stored, _ = m.Maintenance().Schedule("s3") })
	if got, err := s.Keys.Open(stored.S3.Secret, fsm.S3SecretContext("s3")); string(got) != s3Secret+"\nthe-session" {
		t.Errorf("got the secret %q and the error %v, want the one of the first write", got, err)
	}
	s.WantNotInLog(s3Secret, "the-session")
	trail, err := os.ReadFile(s.File)
	if text := string(trail); err != nil || strings.Contains(text, s3Secret) || !strings.Contains(text, `"aws_secret_access_key":"hmac-sha256:`) {
		t.Errorf("got the error %v and the audit trail %s, want a hashed secret", err, trail)
	}
}

func TestS3ScheduleRefused(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	s.Post(rootID, s3Config, s3Schedule()).Want(204)
	for _, c := range []struct {
		change obj
		want   string
	}{
		{obj{"aws_s3_bucket": nil}, "want the name of a bucket"},
		{obj{"aws_s3_bucket": "s3://backups"}, "want the name of a bucket"},
		{obj{"aws_s3_region": "eu/1"}, "aws_s3_region"},
		{obj{"aws_s3_endpoint": "https://127.0.0.1/backups"}, "aws_s3_endpoint"},
		{obj{"aws_s3_endpoint": "https://id:key@127.0.0.1"}, "aws_s3_endpoint"},
		{obj{"aws_s3_ca_cert": "ca.crt"}, "PEM"},
		{obj{"path_prefix": "a/../b"}, "want a folder in the bucket"},
		{obj{"path_prefix": "s3://backups/a"}, "want a folder in the bucket"},
		{obj{"aws_s3_kms_key": "k"}, "needs aws_s3_enable_kms"},
		{obj{"aws_s3_enable_kms": true, "aws_s3_server_side_encryption": true}, "mutually exclusive"},
		{obj{"aws_access_key_id": nil}, "need aws_access_key_id"},
		{obj{"aws_secret_access_key": "a\nb"}, "one line"},
		{obj{"aws_secret_access_key": nil, "aws_s3_endpoint": "127.0.0.1:9001"}, "aws_secret_access_key is needed"},
		{obj{"aws_session_token": strings.Repeat("x", 20000)}, "at most 16384 bytes"},
	} {
		s.Post(rootID, s3Config, s3Schedule(c.change)).Refused(400, c.want)
	}
}

// TestBackupsAcrossTheUpgrade checks that a stored policy gains nothing when the cluster version
// rises. An allowed save gives a 404, because the server of this test cannot take snapshots.
func TestBackupsAcrossTheUpgrade(t *testing.T) {
	t.Parallel()
	const path = "sys/storage/raft/snapshot"
	rule := func(pattern string) string { return `path "` + pattern + `" { capabilities = ["read", "update"] }` }
	s := apitest.NewServer(t)
	s.Apply(&fsm.SetClusterVersion{Version: fsm.S3Version - 1})
	s.Post(rootID, s3Config, s3Schedule()).Refused(400, "finish the upgrade")
	s.Post(rootID, "sys/policies/acl/agent", obj{"policy": rule(path)}).Want(200)
	agent := s.Token(obj{"policies": []string{"agent"}})
	s.RaiseClusterVersion()
	s.Get(agent, path).Want(403)

	s.Post(rootID, "sys/policies/acl/agent", obj{"policy": rule(path)}).Want(204)
	s.Get(agent, path).Want(404)
	s.Post(agent, path, nil).Want(403)
	s.Post(agent, "sys/capabilities-self", obj{"path": path}).Is("data.capabilities", []string{"read", "update"})
	for _, pattern := range []string{"*", path + "*", "sys/storage/+/snapshot"} {
		s.Post(rootID, "sys/policies/acl/agent", obj{"policy": rule(pattern)})
		s.Get(agent, path).Want(403)
	}
}
