package migrate_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/migrate"
	"github.com/tokengrove/grove/test/testservices"
)

func TestAWSRolesKeepTheirIDs(t *testing.T) {
	p, aws := newPair(t), testservices.NewAWS(t)
	web, client := aws.Create("111122223333", "role/web"), aws.Client("111122223333")
	login := testservices.NewAWSLogin().Sign(aws.Keys(web)).Fields("web")
	p.writeOld("sys/auth/aws", obj{"type": "aws"})
	p.writeOld("auth/aws/config/client", client)
	p.writeOld("auth/aws/config/identity", obj{"iam_metadata": []string{}})
	p.writeOld("auth/aws/config/sts/444455556666", obj{"sts_role": "arn:aws:iam::444455556666:role/grove", "external_id": "a"})
	p.writeOld("auth/aws/role/web", obj{"bound_iam_principal_arn": web.ARN, "ttl": "1h"})
	p.writeOld("auth/aws/role/inferred", obj{"bound_iam_principal_arn": web.ARN})
	p.set("auth/aws/role/inferred", "inferred_entity_type", "ec2_instance")
	p.set("auth/aws/config/client", "rotation_period", 3600)
	entity := p.old.Post("", "auth/aws/login", login).Want(200).Text("auth.entity_id")
	successor := aws.Create("111122223333", "role/web")
	aws.Requests()

	report := fmt.Sprintf("%+v", p.run(func(*migrate.Config) {}))
	for _, want := range []string{"does not reveal secret_key", "These roles need EC2", "neither rotates"} {
		if !strings.Contains(report, want) {
			t.Errorf("the report lacks %q: %s", want, report)
		}
	}
	if got := aws.Requests(); len(got) > 0 {
		t.Errorf("the migration has called AWS: %v", got)
	}
	p.Get(root, "auth/aws/role/inferred").Want(404)
	p.Get(root, "auth/aws/config/identity").Is("data.iam_metadata", []any{})
	p.Get(root, "auth/aws/config/sts/444455556666").Is("data.external_id", "a")
	p.Post("", "auth/aws/login", login).Want(200).Is("auth.entity_id", entity).Is("auth.lease_duration", 3600)
	p.Post("", "auth/aws/login", testservices.NewAWSLogin().Sign(aws.Keys(successor)).Fields("web")).Want(400)

	p.Post(root, "auth/aws/config/client", obj{"access_key": "NEW", "secret_key": "new"}).Want(204)
	p.writeOld("auth/aws/config/client", obj{"iam_server_id_header_value": "ours"})
	p.writeOld("auth/aws/role/web", obj{"bound_iam_principal_arn": web.ARN})
	p.run(func(*migrate.Config) {})
	p.Get(root, "auth/aws/config/client").Is("data.access_key", "NEW").Is("data.secret_key_set", true).
		Is("data.iam_server_id_header_value", "ours")
	p.Get(root, "auth/aws/role/web").Is("data.bound_iam_principal_id", []any{successor.ID})
}

func TestAWSRolesWaitForTheirConfiguration(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/auth/aws", obj{"type": "aws"})
	p.writeOld("auth/aws/config/client", obj{"iam_server_id_header_value": "ours"})
	p.writeOld("auth/aws/role/web", obj{"bound_iam_principal_arn": "arn:aws:iam::111122223333:role/*"})
	p.set("auth/aws/config/client", "sts_region", "no region")
	p.run(func(*migrate.Config) {})
	p.Get(root, "auth/aws/role/web").Want(404)
	delete(p.edits, "auth/aws/config/client")
	p.run(func(*migrate.Config) {})
	p.Get(root, "auth/aws/role/web").Want(200)
}

func TestAWSConfigurationStaysDeleted(t *testing.T) {
	const path = "auth/aws/config/client"
	p := newPair(t)
	p.writeOld("sys/auth/aws", obj{"type": "aws"})
	p.writeOld(path, obj{"iam_server_id_header_value": "ours"})
	p.copyExactly()
	p.Delete(root, path).Want(204)
	p.wantDifferences(p.copy(), "kept "+path)
	p.Get(root, path).Want(404)
}
