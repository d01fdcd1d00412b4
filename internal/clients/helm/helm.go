// Package helm installs, upgrades and uninstalls releases with Helm's own actions, and renders charts. Templates are programs of
// strangers, and Helm goes on when its caller gives up. So each action runs in a child process, which ends with its call, or
// a second after the last of several renderings.
package helm

import (
	"context"
	"fmt"
	"net/http"

	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Releases acts on the releases of one cluster. It implements activities.AddonAPI, together with kube.Health.
type Releases struct {
	// API is a client that was made of Kubeconfig and Node.
	API        *kube.Client
	Kubeconfig secrets.Value
	Node       string
}

// Render returns the objects that an installation would create, without asking a cluster. Errors are Invalid, and do not quote values.
func Render(ctx context.Context, r cluster.Release) (cluster.RenderedChart, error) {
	out, err := call(ctx, request{Action: actionRender, Release: r, Limits: defaultLimits}, nil, nil)
	return out.Chart, err
}

// InstallRelease installs or upgrades a release, unless it is deployed with the same digest. It calls hook when it begins to wait for one,
// and returns what it has deleted or left; a dry run returns all changes. Safe to repeat and to run twice at once. Errors: NotYet with what
// it waits for; Invalid with the way out; those of the Kubernetes API.
func (h Releases) InstallRelease(ctx context.Context, r cluster.Release, o cluster.ReleaseOptions, hook func(string)) ([]live.ObjectChange, error) {
	return h.call(ctx, actionInstall, r, o, hook)
}

// UninstallRelease uninstalls a release that Ichor has made, and returns what became of its objects. An absent one is success. Otherwise as
// InstallRelease.
func (h Releases) UninstallRelease(ctx context.Context, r cluster.Release, o cluster.ReleaseOptions, hook func(string)) ([]live.ObjectChange, error) {
	return h.call(ctx, actionUninstall, r, o, hook)
}

func (h Releases) call(ctx context.Context, action string, r cluster.Release, o cluster.ReleaseOptions, hook func(string)) ([]live.ObjectChange, error) {
	var env []string
	config, _ := h.API.ToRESTConfig() // never fails
	if to, err := http.NewRequestWithContext(ctx, http.MethodGet, config.Host, nil); err == nil {
		if proxy, _ := http.ProxyFromEnvironment(to); proxy != nil {
			env = []string{"HTTPS_PROXY=" + proxy.String()}
		}
	}
	out, err := call(ctx, request{Action: action, Release: r, Options: o, Kubeconfig: h.Kubeconfig.Reveal(), Node: h.Node, Limits: defaultLimits}, env, hook)
	return out.Changes, err
}

// ReleaseManifest returns the objects of a release since its last deployed revision, each with its namespace. Without a release they are those of
// r.Earlier.
func (h Releases) ReleaseManifest(_ context.Context, r cluster.Release) ([]byte, error) {
	stored, err := readHistory(h.API, r)
	if err != nil {
		return nil, err
	}
	objects, err := newInventory(h.API.Manifests, stored, &changeLog{}).installed()
	return manifestOf(objects), err
}

// CompareRelease returns a change of a release if it is missing or not the one of r, and otherwise what applying its objects again
// would change, except in fields that its hooks have written. It renders nothing and changes nothing.
func (h Releases) CompareRelease(ctx context.Context, r cluster.Release) ([]live.ObjectChange, error) {
	stored, err := readHistory(h.API, r)
	if err != nil {
		return nil, err
	}
	out, manager := []live.ObjectChange{live.ReleaseChange(r.Name, r.Namespace, live.ChangeUnchanged)}, fieldManager
	switch {
	case stored.last == nil && r.Earlier.Manifest != nil:
		manager = kube.FieldManager
	case stored.last == nil:
		out[0].Change = live.ChangeCreated
	case !stored.isCurrent():
		out[0].Change, out[0].Fields = live.ChangeChanged, []string{fmt.Sprintf("its revision %d (%s)", stored.last.Version, stored.last.Info.Status)}
		return out, nil
	}
	written, err := hookWritesOf(ctx, h.API, stored.repeated())
	if err != nil {
		return nil, err
	}
	changes, err := newInventory(h.API.Manifests, stored, &changeLog{}).drift(ctx, manager, written)
	return append(out, changes...), err
}
