package plancmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/specs/check"
	"github.com/ichor-project/ichor/internal/specs/compare"
	"github.com/ichor-project/ichor/starter/cli"
)

// removedObjects lists the objects that only former manifests of a cluster have, and that can be deleted with them.
// Which of the objects exist, and who manages them, is not known here.
func removedObjects(ctx context.Context, rec cluster.Record, l cli.Loaded, st *store.Store) []string {
	want := l.WithDigests()
	former := cluster.FormerManifests(rec, want.Spec)
	if len(former) == 0 {
		return nil
	}
	var out []string
	objects := func(s cluster.Source, name string, body []byte) []live.ObjectChange {
		if body == nil {
			v, err := st.GetBody(ctx, s.Ref, s.SHA256)
			if err != nil {
				out = append(out, fmt.Sprintf("those of manifest %s, which cannot be read: %v", name, err))
				return nil
			}
			body = v.Reveal()
		}
		list, _ := check.Objects(body) // it has been checked before it was stored
		return list
	}
	seen := map[string]bool{}
	for _, s := range want.Spec.Secrets {
		seen[objectID(live.ObjectChange{APIVersion: "v1", Kind: "Secret", Namespace: s.Namespace, Name: s.Name})] = true
	}
	for i, m := range want.Spec.Manifests {
		for _, o := range objects(m.Source, m.Name, l.Documents[fmt.Sprintf("spec.manifests[%d]", i)]) {
			seen[objectID(o)] = true
		}
	}
	for _, m := range former {
		for _, o := range objects(m.Source, m.Name, nil) {
			if !seen[objectID(o)] && !cluster.IsKeptKind(o.Kind) {
				out = append(out, o.String())
			}
			seen[objectID(o)] = true
		}
	}
	slices.Sort(out)
	return out
}

// manifestObjects returns the objects that the changed manifests of a cluster create and change, by what it had of them. Those that they
// lack are left to removedObjects.
func manifestObjects(ctx context.Context, rec cluster.Record, l cli.Loaded, st *store.Store) ([]live.ObjectChange, error) {
	from, want := compare.Stored{Store: st, Unpublished: l.Documents}, l.WithDigests().Spec.Manifests
	only := func(these, others []cluster.Manifest) (bodies [][]byte, err error) {
		for _, m := range these {
			if slices.ContainsFunc(others, func(o cluster.Manifest) bool { return o.SHA256 == m.SHA256 }) {
				continue
			}
			v, err := from.Document(ctx, m.Source)
			if err != nil {
				return nil, fmt.Errorf("read manifest %s: %w", m.Name, err)
			}
			bodies = append(bodies, v.Reveal())
		}
		return bodies, nil
	}
	after, err := only(want, rec.Spec.Manifests)
	if err != nil || len(after) == 0 {
		return nil, err
	}
	before, err := only(rec.Spec.Manifests, want)
	if err != nil {
		return nil, err
	}
	objects, err := compare.Objects(before, after)
	return slices.DeleteFunc(objects, func(o live.ObjectChange) bool {
		return o.Change == live.ChangeDeleted || o.Change == live.ChangeLeft
	}), err
}

// objectID is the same for an object in whatever version of its API. Without a namespace it may be in the default one.
func objectID(o live.ObjectChange) string {
	group, _, found := strings.Cut(o.APIVersion, "/")
	if !found {
		group = ""
	}
	namespace := o.Namespace
	if namespace == "default" {
		namespace = ""
	}
	return strings.Join([]string{group, o.Kind, namespace, o.Name}, "/")
}

var removedTitle = "Objects removed from the manifests, which " + string(remedy.Prune()) + " deletes unless another client manages them"

// printRemoved lists objects that only former manifests have.
func printRemoved(out io.Writer, objects []string) {
	if len(objects) == 0 {
		return
	}
	fmt.Fprintln(out, "\n"+removedTitle+":")
	for _, o := range objects {
		fmt.Fprintf(out, "  %s\n", phrase.Printable(o))
	}
}
