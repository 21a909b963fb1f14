package keyservice

import (
	"context"
	"maps"
	"slices"

	wrapping "github.com/hashicorp/go-kms-wrapping/v2"
)

// provider describes one type of seal block.
type provider struct {
	options []option
	// prepare checks the resolved options without sending anything.
	prepare func(options map[string]string) (connector, error)
	// checkFiles, if set, keeps damaged files from displacing the ones in use.
	checkFiles func(options map[string]string) error
}

// client is the part of the library's interface that a Service uses.
type client interface {
	Encrypt(context.Context, []byte, ...wrapping.Option) (*wrapping.BlobInfo, error)
	Decrypt(context.Context, *wrapping.BlobInfo, ...wrapping.Option) ([]byte, error)
}

// connector creates the client of a key service.
type connector func(context.Context) (client, error)

// option is an option of a seal block, with Vault's environment variables in order of precedence.
type option struct {
	name     string
	required bool
	isPath   bool // the value names a file or a folder that the client reads when it connects
	// overrides take precedence over the block, and defaults apply if the block lacks the option.
	overrides, defaults []string
}

// providers lists the types of seal blocks. The SDKs read further variables, such as credentials.
var providers = map[string]provider{
	"transit": {prepare: prepareTransit, checkFiles: checkTLSFiles, options: []option{
		{name: "address", required: true, defaults: []string{"BAO_ADDR", "VAULT_ADDR"}},
		{name: "token", defaults: []string{"BAO_TOKEN", "VAULT_TOKEN"}},
		{
			name: "key_name", required: true,
			overrides: []string{"TRANSIT_WRAPPER_KEY_NAME", "VAULT_TRANSIT_SEAL_KEY_NAME"},
		},
		{
			name: "mount_path", required: true,
			overrides: []string{"TRANSIT_WRAPPER_MOUNT_PATH", "VAULT_TRANSIT_SEAL_MOUNT_PATH"},
		},
		{name: "namespace", overrides: []string{"BAO_NAMESPACE", "VAULT_NAMESPACE"}},
		{
			name:      "disable_renewal",
			overrides: []string{"TRANSIT_WRAPPER_DISABLE_RENEWAL", "VAULT_TRANSIT_SEAL_DISABLE_RENEWAL"},
		},
		{name: "key_id_prefix"},
		{name: "tls_ca_cert", isPath: true, defaults: []string{"BAO_CACERT", "VAULT_CACERT"}},
		{name: "tls_ca_path", isPath: true, defaults: []string{"BAO_CAPATH", "VAULT_CAPATH"}},
		{name: "tls_client_cert", isPath: true, defaults: []string{"BAO_CLIENT_CERT", "VAULT_CLIENT_CERT"}},
		{name: "tls_client_key", isPath: true, defaults: []string{"BAO_CLIENT_KEY", "VAULT_CLIENT_KEY"}},
		{name: "tls_server_name", defaults: []string{"BAO_TLS_SERVER_NAME", "VAULT_TLS_SERVER_NAME"}},
		{name: "tls_skip_verify", defaults: []string{"BAO_SKIP_VERIFY", "VAULT_SKIP_VERIFY"}},
	}},
	"static": {prepare: prepareStatic, options: []option{
		{name: "current_key", required: true, overrides: []string{"BAO_STATIC_SEAL_CURRENT_KEY"}},
		{name: "current_key_id", required: true, overrides: []string{"BAO_STATIC_SEAL_CURRENT_KEY_ID"}},
		{name: "previous_key", overrides: []string{"BAO_STATIC_SEAL_PREVIOUS_KEY"}},
		{name: "previous_key_id", overrides: []string{"BAO_STATIC_SEAL_PREVIOUS_KEY_ID"}},
	}},
	"awskms": {prepare: prepareAWS, options: []option{
		{name: "kms_key_id", required: true, overrides: []string{"AWSKMS_WRAPPER_KEY_ID", "VAULT_AWSKMS_SEAL_KEY_ID"}},
		{name: "region", defaults: []string{"AWS_REGION", "AWS_DEFAULT_REGION"}},
		{name: "endpoint", overrides: []string{"AWS_KMS_ENDPOINT"}},
		{name: "access_key"},
		{name: "secret_key"},
		{name: "session_token"},
		{name: "shared_creds_filename", isPath: true},
		{name: "shared_creds_profile"},
		{name: "role_arn"},
		{name: "role_session_name"},
		{name: "web_identity_token_file"},
	}},
	"gcpckms": {prepare: prepareGCP, options: []option{
		{name: "credentials", isPath: true, overrides: []string{"GOOGLE_CREDENTIALS"}},
		{name: "project", required: true, overrides: []string{"GOOGLE_PROJECT"}},
		{name: "region", required: true, overrides: []string{"GOOGLE_REGION"}},
		{
			name: "key_ring", required: true,
			overrides: []string{"GCPCKMS_WRAPPER_KEY_RING", "VAULT_GCPCKMS_SEAL_KEY_RING"},
		},
		{
			name: "crypto_key", required: true,
			overrides: []string{"GCPCKMS_WRAPPER_CRYPTO_KEY", "VAULT_GCPCKMS_SEAL_CRYPTO_KEY"},
		},
		{name: "user_agent"},
	}},
	"azurekeyvault": {prepare: prepareAzure, options: []option{
		{name: "tenant_id", overrides: []string{"AZURE_TENANT_ID"}},
		{name: "client_id", overrides: []string{"AZURE_CLIENT_ID"}},
		{name: "client_secret", overrides: []string{"AZURE_CLIENT_SECRET"}},
		{name: "environment", overrides: []string{"AZURE_ENVIRONMENT"}},
		{name: "resource", overrides: []string{"AZURE_AD_RESOURCE"}},
		{
			name: "vault_name", required: true,
			overrides: []string{"AZUREKEYVAULT_WRAPPER_VAULT_NAME", "VAULT_AZUREKEYVAULT_VAULT_NAME"},
		},
		{
			name: "key_name", required: true,
			overrides: []string{"AZUREKEYVAULT_WRAPPER_KEY_NAME", "VAULT_AZUREKEYVAULT_KEY_NAME"},
		},
	}},
}

// Types returns the types of seal blocks, including those that this build lacks.
func Types() []string { return slices.Sorted(maps.Keys(providers)) }

// Options returns the names of the options of a type, or nil if the type is unknown.
func Options(sealType string) (names []string) {
	for _, o := range providers[sealType].options {
		names = append(names, o.name)
	}
	return names
}

// configure passes the options to a client of the library. The library must not override them with
// variables, because Block.resolve has decided about those.
func configure(ctx context.Context, w wrapping.Wrapper, options map[string]string) (client, error) {
	options = maps.Clone(options)
	options["disallow_env_vars"] = "true"
	// The library would check the key without a deadline. The first call checks it, too.
	options["key_not_required"] = "true"
	if _, err := w.SetConfig(ctx, wrapping.WithConfigMap(options), wrapping.WithDisallowEnvVars(true)); err != nil {
		return nil, err
	}
	return w, nil
}
