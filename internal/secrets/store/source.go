package store

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Objects of a Git source: sources/NAME/source, and all others in the folder sources/NAME/UID. So what a run still
// writes for a removed source does not reach a new one of that name. Commands write the source and the requests,
// workers all others, so that no two processes write one object.
const (
	sourceObject   = "source"
	statusObject   = "status"
	requestsFolder = "requests"
	specsFolder    = "specs"
	startsFolder   = "starting-specs"
)

// Sources are the Git sources in a store, with their status, requests and specs.
type Sources struct{ store *Store }

// Sources returns the Git sources in the store.
func (s *Store) Sources() Sources { return Sources{s} }

func sourceKey(name string, path ...string) string {
	return "sources/" + name + "/" + strings.Join(path, "/")
}

func ownKey(src gitops.GitSource, path ...string) string {
	return sourceKey(src.Name, append([]string{src.UID}, path...)...)
}

// Get reads a Git source. NotFound is proof that there is none.
func (s Sources) Get(ctx context.Context, name string) (gitops.GitSource, error) {
	return readWith[gitops.GitSource](ctx, s.store, sourceKey(name, sourceObject), cluster.SourceFormat.Decode)
}

// Put writes a Git source in place of an older one. A new source needs a UID.
func (s Sources) Put(ctx context.Context, src gitops.GitSource) error {
	if src.UID == "" {
		return fault.New(fault.Internal, "store source "+src.Name, "it has no UID")
	}
	return s.writeJSON(ctx, sourceKey(src.Name, sourceObject), struct {
		Schema int `json:"schema"`
		gitops.GitSource
	}{cluster.Schema, src})
}

// Names returns the names of all Git sources.
func (s Sources) Names(ctx context.Context) ([]string, error) {
	keys, err := s.store.List(ctx, "sources")
	var out []string
	for _, key := range keys {
		if parts := strings.Split(key, "/"); len(parts) == 3 && parts[2] == sourceObject {
			out = append(out, parts[1])
		}
	}
	return out, err
}

// Delete deletes a Git source with all that is stored of it. Safe to repeat. The source itself goes first, so
// that no run begins any more.
func (s Sources) Delete(ctx context.Context, name string) error {
	if err := s.store.DeleteObject(ctx, sourceKey(name, sourceObject)); err != nil {
		return err
	}
	return s.store.DeletePrefix(ctx, sourceKey(name))
}

// Status reads the status of a Git source. It is empty before the first run.
func (s Sources) Status(ctx context.Context, src gitops.GitSource) (gitops.SourceStatus, error) {
	out, err := readWith[gitops.SourceStatus](ctx, s.store, ownKey(src, statusObject), cluster.SourceStatusFormat.Decode)
	if fault.Is(err, fault.NotFound) {
		return gitops.SourceStatus{}, nil
	}
	return out, err
}

// PutStatus writes the status of a Git source.
func (s Sources) PutStatus(ctx context.Context, src gitops.GitSource, status gitops.SourceStatus) error {
	return s.writeJSON(ctx, ownKey(src, statusObject), struct {
		Schema int `json:"schema"`
		gitops.SourceStatus
	}{cluster.Schema, status})
}

// AddRequest stores a request of an operator for the next run of a source.
func (s Sources) AddRequest(ctx context.Context, src gitops.GitSource, r gitops.SourceRequest) error {
	return s.writeJSON(ctx, ownKey(src, requestsFolder, rand.Text()), r)
}

// Requests reads the requests for a source, by the keys with which DeleteObject ends them.
func (s Sources) Requests(ctx context.Context, src gitops.GitSource) (map[string]gitops.SourceRequest, error) {
	keys, err := s.store.List(ctx, ownKey(src, requestsFolder))
	if err != nil {
		return nil, err
	}
	out := map[string]gitops.SourceRequest{}
	for _, key := range keys {
		r, err := readJSON[gitops.SourceRequest](ctx, s.store, key)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return nil, err
		}
		out[key] = r
	}
	return out, nil
}

// Spec reads the spec that a source has for a cluster.
func (s Sources) Spec(ctx context.Context, src gitops.GitSource, clusterName string) (cluster.Cluster, error) {
	return readJSON[cluster.Cluster](ctx, s.store, ownKey(src, specsFolder, clusterName))
}

// PutSpec writes the spec that a source has for a cluster. Its documents are references.
func (s Sources) PutSpec(ctx context.Context, src gitops.GitSource, spec cluster.Cluster) error {
	return s.writeJSON(ctx, ownKey(src, specsFolder, spec.Metadata.Name), spec)
}

// StartingSpec reads the spec that a cluster had before its last change in a source with waves.
func (s Sources) StartingSpec(ctx context.Context, src gitops.GitSource, clusterName string) (cluster.Cluster, error) {
	return readJSON[cluster.Cluster](ctx, s.store, ownKey(src, startsFolder, clusterName))
}

// PutStartingSpec writes that spec. It is only compared, so its documents need not stay.
func (s Sources) PutStartingSpec(ctx context.Context, src gitops.GitSource, spec cluster.Cluster) error {
	return s.writeJSON(ctx, ownKey(src, startsFolder, spec.Metadata.Name), spec)
}

func readJSON[T any](ctx context.Context, s *Store, key string) (T, error) {
	return readWith[T](ctx, s, key, json.Unmarshal)
}

func readWith[T any](ctx context.Context, s *Store, key string, decode func([]byte, any) error) (T, error) {
	var out T
	v, err := s.GetObject(ctx, key)
	if err != nil {
		return out, err
	}
	if err := decode(v.Reveal(), &out); err != nil {
		return out, undecodable("read "+key, err)
	}
	return out, nil
}

func (s Sources) writeJSON(ctx context.Context, key string, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return fault.Wrap(fault.Internal, "write "+key, err)
	}
	_, err = s.store.PutObject(ctx, key, secrets.NewValue(body))
	return err
}
