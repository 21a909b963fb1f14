package plugin

import (
	"net"
	"strings"
	"testing"

	"github.com/openbao/openbao/sdk/v2/plugin/pb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

func TestCallsOfVaultsSDK(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(answerVaultCall))
	pb.RegisterSystemViewServer(server, &systemServer{})
	go server.Serve(listener)
	defer server.Stop()
	conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for method, want := range map[string]string{
		"/pb.Events/SendEvent":                           "",
		"/pb.SystemView/DeregisterRotationJob":           "",
		"/pb.SystemView/RegisterRotationJobWithResponse": "leave out rotation_period",
		"/pb.SystemView/GenerateIdentityToken":           "leave out identity_token_audience",
		"/pb.SystemView/Future":                          "does not offer",
	} {
		err := conn.Invoke(t.Context(), method, &pb.StorageGetArgs{Key: "any content"}, &pb.Empty{})
		if (err == nil) != (want == "") || !strings.Contains(status.Convert(err).Message(), want) {
			t.Errorf("%s: got %v, want %q", method, err, want)
		}
	}
}
