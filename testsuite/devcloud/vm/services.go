package vm

import (
	"errors"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"
)

// Services is all of the Internet that machines have: a registry below /v2/, and the cloud's API below /v1/.
var Services = netip.AddrPortFrom(Gateway, 5000)

func (h *host) serve(cloud http.Handler) error {
	l, err := net.Listen("tcp", Services.String())
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("/v1/", cloud)
	mux.Handle("GET /v2/", registry(filepath.Join(h.System, "images")))
	h.services = &http.Server{Handler: mux, ReadHeaderTimeout: time.Hour} // machines may be very slow
	go func() {
		if err := h.services.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			h.log.Error("serve the machines", "error", err)
		}
	}()
	return nil
}

// registry serves the images in a folder by the last part of their names. It has blobs/DIGEST, and the digests of
// manifests in tags/NAME:TAG, or in tags/NAME for every tag. An image in tags/FOLDER_NAME:TAG, with the part before the
// last, is preferred: the installers of platforms differ only in that.
type registry string

// ServeHTTP answers /v2/, /v2/NAME/manifests/TAG-OR-DIGEST and /v2/NAME/blobs/DIGEST.
func (dir registry) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/v2/" {
		return
	}
	kind, digest := path.Dir(r.URL.Path), path.Base(r.URL.Path)
	if !strings.HasPrefix(digest, "sha256:") {
		digest = dir.resolve(path.Dir(kind), digest)
	}
	if digest == "" {
		http.NotFound(rw, r)
		return
	}
	if path.Base(kind) == "manifests" {
		rw.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
	}
	rw.Header().Set("Docker-Content-Digest", digest)
	http.ServeFile(rw, r, filepath.Join(string(dir), "blobs", digest))
}

// resolve returns the digest of an image, or nothing.
func (dir registry) resolve(repository, tag string) string {
	folder, name := path.Base(path.Dir(repository)), path.Base(repository)
	for _, file := range []string{folder + "_" + name + ":" + tag, name + ":" + tag, name} {
		if digest, err := os.ReadFile(filepath.Join(string(dir), "tags", file)); err == nil {
			return strings.TrimSpace(string(digest))
		}
	}
	return ""
}
