package s3

import (
	"net/http"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// The library has a table of the regions of AWS, and sends the requests for all others to this one.
const (
	fallbackRegion = "us-east-1"
	fallbackHost   = "s3." + fallbackRegion + ".amazonaws.com"
)

// partitionDomains lists the domains of AWS other than amazonaws.com, by the prefix of their regions.
var partitionDomains = map[string]string{
	"cn-": "amazonaws.com.cn", "eusc-": "amazonaws.eu", "eu-isoe-": "cloud.adc-e.uk",
	"us-iso-": "c2s.ic.gov", "us-isob-": "sc2s.sgov.gov", "us-isof-": "csp.hci.ic.gov",
}

// signedRegion finds the region in the header Authorization.
var signedRegion = regexp.MustCompile(`Credential=[^/]*/\d{8}/([\w-]+)/s3/`)

// regionalTransport sends a request for a region that the library does not know to the host of that
// region. The library has no option for that: it also replaces an endpoint that is given explicitly.
type regionalTransport struct {
	next        http.RoundTripper
	credentials *credentials.Credentials
}

func (t regionalTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	bucket, isFallback := strings.CutSuffix(r.URL.Host, fallbackHost)
	if !isFallback {
		return t.next.RoundTrip(r)
	}
	scope := signedRegion.FindStringSubmatch(r.Header.Get("Authorization"))
	if scope == nil || scope[1] == fallbackRegion {
		return t.next.RoundTrip(r)
	}
	keys, err := t.credentials.GetWithContext(nil) // cached since the first signature
	if err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}
	region := scope[1]
	r = r.Clone(r.Context())
	r.URL.Host = bucket + regionalHost(region)
	r.Host = r.URL.Host
	return t.next.RoundTrip(signer.SignV4(*r, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, region))
}

// regionalHost returns the host of S3 in a region of AWS.
func regionalHost(region string) string {
	for prefix, domain := range partitionDomains {
		if strings.HasPrefix(region, prefix) {
			return "s3." + region + "." + domain
		}
	}
	return "s3." + region + ".amazonaws.com"
}
