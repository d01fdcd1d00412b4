//go:build systems

package kine

import (
	"context"
	"errors"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
)

// retained is how many revisions kine never compacts.
const retained = 1000

// message is one of etcd's rpc.proto, encoded. The root module has no client of etcd.
type message []byte

func (m message) text(n protowire.Number, value []byte) message {
	return protowire.AppendBytes(protowire.AppendTag(m, n, protowire.BytesType), value)
}

func (m message) number(n protowire.Number, value int64) message {
	return protowire.AppendVarint(protowire.AppendTag(m, n, protowire.VarintType), uint64(value))
}

// field returns the first field of a number, as a message and as an integer.
func (m message) field(want protowire.Number) (message, int64) {
	for len(m) > 0 {
		n, kind, tag := protowire.ConsumeTag(m)
		if m = m[tag:]; n == want {
			inner, _ := protowire.ConsumeBytes(m)
			value, _ := protowire.ConsumeVarint(m)
			return inner, int64(value)
		}
		m = m[protowire.ConsumeFieldValue(n, kind, m):]
	}
	return nil, 0
}

// repeated returns the messages of a field.
func (m message) repeated(want protowire.Number) (out []message) {
	for len(m) > 0 {
		n, _, size := protowire.ConsumeField(m)
		if n == want {
			inner, _ := m.field(n)
			out = append(out, inner)
		}
		m = m[size:]
	}
	return out
}

func (m message) integer(n protowire.Number) int64 {
	_, value := m.field(n)
	return value
}

// revision is that in the header of an answer.
func (m message) revision() int64 {
	header, _ := m.field(1)
	return header.integer(3)
}

// withKey begins a RangeRequest, a PutRequest or a DeleteRangeRequest.
func withKey(key string) message { return message{}.text(1, []byte(key)) }

// wire has the fields of a message as the unknown ones of an empty message.
func (m message) wire() *emptypb.Empty {
	var out emptypb.Empty
	out.ProtoReflect().SetUnknown([]byte(m))
	return &out
}

func (a *apiServer) call(method string, request message) (message, error) {
	ctx, cancel := context.WithTimeout(a.t.Context(), a.timeout)
	defer cancel()
	var out emptypb.Empty
	err := a.conn.Invoke(ctx, "/etcdserverpb.KV/"+method, request.wire(), &out)
	return message(out.ProtoReflect().GetUnknown()), err
}

// get returns the value of a key at a revision, or at present for 0; empty if there is none.
func (a *apiServer) get(key string, revision int64) (string, error) {
	answer, err := a.call("Range", withKey(key).number(4, revision))
	kv, _ := answer.field(2)
	value, _ := kv.field(5)
	return string(value), err
}

var errConflict = errors.New("the key has another revision")

// swap is the transaction of kube-apiserver: an operation if the key has a revision, or is absent for 0. It returns the new revision.
func (a *apiServer) swap(key string, former int64, operation message) (int64, error) {
	const modRevision = 2 // of Compare.CompareTarget
	txn := message{}.text(1, message{}.number(2, modRevision).text(3, []byte(key)).number(6, former)).text(2, operation)
	if former != 0 {
		txn = txn.text(3, message{}.text(1, withKey(key)))
	}
	answer, err := a.call("Txn", txn)
	if _, succeeded := answer.field(2); err == nil && succeeded == 0 {
		err = errConflict
	}
	return answer.revision(), err
}

func (a *apiServer) tryPut(key, value string, former int64) (int64, error) {
	return a.swap(key, former, message{}.text(2, withKey(key).text(2, []byte(value))))
}

func (a *apiServer) put(key, value string, former int64) int64 {
	a.t.Helper()
	revision, err := a.tryPut(key, value, former)
	must(a.t, err)
	return revision
}

func (a *apiServer) tryRemove(key string, former int64) (int64, error) {
	return a.swap(key, former, message{}.text(3, withKey(key)))
}

func (a *apiServer) remove(key string, former int64) {
	a.t.Helper()
	_, err := a.tryRemove(key, former)
	must(a.t, err)
}

// churn writes a key many times, and returns its last revision.
func (a *apiServer) churn(key string, revision int64, times int) int64 {
	a.t.Helper()
	for i := range times {
		revision = a.put(key, strconv.Itoa(i), revision)
	}
	return revision
}

// compact waits until the program knows the revision.
func (a *apiServer) compact(revision int64) {
	a.t.Helper()
	until(a.t, func() error {
		_, err := a.call("Compact", message{}.number(1, revision))
		return err
	})
}

func (a *apiServer) want(key, value string) {
	a.t.Helper()
	if got, err := a.get(key, 0); err != nil || got != value {
		a.t.Fatalf("%s is %q, want %q: %v", key, got, value, err)
	}
}

// wantCompacted requires the answer by which a client that knows a revision learns that it must list anew.
func (a *apiServer) wantCompacted(revision int64) {
	a.t.Helper()
	const compacted = "etcdserver: mvcc: required revision has been compacted"
	if _, err := a.get("/registry/health", revision); !errors.Is(err, status.Error(codes.OutOfRange, compacted)) {
		a.t.Fatalf("at revision %d: %v", revision, err)
	}
}
