package specfile

import (
	"context"
	"io/fs"
	"net/url"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Each is refused in a file and in the input of a workflow, unless the cluster has it already.
func TestTyposInDocumentsAndGates(t *testing.T) {
	plain := string(spec("inline: '" + strings.TrimSpace(manifest) + "'"))
	values := plain + "  addons: [{name: web, namespace: web, chart: {file: chart}, values: [{file: f}]}]\n"
	charts := Charts{
		Fetch: func(context.Context, cluster.Chart, fs.FS, func(*url.URL) bool) ([]byte, error) {
			return []byte("an archive"), nil
		},
		Render: func(context.Context, cluster.Release) (cluster.RenderedChart, error) {
			return cluster.RenderedChart{Name: "web", Version: "1.0.0"}, nil
		},
	}
	const object = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n"
	for _, tc := range []struct{ spec, file, want string }{
		{values, "db: {password:" + secret + "}", "db.password (line 1): a space is missing"},
		{values, "db:\n  password:" + secret, "db (line 2): a space is missing"},
		{values, "podLabels:\n  example.com/team:shop", "podLabels (line 2): a space is missing"},
		{values, "db: {a: 1}\nrole:\n  arn:aws:iam\ndb: {b: 2}", "db (line 4): is given twice"},
		{patchedSpec(oldTalos, workers, "machine: {sysctls: {vm.swappiness:10}}"), "", "(line 1): a space is missing"},
		{string(spec("file: f")), "---\n---\n" + object + "data: {a:b}", "data.a (line 6): a space is missing"},
		{plain + "  updates: {gates: [{name: a, resource: v1/pods, expression: status.ready}]}\n", "", "does not compile"},
	} {
		r := Reader{Files: fstest.MapFS{"f": {Data: []byte(tc.file)}}, Charts: charts}
		problems, _ := verdict(t, r, tc.spec)
		wantReasons(t, problems, tc.want)

		l, _ := r.Read(t.Context(), []byte(tc.spec))
		bodies := map[string][]byte{}
		for _, s := range l.Cluster.Sources() {
			sum := cluster.Digest(l.Documents[s.Field])
			*s.Source, bodies[sum] = cluster.Source{Ref: cluster.BodyPrefix(l.Cluster.Metadata.Name) + sum, SHA256: sum}, l.Documents[s.Field]
		}
		r.Stored = func(_ context.Context, s cluster.Source) ([]byte, error) {
			if body, ok := bodies[s.SHA256]; ok {
				return body, nil
			}
			return nil, fault.New(fault.NotFound, "read", "no such document")
		}
		problems, _ = r.NewProblems(t.Context(), l.Cluster)
		wantReasons(t, problems, tc.want)

		r.Record = func(context.Context, string) (cluster.Record, error) {
			return cluster.Record{Phase: cluster.PhaseReady, Spec: l.Cluster.Spec}, nil
		}
		if problems, err := r.NewProblems(t.Context(), l.Cluster); len(problems) > 0 || err != nil {
			t.Errorf("the recorded spec is refused: %v, %v", problems, err)
		}
		if problems, warnings := verdict(t, r, tc.spec); len(problems) > 0 || !strings.Contains(warnings.Error(), tc.want) {
			t.Errorf("for a cluster that has it: %v, and the warnings %v", problems, warnings)
		}
	}
	problems, warnings := verdict(t, Reader{Files: fstest.MapFS{"f": {Data: []byte(object + "data: {a: b, a: c}")}}}, string(spec("file: f")))
	wantReasons(t, problems)
	wantReasons(t, warnings, "only the last counts")
}

// A folder or source skips the files of other tools, so a typo must not make a spec look like one.
func TestATypoHidesNoSpec(t *testing.T) {
	const head, rest = "apiVersion: ichor.dev/v1alpha1\nkind: Cluster\n", "metadata: {name: a}\nbases: [all.yaml]\n"
	for i := range len(head) - 1 {
		for _, typed := range []string{head[:i] + head[i+1:], head[:i+1] + head[i:], head[:i] + head[i+1:i+2] + head[i:i+1] + head[i+2:]} {
			if !IsSpec([]byte(typed + rest)) {
				t.Errorf("%q is skipped", typed)
			}
		}
	}
}
