package helm

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"helm.sh/helm/v4/pkg/action"
	helmkube "helm.sh/helm/v4/pkg/kube"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// session is one action on a release: an installation, an upgrade or a removal, or the dry run of one.
type session struct {
	cluster.Release
	options cluster.ReleaseOptions
	ctx     context.Context // Helm's interfaces pass none
	api     *kube.Client
	child   *child
	// helm is Helm's own client. cfg has it and the store of the history with the rules of Ichor.
	helm *helmkube.Client
	cfg  *action.Configuration

	history   *history
	inventory *inventory
	hooks     *hookTracker
	log       *changeLog
	// namespace, unless nil, is applied when the next revision has passed its review.
	namespace *unstructured.Unstructured
	// manifest, unless empty, takes the place of what the chart renders.
	manifest string
	// late are the kinds whose objects Helm does not send.
	late map[schema.GroupVersionKind]bool
	// written are the fields of hooks that the next revision leaves.
	written hookWrites
	// removed says that an uninstall has deleted the objects.
	removed bool
	// rendering runs while templates do.
	rendering *time.Timer
	// cause is an error that Helm does not pass on.
	cause error
}

// newSession begins the action of a child.
func newSession(ctx context.Context, c *child, api *kube.Client, h *history) *session {
	s := &session{
		Release: c.Release, options: c.Options, ctx: ctx, api: api, child: c, history: h, log: &changeLog{dryRun: c.Options.DryRun},
		helm: helmkube.New(api), cfg: action.NewConfiguration(action.ConfigurationSetLogger(slog.DiscardHandler)), late: map[schema.GroupVersionKind]bool{},
	}
	s.helm.Namespace = s.Namespace
	s.inventory = newInventory(api.Manifests, h, s.log)
	s.inventory.coming = c.Options.Coming
	s.hooks = &hookTracker{history: h, inventory: s.inventory, log: s.log, helm: s.helm, begun: time.Now(), uninstalling: c.Action == actionUninstall}
	s.intercept()
	return s
}

// run connects to the cluster, and runs the action of a child.
func (c *child) run(ctx context.Context) ([]live.ObjectChange, error) {
	helmkube.ManagedFieldsManager = fieldManager
	f := &fence{}
	api, err := kube.New(secrets.NewValue(c.Kubeconfig), kube.Options{
		Node: c.Node, Timeout: time.Minute, Wrap: func(next http.RoundTripper) http.RoundTripper { return fenced{f, next} },
	})
	if err != nil {
		return nil, err
	}
	h, err := readHistory(api, c.Release)
	if err == nil && !c.Options.DryRun {
		var unlock func()
		if unlock, err = c.lock(ctx, api.Leases(), f); err == nil {
			defer unlock()
			err = h.read()
		}
	}
	if err != nil {
		return nil, err
	}
	s := newSession(ctx, c, api, h)
	f.broken.Store(false)
	do := s.install
	if c.Action == actionUninstall {
		do = s.uninstall
	}
	err = do()
	return s.log.changes, s.explain(err, f.broken.Load())
}

// explain gives an error of Helm its kind, and takes values out of it.
func (s *session) explain(err error, broken bool) error {
	if err == nil {
		return nil
	}
	if s.cause != nil {
		err = s.cause
	}
	if refusal, ok := errors.AsType[*kube.Refusal](err); ok {
		return refusal
	}
	var answer apierrors.APIStatus
	f, known := errors.AsType[*fault.Error](err)
	switch {
	case known:
	case errors.As(err, &answer) || meta.IsNoMatchError(err):
		f, _ = errors.AsType[*fault.Error](kube.Error("apply its objects", err))
	case s.hooks.failedHook(s.ctx) != nil:
		return s.hooks.failedHook(s.ctx)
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
