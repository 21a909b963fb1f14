//go:build cloud

package discover

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"testing"
)

const twoInstances = `<DescribeInstancesResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/"><reservationSet>
<item><instancesSet><item><privateIpAddress>10.0.0.2</privateIpAddress><ipAddress>192.0.2.2</ipAddress>
<networkInterfaceSet><item><privateIpAddress>10.0.9.9</privateIpAddress>
<ipv6AddressesSet><item><ipv6Address>2001:db8::2</ipv6Address></item></ipv6AddressesSet></item></networkInterfaceSet></item></instancesSet></item>
<item><instancesSet><item><privateIpAddress>10.0.0.1</privateIpAddress></item></instancesSet></item>
</reservationSet></DescribeInstancesResponse>`

func TestInstancesByTag(t *testing.T) {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("HOME", t.TempDir())
	signed := regexp.MustCompile(`^AWS4-HMAC-SHA256 Credential=AKID/\d{8}/eu-west-1/ec2/aws4_request, `)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !signed.MatchString(r.Header.Get("Authorization")) {
			http.Error(w, "<Response><Errors><Error><Code>AuthFailure</Code><Message>no</Message></Error></Errors></Response>", http.StatusUnauthorized)
			return
		}
		got := fmt.Sprint(r.FormValue("Action"), " ", r.FormValue("Filter.1.Name"), "=", r.FormValue("Filter.1.Value.1"), " ", r.FormValue("Filter.2.Value.1"))
		if want := "DescribeInstances tag:role=grove running"; got != want {
			t.Errorf("got the request %q, want %q", got, want)
		}
		fmt.Fprint(w, twoInstances)
	}))
	defer server.Close()
	common := "provider=aws region=eu-west-1 tag_key=role tag_value=grove secret_access_key=s endpoint=" + server.URL
	wantHosts(t, Services{}, common+" access_key_id=AKID", "10.0.0.1", "10.0.0.2")
	wantHosts(t, Services{}, common+" access_key_id=AKID addr_type=public_v4", "192.0.2.2")
	wantHosts(t, Services{}, common+" access_key_id=AKID addr_type=public_v6", "2001:db8::2")
	wantFailure(t, Services{}, common+" access_key_id=OTHER", "AuthFailure")
	wantFailure(t, Services{}, common+" access_key_id=AKID addr_type=v5", "must be private_v4")
}

func TestEndpointOfEC2(t *testing.T) {
	for region, want := range map[string]string{
		"us-east-1":      "https://ec2.us-east-1.amazonaws.com",
		"eu-future-9":    "https://ec2.eu-future-9.amazonaws.com",
		"us-gov-west-1":  "https://ec2.us-gov-west-1.amazonaws.com",
		"cn-north-1":     "https://ec2.cn-north-1.amazonaws.com.cn",
		"eusc-de-east-1": "https://ec2.eusc-de-east-1.amazonaws.eu",
	} {
		if got, err := ec2Endpoint(t.Context(), region); got != want || err != nil {
			t.Errorf("%s: got %s, %v, want %s", region, got, err, want)
		}
	}
}
