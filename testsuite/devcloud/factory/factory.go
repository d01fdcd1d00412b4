// Package factory simulates the Talos Image Factory: it computes the real ids of schematics,
// lists versions and extensions, and serves sparse disks for AWS and small files in place of other images.
// A schematic must have been posted before its images can be fetched, except the empty one.
package factory

import (
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/siderolabs/image-factory/pkg/client"
	"github.com/siderolabs/image-factory/pkg/schematic"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// Factory is an http.Handler.
type Factory struct {
	// FullDisks gives disks for AWS their real size, whose import takes seconds of processor time. Set it before the first request.
	FullDisks bool

	mux   *http.ServeMux
	log   *slog.Logger
	stock string

	mu         sync.Mutex
	schematics map[string]schematic.Schematic
	manifests  map[string][]byte // of installers, by digest
	built      map[string]bool   // images that were requested before, by path
}

// New returns a factory that knows the empty schematic.
func New(log *slog.Logger) (*Factory, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	f := &Factory{mux: http.NewServeMux(), log: log, schematics: map[string]schematic.Schematic{}, manifests: map[string][]byte{}, built: map[string]bool{}}
	stock, err := f.put(schematic.Schematic{})
	if err != nil {
		return nil, err
	}
	f.stock = stock
	f.mux.HandleFunc("POST /schematics", f.create)
	f.mux.HandleFunc("GET /versions", func(rw http.ResponseWriter, _ *http.Request) { f.reply(rw, http.StatusOK, Versions()) })
	f.mux.HandleFunc("GET /version/{version}/extensions/official", f.extensions)
	f.mux.HandleFunc("GET /version/{version}/overlays/official", f.overlays)
	f.mux.HandleFunc("GET /image/{schematic}/{version}/{file}", f.image)
	f.mux.HandleFunc("GET /v2/{image}/{schematic}/manifests/{tag}", f.installer)
	f.mux.HandleFunc("GET /registry/v2/{image}/{schematic}/manifests/{digest}", f.manifest)
	return f, nil
}

// ServeHTTP implements http.Handler.
func (f *Factory) ServeHTTP(rw http.ResponseWriter, r *http.Request) { f.mux.ServeHTTP(rw, r) }

// Stock returns the id of the empty schematic, of which published images are
// made.
func (f *Factory) Stock() string { return f.stock }

// Versions returns the Talos versions that have images, oldest first.
func Versions() []string {
	var out []string
	for _, v := range []struct{ minor, patches int }{{11, 7}, {12, 9}, {13, 10}, {14, 2}} {
		for p := range v.patches {
			out = append(out, fmt.Sprintf("v1.%d.%d", v.minor, p))
		}
	}
	return out
}

// officialExtensions are the extensions that the simulator offers for every version; the real
// factory has more.
var officialExtensions = []string{
	"amd-ucode", "btrfs", "drbd", "ecr-credential-provider", "fuse3", "gvisor", "hello-world-service", "intel-ucode", "iscsi-tools",
	"nvidia-container-toolkit-production", "nvidia-open-gpu-kernel-modules-production", "qemu-guest-agent", "stargz-snapshotter",
	"tailscale", "util-linux-tools", "wasmedge", "zfs",
}

func (f *Factory) put(s schematic.Schematic) (string, error) {
	id, err := s.ID()
	if err != nil {
		return "", fmt.Errorf("schematic id: %w", err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.schematics[id] = s
	return id, nil
}

func (f *Factory) get(id string) (schematic.Schematic, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s, ok := f.schematics[id]
	return s, ok
}

func (f *Factory) create(rw http.ResponseWriter, r *http.Request) {
	data, err := io.ReadAll(http.MaxBytesReader(rw, r.Body, 1<<20))
	if err != nil {
		http.Error(rw, err.Error(), http.StatusBadRequest)
		return
	}
	s, err := schematic.Unmarshal(data)
	if err != nil {
		http.Error(rw, err.Error(), http.StatusBadRequest)
		return
	}
	id, err := f.put(*s)
	if err != nil {
		http.Error(rw, err.Error(), http.StatusInternalServerError)
		return
	}
	f.reply(rw, http.StatusCreated, map[string]string{"id": id})
}

func (f *Factory) extensions(rw http.ResponseWriter, r *http.Request) {
	version := "v" + strings.TrimPrefix(r.PathValue("version"), "v")
	if !slices.Contains(Versions(), version) {
		http.Error(rw, "Talos version "+version+" is not available", http.StatusNotFound)
		return
	}
	out := []client.ExtensionInfo{}
	for _, name := range officialExtensions {
		sum := sha256.Sum256([]byte(name + version))
		out = append(out, client.ExtensionInfo{
			Name: "siderolabs/" + name, Ref: "ghcr.io/siderolabs/" + name + ":" + version, Digest: "sha256:" + hex.EncodeToString(sum[:]),
			Author: "Sidero Labs", Description: name,
		})
	}
	f.reply(rw, http.StatusOK, out)
}

func (f *Factory) overlays(rw http.ResponseWriter, _ *http.Request) {
	f.reply(rw, http.StatusOK, []client.OverlayInfo{})
}

func (f *Factory) reply(rw http.ResponseWriter, status int, v any) {
	rw.Header().Set("Content-Type", "application/json")
	rw.WriteHeader(status)
	if err := json.NewEncoder(rw).Encode(v); err != nil {
		f.log.Debug("answer not delivered", "error", err)
	}
}

var imageFile = regexp.MustCompile(`^([a-z]+)-(amd64|arm64)\.(raw|qcow2)(\.xz|\.gz|\.zst)?$`)

// image answers GET and HEAD of an image. Except for a disk for AWS, the body is the magic number of the format and a
// text that identifies the image.
func (f *Factory) image(rw http.ResponseWriter, r *http.Request) {
	id, version, file := r.PathValue("schematic"), r.PathValue("version"), r.PathValue("file")
	s, ok := f.get(id)
	if !ok {
		http.Error(rw, "schematic ID "+id+" not found", http.StatusNotFound)
		return
	}
	version = "v" + strings.TrimPrefix(version, "v")
	if !slices.Contains(Versions(), version) {
		http.Error(rw, "Talos version "+version+" is not available", http.StatusNotFound)
		return
	}
	m := imageFile.FindStringSubmatch(file)
	if m == nil {
		http.Error(rw, "error parsing profile from path: "+file, http.StatusBadRequest)
		return
	}
	if missing := unknownExtension(s); missing != "" {
		http.Error(rw, "official extension "+missing+" is not available for Talos version "+version, http.StatusBadRequest)
		return
	}
	f.mu.Lock()
	f.built[r.URL.Path] = true
	f.mu.Unlock()
	magic := map[string]string{".xz": "\xfd7zXZ\x00", ".zst": "\x28\xb5\x2f\xfd"}[m[4]]
	if magic == "" && m[3] == "qcow2" {
		magic = "QFI\xfb"
	}
	body := fmt.Sprintf("%s%s %s %s", magic, id, version, file)
	rw.Header().Set("Content-Type", "application/octet-stream")
	rw.Header().Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", file))
	switch isDisk := m[1] == "aws" && m[3] == "raw"; {
	case isDisk && m[4] == "":
		d := f.Disk(id, version, m[2])
		http.ServeContent(rw, r, "", time.Time{}, io.NewSectionReader(d, 0, d.Size()))
	case !isDisk && m[4] == ".gz": // providers unpack it
		z := gzip.NewWriter(rw)
		fmt.Fprint(z, body)
		if err := z.Close(); err != nil {
			f.log.Debug("answer not delivered", "error", err)
		}
	case m[4] != ".gz":
		http.ServeContent(rw, r, "", time.Time{}, strings.NewReader(body))
	case r.Method != http.MethodHead:
		if err := f.Disk(id, version, m[2]).writeGzip(rw); err != nil {
			f.log.Debug("answer not delivered", "error", err)
		}
	}
}

var installerName = regexp.MustCompile(`^([a-z]+-)?installer(-secureboot)?$`)

// installer serves the registry API: like the real factory, it builds an installer at the
// first request and redirects to the registry that stores it.
func (f *Factory) installer(rw http.ResponseWriter, r *http.Request) {
	s, ok := f.get(r.PathValue("schematic"))
	if !ok {
		http.Error(rw, "schematic ID "+r.PathValue("schematic")+" not found", http.StatusNotFound)
		return
	}
	if !installerName.MatchString(r.PathValue("image")) {
		http.Error(rw, "invalid image: "+r.PathValue("image"), http.StatusBadRequest)
		return
	}
	if tag := r.PathValue("tag"); strings.HasPrefix(tag, "sha256:") {
		rw.Header().Set("Location", "../../../../registry/v2/"+r.PathValue("image")+"/"+r.PathValue("schematic")+"/manifests/"+tag)
		rw.WriteHeader(http.StatusTemporaryRedirect)
		return
	} else if !slices.Contains(Versions(), tag) {
		http.Error(rw, "Talos version "+tag+" is not available", http.StatusNotFound)
		return
	}
	if missing := unknownExtension(s); missing != "" {
		http.Error(rw, "official extension "+missing+" is not available for Talos version "+r.PathValue("tag"), http.StatusBadRequest)
		return
	}
	index, err := f.push(r.URL.Path, s)
	if err != nil {
		http.Error(rw, err.Error(), http.StatusInternalServerError)
		return
	}
	rw.Header().Set("Location", "../../../../registry/v2/"+r.PathValue("image")+"/"+r.PathValue("schematic")+"/manifests/"+index)
	rw.WriteHeader(http.StatusTemporaryRedirect)
}

// unknownExtension returns an extension that no version has, or nothing.
func unknownExtension(s schematic.Schematic) string {
	for _, e := range s.Customization.SystemExtensions.OfficialExtensions {
		if !slices.Contains(officialExtensions, strings.TrimPrefix(e, "siderolabs/")) {
			return e
		}
	}
	return ""
}

// Extensions returns the extensions of a schematic, and false when there is no
// installer of it for a version.
func (f *Factory) Extensions(id, version string) ([]string, bool) {
	s, ok := f.get(id)
	if !ok || !slices.Contains(Versions(), version) {
		return nil, false
	}
	return slices.Clone(s.Customization.SystemExtensions.OfficialExtensions), true
}

// Unbuilt reports whether the factory must first build the image at an address. The real
// factory sends nothing until the build has ended, which takes minutes. Images of the empty
// schematic already exist.
func (f *Factory) Unbuilt(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	parts := strings.Split(strings.TrimPrefix(u.Path, "/"), "/")
	if len(parts) != 4 || parts[0] != "image" || parts[1] == f.stock {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.built[u.Path]
}

// Describe returns what the image at an address boots.
func (f *Factory) Describe(address string) (guest.Image, bool) {
	u, err := url.Parse(address)
	if err != nil {
		return guest.Image{}, false
	}
	parts := strings.Split(strings.TrimPrefix(u.Path, "/"), "/")
	if len(parts) != 4 || parts[0] != "image" {
		return guest.Image{}, false
	}
	s, ok := f.get(parts[1])
	m := imageFile.FindStringSubmatch(parts[3])
	if !ok || m == nil || m[4] != "" {
		return guest.Image{}, false
	}
	return guest.Image{
		Schematic: parts[1], TalosVersion: "v" + strings.TrimPrefix(parts[2], "v"), Platform: m[1], Arch: m[2],
		Extensions: slices.Clone(s.Customization.SystemExtensions.OfficialExtensions),
	}, true
}
