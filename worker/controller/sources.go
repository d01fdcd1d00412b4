package controller

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/base/settings"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/worker/adapter"
)

// objectSource begins the names of sources that are Cluster objects.
const objectSource = cluster.ObjectSourcePrefix

func isObject(source string) bool { return strings.HasPrefix(source, objectSource) }

// sourceOf returns the source that an object is.
func (s Sources) sourceOf(o *kube.ClusterObject) gitops.GitSource {
	src := gitops.ObjectSource(o.Name)
	src.References, src.URLs, src.Adopt = s.settings.Allow, s.settings.AllowURLs, s.settings.Adopt
	src.Removals = o.Annotations[allowRemovals] == "true"
	if o.Annotations[suspend] == "true" {
		src.Paused = []string{o.Name}
	}
	return src
}

// objectAPI has the Cluster objects of a namespace. Its methods are those of kube.ClusterObjects.
type objectAPI interface {
	Get(ctx context.Context, name string) (*kube.ClusterObject, error)
	DefinitionEnds(ctx context.Context) (bool, error)
	SetFinalizers(ctx context.Context, of *kube.ClusterObject, finalizers []string) (*kube.ClusterObject, error)
	SetStatus(ctx context.Context, of *kube.ClusterObject, status kube.ClusterStatus) error
	Emit(ctx context.Context, of *kube.ClusterObject, key string, warning bool, reason, message string) error
}

// Sources has the sources of both kinds: Git repositories, and Cluster objects, each of which is a source with one
// spec. It implements source.SourceStore and source.Repositories, so that the same activities decide about
// both.
type Sources struct {
	adapter.Store
	git adapter.Repositories
	// api is nil if this worker follows no objects. The settings are those of all objects.
	api      objectAPI
	settings Settings
	// watch tells of changes of the objects in api.
	watch func(context.Context, *slog.Logger, kube.Reconcile) error
}

// object reads a Cluster object.
func (s Sources) object(ctx context.Context, name string) (*kube.ClusterObject, error) {
	if s.api == nil {
		return nil, fault.New(fault.Unavailable, "read Cluster "+name, "this worker does not watch custom resources; give all workers the same settings")
	}
	return s.api.Get(ctx, name)
}

// Source implements source.SourceStore. An object that is being deleted is none: nothing begins for it any more.
func (s Sources) Source(ctx context.Context, name string) (gitops.GitSource, error) {
	if !isObject(name) {
		return s.Store.Source(ctx, name)
	}
	o, err := s.object(ctx, strings.TrimPrefix(name, objectSource))
	if err != nil {
		return gitops.GitSource{}, err
	}
	if o.DeletionTimestamp != nil {
		return gitops.GitSource{}, fault.New(fault.NotFound, "read Cluster "+o.Name, "it is being deleted")
	}
	return s.sourceOf(o), nil
}

// SourceStatus implements source.SourceStore. The status of an object outlives it: a new object of the same name
// goes on with its cluster, unless that has been deleted.
func (s Sources) SourceStatus(ctx context.Context, src gitops.GitSource) (gitops.SourceStatus, error) {
	status, err := s.Store.SourceStatus(ctx, src)
	if err != nil || !isObject(src.Name) || len(status.Clusters) == 0 {
		return status, err
	}
	o, err := s.object(ctx, strings.TrimPrefix(src.Name, objectSource))
	if err != nil {
		return status, err
	}
	if c := status.Clusters[0]; status.Head != "" && !strings.HasPrefix(status.Head, string(o.UID)) && c.RunID == "" {
		exists, err := s.exists(ctx, o.Name)
		if err != nil {
			return status, err
		}
		if !exists {
			return gitops.SourceStatus{}, nil
		}
	}
	status.Clusters[0].Approved = settings.Split(o.Annotations[removeGroups])
	return status, nil
}

// exists reports whether Ichor manages a cluster of this name.
func (s Sources) exists(ctx context.Context, name string) (bool, error) {
	rec, _, err := s.Record(ctx, name)
	if fault.Is(err, fault.NotFound) {
		return false, nil
	}
	return err == nil && rec.Phase.Managed(), err
}

// SourceRequests implements source.SourceStore. Only a new value of the annotation is a request to try again: Flux removes
// annotations by itself.
func (s Sources) SourceRequests(ctx context.Context, src gitops.GitSource) (map[string]gitops.SourceRequest, error) {
	if !isObject(src.Name) {
		return s.Store.SourceRequests(ctx, src)
	}
	o, err := s.object(ctx, strings.TrimPrefix(src.Name, objectSource))
	if err != nil {
		return nil, err
	}
	status, err := s.SourceStatus(ctx, src)
	if err != nil || status.Head == s.head(o) {
		return nil, err
	}
	out := map[string]gitops.SourceRequest{src.Name + "/recheck": {Recheck: true}}
	if value := o.Annotations[retry]; value != "" && value != status.Retried {
		r := gitops.SourceRequest{Resume: o.Name, ID: value}
		if strings.HasPrefix(status.Head, objectVersion(o)) { // an earlier release has seen the value, and has not stored it
			r.Resume = ""
		}
		out[src.Name+"/retry"] = r
	}
	return out, nil
}

// DeleteObject implements source.SourceStore. The requests of Cluster objects are not stored.
func (s Sources) DeleteObject(ctx context.Context, key string) error {
	if isObject(key) {
		return nil
	}
	return s.Store.DeleteObject(ctx, key)
}

// objectVersion identifies what people have written into an object. It begins with the object's UID.
func objectVersion(o *kube.ClusterObject) string {
	said := map[string]string{}
	for key, value := range o.Annotations {
		if strings.HasPrefix(key, "ichor.dev/") {
			said[key] = value
		}
	}
	return fmt.Sprintf("%s/%d/%s", o.UID, o.Generation, digestOf(said))
}

// head identifies what people have written into an object, with the settings that limit it.
func (s Sources) head(o *kube.ClusterObject) string {
	head := objectVersion(o) + "/" + digestOf(s.settings)
	if labels := labelsOf(o); len(labels) > 0 { // they do not count in the generation
		head += "/" + digestOf(labels)
	}
	return head
}

// digestOf returns a short digest of a value that can be written as JSON.
func digestOf(v any) string {
	body, err := json.Marshal(v)
	if err != nil {
		panic(err) // only texts are given
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(body))
}

// Head implements source.Repositories.
func (s Sources) Head(ctx context.Context, src gitops.GitSource) (string, error) {
	if !isObject(src.Name) {
		return s.git.Head(ctx, src)
	}
	o, err := s.object(ctx, strings.TrimPrefix(src.Name, objectSource))
	if err != nil {
		return "", err
	}
	return s.head(o), nil
}

// Read implements source.Repositories.
func (s Sources) Read(ctx context.Context, src gitops.GitSource, earlier []string) (source.SourceFiles, error) {
	var out source.SourceFiles
	if !isObject(src.Name) {
		return s.git.Read(ctx, src, earlier)
	}
	o, err := s.object(ctx, strings.TrimPrefix(src.Name, objectSource))
	if err != nil {
		return out, err
	}
	if _, _, err := s.Record(ctx, o.Name); fault.Is(err, fault.NotFound) && o.Status.Endpoint != "" {
		return out, fault.New(fault.Unavailable, "read Cluster "+o.Name, "its cluster was created, but the store has no record of it; "+
			"restore the store, or delete this object and apply it again for another cluster")
	}
	out.Commit.ID = s.head(o)
	// Of the metadata a spec has only the name and the labels.
	data, err := json.Marshal(map[string]any{
		"apiVersion": cluster.APIVersion, "kind": cluster.Kind, "metadata": cluster.Metadata{Name: o.Name, Labels: labelsOf(o)}, "spec": o.Spec,
	})
	if err != nil {
		return out, fault.Wrap(fault.Invalid, "read Cluster "+o.Name, err)
	}
	f, err := s.git.Spec(ctx, src, noFiles{}, "Cluster "+o.Namespace+"/"+o.Name, data)
	out.Files = []source.SpecFile{f}
	return out, err
}

// noFiles are the files that a Cluster object can name.
type noFiles struct{}

// Open implements fs.FS.
func (noFiles) Open(string) (fs.File, error) {
	return nil, fmt.Errorf("a custom resource cannot refer to files; put the text into inline, or apply the output of: %s", remedy.PublishSpec(remedy.File))
}
