package plugin

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/openbao/openbao/sdk/v2/helper/consts"
	"github.com/openbao/openbao/sdk/v2/logical"
	"github.com/openbao/openbao/sdk/v2/plugin/pb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// System is what a backend may ask of the server. The rules of Storage apply to its methods.
type System interface {
	// LeaseTTLs returns the TTLs that are in effect for the mount.
	LeaseTTLs() (defaultTTL, maxTTL time.Duration)
	// Entity returns nil if there is no such entity.
	Entity(ctx context.Context, id string) (*Entity, error)
	Groups(ctx context.Context, entityID string) ([]Group, error)
	GeneratePassword(ctx context.Context, policy string) (string, error)
	// Wrap puts a JSON object behind a wrapping token.
	Wrap(ctx context.Context, data json.RawMessage, ttl time.Duration) (*Wrapped, error)
	Cluster() (name, id string)
}

// MountState holds the flags of a mount that a plugin can ask for. A System may have a method Mount that returns them.
type MountState struct {
	Tainted bool // it is being removed
	Local   bool
	NoCache bool
}

// Entity is a plugin's view of an entity.
type Entity struct {
	ID, Name string
	Aliases  []Alias
	Metadata map[string]string
	Disabled bool
}

// Group is a plugin's view of a group.
type Group struct {
	ID, Name, NamespaceID string
	Metadata              map[string]string
}

// Wrapped describes a wrapping token.
type Wrapped struct {
	Token, Accessor, CreationPath string
	TTL                           time.Duration
	Created                       time.Time
}

// systemServer offers a System to a plugin. The plugin sees a cluster without replication, in which it is the
// only writer and so may cache.
type systemServer struct {
	pb.UnimplementedSystemViewServer
	system  System
	version string
}

func (s *systemServer) DefaultLeaseTTL(context.Context, *pb.Empty) (*pb.TTLReply, error) {
	ttl, _ := s.system.LeaseTTLs()
	return &pb.TTLReply{TTL: int64(ttl)}, nil
}

func (s *systemServer) MaxLeaseTTL(context.Context, *pb.Empty) (*pb.TTLReply, error) {
	_, ttl := s.system.LeaseTTLs()
	return &pb.TTLReply{TTL: int64(ttl)}, nil
}

func (s *systemServer) mount() MountState {
	if system, ok := s.system.(interface{ Mount() MountState }); ok {
		return system.Mount()
	}
	return MountState{}
}

func (s *systemServer) Tainted(context.Context, *pb.Empty) (*pb.TaintedReply, error) {
	return &pb.TaintedReply{Tainted: s.mount().Tainted}, nil
}

func (s *systemServer) CachingDisabled(context.Context, *pb.Empty) (*pb.CachingDisabledReply, error) {
	return &pb.CachingDisabledReply{Disabled: s.mount().NoCache}, nil
}

func (*systemServer) ReplicationState(context.Context, *pb.Empty) (*pb.ReplicationStateReply, error) {
	return &pb.ReplicationStateReply{State: int32(consts.ReplicationDRDisabled | consts.ReplicationPerformanceDisabled)}, nil
}

func (*systemServer) MlockEnabled(context.Context, *pb.Empty) (*pb.MlockEnabledReply, error) {
	return &pb.MlockEnabledReply{}, nil
}

func (s *systemServer) LocalMount(context.Context, *pb.Empty) (*pb.LocalMountReply, error) {
	return &pb.LocalMountReply{Local: s.mount().Local}, nil
}

func (s *systemServer) PluginEnv(context.Context, *pb.Empty) (*pb.PluginEnvReply, error) {
	version, metadata, _ := strings.Cut(s.version, "+")
	version, prerelease, _ := strings.Cut(version, "-")
	return &pb.PluginEnvReply{PluginEnvironment: &logical.PluginEnvironment{
		VaultVersion: version, VaultVersionPrerelease: prerelease, VaultVersionMetadata: metadata,
	}}, nil
}

func (s *systemServer) ClusterInfo(context.Context, *pb.Empty) (*pb.ClusterInfoReply, error) {
	name, id := s.system.Cluster()
	return &pb.ClusterInfoReply{ClusterName: name, ClusterID: id}, nil
}

func (s *systemServer) EntityInfo(ctx context.Context, args *pb.EntityInfoArgs) (*pb.EntityInfoReply, error) {
	e, err := s.system.Entity(ctx, args.EntityID)
	if err != nil || e == nil {
		return &pb.EntityInfoReply{Err: errorText(err)}, nil
	}
	return &pb.EntityInfoReply{Entity: &logical.Entity{
		ID: e.ID, Name: e.Name, Aliases: encodeAliases(e.Aliases), Metadata: e.Metadata, Disabled: e.Disabled,
	}}, nil
}

func (s *systemServer) GroupsForEntity(ctx context.Context, args *pb.EntityInfoArgs) (*pb.GroupsForEntityReply, error) {
	groups, err := s.system.Groups(ctx, args.EntityID)
	reply := &pb.GroupsForEntityReply{Err: errorText(err)}
	for _, g := range groups {
		reply.Groups = append(reply.Groups, &logical.Group{ID: g.ID, Name: g.Name, Metadata: g.Metadata, NamespaceID: g.NamespaceID})
	}
	return reply, nil
}

func (s *systemServer) GeneratePasswordFromPolicy(
	ctx context.Context, args *pb.GeneratePasswordFromPolicyRequest,
) (*pb.GeneratePasswordFromPolicyReply, error) {
	password, err := s.system.GeneratePassword(ctx, args.PolicyName)
	return &pb.GeneratePasswordFromPolicyReply{Password: password}, err
}

func (s *systemServer) ResponseWrapData(ctx context.Context, args *pb.ResponseWrapDataArgs) (*pb.ResponseWrapDataReply, error) {
	if args.JWT {
		return &pb.ResponseWrapDataReply{Err: "Grove does not wrap responses as JWTs"}, nil
	}
	data, _, err := decodeObject(args.Data)
	var w *Wrapped
	if err == nil {
		w, err = s.system.Wrap(ctx, data, time.Duration(args.TTL))
	}
	if err != nil {
		return &pb.ResponseWrapDataReply{Err: errorText(err)}, nil
	}
	return &pb.ResponseWrapDataReply{WrapInfo: &pb.ResponseWrapInfo{
		TTL: int64(w.TTL), Token: w.Token, Accessor: w.Accessor, CreationPath: w.CreationPath,
		CreationTime: timestamppb.New(w.Created),
	}}, nil
}
