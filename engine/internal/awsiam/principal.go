package awsiam

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

// principal is an IAM user, role or instance profile. Its name is unique in its account, whatever its
// path is.
type principal struct {
	partition, account string
	kind               string // "user", "role" or "instance-profile"
	name               string
	session            string // of an assumed role
}

// principalARN matches the partition, account, type and the rest of an ARN. A path may contain any
// visible character.
var principalARN = lazyregexp.New(
	`^arn:(aws[a-z-]*):(?:iam|sts)::(\d{12}):(user|role|instance-profile|assumed-role)/([!-~]*[\w+=,.@-])$`)

// parseARN accepts the ARNs of IAM, and that of a role's session, which stands for the role.
func parseARN(arn string) (principal, error) {
	if m := principalARN.FindStringSubmatch(arn); m != nil {
		p, segments := principal{partition: m[1], account: m[2], kind: m[3]}, strings.Split(m[4], "/")
		if p.kind != "assumed-role" {
			p.name = segments[len(segments)-1]
			return p, nil
		}
		if len(segments) == 2 && segments[0] != "" {
			p.kind, p.name, p.session = "role", segments[0], segments[1]
			return p, nil
		}
	}
	return principal{}, fmt.Errorf("%.200q is not the ARN of an IAM role or user, "+
		"such as arn:aws:iam::111122223333:role/web", arn)
}

// arnPrefix returns the start of the principal's ARN, up to its path.
func (p principal) arnPrefix() string {
	return "arn:" + p.partition + ":iam::" + p.account + ":" + p.kind + "/"
}

// canonicalARN returns the ARN without a path, because STS does not tell the path of a role.
func (p principal) canonicalARN() string { return p.arnPrefix() + p.name }
