//go:build systems

package kine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"
)

// pods is the prefix of the keys that are listed and watched, and afterPods the end of their range.
const (
	pods      = "/registry/pods/"
	afterPods = "/registry/pods0"
)

// version is a key at the revision that wrote it. Value has no padding of spaces, and is empty for a deletion.
type version struct {
	Key, Value string
	Revision   int64
}

func versionOf(kv message) version {
	key, _ := kv.field(1)
	value, _ := kv.field(5)
	return version{Key: string(key), Value: strings.Clone(strings.TrimRight(string(value), " ")), Revision: kv.integer(3)}
}

// listing is all pods at a revision. count is how many the first page says that there are.
type listing struct {
	revision, count int64
	versions        []version
}

// list reads the pods as kube-apiserver does, in pages of a size unless that is 0. method is Range or RangeStream.
func (a *apiServer) list(method string, size int64) (out listing, err error) {
	for start := pods; ; start = out.versions[len(out.versions)-1].Key + "\x00" {
		page, err := a.page(method, withKey(start).text(2, []byte(afterPods)).number(3, size).number(4, out.revision))
		if err != nil {
			return listing{}, err
		}
		out.revision, out.count = cmp.Or(out.revision, page.revision()), cmp.Or(out.count, page.integer(4))
		for _, kv := range page.repeated(2) {
			out.versions = append(out.versions, versionOf(kv))
		}
		if more := page.integer(3); more == 0 {
			return out, nil
		}
	}
}

func (a *apiServer) page(method string, request message) (out message, err error) {
	if method == "Range" {
		return a.call(method, request)
	}
	ctx, cancel := context.WithTimeout(a.t.Context(), a.timeout)
	defer cancel()
	stream, err := a.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/etcdserverpb.KV/"+method)
	if err == nil {
		err = stream.SendMsg(request.wire())
	}
	for err == nil {
		var answer message
		if answer, err = receive(stream); errors.Is(err, io.EOF) {
			return out, nil
		}
		part, _ := answer.field(1)
		out = append(out, part...)
	}
	return nil, err
}

func receive(stream grpc.ClientStream) (message, error) {
	var out emptypb.Empty
	err := stream.RecvMsg(&out)
	return message(out.ProtoReflect().GetUnknown()), err
}

var errCompacted = errors.New("the start of the watch is compacted")

// watch is one of a range of keys. after is the revision at which etcd's client would resume it.
type watch struct {
	stream grpc.ClientStream
	after  int64
}

func (a *apiServer) openWatches(ctx context.Context) (grpc.ClientStream, error) {
	return a.conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/etcdserverpb.Watch/Watch")
}

// watch returns one of the keys below a prefix that has been created, and starts after a revision, or now for 0.
func (a *apiServer) watch(ctx context.Context, prefix string, after int64) (*watch, error) {
	stream, err := a.openWatches(ctx)
	if err != nil {
		return nil, err
	}
	create := withKey(prefix).text(2, []byte(strings.TrimSuffix(prefix, "/")+"0")).number(4, 1)
	if after > 0 {
		create = create.number(3, after+1)
	}
	if err := stream.SendMsg(message{}.text(1, create).wire()); err != nil {
		return nil, err
	}
	created, err := receive(stream)
	return &watch{stream: stream, after: cmp.Or(after, created.revision())}, err
}

func (w *watch) requestProgress() error { return w.stream.SendMsg(message{}.text(3, nil).wire()) }

// delivery is an answer of a watch, which claims to have all events after one revision and up to another.
type delivery struct {
	after, upTo int64
	events      []version
}

func (w *watch) next() (delivery, error) {
	answer, err := receive(w.stream)
	switch reason, _ := answer.field(6); {
	case err != nil:
		return delivery{}, err
	case answer.integer(5) != 0:
		return delivery{}, errCompacted
	case answer.integer(4) != 0:
		return delivery{}, fmt.Errorf("the watch was cancelled: %s", reason)
	}
	out := delivery{after: w.after, upTo: answer.revision()}
	for _, event := range answer.repeated(11) {
		kv, _ := event.field(2)
		out.events, out.upTo = append(out.events, versionOf(kv)), kv.integer(3)
	}
	w.after = out.upTo
	return out, nil
}

// eventsUpTo returns the next events, until one has at least a revision.
func (w *watch) eventsUpTo(revision int64) (out []version, err error) {
	for err == nil && (len(out) == 0 || out[len(out)-1].Revision < revision) {
		var d delivery
		d, err = w.next()
		out = append(out, d.events...)
	}
	return out, err
}

var probes atomic.Int64

// seesOwnWrite returns nil if a write is confirmed, and reaches a watch that began before it.
func (a *apiServer) seesOwnWrite() error {
	const prefix = "/registry/probes/"
	ctx, cancel := context.WithTimeout(a.t.Context(), a.timeout)
	defer cancel()
	w, err := a.watch(ctx, prefix, 0)
	if err != nil {
		return fmt.Errorf("no watch begins: %w", err)
	}
	revision, err := a.tryPut(fmt.Sprint(prefix, probes.Add(1)), "a", 0)
	if err != nil {
		return fmt.Errorf("no write is confirmed: %w", err)
	}
	if _, err := w.eventsUpTo(revision); err != nil {
		return fmt.Errorf("no watch sees a write: %w", err)
	}
	return nil
}
