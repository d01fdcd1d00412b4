package helm

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"helm.sh/helm/v4/pkg/action"
	helmkube "helm.sh/helm/v4/pkg/kube"
	release "helm.sh/helm/v4/pkg/release/v1"
	"helm.sh/helm/v4/pkg/storage/driver"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/kube"
	"github.com/ichor-project/ichor/internal/secrets"
)

// session is one action on a release.
type session struct {
	cluster.Release
	cluster.ReleaseOptions
	ctx   context.Context // Helm's interfaces pass none
	api   *kube.Client
	cfg   *action.Configuration
	child *child
	// helm and store are Helm's own clients. cfg has them with the rules of Ichor.
	helm  *helmkube.Client
	store driver.Driver
	// history has the revisions before the action, the oldest first; last is nil without any.
	history []*release.Release
	last    *release.Release
	// current is the revision that Helm works on.
	current *release.Release
	// begun is the time of this machine at the start. rendering runs while templates do.
	begun     time.Time
	rendering *time.Timer
	// cause is an error that Helm does not pass on.
	cause    error
	ofOthers map[kube.ObjectKey]bool
	changes  []cluster.ObjectChange
}

// open reads the history of a release.
func open(ctx context.Context, api *kube.Client, r cluster.Release) (*session, error) {
	s := &session{Release: r, ctx: ctx, api: api, cfg: action.NewConfiguration(action.ConfigurationSetLogger(slog.DiscardHandler))}
	s.helm = helmkube.New(api)
	s.helm.Namespace = r.Namespace
	s.store = fitting{driver.NewSecrets(api.Secrets(r.Namespace))}
	return s, s.read()
}

// run connects to the cluster, and runs the action of a child.
func (c *child) run(ctx context.Context) ([]cluster.ObjectChange, error) {
	helmkube.ManagedFieldsManager = fieldManager
	f := &fence{}
	api, err := kube.New(secrets.NewValue(c.Kubeconfig), kube.Options{
		Node: c.Node, Timeout: time.Minute, Wrap: func(next http.RoundTripper) http.RoundTripper { return fenced{f, next} },
	})
	if err != nil {
		return nil, err
	}
	s, err := open(ctx, api, c.Release)
	if err == nil && !c.Options.DryRun {
		var unlock func()
		if unlock, err = c.lock(ctx, api.Leases(), f); err == nil {
			defer unlock()
			err = s.read()
		}
	}
	if err != nil {
		return nil, err
	}
	s.ReleaseOptions, s.child, s.begun = c.Options, c, time.Now()
	s.intercept()
	f.broken.Store(false)
	do := s.install
	if c.Action == actionUninstall {
		do = s.uninstall
	}
	err = do()
	return s.changes, s.explain(err, f.broken.Load())
}

// explain gives an error of Helm its kind, and takes values out of it.
func (s *session) explain(err error, broken bool) error {
	if err == nil {
		return nil
	}
	if s.cause != nil {
		err = s.cause
	}
	var answer apierrors.APIStatus
	f, known := errors.AsType[*fault.Error](err)
	switch {
	case known:
	case errors.As(err, &answer) || meta.IsNoMatchError(err):
		f, _ = errors.AsType[*fault.Error](kube.Error("apply its objects", err))
	case s.failedHook() != nil:
		return s.failedHook()
	case broken:
		return fault.New(fault.Unavailable, "run Helm", "the Kubernetes API does not answer")
	default:
		return failed(err, s.Values)
	}
	switch {
	case f.HTTPStatus >= http.StatusInternalServerError && f.Kind == fault.Unavailable: // such as a webhook; other addons may succeed
		f.Kind = fault.NotYet
	case f.HTTPStatus == http.StatusNotFound:
		f.Kind = fault.Invalid
	}
	return f
}
