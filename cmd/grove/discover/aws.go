//go:build cloud

package discover

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/credentials"
	"github.com/aws/aws-sdk-go/aws/ec2metadata"
	"github.com/aws/aws-sdk-go/aws/session"
	signer "github.com/aws/aws-sdk-go/aws/signer/v4"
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
	s, err := newSession(ctx, args)
	if err != nil {
		return nil, err
	}
	service := s.ClientConfig("ec2")
	form := url.Values{
		"Action": {"DescribeInstances"}, "Version": {"2016-11-15"},
		"Filter.1.Name": {"tag:" + args["tag_key"]}, "Filter.1.Value.1": {args["tag_value"]},
		"Filter.2.Name": {"instance-state-name"}, "Filter.2.Value.1": {"running"},
	}
	body := strings.NewReader(form.Encode())
	rq, err := http.NewRequestWithContext(ctx, http.MethodPost, cmp.Or(args["endpoint"], service.Endpoint), body)
	if err != nil {
		return nil, err
	}
	rq.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	if _, err := signer.NewSigner(s.Config.Credentials).Sign(rq, body, "ec2", *s.Config.Region, time.Now()); err != nil {
		return nil, err
	}
	response, err := s.Config.HTTPClient.Do(rq)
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

// newSession takes credentials and region from the arguments, or else from where the SDK looks: the
// environment, its files, and the instance.
func newSession(ctx context.Context, args arguments) (*session.Session, error) {
	config := aws.Config{Region: aws.String(args["region"]), HTTPClient: &http.Client{Timeout: 5 * time.Second}}
	if id := args["access_key_id"]; id != "" {
		config.Credentials = credentials.NewStaticCredentials(id, args["secret_access_key"], args["session_token"])
	}
	s, err := session.NewSessionWithOptions(session.Options{Config: config, SharedConfigState: session.SharedConfigEnable})
	if err != nil || aws.StringValue(s.Config.Region) != "" {
		return s, err
	}
	region, err := ec2metadata.New(s).RegionWithContext(ctx)
	if err != nil {
		return nil, fmt.Errorf("the argument region is not set, and the instance does not tell it: %w", err)
	}
	return s.Copy(aws.NewConfig().WithRegion(region)), nil
}
