//go:build systems

package realtalos

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// images consist of one program each, at the place where Talos or Kubernetes starts it.
var images = []struct {
	name    string   // the last part of the image's
	program string   // below bin
	start   []string // what runs unless something else is asked for
}{
	{"etcd", "tools/etcd", []string{"/usr/local/bin/etcd"}},
}

// blob is something that a registry serves by its digest.
type blob struct {
	kind string
	body []byte
}

func (b blob) digest() string {
	sum := sha256.Sum256(b.body)
	return "sha256:" + hex.EncodeToString(sum[:])
}

// serveImages serves an image for each program, whichever tag is asked for, and
// returns the address.
func serveImages(t *testing.T) string {
	t.Helper()
	blobs, manifests := map[string]blob{}, map[string]string{}
	keep := func(b blob) map[string]any {
		blobs[b.digest()] = b
		return map[string]any{"mediaType": b.kind, "digest": b.digest(), "size": len(b.body)}
	}
	encoded := func(kind string, v any) blob {
		body, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return blob{kind: kind, body: body}
	}
	for _, image := range images {
		layer, err := layerOf(filepath.Join("..", "..", "bin", filepath.FromSlash(image.program)), image.start[0])
		if err != nil {
			t.Fatalf("make real-talos builds what is missing: %v", err)
		}
		config := encoded("application/vnd.oci.image.config.v1+json", map[string]any{
			"os": "linux", "architecture": "amd64",
			"config": map[string]any{"Entrypoint": image.start, "Env": []string{"PATH=/usr/local/bin:/usr/bin:/bin"}},
			"rootfs": map[string]any{"type": "layers", "diff_ids": []string{layer.digest()}},
		})
		manifest := encoded("application/vnd.oci.image.manifest.v1+json", map[string]any{
			"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json",
			"config": keep(config), "layers": []any{keep(layer)},
		})
		keep(manifest)
		manifests[image.name] = manifest.digest()
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// /v2/, /v2/NAME/manifests/TAG-OR-DIGEST, /v2/NAME/blobs/DIGEST
		if r.URL.Path == "/v2/" {
			return
		}
		dir, ref := path.Split(strings.TrimPrefix(r.URL.Path, "/v2/"))
		name := path.Base(path.Dir(path.Clean(dir)))
		if !strings.HasPrefix(ref, "sha256:") {
			ref = manifests[name]
		}
		b, ok := blobs[ref]
		if !ok {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", b.kind)
		w.Header().Set("Docker-Content-Digest", ref)
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(b.body))
	}))
	t.Cleanup(server.Close)
	return strings.TrimPrefix(server.URL, "http://")
}

// layerOf is a layer with one program, and a folder for its temporary files.
func layerOf(program, file string) (blob, error) {
	body, err := os.ReadFile(program)
	if err != nil {
		return blob{}, err
	}
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, dir := range []string{"usr/", "usr/local/", "usr/local/bin/", "tmp/"} {
		err = errors.Join(err, w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: dir, Mode: 0o755}))
	}
	err = errors.Join(err, w.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: strings.TrimPrefix(file, "/"), Mode: 0o755, Size: int64(len(body))}))
	if err == nil {
		_, err = io.Copy(w, bytes.NewReader(body))
	}
	return blob{kind: "application/vnd.oci.image.layer.v1.tar", body: out.Bytes()}, errors.Join(err, w.Close())
}
