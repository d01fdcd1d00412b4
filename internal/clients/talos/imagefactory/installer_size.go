package imagefactory

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"github.com/siderolabs/image-factory/pkg/client"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/errcode"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// manifestTypes are the media types of manifests, those of the OCI and Docker's own.
const manifestTypes = ocispec.MediaTypeImageIndex + ", " + ocispec.MediaTypeImageManifest + ", " +
	"application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.docker.distribution.manifest.v2+json, application/json"

// manifestMost bounds what is read of a manifest; the registries that Talos
// installers are in allow 4 MiB.
const manifestMost = 4 << 20

// manifest is an index of images, or one image.
type manifest struct {
	ocispec.Manifest
	Manifests []ocispec.Descriptor `json:"manifests"`
}

// InstallerBytes returns how many bytes a node downloads for an installer image:
// its layers and its config, as packed as the registry has them. Of an image for
// several architectures it is the largest. The factory sends to the registry that
// holds the image, which must let anonymous readers read it, as it must for nodes.
// Errors as of CheckInstaller; Internal when what it answers is no manifest.
func (f Factory) InstallerBytes(ctx context.Context, image string) (int64, error) {
	const op = "read the size of the installer"
	name, tag, err := f.reference(op, image)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, installerTimeout)
	defer cancel()
	top, err := f.manifest(ctx, op, name, tag)
	if err != nil {
		return 0, err
	}
	all := []manifest{top}
	if len(top.Manifests) > 0 {
		all = nil
	}
	for _, m := range top.Manifests {
		// Attestations are listed like images, of no architecture.
		if p := m.Platform; p == nil || p.Architecture == "" || p.Architecture == "unknown" {
			continue
		}
		one, err := f.manifest(ctx, op, name, m.Digest.String())
		if err != nil {
			return 0, err
		}
		all = append(all, one)
	}
	var most int64
	for _, m := range all {
		sum := m.Config.Size
		for _, l := range m.Layers {
			sum += l.Size
		}
		most = max(most, sum)
	}
	if most <= 0 {
		return 0, fault.New(fault.Internal, op, "the manifest of %s names no layers", image)
	}
	return most, nil
}

// reference splits an image of this factory into name and tag.
func (f Factory) reference(op, image string) (name, tag string, err error) {
	rest, ours := strings.CutPrefix(image, f.host()+"/")
	colon := strings.LastIndex(rest, ":")
	if !ours || colon < 0 {
		return "", "", fault.New(fault.Invalid, op, "%q is not an installer image of the factory %s", image, f.base())
	}
	return rest[:colon], rest[colon+1:], nil
}

// manifest reads one manifest without credentials, from the registry to which the factory redirects. It does not use oras'
// Repository, which fetches no token after a redirect, and needs a HEAD request for a response without a length.
func (f Factory) manifest(ctx context.Context, op, name, reference string) (out manifest, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, f.base()+"/v2/"+name+"/manifests/"+reference, nil)
	if err != nil {
		return out, fault.New(fault.Invalid, op, "the image factory or its registry returned an invalid address")
	}
	req.Header.Set("Accept", manifestTypes)
	resp, err := f.withoutTimeout().Do(req)
	if err != nil {
		return out, factoryError(op, err)
	}
	if resp.StatusCode == http.StatusUnauthorized {
		_ = resp.Body.Close() // it is not read
		if resp, err = f.withToken(ctx, op, resp); err != nil {
			return out, err
		}
	}
	defer resp.Body.Close()
	host := resp.Request.URL.Host
	if resp.StatusCode != http.StatusOK {
		return out, registryError(op, host, resp.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, manifestMost))
	if err != nil {
		return out, factoryError(op, err)
	}
	if json.Unmarshal(body, &out) != nil {
		return out, fault.New(fault.Internal, op, "the response of %s is not JSON", host)
	}
	return out, nil
}

// withToken repeats a refused request with the token that a registry wants of anonymous readers, too. The token goes only to
// the host that has refused, and nothing that is secret is sent.
func (f Factory) withToken(ctx context.Context, op string, refused *http.Response) (*http.Response, error) {
	if scheme, _, _ := strings.Cut(refused.Header.Get("WWW-Authenticate"), " "); !strings.EqualFold(scheme, "bearer") {
		return nil, fault.New(fault.Unauthorized, op, "the registry of the image factory requires authentication")
	}
	req := refused.Request.Clone(ctx)
	req.Header.Del("Authorization") // a URL with a user sets it, and oras would fetch no token
	req.URL.User = nil              // oras quotes the URL in its errors
	h := f.withoutTimeout()
	h.Transport = httpsTokens{manifest: req.URL.String(), next: cmp.Or(h.Transport, http.DefaultTransport)}
	h.CheckRedirect = func(_ *http.Request, via []*http.Request) error { // oras replaces Go's own limit
		if len(via) >= 10 {
			return errors.New("stopped after 10 redirects")
		}
		return nil
	}
	resp, err := (&auth.Client{Client: h}).Do(req)
	var status *errcode.ErrorResponse
	var syntax *json.SyntaxError
	var mismatch *json.UnmarshalTypeError
	var network net.Error
	switch {
	case err == nil:
		return resp, nil
	case errors.As(err, &status):
		return nil, registryError(op, status.URL.Host, status.StatusCode)
	case errors.As(err, &syntax), errors.As(err, &mismatch), errors.Is(err, io.EOF) && !errors.As(err, &network):
		return nil, fault.New(fault.Internal, op, "the token of %s is not JSON", req.URL.Host)
	case errors.As(err, &network) && !errors.Is(err, errPlainToken), errors.Is(err, io.ErrUnexpectedEOF):
		return nil, factoryError(op, err)
	}
	// For example, oras refuses a token service at a private IP address that is not the registry's.
	return nil, fault.New(fault.Unauthorized, op, "the registry of the image factory requires a token, which could not be obtained: %v", err)
}

var errPlainToken = errors.New("the token service does not use HTTPS")

// httpsTokens is a transport that asks for tokens over HTTPS only. oras alone allows HTTP if the registry uses it.
type httpsTokens struct {
	manifest string // its URL; all other requests are redirects, or ask for a token
	next     http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t httpsTokens) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.URL.Scheme != "https" && req.Response == nil && req.URL.String() != t.manifest {
		return nil, errPlainToken
	}
	return t.next.RoundTrip(req)
}

func registryError(op, host string, status int) error {
	return factoryError(op, &client.HTTPError{Code: status, Message: host + ": " + http.StatusText(status)})
}

// withoutTimeout is the client without its own deadline: a factory builds before it
// answers.
func (f Factory) withoutTimeout() *http.Client {
	h := http.Client{}
	if f.HTTP != nil {
		h = *f.HTTP
	}
	h.Timeout = 0
	return &h
}
