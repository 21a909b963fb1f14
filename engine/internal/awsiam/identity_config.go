package awsiam

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

const identityKey = "config/identity"

// The values of iam_alias.
const (
	aliasRoleID       = "role_id"
	aliasUniqueID     = "unique_id"
	aliasFullARN      = "full_arn"
	aliasCanonicalARN = "canonical_arn"
)

var (
	iamAliases      = []string{aliasRoleID, aliasUniqueID, aliasFullARN, aliasCanonicalARN}
	ec2Aliases      = []string{aliasRoleID, "instance_id", "image_id"}
	defaultMetadata = []string{"account_id", "auth_type"}
	// The inferred values never exist, and so are left out of every login.
	iamMetadata = []string{
		"account_id", "auth_type", "canonical_arn", "client_arn", "client_user_id",
		"inferred_aws_region", "inferred_entity_id", "inferred_entity_type",
	}
	ec2Metadata = []string{"account_id", "auth_type", "ami_id", "instance_id", "region"}
)

// identityConfig is the stored form of config/identity. The fields of EC2 are only read back.
type identityConfig struct {
	Alias       string   `json:"iam_alias"`
	Metadata    []string `json:"iam_metadata"`
	EC2Alias    string   `json:"ec2_alias"`
	EC2Metadata []string `json:"ec2_metadata"`
}

// loadIdentity returns the configuration, or the defaults if it has not been written.
func loadIdentity(rq *engine.Request) (*identityConfig, error) {
	c, err := engine.LoadOrNil(rq.Storage, identityKey, new(identityConfig))
	return cmp.Or(c, &identityConfig{aliasRoleID, defaultMetadata, aliasRoleID, defaultMetadata}), err
}

func readIdentity(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := loadIdentity(rq)
	return &engine.Response{Data: map[string]any{
		"iam_alias": c.Alias, "iam_metadata": engine.OrEmpty(c.Metadata),
		"ec2_alias": c.EC2Alias, "ec2_metadata": engine.OrEmpty(c.EC2Metadata),
	}}, err
}

func writeIdentity(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := loadIdentity(rq)
	if err := cmp.Or(err,
		setAlias(rq.Values, "iam_alias", iamAliases, &c.Alias),
		setAlias(rq.Values, "ec2_alias", ec2Aliases, &c.EC2Alias),
		setMetadata(rq.Values, "iam_metadata", iamMetadata, &c.Metadata),
		setMetadata(rq.Values, "ec2_metadata", ec2Metadata, &c.EC2Metadata),
	); err != nil {
		return nil, err
	}
	return nil, rq.Storage.Save(identityKey, c)
}

func setAlias(v engine.Values, field string, allowed []string, to *string) error {
	if engine.Set(v, field, to); !slices.Contains(allowed, *to) {
		return engine.Invalid("%s %.100q: want one of %s", field, *to, strings.Join(allowed, ", "))
	}
	return nil
}

// setMetadata stores the names as a sorted set. The single name "default" restores the defaults.
func setMetadata(v engine.Values, field string, allowed []string, to *[]string) error {
	if !v.Has(field) {
		return nil
	}
	names := engine.ParsePolicies(v.Strings(field))
	if slices.Equal(names, []string{"default"}) {
		names = defaultMetadata
	}
	for _, name := range names {
		if !slices.Contains(allowed, name) {
			return engine.Invalid("%s has %.100q: want only default, or any of %s", field, name, strings.Join(allowed, ", "))
		}
	}
	*to = names
	return nil
}

// aliasOf returns the name of a caller's alias.
func (c *identityConfig) aliasOf(who *caller, r *role) string {
	switch c.Alias {
	case aliasUniqueID:
		return who.uniqueID
	case aliasFullARN:
		return who.arn
	case aliasCanonicalARN:
		return who.canonicalARN()
	}
	return r.ID
}

// metadataOf returns the selected metadata of a caller.
func (c *identityConfig) metadataOf(who *caller) map[string]string {
	known := map[string]string{
		"account_id": who.account, "auth_type": authType, "canonical_arn": who.canonicalARN(),
		"client_arn": who.arn, "client_user_id": who.uniqueID,
	}
	selected := map[string]string{}
	for _, name := range c.Metadata {
		if value, ok := known[name]; ok {
			selected[name] = value
		}
	}
	return selected
}
