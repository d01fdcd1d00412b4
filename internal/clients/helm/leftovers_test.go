package helm

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"helm.sh/helm/v4/pkg/release/common"
	release "helm.sh/helm/v4/pkg/release/v1"

	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// classAPI serves the cluster-wide kind Class in v1 only. It has the object a of the release shop, with more annotations, and reports its deletion.
func classAPI(t *testing.T, annotations string) (api *kube.Client, deleted chan struct{}) {
	t.Helper()
	deleted = make(chan struct{}, 1)
	answers := map[string]string{
		"/api":                           `{"kind": "APIVersions"}`,
		"/api/v1/persistentvolumeclaims": `{"apiVersion": "v1", "kind": "PersistentVolumeClaimList", "items": []}`,
		"/apis":                          `{"groups": [{"name": "example.com", "versions": [{"groupVersion": "example.com/v1", "version": "v1"}]}]}`,
		"/apis/example.com/v1":           `{"groupVersion": "example.com/v1", "resources": [{"name": "classes", "kind": "Class"}]}`,
		"/apis/example.com/v1/classes/a": fmt.Sprintf(`{"apiVersion": "example.com/v1", "kind": "Class", "metadata": {"name": "a",
			"annotations": {%s %q: "shop", %q: "shop"}}}`, annotations, releaseName, releaseNamespace),
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			deleted <- struct{}{}
		}
		w.Header().Set("Content-Type", "application/json")
		if answers[r.URL.Path] == "" {
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = io.WriteString(w, answers[r.URL.Path]) // the client notices
	}))
	t.Cleanup(server.Close)
	api, err := kube.New(secrets.NewValue(fmt.Appendf(nil, `{apiVersion: v1, kind: Config, current-context: a, clusters: [{name: a, cluster: {server: %q}}],
contexts: [{name: a, context: {cluster: a, user: a}}], users: [{name: a, user: {}}]}`, server.URL)), kube.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return api, deleted
}

// An object is deleted only if the next revision lacks it in every version, and nothing else keeps it.
func TestRemoveOthersThan(t *testing.T) {
	class := func(version, annotations string) string {
		return fmt.Sprintf("{apiVersion: example.com/%s, kind: Class, metadata: {name: a, annotations: {%s}}}", version, annotations)
	}
	const keep, argo = `"helm.sh/resource-policy": "Keep ",`, `"argocd.argoproj.io/tracking-id": "a",`
	for name, tc := range map[string]struct {
		had, next, live string
		deleted         bool
	}{
		"it has left the chart":           {had: class("v1", ""), deleted: true},
		"it has left in a former version": {had: class("v1beta1", ""), deleted: true},
		"its former version is removed":   {had: class("v1beta1", ""), next: class("v1", "")},
		"its next version is not served":  {had: class("v1", ""), next: class("v2", "")},
		"the chart keeps it":              {had: class("v1", keep)},
		"a person keeps it":               {had: class("v1", ""), live: keep},
		"Argo CD has taken it over":       {had: class("v1", ""), live: argo},
		"the chart has that mark":         {had: class("v1", argo), live: argo, deleted: true},
	} {
		api, deleted := classAPI(t, tc.live)
		last := &release.Release{Manifest: tc.had, Info: &release.Info{Status: common.StatusDeployed}}
		h := &history{addon: cluster.Release{Name: "shop", Namespace: "shop"}, all: []*release.Release{last}, last: last}
		inv := newInventory(api.Manifests, h, &changeLog{})
		stay, err := inv.objects(tc.next)
		if err == nil {
			err = inv.removeOthersThan(t.Context(), stay)
		}
		if got := len(deleted) > 0; err != nil || got != tc.deleted {
			t.Errorf("%s: deleted: %t, %v", name, got, err)
		}
	}
}
