//go:build cloud

package keyservice

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go/logging"
	wrapping "github.com/hashicorp/go-kms-wrapping/v2"
)

const (
	// awsEnvelope is the mechanism of a blob that is encrypted with a key of its own, which KMS wraps.
	awsEnvelope = 1
	// awsDefaultRegion applies if neither the block, the environment nor the machine names a region.
	awsDefaultRegion = "us-east-1"
)

// awsKey is a key of AWS KMS. It reads and writes the blobs of the library's wrapper awskms, which is
// not used because it needs the first SDK of AWS, whose support has ended.
type awsKey struct {
	id  string
	kms *kms.Client
}

func prepareAWS(options map[string]string) (connector, error) {
	if (options["access_key"] == "") != (options["secret_key"] == "") {
		return nil, errors.New("access_key and secret_key must be set together")
	}
	return func(ctx context.Context) (client, error) {
		cfg, err := loadAWSConfig(ctx, options)
		if err != nil {
			return nil, err
		}
		return &awsKey{id: options["kms_key_id"], kms: kms.NewFromConfig(cfg, func(o *kms.Options) {
			if endpoint := options["endpoint"]; endpoint != "" {
				o.BaseEndpoint = new(withScheme(endpoint))
			}
		})}, nil
	}, nil
}

// withScheme completes an endpoint that is only a host.
func withScheme(endpoint string) string {
	if strings.Contains(endpoint, "://") {
		return endpoint
	}
	return "https://" + endpoint
}

// loadAWSConfig finds the region and the credentials. The sources of credentials have Vault's order,
// which differs from that of the SDK: the keys of the block, a web identity, the keys in the
// environment, a profile, and the role of the container or machine.
func loadAWSConfig(ctx context.Context, options map[string]string) (aws.Config, error) {
	env, err := config.NewEnvConfig()
	if err != nil {
		return aws.Config{}, err
	}
	role, session := options["role_arn"], cmp.Or(options["role_session_name"], env.RoleSessionName)
	tokenFile := cmp.Or(options["web_identity_token_file"], env.WebIdentityTokenFilePath)
	hasWebIdentity := options["access_key"] == "" && tokenFile != "" && cmp.Or(role, env.RoleARN) != ""
	cfg, err := config.LoadDefaultConfig(ctx, func(o *config.LoadOptions) error {
		o.Region, o.Logger, o.Retryer = options["region"], logging.Nop{}, newAWSRetryer
		switch {
		case options["access_key"] != "":
			o.Credentials = credentials.NewStaticCredentialsProvider(
				options["access_key"], options["secret_key"], options["session_token"])
		case hasWebIdentity:
			o.Credentials = aws.AnonymousCredentials{} // the token is the proof
		case !env.Credentials.HasKeys():
			o.SharedConfigProfile = cmp.Or(env.SharedConfigProfile, options["shared_creds_profile"])
			if file := options["shared_creds_filename"]; file != "" {
				o.SharedCredentialsFiles = []string{file}
			}
		}
		return nil
	})
	if err != nil {
		return cfg, err
	}
	cfg.BaseEndpoint = nil // AWS_ENDPOINT_URL names the store of backups
	if cfg.Region == "" {
		cfg.Region = regionOfMachine(ctx, cfg)
	}
	switch {
	case hasWebIdentity:
		cfg.Credentials = aws.NewCredentialsCache(stscreds.NewWebIdentityRoleProvider(
			sts.NewFromConfig(cfg), cmp.Or(role, env.RoleARN), stscreds.IdentityTokenFile(tokenFile),
			func(o *stscreds.WebIdentityRoleOptions) { o.RoleSessionName = session }))
	case role != "":
		cfg.Credentials = aws.NewCredentialsCache(stscreds.NewAssumeRoleProvider(
			sts.NewFromConfig(cfg), role, func(o *stscreds.AssumeRoleOptions) { o.RoleSessionName = session }))
	}
	return cfg, ctx.Err() // an interrupted search has found the wrong region
}

// newAWSRetryer repeats a request quickly, so that a caller gets the cause before its deadline.
func newAWSRetryer() aws.Retryer {
	return retry.NewStandard(func(o *retry.StandardOptions) {
		o.MaxBackoff, o.RateLimiter = 200*time.Millisecond, ratelimit.None
	})
}

func regionOfMachine(ctx context.Context, cfg aws.Config) string {
	out, err := imds.NewFromConfig(cfg).GetRegion(ctx, nil)
	if err != nil {
		return awsDefaultRegion // the machine is not an instance of EC2
	}
	return out.Region
}

func (k *awsKey) Encrypt(ctx context.Context, plain []byte, _ ...wrapping.Option) (*wrapping.BlobInfo, error) {
	envelope, err := wrapping.EnvelopeEncrypt(plain)
	if err != nil {
		return nil, err
	}
	out, err := k.kms.Encrypt(ctx, &kms.EncryptInput{KeyId: &k.id, Plaintext: envelope.Key})
	if err != nil {
		return nil, err
	}
	if len(out.CiphertextBlob) == 0 {
		return nil, errors.New("the answer of KMS has no ciphertext")
	}
	key := &wrapping.KeyInfo{Mechanism: awsEnvelope, KeyId: aws.ToString(out.KeyId), WrappedKey: out.CiphertextBlob}
	return &wrapping.BlobInfo{Ciphertext: envelope.Ciphertext, Iv: envelope.Iv, KeyInfo: key}, nil
}

func (k *awsKey) Decrypt(ctx context.Context, blob *wrapping.BlobInfo, _ ...wrapping.Option) ([]byte, error) {
	if blob.KeyInfo.Mechanism != awsEnvelope {
		return nil, fmt.Errorf("the wrapped key has the unknown mechanism %d", blob.KeyInfo.Mechanism)
	}
	// The ciphertext names its key, which an alias may have left since.
	out, err := k.kms.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: blob.KeyInfo.WrappedKey})
	if err != nil {
		return nil, err
	}
	return wrapping.EnvelopeDecrypt(&wrapping.EnvelopeInfo{
		Key: out.Plaintext, Iv: blob.Iv, Ciphertext: blob.Ciphertext,
	})
}
