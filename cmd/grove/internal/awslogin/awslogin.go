// Package awslogin builds the body of a login with the method aws, for the command line and the agent.
// The body is a signed GetCallerIdentity request, which the server sends to STS. The secret key stays here.
package awslogin

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	signer "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go/logging"
)

const (
	// defaultRegion is that of the global endpoint, which a mount uses by default.
	defaultRegion = "us-east-1"
	autoRegion    = "auto"
	requestBody   = "Action=GetCallerIdentity&Version=2011-06-15"
	// searchTimeout bounds the search for credentials, which may run a credential_process.
	searchTimeout = time.Minute
)

// Options describe a login. The zero value signs for the global endpoint, with the credentials that the
// tools of AWS would use.
type Options struct {
	Region   string // "auto" is that of the environment, the profile or the machine
	ServerID string // the mount's iam_server_id_header_value

	AccessKey, SecretKey, SessionToken string
}

// Validate refuses a part of a key, for which other credentials would silently stand in.
func (o Options) Validate() error {
	if (o.AccessKey == "") != (o.SecretKey == "") || o.AccessKey == "" && o.SessionToken != "" {
		return errors.New("the ID and the secret of an AWS access key are needed together")
	}
	return nil
}

// Body returns the fields of a login with a role, which may be "". STS accepts them for 15 minutes. Each
// call looks for the credentials again, because their files and sessions are replaced.
func (o Options) Body(ctx context.Context, role string) (map[string]any, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	keys, region, err := o.findCredentials(ctx)
	if err != nil {
		return nil, fmt.Errorf("finding AWS credentials in the variables, the profile, "+
			"or the role of this pod, container or machine: %w", err)
	}
	rq, err := o.sign(ctx, keys, region)
	if err != nil {
		return nil, fmt.Errorf("signing for the AWS region %q: %w", region, err)
	}
	headers, err := json.Marshal(rq.Header)
	encode := base64.StdEncoding.EncodeToString
	return map[string]any{
		"role": role, "iam_http_request_method": rq.Method, "iam_request_url": encode([]byte(rq.URL.String())),
		"iam_request_body": encode([]byte(requestBody)), "iam_request_headers": encode(headers),
	}, err
}

// findCredentials also returns the region for which to sign.
func (o Options) findCredentials(ctx context.Context) (keys aws.Credentials, region string, err error) {
	keys = aws.Credentials{AccessKeyID: o.AccessKey, SecretAccessKey: o.SecretKey, SessionToken: o.SessionToken}
	if region = cmp.Or(o.Region, defaultRegion); keys.HasKeys() && region != autoRegion {
		return keys, region, nil
	}
	if region == autoRegion {
		region = detectRegion(ctx)
	}
	if keys.HasKeys() {
		return keys, region, nil
	}
	cfg, err := config.LoadDefaultConfig(ctx, config.WithDefaultRegion(region), config.WithLogger(logging.Nop{}))
	if err == nil {
		keys, err = cfg.Credentials.Retrieve(ctx)
	}
	return keys, region, err
}

// detectRegion falls back to the default, as Vault does.
func detectRegion(ctx context.Context) string {
	cfg, err := config.LoadDefaultConfig(ctx, config.WithLogger(logging.Nop{}))
	if err == nil && cfg.Region == "" {
		if machine, err := imds.NewFromConfig(cfg).GetRegion(ctx, nil); err == nil {
			return machine.Region
		}
	}
	return cmp.Or(cfg.Region, defaultRegion)
}

func (o Options) sign(ctx context.Context, keys aws.Credentials, region string) (*http.Request, error) {
	endpoint, err := sts.NewDefaultEndpointResolverV2().ResolveEndpoint(ctx, sts.EndpointParameters{
		Region: &region, UseGlobalEndpoint: new(region == defaultRegion),
	})
	if err != nil {
		return nil, err
	}
	rq, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint.URI.String()+"/", strings.NewReader(requestBody))
	if err != nil {
		return nil, err
	}
	rq.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	if o.ServerID != "" {
		rq.Header.Set("X-Vault-AWS-IAM-Server-ID", o.ServerID)
	}
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(requestBody)))
	return rq, signer.NewSigner().SignHTTP(ctx, keys, rq, digest, "sts", region, time.Now())
}
