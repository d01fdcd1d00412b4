package main

import (
	"context"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// stream is a call whose context has a streamRevision. It also keeps progress notifications in order with events, since kine decides on
// one in one goroutine and sends it in another.
type stream struct {
	grpc.ServerStream
	revision int64
	// sent is the highest revision of the events and progress notifications so far.
	sent    int64
	watches atomic.Int64
}

func (s *stream) Context() context.Context {
	return context.WithValue(s.ServerStream.Context(), streamRevision{}, &s.revision)
}

// RecvMsg drops a request for progress while there is no watch. Its answer could overtake the first events of the next one.
func (s *stream) RecvMsg(m any) error {
	for {
		err := s.ServerStream.RecvMsg(m)
		if r, _ := m.(*etcdserverpb.WatchRequest); err != nil || r.GetProgressRequest() == nil || s.watches.Load() > 0 {
			return err
		}
	}
}

// SendMsg drops a progress notification that later events have overtaken. A client would resume its watch there, and get them twice.
func (s *stream) SendMsg(m any) error {
	switch r, ok := m.(*etcdserverpb.WatchResponse); {
	case !ok, r.GetCreated() && r.GetCanceled():
	case r.GetCreated():
		s.watches.Add(1)
	case r.GetCanceled():
		s.watches.Add(-1)
	case len(r.GetEvents()) == 0 && r.GetHeader().GetRevision() < max(s.sent, 1):
		return nil
	default:
		s.sent = max(s.sent, r.GetHeader().GetRevision())
	}
	return s.ServerStream.SendMsg(m)
}
