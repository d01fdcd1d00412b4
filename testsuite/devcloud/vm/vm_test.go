package vm

import (
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

func TestRegistry(t *testing.T) {
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"tags/etcd":             {Data: []byte("sha256:1\n")},
		"tags/kubelet:v1":       {Data: []byte("sha256:2\n")},
		"tags/other_kubelet:v1": {Data: []byte("sha256:1\n")},
		"blobs/sha256:1":        {Data: []byte("etcd")},
		"blobs/sha256:2":        {Data: []byte("kubelet")},
	})
	if err != nil {
		t.Fatal(err)
	}
	type answer struct {
		Status       int
		Digest, Body string
	}
	missing := answer{Status: http.StatusNotFound, Body: "404 page not found\n"}
	for path, want := range map[string]answer{
		"/v2/":                                      {Status: http.StatusOK},
		"/v2/etcd/manifests/any":                    {http.StatusOK, "sha256:1", "etcd"},
		"/v2/siderolabs/kubelet/manifests/v1":       {http.StatusOK, "sha256:2", "kubelet"},
		"/v2/other/kubelet/manifests/v1":            {http.StatusOK, "sha256:1", "etcd"},
		"/v2/siderolabs/kubelet/manifests/v2":       missing,
		"/v2/siderolabs/kubelet/blobs/sha256:1":     {http.StatusOK, "sha256:1", "etcd"},
		"/v2/siderolabs/scheduler/manifests/latest": missing,
	} {
		recorder := httptest.NewRecorder()
		registry(dir).ServeHTTP(recorder, httptest.NewRequest(http.MethodGet, path, nil))
		got := answer{recorder.Code, recorder.Header().Get("Docker-Content-Digest"), recorder.Body.String()}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", path, diff)
		}
	}
}
