package world

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Factory returns the product's client of the Image Factory of testsuite/devcloud. Its requests are calls of a function.
func (w *World) Factory() imagefactory.Factory {
	return imagefactory.Factory{URL: "https://factory.invalid", HTTP: &http.Client{Transport: inProcess{w.factory}}}
}

type inProcess struct{ http.Handler }

func (h inProcess) RoundTrip(req *http.Request) (*http.Response, error) {
	answer := httptest.NewRecorder()
	h.ServeHTTP(answer, req.Clone(req.Context()))
	resp := answer.Result()
	resp.Request = req
	return resp, nil
}

// Inspector returns what the checks before an upgrade read.
func (w *World) Inspector() activities.Inspector { return inspector{w.Factory(), machineAPI{w}} }

type inspector struct {
	imagefactory.Factory
	nodes machineAPI
}

func (inspector) Authorities(bundle secrets.Value) ([]live.Certificate, error) {
	return talos.Authorities(bundle)
}

func (i inspector) Node(ctx context.Context, bundle secrets.Value, address string) (live.Inspection, error) {
	f, err := i.nodes.Facts(ctx, bundle, address)
	return live.Inspection{FreeBytes: f.FreeBytes, DiskBytes: diskBytes}, err
}

func (inspector) Refusals(config secrets.Value, on live.RunsWith) ([]live.RefusedSetting, error) {
	all, err := cached(func() ([]live.RefusedSetting, error) { return machineconfig.Refusals(config, on) }, "refusals", config, on)
	return slices.Clone(all), err
}

func (inspector) PatchWithout(patch []byte, settings []live.RefusedSetting) ([]byte, error) {
	return machineconfig.PatchWithout(patch, settings)
}
