package server

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/ichor-project/ichor/grpcprovider/provider"
	pb "github.com/ichor-project/ichor/internal/externalgrpc"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// encoded is an encoded answer, which the server's codec sends as it is. It is never changed.
type encoded []byte

// groupAnswers has the large answers of one group as bytes. The autoscaler asks for them often, for the
// template once per node. A group that changes is another *provider.Group, with new answers.
type groupAnswers struct {
	group           *provider.Group
	real            cluster.NodeSize
	nodes, template func() (encoded, error)
}

func encodeLater(g *provider.Group, real cluster.NodeSize) *groupAnswers {
	bytes := func(m proto.Message, err error) (encoded, error) {
		if err != nil {
			return nil, err
		}
		return proto.Marshal(m)
	}
	return &groupAnswers{
		group:    g,
		real:     real,
		nodes:    sync.OnceValues(func() (encoded, error) { return bytes(nodes(g), nil) }),
		template: sync.OnceValues(func() (encoded, error) { return bytes(template(g, real)) }),
	}
}

// answerCache keeps answers of the groups by id.
type answerCache struct{ groups sync.Map }

// of finds the answers of a group as it is now.
func (s *answerCache) of(g *provider.Group, real cluster.NodeSize) *groupAnswers {
	if k, ok := s.groups.Load(g.ID); ok {
		if k := k.(*groupAnswers); k.group == g && k.real == real {
			return k
		}
	}
	k := encodeLater(g, real)
	s.groups.Store(g.ID, k)
	return k
}

// forget removes the answers of groups that have ended.
func (s *answerCache) forget(source provider.Source) {
	s.groups.Range(func(id, _ any) bool {
		if _, ok := source.Group(id.(string)); !ok {
			s.groups.Delete(id)
		}
		return true
	})
}

// description is the contract's service with the large answers as bytes.
func description() *grpc.ServiceDesc {
	d := pb.CloudProvider_ServiceDesc
	d.Methods = slices.Clone(d.Methods)
	for i, m := range d.Methods {
		switch m.MethodName {
		case "NodeGroupNodes":
			d.Methods[i].Handler = answer(pb.CloudProvider_NodeGroupNodes_FullMethodName,
				func() groupRequest { return new(pb.NodeGroupNodesRequest) },
				func(a *groupAnswers) (encoded, error) { return a.nodes() })
		case "NodeGroupTemplateNodeInfo":
			d.Methods[i].Handler = answer(pb.CloudProvider_NodeGroupTemplateNodeInfo_FullMethodName,
				func() groupRequest { return new(pb.NodeGroupTemplateNodeInfoRequest) },
				func(a *groupAnswers) (encoded, error) { return a.template() })
		}
	}
	return &d
}

// groupRequest is a request that names a group.
type groupRequest interface{ GetId() string }

// answer returns a method's handler. It does what a generated one does, with an encoded answer.
func answer(method string, newRequest func() groupRequest, answerOf func(*groupAnswers) (encoded, error)) grpc.MethodHandler {
	return func(srv any, ctx context.Context, decode func(any) error, through grpc.UnaryServerInterceptor) (any, error) {
		in := newRequest()
		if err := decode(in); err != nil {
			return nil, err
		}
		handle := func(_ context.Context, req any) (any, error) {
			s := srv.(*Server)
			g, err := s.group(req.(groupRequest).GetId())
			if err != nil {
				return nil, err
			}
			out, err := answerOf(s.answers.of(g, s.sizes.of(g)))
			if err != nil {
				return nil, err
			}
			return out, nil
		}
		if through == nil {
			return handle(ctx, in)
		}
		return through(ctx, in, &grpc.UnaryServerInfo{Server: srv, FullMethod: method}, handle)
	}
}
