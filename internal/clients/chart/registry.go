package chart

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/url"
	"path"
	"strings"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	helm "helm.sh/helm/v4/pkg/registry"
	"oras.land/oras-go/v2"
	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/errdef"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/errcode"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// pull reads a chart from an OCI registry. Its tag is its version, with an underscore for a plus sign.
func (s server) pull(ctx context.Context, base *url.URL, from cluster.Chart) ([]byte, error) {
	repository, err := remote.NewRepository(base.Host + path.Join(base.Path, from.Name))
	if err != nil {
		return nil, fault.New(fault.Invalid, opFetch, "the URL of its repository is malformed")
	}
	user, password, _ := s.basic()
	repository.PlainHTTP = base.Hostname() == "localhost" || net.ParseIP(base.Hostname()).IsLoopback()
	repository.Client = &auth.Client{
		Client: &http.Client{Transport: s}, Cache: auth.NewCache(),
		Credential: auth.StaticCredential(base.Host, auth.Credential{Username: user, Password: password}),
	}
	var manifest ocispec.Manifest
	_, body, err := oras.FetchBytes(ctx, repository, strings.ReplaceAll(from.Version, "+", "_"), oras.DefaultFetchBytesOptions)
	_ = json.Unmarshal(body, &manifest) // anything else has no layers
	for _, layer := range manifest.Layers {
		if (layer.MediaType == helm.ChartLayerMediaType || layer.MediaType == helm.LegacyChartLayerMediaType) && layer.Size <= maxArchive {
			if body, err = content.FetchAll(ctx, repository, layer); err == nil { // it checks the digest
				return body, nil
			}
		}
	}
	missing := "the registry has no chart " + from.String()
	var known *fault.Error
	var answer *errcode.ErrorResponse
	switch {
	case err == nil:
		return nil, fault.New(fault.Invalid, opFetch, "%s is in the registry, but is not a Helm chart of at most %d MiB", from, maxArchive>>20)
	case errors.As(err, &known):
		return nil, known
	case errors.As(err, &answer):
		return nil, refusal(base.Host, answer.StatusCode, missing)
	case errors.Is(err, errdef.ErrNotFound):
		return nil, refusal(base.Host, http.StatusNotFound, missing)
	case errors.Is(err, auth.ErrBasicCredentialNotFound):
		return nil, refusal(base.Host, http.StatusUnauthorized, missing)
	}
	return nil, fault.New(fault.Unavailable, opFetch, "%v", err)
}
