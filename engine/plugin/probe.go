package plugin

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	dbpb "github.com/openbao/openbao/sdk/v2/database/dbplugin/v5/proto"
	"github.com/openbao/openbao/sdk/v2/logical"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Info is what a binary says about itself.
type Info struct {
	Kind    Kind
	Version string // empty if the plugin reports none
}

// Probe runs a binary briefly, to learn its kind and version. A backend is set up on a scratch storage,
// and is not initialized.
func (r *Runner) Probe(ctx context.Context, b Binary) (Info, error) {
	s := r.orEmpty().newSupervisor(b, "", "", identify)
	defer s.stop()
	p, err := s.awaitProcess(ctx)
	if err != nil {
		return Info{}, err
	}
	return Info{p.description.Kind, p.description.Version}, nil
}

func identify(p *process) error {
	const instance = "probe"
	ctx := withInstance(p.ctx, instance)
	switch _, err := dbpb.NewDatabaseClient(p.conn).Type(ctx, &dbpb.Empty{}); {
	case status.Code(err) == codes.Unimplemented:
		return setUpBackend(p, &BackendConfig{
			Binary: p.binary, UUID: instance, Storage: &MemoryStorage{}, System: absentSystem{},
		}, "")
	case err != nil:
		return err
	}
	p.description = Description{Kind: Database, Version: reportedVersion(ctx, p)}
	return nil
}

// reportedVersion returns the plugin's own version. Older plugins lack the call.
func reportedVersion(ctx context.Context, p *process) string {
	reply, _ := logical.NewPluginVersionClient(p.conn).Version(ctx, &logical.Empty{})
	return reply.GetPluginVersion()
}

// absentSystem is the System of a backend that has no mount.
type absentSystem struct{}

var errNoMount = errors.New("the plugin is not mounted")

func (absentSystem) LeaseTTLs() (time.Duration, time.Duration)       { return time.Hour, time.Hour }
func (absentSystem) Cluster() (string, string)                       { return "", "" }
func (absentSystem) Entity(context.Context, string) (*Entity, error) { return nil, nil }
func (absentSystem) Groups(context.Context, string) ([]Group, error) { return nil, nil }

func (absentSystem) GeneratePassword(context.Context, string) (string, error) { return "", errNoMount }

func (absentSystem) Wrap(context.Context, json.RawMessage, time.Duration) (*Wrapped, error) {
	return nil, errNoMount
}
