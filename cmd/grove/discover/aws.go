//go:build cloud

package discover

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	signer "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go/logging"
)

func checkInstances(args arguments) error {
	switch {
	case cmp.Or(args["service"], "ec2") != "ec2":
		return fmt.Errorf("service is %q, and only ec2 is supported; use provider=dns with ECS", args["service"])
	case !slices.Contains([]string{"", "private_v4", "public_v4", "public_v6"}, args["addr_type"]):
		return fmt.Errorf("addr_type is %q, and must be private_v4, public_v4 or public_v6", args["addr_type"])
	case (args["access_key_id"] == "") != (args["secret_access_key"] == ""):
		return errors.New("access_key_id and secret_access_key are needed together")
	}
	return nil
}

// instancesResponse has the fields of the response to DescribeInstances that name addresses, or
// those of an error.
type instancesResponse struct {
	Instances []struct {
		Private string   `xml:"privateIpAddress"`
		Public  string   `xml:"ipAddress"`
		IPv6    []string `xml:"networkInterfaceSet>item>ipv6AddressesSet>item>ipv6Address"`
	} `xml:"reservationSet>item>instancesSet>item"`
	Code    string `xml:"Errors>Error>Code"`
	Message string `xml:"Errors>Error>Message"`
}

// findInstances returns the running EC2 instances that have a tag.
func findInstances(ctx context.Context, _ Services, args arguments) (hosts []string, err error) {
	r, err := describeInstances(ctx, args)
	if err != nil {
		return nil, fmt.Errorf("listing the instances of EC2: %w", err)
	}
	for _, instance := range r.Instances {
		switch args["addr_type"] {
		case "public_v4":
			hosts = append(hosts, instance.Public)
		case "public_v6":
			hosts = append(hosts, instance.IPv6...)
		default:
			hosts = append(hosts, instance.Private)
		}
	}
	return hosts, nil
}

// describeInstances lets the SDK find credentials and sign, but does not use its package ec2, which
// has the code for hundreds of other requests.
func describeInstances(ctx context.Context, args arguments) (*instancesResponse, error) {
	cfg, err := loadAWSConfig(ctx, args)
	if err != nil {
		return nil, err
	}
	rq, err := newInstancesRequest(ctx, cfg, args)
	if err != nil {
		return nil, err
	}
	response, err := cfg.HTTPClient.Do(rq)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	var r instancesResponse
	err = xml.NewDecoder(io.LimitReader(response.Body, 16<<20)).Decode(&r)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %.100s: %.500q", response.Status, r.Code, r.Message)
	}
	return &r, err
}

// newInstancesRequest returns a signed request for the running instances that have the tag.
func newInstancesRequest(ctx context.Context, cfg aws.Config, args arguments) (*http.Request, error) {
	endpoint := args["endpoint"]
	if endpoint == "" {
		var err error
		if endpoint, err = ec2Endpoint(ctx, cfg.Region); err != nil {
			return nil, err
		}
	}
	body := url.Values{
		"Action": {"DescribeInstances"}, "Version": {"2016-11-15"},
		"Filter.1.Name": {"tag:" + args["tag_key"]}, "Filter.1.Value.1": {args["tag_value"]},
		"Filter.2.Name": {"instance-state-name"}, "Filter.2.Value.1": {"running"},
	}.Encode()
	rq, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	rq.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	keys, err := cfg.Credentials.Retrieve(ctx)
	if err != nil {
		return nil, err
	}
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(body)))
	return rq, signer.NewSigner().SignHTTP(ctx, keys, rq, digest, "ec2", cfg.Region, time.Now())
}

// ec2Endpoint returns the URL of EC2 in a region. The SDK offers the domains of its partitions only
// through the package of a service, and EC2 has the same domain as STS.
func ec2Endpoint(ctx context.Context, region string) (string, error) {
	e, err := sts.NewDefaultEndpointResolverV2().ResolveEndpoint(ctx, sts.EndpointParameters{Region: &region})
	return strings.Replace(e.URI.String(), "//sts.", "//ec2.", 1), err
}

// loadAWSConfig takes credentials and region from the arguments, or else from where the SDK looks: the
// environment, its files, and the instance.
func loadAWSConfig(ctx context.Context, args arguments) (aws.Config, error) {
	cfg, err := config.LoadDefaultConfig(ctx, config.WithEC2IMDSRegion(), func(o *config.LoadOptions) error {
		o.Region, o.Logger = args["region"], logging.Nop{}
		o.HTTPClient = awshttp.NewBuildableClient().WithTimeout(5 * time.Second)
		if id := args["access_key_id"]; id != "" {
			o.Credentials = credentials.NewStaticCredentialsProvider(id, args["secret_access_key"],
				args["session_token"])
		}
		return nil
	})
	if err != nil && args["region"] == "" {
		err = fmt.Errorf("the argument region is not set, and the environment does not tell it: %w", err)
	}
	return cfg, err
}
