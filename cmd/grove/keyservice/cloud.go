//go:build cloud

package keyservice

import (
	"context"

	"github.com/hashicorp/go-kms-wrapping/wrappers/azurekeyvault/v2"
	"github.com/hashicorp/go-kms-wrapping/wrappers/gcpckms/v2"
)

func prepareGCP(options map[string]string) (connector, error) {
	return func(ctx context.Context) (client, error) {
		return configure(ctx, gcpckms.NewWrapper(), options)
	}, nil
}

func prepareAzure(options map[string]string) (connector, error) {
	return func(ctx context.Context) (client, error) {
		return configure(ctx, azurekeyvault.NewWrapper(), options)
	}, nil
}
