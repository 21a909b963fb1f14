package keyservice

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/hashicorp/vault/api"
)

// Summarize completes the sentence "The key service …" for an error of a Service. The result names
// no address, key or account.
func Summarize(err error) string {
	var certificate *tls.CertificateVerificationError
	var network net.Error
	var response *api.ResponseError
	switch {
	case errors.As(err, new(expiringToken)):
		return "accepts a token that will expire, and that cannot be extended"
	case errors.As(err, new(unusableBlock)):
		return "needs a file that is now missing or invalid"
	case errors.Is(err, context.DeadlineExceeded):
		return "does not answer in time"
	case errors.As(err, &certificate):
		return "has a certificate that this node does not trust"
	case errors.As(err, &network):
		return "is unreachable"
	case errors.As(err, &response):
		return fmt.Sprintf("answers with the status %d", response.StatusCode)
	}
	return "refuses the request or lacks the key"
}
