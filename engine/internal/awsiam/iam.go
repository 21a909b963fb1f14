package awsiam

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	signer "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// partition has the one endpoint of IAM in a partition of AWS, and its region.
type partition struct{ iam, region string }

var partitions = map[string]partition{
	"aws":        {"https://iam.amazonaws.com", "us-east-1"},
	"aws-cn":     {"https://iam.cn-north-1.amazonaws.com.cn", "cn-north-1"},
	"aws-us-gov": {"https://iam.us-gov.amazonaws.com", "us-gov-west-1"},
}

// nouns has the word for each kind of principal in the actions of IAM.
var nouns = map[string]string{"user": "User", "role": "Role", "instance-profile": "InstanceProfile"}

// iamRecord is a principal in an answer of IAM. It has one of the IDs.
type iamRecord struct {
	ARN       string `xml:"Arn"`
	UserID    string `xml:"UserId"`
	RoleID    string `xml:"RoleId"`
	ProfileID string `xml:"InstanceProfileId"`
}

func (r iamRecord) uniqueID() string { return r.UserID + r.RoleID + r.ProfileID }

// lookUp asks IAM for a principal. IAM looks for the name in the account of the credentials, so the
// answer counts only if it names the principal's own account.
func (m *method) lookUp(ctx context.Context, a *access, p principal) (iamRecord, error) {
	keys, err := m.credentials(ctx, a)
	if err != nil {
		return iamRecord{}, err
	}
	to, noun := endpointKey{a.outside, "IAM", baseURL(a.config.IAMEndpoint, a.partition.iam)}, nouns[p.kind]
	form := url.Values{"Action": {"Get" + noun}, "Version": {"2010-05-08"}, noun + "Name": {p.name}}
	body, err := m.query(ctx, to, a.partition.region, keys, form, a.config.MaxRetries)
	if refusal, ok := errors.AsType[*refusalError](err); ok && refusal.Code == "NoSuchEntity" {
		return iamRecord{}, notInIAM(p)
	} else if err != nil {
		return iamRecord{}, err
	}
	var answer struct {
		Users    []iamRecord `xml:"GetUserResult>User"`
		Roles    []iamRecord `xml:"GetRoleResult>Role"`
		Profiles []iamRecord `xml:"GetInstanceProfileResult>InstanceProfile"`
	}
	err = decodeDocument(body, &answer)
	found := slices.Concat(answer.Users, answer.Roles, answer.Profiles)
	if err != nil || len(found) != 1 || !uniqueID.MatchString(found[0].uniqueID()) {
		return iamRecord{}, engine.Unreachable("IAM does not answer with one principal: check iam_endpoint")
	}
	if other, err := parseARN(found[0].ARN); err != nil || other.arnPrefix() != p.arnPrefix() {
		return iamRecord{}, notInIAM(p)
	}
	return found[0], nil
}

// notInIAM does not tell whether another account has a principal of that name.
func notInIAM(p principal) error {
	return engine.Invalid("IAM does not show %s to Grove: if it exists, write %s%s to give Grove a role in its account",
		p.canonicalARN(), accountPrefix, p.account)
}

// query signs and sends a request of Grove's own.
func (m *method) query(
	ctx context.Context, to endpointKey, region string, keys aws.Credentials, form url.Values, retries int64,
) ([]byte, error) {
	body := form.Encode()
	rq, err := http.NewRequestWithContext(ctx, http.MethodPost, to.base+"/", strings.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("creating a request to %s: %w", to.service, err)
	}
	rq.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(body)))
	err = signer.NewSigner().SignHTTP(ctx, keys, rq, digest, strings.ToLower(to.service), region, time.Now())
	if err != nil {
		return nil, fmt.Errorf("signing a request to %s: %w", to.service, err)
	}
	return m.send(ctx, to, &signedRequest{host: rq.Host, header: rq.Header, body: body}, retries)
}

// pathLifetime is the time for which a node remembers the path of a user. The path of a role cannot change,
// so it does not expire, and a known role logs in while IAM is down or throttles.
const pathLifetime = 10 * time.Minute

type pathKey struct {
	accessKey
	arn, uniqueID string // arn is the canonical one
}

type cachedPath struct {
	fullARN string
	until   token.Instant
}

// fullARN returns the ARN of a caller with its path.
func (m *method) fullARN(ctx context.Context, rq *engine.Request, who *caller) (string, error) {
	a, err := newAccess(rq, who.principal)
	if err != nil {
		return "", err
	}
	key := pathKey{a.accessKey, who.canonicalARN(), who.uniqueID}
	if cached, ok := m.paths.Get(key); ok && (who.kind == "role" || rq.Now < cached.until) {
		return cached.fullARN, nil
	}
	found, err := m.lookUp(ctx, a, who.principal)
	switch {
	case err != nil:
		return "", err
	case found.uniqueID() != who.uniqueID: // the name now belongs to another principal
		return "", notInIAM(who.principal)
	}
	m.paths.Add(key, cachedPath{found.ARN, rq.Now.Add(pathLifetime)})
	return found.ARN, nil
}
