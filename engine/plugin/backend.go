package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"

	"github.com/hashicorp/go-hclog"
	"github.com/openbao/openbao/sdk/v2/logical"
	"github.com/openbao/openbao/sdk/v2/plugin/pb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// BackendConfig describes the mount of a login or secrets plugin.
type BackendConfig struct {
	Binary  Binary
	Kind    Kind              // a binary of another kind fails to start
	Mount   string            // such as "auth/radius/", for logs and Status
	UUID    string            // stays the same for the life of the mount
	Options map[string]string // of the mount
	Storage Storage
	System  System
	// OnlyRevokes omits the call Initialize, in which plugins start the timers of their rotations.
	OnlyRevokes bool
}

// Description is what a backend says about itself when it starts.
type Description struct {
	Kind    Kind
	Version string // empty if the plugin reports none
	Paths   SpecialPaths
}

// Backend is the process of one mount. It starts at the first call, and again after each failure. Its
// methods are safe for concurrent use.
//
// The context of a call reaches the plugin, which may abandon its work halfway when that ends. A call
// without a deadline gets 90 seconds. 256 calls run at once, 1024 wait, and further ones fail as Busy.
type Backend struct {
	supervisor *supervisor
	instance   string
}

// Backend returns the Backend for a mount, and starts nothing yet. The caller must close it.
func (r *Runner) Backend(c BackendConfig) *Backend {
	r = r.orEmpty()
	c.UUID = cmp.Or(c.UUID, "mount") // a multiplexing plugin refuses an empty ID
	return &Backend{instance: c.UUID, supervisor: r.newSupervisor(c.Binary, c.Kind, c.Mount, func(p *process) error {
		if err := setUpBackend(p, &c, r.cfg.Version); err != nil {
			return err
		}
		if p.description.Kind != c.Kind {
			return wrongKind(p.description.Kind, c.Kind)
		}
		if c.OnlyRevokes {
			return nil
		}
		return initializeBackend(withInstance(p.ctx, c.UUID), p, r.cfg.Logger.With("plugin", c.Binary.label(), "mount", c.Mount))
	})}
}

func wrongKind(got, want Kind) error {
	return fmt.Errorf("the binary is a plugin of the type %s, and is registered as %s", got, want)
}

// setUpBackend creates the instance in a new process, and fills in the description of p.
func setUpBackend(p *process, c *BackendConfig, serverVersion string) error {
	brokerID, err := serveCallbacks(p, c, serverVersion)
	if err != nil {
		return err
	}
	options := map[string]string{}
	maps.Copy(options, c.Options)
	options["plugin_name"], options["plugin_type"], options["plugin_version"] = c.Binary.Name, string(c.Kind), c.Binary.Version

	ctx, client := withInstance(p.ctx, c.UUID), pb.NewBackendClient(p.conn)
	switch reply, err := client.Setup(ctx, &pb.SetupArgs{BrokerID: brokerID, Config: options, BackendUUID: c.UUID}); {
	case status.Code(err) == codes.Unimplemented && c.Kind != "":
		return wrongKind(Database, c.Kind)
	case err != nil:
		return err
	case reply.Err != "":
		return errors.New(reply.Err)
	}
	kind, err := client.Type(ctx, &pb.Empty{})
	if err != nil {
		return err
	}
	paths, err := client.SpecialPaths(ctx, &pb.Empty{})
	if err != nil {
		return err
	}
	p.description = Description{Kind: Secret, Version: reportedVersion(ctx, p), Paths: specialPathsOf(paths.Paths)}
	if logical.BackendType(kind.Type) == logical.TypeCredential {
		p.description.Kind = Auth
	}
	return nil
}

// initializeBackend lets the instance load its state. If the storage failed meanwhile, a new process must try
// again. After any other error the plugin serves, as in Vault, so that an operator can correct its configuration.
func initializeBackend(ctx context.Context, p *process, log hclog.Logger) error {
	switch reply, err := pb.NewBackendClient(p.conn).Initialize(ctx, &pb.InitializeArgs{}); {
	case status.Code(err) == codes.Unimplemented:
		return nil
	case err != nil:
		return err
	case p.storageFailed.Load():
		return errors.New("its storage was unavailable")
	case reply.Err != nil:
		log.Error("a plugin failed to initialize: check the configuration of its mount", "error", reply.Err.ErrMsg)
	}
	return nil
}

// Start waits until the plugin runs, and returns its description. It is cheap while the plugin runs.
func (b *Backend) Start(ctx context.Context) (Description, error) {
	p, err := b.supervisor.awaitProcess(ctx)
	if err != nil {
		return Description{}, err
	}
	return p.description, nil
}

// Handle sends a request. The error is a *Refusal if the plugin has answered, and an *Error otherwise.
// The Response may be nil without an error, and may accompany a Refusal.
func (b *Backend) Handle(ctx context.Context, rq *Request) (*Response, error) {
	var reply *pb.HandleRequestReply
	err := b.call(ctx, func(ctx context.Context, client pb.BackendClient) (err error) {
		reply, err = client.HandleRequest(ctx, &pb.HandleRequestArgs{Request: rq.encode()})
		return err
	})
	if err != nil {
		return nil, err
	}
	rs, err := decodeReply(reply)
	if _, refused := errors.AsType[*Refusal](err); err != nil && !refused {
		return nil, b.supervisor.binary.errorf(Protocol, "%v", err).dispatched()
	}
	return rs, err
}

// Exists asks whether the object of a write exists, which decides between Create and Update. checked is
// false if the path makes no such difference. The errors are those of Handle.
func (b *Backend) Exists(ctx context.Context, rq *Request) (checked, exists bool, err error) {
	request := rq.encode()
	request.Operation = string(Create) // the SDKs refuse the check for any other operation
	var reply *pb.HandleExistenceCheckReply
	err = b.call(ctx, func(ctx context.Context, client pb.BackendClient) (err error) {
		reply, err = client.HandleExistenceCheck(ctx, &pb.HandleExistenceCheckArgs{Request: request})
		return err
	})
	switch {
	case err != nil:
		return false, false, err
	case reply.Err == nil:
		return reply.CheckFound, reply.Exists, nil
	case reply.Err.ErrType == pb.ErrTypeUnsupportedPath: // the request itself reports that, after the ACL
		return false, false, nil
	}
	return false, false, newRefusal(reply.Err, http.StatusInternalServerError)
}

// Invalidate tells the plugin that a key of its storage was changed by someone else.
func (b *Backend) Invalidate(ctx context.Context, key string) error {
	return b.call(ctx, func(ctx context.Context, client pb.BackendClient) error {
		_, err := client.InvalidateKey(ctx, &pb.InvalidateKeyArgs{Key: key})
		return err
	})
}

// call makes one call. Backends put their answers into the reply, so a gRPC status means that the SDK could
// not decode the request or encode the response.
func (b *Backend) call(ctx context.Context, rpc func(context.Context, pb.BackendClient) error) error {
	err := b.supervisor.call(ctx, func(ctx context.Context, p *process) error {
		return rpc(withInstance(ctx, b.instance), pb.NewBackendClient(p.conn))
	})
	if _, known := errors.AsType[*Error](err); err != nil && !known {
		return b.supervisor.binary.errorf(Protocol, "%s", status.Convert(err).Message()).dispatched()
	}
	return err
}

// Close refuses new calls. Until ctx ends, it waits for running calls and lets the plugin clean up. Then it
// kills the process, and waits for its end and for its last storage calls.
func (b *Backend) Close(ctx context.Context) {
	if p := b.supervisor.drain(ctx); p != nil && !p.suspect.Load() {
		ctx, cancel := context.WithTimeout(withInstance(ctx, b.instance), cleanupTimeout)
		defer cancel()
		_, _ = pb.NewBackendClient(p.conn).Cleanup(ctx, &pb.Empty{}) // the process ends in any case
	}
	b.supervisor.stop()
}
