package awsiam

import (
	"cmp"
	"context"
	"crypto/sha256"
	"net/url"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

// expiryMargin is the least time that temporary credentials must have left.
const expiryMargin = 2 * time.Minute

// credentials returns those with which Grove reads the IAM of the account of a.
func (m *method) credentials(ctx context.Context, a *access) (aws.Credentials, error) {
	if a.account.Role == "" {
		return m.ownCredentials(ctx, a)
	}
	if keys, ok := m.sessions.Get(a.accessKey); ok && time.Until(keys.Expires) > expiryMargin {
		return keys, nil
	}
	keys, err := m.assumeRole(ctx, a)
	if err == nil {
		m.sessions.Add(a.accessKey, keys)
	}
	return keys, err
}

// ownCredentials returns the key of the mount, or else the credentials of the node.
func (m *method) ownCredentials(ctx context.Context, a *access) (aws.Credentials, error) {
	switch c := a.config; {
	case c.hasHalfKey():
		return aws.Credentials{}, engine.Invalid("config/client needs both access_key and secret_key, or neither")
	case c.AccessKey != "":
		secret, err := a.rq.Open(secretLabel, c.SecretKey)
		return aws.Credentials{AccessKeyID: c.AccessKey, SecretAccessKey: string(secret)}, err
	}
	return m.node.retrieve(ctx, a.outside, a.partition)
}

func (m *method) assumeRole(ctx context.Context, a *access) (aws.Credentials, error) {
	own, err := m.ownCredentials(ctx, a)
	if err != nil {
		return own, err
	}
	form := url.Values{
		"Action": {"AssumeRole"}, "Version": {"2011-06-15"}, "RoleArn": {a.account.Role},
		"RoleSessionName": {"grove"}, "DurationSeconds": {"900"},
	}
	if a.account.ExternalID != "" {
		form.Set("ExternalId", a.account.ExternalID)
	}
	region := cmp.Or(a.config.STSRegion, a.partition.region)
	to := endpointKey{a.outside, "STS", baseURL(a.config.STSEndpoint, regionalSTS(ctx, region, false, false))}
	body, err := m.query(ctx, to, region, own, form, a.config.MaxRetries)
	if err != nil {
		return aws.Credentials{}, err
	}
	var answer struct {
		ID      string    `xml:"AssumeRoleResult>Credentials>AccessKeyId"`
		Secret  string    `xml:"AssumeRoleResult>Credentials>SecretAccessKey"`
		Token   string    `xml:"AssumeRoleResult>Credentials>SessionToken"`
		Expires time.Time `xml:"AssumeRoleResult>Credentials>Expiration"`
	}
	if decodeDocument(body, &answer) != nil || answer.ID == "" {
		return aws.Credentials{}, engine.Unreachable("STS does not answer with credentials for sts_role")
	}
	return aws.Credentials{
		AccessKeyID: answer.ID, SecretAccessKey: answer.Secret, SessionToken: answer.Token, Expires: answer.Expires,
	}, nil
}

// nodeCredentials finds the credentials of the node as the tools of AWS do: in its environment, its shared
// files, or the role of its pod, container or machine. They belong to the node and to no mount, so the SDK
// fetches them over the node's own connections.
type nodeCredentials struct {
	mu       sync.Mutex
	provider aws.CredentialsProvider // caches and refreshes them; nil until they were found
}

func (n *nodeCredentials) retrieve(ctx context.Context, o *remote.Outside, p partition) (aws.Credentials, error) {
	const remedy = "write access_key and secret_key to config/client"
	if !o.AllowsAmbient() {
		return aws.Credentials{}, engine.Invalid("this mount may not use the AWS credentials of the node: " + remedy)
	}
	n.mu.Lock()
	provider := n.provider
	n.mu.Unlock()
	// The errors of the SDK name files and addresses, which a client without a token must not see.
	if provider == nil {
		cfg, err := config.LoadDefaultConfig(ctx, config.WithDefaultRegion(p.region),
			config.WithCredentialsCacheOptions(func(c *aws.CredentialsCacheOptions) { c.ExpiryWindow = expiryMargin }))
		if err != nil {
			return aws.Credentials{}, engine.Unreachable("the AWS profile or variables of this node are invalid: " +
				"correct them, or " + remedy)
		}
		provider = cfg.Credentials
	}
	var keys aws.Credentials
	err := o.Call(ctx, remote.Target{Key: "AWS credentials", Name: "the source of AWS credentials"}, func() (err error) {
		keys, err = provider.Retrieve(ctx)
		return err
	})
	if remote.NotAsked(err) {
		return keys, err
	}
	if err != nil {
		return keys, engine.Unreachable("this node finds no AWS credentials: give it an IAM role, or " + remedy)
	}
	n.mu.Lock()
	n.provider = provider
	n.mu.Unlock()
	return keys, nil
}

// access is the way of one mount to the IAM of one account.
type access struct {
	accessKey
	rq     *engine.Request
	config *clientConfig
}

// accessKey has all that an answer of IAM depends on, so that no cache serves another mount or account.
type accessKey struct {
	outside   *remote.Outside
	mount     string
	client    [sha256.Size]byte // of the stored config/client
	partition partition
	accountID string
	account   accountConfig
}

func newAccess(rq *engine.Request, p principal) (*access, error) {
	c, err := loadClient(rq)
	if err != nil {
		return nil, err
	}
	part, known := partitions[p.partition]
	if !known {
		if c.IAMEndpoint == "" || c.STSRegion == "" {
			return nil, engine.Invalid("the partition %s needs iam_endpoint and sts_region in config/client", p.partition)
		}
		part.region = c.STSRegion
	}
	account, err := loadAccount(rq, p.account)
	stored, _ := rq.Storage.Find(clientKey)
	return &access{accessKey{rq.Outside, rq.Mount.UUID, sha256.Sum256(stored), part, p.account, account}, rq, c}, err
}
