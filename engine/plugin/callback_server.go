package plugin

import (
	"context"
	"time"

	"github.com/openbao/openbao/sdk/v2/plugin/pb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
)

const (
	callbackTimeout = 30 * time.Second
	// maxCallbacks bounds the concurrent calls of a plugin to the server. Further ones wait in the plugin.
	maxCallbacks = 256
)

// serveCallbacks answers a backend's calls to its Storage and System until p is released. It returns the
// ID by which the plugin finds the server.
func serveCallbacks(p *process, c *BackendConfig, serverVersion string) (brokerID uint32, err error) {
	brokerID = p.broker.NextId()
	listener, err := p.broker.Accept(brokerID)
	if err != nil {
		return 0, err
	}
	server := grpc.NewServer(
		grpc.Creds(credentials.NewTLS(p.tls)), grpc.MaxRecvMsgSize(maxMessage), grpc.MaxConcurrentStreams(maxCallbacks),
		grpc.WaitForHandlers(true), grpc.UnaryInterceptor(detachCallback), grpc.UnknownServiceHandler(answerVaultCall),
	)
	pb.RegisterStorageServer(server, &storageServer{storage: c.Storage, failed: &p.storageFailed})
	pb.RegisterSystemViewServer(server, &systemServer{system: c.System, version: serverVersion})
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = server.Serve(listener) // it ends with Stop
	}()
	p.cleanups = append(p.cleanups, func() {
		server.Stop()
		<-served
	})
	return brokerID, nil
}

// detachCallback lets a call finish although the plugin has gone. An abandoned write could otherwise take
// effect after the next process has read the old value.
func detachCallback(ctx context.Context, args any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callbackTimeout)
	defer cancel()
	return handle(ctx, args)
}

const (
	noRotationJobs = "Grove does not schedule the rotations of plugins: " +
		"leave out rotation_period and rotation_schedule, and call rotate-root instead"
	noIdentityTokens = "Grove issues no identity tokens to plugins: " +
		"leave out identity_token_audience, and configure other credentials"
)

// vaultCalls has the calls that only Vault's SDK makes, each with the text of its refusal. Those without a
// text succeed and do nothing: plugins deregister a rotation job whenever their configuration has none.
var vaultCalls = map[string]string{
	"/pb.Events/SendEvent":                           "",
	"/pb.Observations/RecordObservation":             "",
	"/pb.SystemView/DeregisterRotationJob":           "",
	"/pb.SystemView/RegisterRotationJob":             noRotationJobs,
	"/pb.SystemView/RegisterRotationJobWithResponse": noRotationJobs,
	"/pb.SystemView/GetRotationInformation":          noRotationJobs,
	"/pb.SystemView/GenerateIdentityToken":           noIdentityTokens,
}

func answerVaultCall(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	switch refusal, known := vaultCalls[method]; {
	case !known:
		return status.Errorf(codes.Unimplemented, "Grove does not offer %s to plugins", method)
	case refusal != "":
		return status.Error(codes.FailedPrecondition, refusal)
	}
	if err := stream.RecvMsg(&pb.Empty{}); err != nil {
		return err
	}
	return stream.SendMsg(&pb.Empty{})
}
