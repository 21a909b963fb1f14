//go:build cloud && linux

package cloudtest

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"cloud.google.com/go/kms/apiv1/kmspb"
	"github.com/go-jose/go-jose/v4"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

const gcpKeyName = "projects/p/locations/global/keyRings/r/cryptoKeys/grove"

// gcpServer follows the gRPC protocol of Cloud KMS, for one key and one service account.
type gcpServer struct {
	kmspb.UnimplementedKeyManagementServiceServer
	keys    symmetricKeys
	account *rsa.PublicKey
}

// authorize verifies the token that the service account has signed.
func (s *gcpServer) authorize(ctx context.Context, name string) error {
	bearer := strings.Join(metadata.ValueFromIncomingContext(ctx, "authorization"), "")
	token, err := jose.ParseSigned(strings.TrimPrefix(bearer, "Bearer "), []jose.SignatureAlgorithm{jose.RS256})
	if err == nil {
		_, err = token.Verify(s.account)
	}
	switch {
	case err != nil:
		return status.Error(codes.Unauthenticated, err.Error())
	case name != gcpKeyName:
		return status.Error(codes.PermissionDenied, "permission denied on "+name)
	}
	return nil
}

func (s *gcpServer) Encrypt(ctx context.Context, r *kmspb.EncryptRequest) (*kmspb.EncryptResponse, error) {
	if err := s.authorize(ctx, r.Name); err != nil {
		return nil, err
	}
	return &kmspb.EncryptResponse{
		Name: r.Name + "/cryptoKeyVersions/1", Ciphertext: s.keys.encrypt(r.Name, r.Plaintext),
	}, nil
}

func (s *gcpServer) Decrypt(ctx context.Context, r *kmspb.DecryptRequest) (*kmspb.DecryptResponse, error) {
	if err := s.authorize(ctx, r.Name); err != nil {
		return nil, err
	}
	plain, ok := s.keys.decrypt(r.Name, r.Ciphertext)
	if !ok {
		return nil, status.Error(codes.InvalidArgument, "the ciphertext is invalid")
	}
	return &kmspb.DecryptResponse{Plaintext: plain}, nil
}

// startGCP adds Cloud KMS to services, and returns the options of its seal block.
func startGCP(t *testing.T, services *http.ServeMux) map[string]string {
	account, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	kmspb.RegisterKeyManagementServiceServer(server, &gcpServer{account: &account.PublicKey})
	services.Handle(gcpHost+"/", server)
	credentials := fmt.Sprintf(`{"type": "service_account", "project_id": "p", "client_email": "grove@gcp.test", "private_key_id": "1", "private_key": %q,
		"token_uri": "https://%s/token", "universe_domain": "gcp.test"}`,
		pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(account)}), gcpHost)
	return map[string]string{
		"credentials": writeFile(t, credentials), "project": "p", "region": "global", "key_ring": "r",
		"crypto_key": "grove",
	}
}
