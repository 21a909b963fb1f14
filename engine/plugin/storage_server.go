package plugin

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/openbao/openbao/sdk/v2/plugin/pb"
)

// Storage holds the data of one mount. Its methods are called concurrently, and must return when ctx ends,
// which is after 30 seconds. The texts of their errors reach the plugin.
type Storage interface {
	Get(ctx context.Context, key string) (value []byte, found bool, err error)
	Put(ctx context.Context, key string, value []byte) error
	Delete(ctx context.Context, key string) error
	// List returns the sorted names directly below prefix, without the prefix, and each folder once with a
	// final slash. It returns only names greater than after and, if limit is positive, at most so many.
	List(ctx context.Context, prefix, after string, limit int) ([]string, error)
}

// storageServer offers a Storage to a plugin. It has no transactions, and plugins work without them.
type storageServer struct {
	pb.UnimplementedStorageServer
	storage Storage
	failed  *atomic.Bool
}

func (s *storageServer) report(err error) string {
	if err != nil {
		s.failed.Store(true)
	}
	return errorText(err)
}

func (*storageServer) IsTransactional(context.Context, *pb.Empty) (*pb.StorageIsTransactionalReply, error) {
	return &pb.StorageIsTransactionalReply{}, nil
}

func (s *storageServer) Get(ctx context.Context, args *pb.StorageGetArgs) (*pb.StorageGetReply, error) {
	value, found, err := s.storage.Get(ctx, args.Key)
	if err != nil || !found {
		return &pb.StorageGetReply{Err: s.report(err)}, nil
	}
	return &pb.StorageGetReply{Entry: &pb.StorageEntry{Key: args.Key, Value: value}}, nil
}

func (s *storageServer) Put(ctx context.Context, args *pb.StoragePutArgs) (*pb.StoragePutReply, error) {
	return &pb.StoragePutReply{Err: s.report(s.storage.Put(ctx, args.Entry.GetKey(), args.Entry.GetValue()))}, nil
}

func (s *storageServer) Delete(ctx context.Context, args *pb.StorageDeleteArgs) (*pb.StorageDeleteReply, error) {
	return &pb.StorageDeleteReply{Err: s.report(s.storage.Delete(ctx, args.Key))}, nil
}

func (s *storageServer) List(ctx context.Context, args *pb.StorageListArgs) (*pb.StorageListReply, error) {
	return s.ListPage(ctx, &pb.StorageListPageArgs{Prefix: args.Prefix})
}

func (s *storageServer) ListPage(ctx context.Context, args *pb.StorageListPageArgs) (*pb.StorageListReply, error) {
	names, err := s.storage.List(ctx, args.Prefix, args.After, int(args.Limit))
	return &pb.StorageListReply{Keys: names, Err: s.report(err)}, nil
}

// errorText returns the text for a reply. An error never gets the empty text, which means success.
func errorText(err error) string {
	if err == nil {
		return ""
	}
	return cmp.Or(validText(err.Error()), "the server refused the call")
}
