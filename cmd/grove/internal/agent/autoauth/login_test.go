package autoauth

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/upstream"
	"github.com/tokengrove/grove/cmd/grove/internal/awslogin"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/testservices"
)

func TestEachLoginSendsTheNewestCredential(t *testing.T) {
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, `{"auth":{"client_token":%q},"data":%s}`, r.URL.Path, body)
	}))
	defer echo.Close()
	server, err := upstream.New(upstream.Config{
		Address: echo.URL, LoadTLS: func() (*tls.Config, error) { return &tls.Config{}, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	for kind, removes := range map[config.MethodType]bool{config.JWT: true, config.Kubernetes: false} {
		file := filepath.Join(t.TempDir(), "jwt")
		a := New(&config.Method{
			Type: kind, MountPath: "auth/ci", Role: "shop", Credential: config.Credential{Path: file, Remove: removes},
		}, server, hclog.NewNullLogger())
		if _, err := a.login(t.Context()); err == nil || strings.Contains(err.Error(), "remove_jwt") != removes {
			t.Errorf("%s: got %v for a missing file, want an error that explains any removal", kind, err)
		}
		for _, jwt := range []string{"first", "second"} {
			cmdtest.WriteFile(t, file, jwt+"\n")
			for range 2 {
				got, err := a.login(t.Context())
				if err != nil || got.Auth.ClientToken != "/v1/auth/ci/login" || got.Data["jwt"] != jwt || got.Data["role"] != "shop" {
					t.Fatalf("%s: got %+v, %v, want a login with %s", kind, got, err, jwt)
				}
			}
			if _, err := os.Stat(file); os.IsNotExist(err) != removes {
				t.Errorf("%s: got %v for the file, want its removal to be %t", kind, err, removes)
			}
		}
	}
}

func TestAWSLoginIsSigned(t *testing.T) {
	aws, s := testservices.NewAWS(t), apitest.NewServer(t, apitest.AllEngines)
	web := aws.Create("111122223333", "role/web")
	s.RaiseClusterVersion()
	s.Post(apitest.RootID, "sys/auth/aws", apitest.Obj{"type": "aws"}).Want(204)
	s.Post(apitest.RootID, "auth/aws/config/client", apitest.Obj{"sts_endpoint": aws.URL, "iam_server_id_header_value": "ours"}).Want(204)
	s.Post(apitest.RootID, "auth/aws/role/shop", apitest.Obj{"bound_iam_principal_arn": web.ARN, "resolve_aws_unique_ids": false}).Want(204)
	grove := httptest.NewServer(s.Handler)
	defer grove.Close()
	server, err := upstream.New(upstream.Config{
		Address: grove.URL, LoadTLS: func() (*tls.Config, error) { return &tls.Config{}, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	k := aws.Keys(web)
	got, err := New(&config.Method{
		Type: config.AWS, MountPath: "auth/aws", Role: "shop",
		AWS: awslogin.Options{ServerID: "ours", AccessKey: k.ID, SecretKey: k.Secret, SessionToken: k.Token},
	}, server, hclog.NewNullLogger()).login(t.Context())
	if err != nil || got.Auth.Metadata["account_id"] != "111122223333" {
		t.Errorf("got %+v, %v, want a token of the account", got, err)
	}
}
