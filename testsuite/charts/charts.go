// Package charts makes Helm charts, and serves them as a chart repository and as an OCI registry.
package charts

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
)

// Chart is the archive of a chart.
type Chart struct {
	Name, Version string
	Archive       []byte
}

// SHA256 is the digest of the archive in hexadecimal.
func (c Chart) SHA256() string {
	sum := sha256.Sum256(c.Archive)
	return hex.EncodeToString(sum[:])
}

// New packs a chart. files are below its folder; Chart.yaml gets name and version.
func New(name, version string, files map[string]string) Chart {
	files = maps.Clone(files)
	files["Chart.yaml"] = fmt.Sprintf("apiVersion: v2\nname: %s\nversion: %s\n%s", name, version, files["Chart.yaml"])
	var out bytes.Buffer
	zipped := gzip.NewWriter(&out)
	packed := tar.NewWriter(zipped)
	for _, path := range slices.Sorted(maps.Keys(files)) {
		body := []byte(files[path])
		must(packed.WriteHeader(&tar.Header{Name: name + "/" + path, Mode: 0o644, Size: int64(len(body))}))
		_, err := packed.Write(body)
		must(err)
	}
	must(packed.Close())
	must(zipped.Close())
	return Chart{Name: name, Version: version, Archive: out.Bytes()}
}

// must: writes to memory never fail.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// Repository serves charts as a chart repository. With a login (user:password) it is private.
func Repository(login string, charts ...Chart) http.Handler {
	files, versions := map[string][]byte{}, map[string]string{}
	for _, c := range charts {
		file := c.Name + "-" + c.Version + ".tgz"
		files["/archives/"+file] = c.Archive
		versions[c.Name] += fmt.Sprintf("  - name: %s\n    version: %s\n    digest: %s\n    urls: [archives/%s]\n", c.Name, c.Version, c.SHA256(), file)
	}
	index := "apiVersion: v1\nentries:\n"
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		index += "  " + name + ":\n" + versions[name]
	}
	files["/index.yaml"] = []byte(index)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); login != "" && user+":"+password != login {
			http.Error(w, "", http.StatusUnauthorized)
			return
		}
		serve(w, files, r.URL.Path)
	})
}

func serve(w http.ResponseWriter, files map[string][]byte, path string) {
	body, ok := files[path]
	if !ok {
		http.Error(w, "", http.StatusNotFound)
		return
	}
	_, _ = w.Write(body) // a client that went away
}

// registryToken is the token of Registry.
const registryToken = "pull-token"

// Registry serves charts as an OCI registry, below the folder charts. As public ones do, it wants a token, which it gives
// to anonymous readers unless it has a login.
func Registry(login string, charts ...Chart) http.Handler {
	files := map[string][]byte{}
	for _, c := range charts {
		digest := "sha256:" + c.SHA256()
		manifest, err := json.Marshal(map[string]any{
			"schemaVersion": 2,
			"config":        map[string]any{"mediaType": "application/vnd.cncf.helm.config.v1+json"},
			"layers": []map[string]any{
				{"mediaType": "application/vnd.cncf.helm.chart.provenance.v1.prov", "digest": "sha256:0"},
				{"mediaType": "application/vnd.cncf.helm.chart.content.v1.tar+gzip", "digest": digest, "size": len(c.Archive)},
			},
		})
		must(err)
		root := "/v2/charts/" + c.Name
		files[root+"/manifests/"+strings.ReplaceAll(c.Version, "+", "_")], files[root+"/blobs/"+digest] = manifest, c.Archive
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/token" {
			if user, password, _ := r.BasicAuth(); login != "" && user+":"+password != login || r.URL.Query().Get("scope") == "" {
				http.Error(w, "", http.StatusUnauthorized)
				return
			}
			fmt.Fprintf(w, `{"token": %q}`, registryToken)
			return
		}
		if r.Header.Get("Authorization") != "Bearer "+registryToken {
			w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer realm="http://%s/token",service="test",scope="repository:charts:pull"`, r.Host))
			http.Error(w, "", http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
		w.Header().Set("Content-Length", fmt.Sprint(max(len(files[r.URL.Path]), 1)))
		serve(w, files, r.URL.Path)
	})
}
