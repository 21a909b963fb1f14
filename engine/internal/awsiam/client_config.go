package awsiam

import (
	"cmp"
	"context"
	"net/textproto"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

const (
	clientKey   = "config/client"
	secretLabel = clientKey + "/secret_key"
)

// clientConfig is the stored form of config/client. Endpoints are kept as they were written.
type clientConfig struct {
	AccessKey        string   `json:"access_key,omitempty"`
	SecretKey        []byte   `json:"secret_key,omitempty"` // sealed
	EC2Endpoint      string   `json:"endpoint,omitempty"`   // only read back
	IAMEndpoint      string   `json:"iam_endpoint,omitempty"`
	STSEndpoint      string   `json:"sts_endpoint,omitempty"`
	STSRegion        string   `json:"sts_region,omitempty"`
	RegionFromClient bool     `json:"use_sts_region_from_client,omitempty"`
	ServerID         string   `json:"iam_server_id_header_value,omitempty"`
	AllowedHeaders   []string `json:"allowed_sts_header_values,omitempty"`
	MaxRetries       int64    `json:"max_retries"`
}

// loadClient returns the configuration, or the defaults if it has not been written.
func loadClient(rq *engine.Request) (*clientConfig, error) {
	c := &clientConfig{MaxRetries: -1}
	_, err := rq.Storage.Load(clientKey, c)
	return c, err
}

func clientExists(rq *engine.Request) bool {
	_, exists := rq.Storage.Find(clientKey)
	return exists
}

func readClient(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := loadClient(rq)
	if err != nil || !clientExists(rq) {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	return &engine.Response{Data: map[string]any{
		"access_key": c.AccessKey, "secret_key_set": len(c.SecretKey) > 0, "endpoint": c.EC2Endpoint,
		"iam_endpoint": c.IAMEndpoint, "sts_endpoint": c.STSEndpoint, "sts_region": c.STSRegion,
		"use_sts_region_from_client": c.RegionFromClient, "iam_server_id_header_value": c.ServerID,
		"allowed_sts_header_values": engine.OrEmpty(c.AllowedHeaders), "max_retries": c.MaxRetries,
	}}, nil
}

func deleteClient(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	rq.Storage.Delete(clientKey)
	return nil, nil
}

// writeClient changes the fields that were sent.
func writeClient(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	switch {
	case rq.Text("role_arn") != "" || rq.Text("identity_token_audience") != "":
		return nil, engine.Invalid("role_arn and identity_token_audience are not supported: " +
			"give the nodes an IAM role, or write config/sts/ACCOUNT")
	case rq.Text("rotation_schedule") != "" || rq.Seconds("rotation_period") != 0:
		return nil, errNoRotation
	}
	c, err := loadClient(rq)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(c.update(rq.Values), c.updateSecret(rq)); err != nil {
		return nil, err
	}
	rs := &engine.Response{}
	if c.hasHalfKey() {
		rs.Advice = []string{"access_key and secret_key are needed together: until then, Grove cannot ask IAM"}
	}
	return rs, rq.Storage.Save(clientKey, c)
}

func (c *clientConfig) hasHalfKey() bool { return (c.AccessKey == "") != (len(c.SecretKey) == 0) }

// update applies and validates all fields but the secret.
func (c *clientConfig) update(v engine.Values) error {
	setTrimmed(v, "access_key", &c.AccessKey)
	setTrimmed(v, "sts_region", &c.STSRegion)
	setTrimmed(v, "iam_server_id_header_value", &c.ServerID)
	engine.Set(v, "endpoint", &c.EC2Endpoint)
	engine.Set(v, "iam_endpoint", &c.IAMEndpoint)
	engine.Set(v, "sts_endpoint", &c.STSEndpoint)
	engine.Set(v, "use_sts_region_from_client", &c.RegionFromClient)
	engine.Set(v, "max_retries", &c.MaxRetries)
	if v.Has("allowed_sts_header_values") {
		c.AllowedHeaders = nil
		for _, name := range v.Strings("allowed_sts_header_values") {
			if !headerName.MatchString(name) {
				return engine.Invalid("allowed_sts_header_values: %.100q is not the name of a header", name)
			}
			c.AllowedHeaders = append(c.AllowedHeaders, textproto.CanonicalMIMEHeaderKey(name))
		}
	}
	switch {
	case c.STSRegion != "" && !regionName.MatchString(c.STSRegion):
		return engine.Invalid("sts_region %.100q: want a name such as eu-central-1", c.STSRegion)
	case !isHeaderValue(c.AccessKey), !isHeaderValue(c.ServerID):
		return engine.Invalid("access_key and iam_server_id_header_value must each be one line of text")
	}
	return cmp.Or(checkEndpoint("iam_endpoint", c.IAMEndpoint), checkEndpoint("sts_endpoint", c.STSEndpoint))
}

func (c *clientConfig) updateSecret(rq *engine.Request) (err error) {
	if secret := trim(rq.Text("secret_key")); secret != "" {
		c.SecretKey, err = rq.Seal(secretLabel, []byte(secret))
	} else if rq.Has("secret_key") {
		c.SecretKey = nil
	}
	return err
}

// trim removes what an editor puts around the text of a file.
func trim(text string) string { return strings.TrimSpace(strings.TrimPrefix(text, "\ufeff")) }

func setTrimmed(v engine.Values, name string, to *string) {
	if v.Has(name) {
		*to = trim(v.Text(name))
	}
}

func checkEndpoint(field, text string) error {
	if _, err := remote.ParseBase(text); text != "" && err != nil {
		return engine.Invalid("%s: %v", field, err)
	}
	return nil
}

var errNoRotation = engine.Invalid("Grove does not rotate the access key of this login method: " +
	"give the nodes an IAM role, or write a new access_key and secret_key to config/client")

func refuseRotation(context.Context, *engine.Request) (*engine.Response, error) {
	return nil, errNoRotation
}
