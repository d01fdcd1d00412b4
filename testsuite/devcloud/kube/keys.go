package kube

import (
	"context"
	"errors"
	"fmt"
	"os"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
)

// Fields of etcdserverpb.RangeRequest and RangeResponse.
const (
	keyField       = 1
	rangeEndField  = 2
	countOnlyField = 9
	countField     = 4
)

// RegistryKeys counts the keys below /registry in an etcd cluster that has a running control plane. Each object of Kubernetes is one.
func (r *Runner) RegistryKeys(ctx context.Context, etcdCluster string) (n int64, err error) {
	c := r.cluster(etcdCluster)
	if c == nil {
		return 0, errors.New("kube: no control plane has run on this etcd")
	}
	dir, err := os.Open(c.dir) // its path may be too long for the name of a socket
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	conn, err := grpc.NewClient(fmt.Sprintf("unix:///proc/self/fd/%d/kine.sock", dir.Fd()), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return 0, err
	}
	all, err := countKeys(ctx, conn, "/registry/", "/registry0")
	own, ownErr := countKeys(ctx, conn, "/registry/health", "") // kine writes it, and etcd does not
	return all - own, errors.Join(err, ownErr, conn.Close())
}

// countKeys counts a range of keys, or one key if there is no end.
func countKeys(ctx context.Context, conn *grpc.ClientConn, key, end string) (int64, error) {
	body := protowire.AppendString(protowire.AppendTag(nil, keyField, protowire.BytesType), key)
	if end != "" {
		body = protowire.AppendString(protowire.AppendTag(body, rangeEndField, protowire.BytesType), end)
		body = protowire.AppendVarint(protowire.AppendTag(body, countOnlyField, protowire.VarintType), 1)
	}
	var request, response emptypb.Empty
	request.ProtoReflect().SetUnknown(body)
	if err := conn.Invoke(ctx, "/etcdserverpb.KV/Range", &request, &response); err != nil {
		return 0, err
	}
	for rest := response.ProtoReflect().GetUnknown(); len(rest) > 0; {
		field, _, size := protowire.ConsumeField(rest) // gRPC has parsed them
		if field == countField {
			count, _ := protowire.ConsumeVarint(rest[protowire.SizeTag(field):])
			return int64(count), nil
		}
		rest = rest[size:]
	}
	return 0, nil
}
