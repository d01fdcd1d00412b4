package helm

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"helm.sh/helm/v4/pkg/release/common"
	release "helm.sh/helm/v4/pkg/release/v1"
	releaseutil "helm.sh/helm/v4/pkg/release/v1/util"
	"helm.sh/helm/v4/pkg/storage"
	"helm.sh/helm/v4/pkg/storage/driver"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Labels of the revisions that Ichor makes. The value of the last three is the number of the revision, since Helm copies labels to the next one.
const (
	digestLabel = "ichor.dev/digest"
	// revisionLabel says that Ichor has made it, appliedLabel that all its objects are applied, and interruptedLabel that its child was ended.
	revisionLabel    = "ichor.dev/revision"
	appliedLabel     = "ichor.dev/applied"
	interruptedLabel = "ichor.dev/interrupted"
)

func has(r *release.Release, label string) bool { return r.Labels[label] == strconv.Itoa(r.Version) }

func set(r *release.Release, label string) {
	r.Labels = labels.Merge(r.Labels, map[string]string{label: strconv.Itoa(r.Version)})
}

func isUnfinished(r *release.Release) bool {
	return r.Info.Status.IsPending() || r.Info.Status == common.StatusUninstalling
}

// history is the stored revisions of an addon's release. It decides what the next revision is: an installation, an upgrade, or the rest of one.
type history struct {
	addon cluster.Release
	store driver.Driver
	// all has the revisions before the action, the oldest first; last is nil without any.
	all  []*release.Release
	last *release.Release
	// current is the revision that Helm works on.
	current *release.Release
}

// readHistory reads the revisions of a release.
func readHistory(api *kube.Client, r cluster.Release) (*history, error) {
	h := &history{addon: r, store: fitting{driver.NewSecrets(api.Secrets(r.Namespace))}}
	return h, h.read()
}

func (h *history) read() error {
	if h.addon.Namespace == "" { // of a manifest that never was a release
		return nil
	}
	all, err := h.store.Query(map[string]string{"name": h.addon.Name, "owner": "helm"})
	if err != nil && !errors.Is(err, driver.ErrReleaseNotFound) {
		return kube.Error("read the Helm release", err)
	}
	h.all, h.last = nil, nil
	for _, r := range all {
		h.all = append(h.all, r.(*release.Release)) // the only type that the driver has
	}
	if releaseutil.SortByRevision(h.all); len(all) > 0 {
		h.last = h.all[len(all)-1]
	}
	return nil
}

// update stores a revision that exists.
func (h *history) update(r *release.Release) error {
	if err := storage.Init(h.store).Update(r); err != nil {
		return fault.New(fault.Unavailable, "store the Helm release", "%v", err)
	}
	return nil
}

// digest is the value of digestLabel.
func (h *history) digest() string { return fmt.Sprintf("%.20x", sha256.Sum256([]byte(h.addon.Digest))) }

// labels are those of the next revision.
func (h *history) labels() map[string]string {
	next := 1
	if h.last != nil {
		next = h.last.Version + 1
	}
	return map[string]string{digestLabel: h.digest(), revisionLabel: strconv.Itoa(next)}
}

// isSame reports whether Ichor has made the last revision of the same chart and values.
func (h *history) isSame() bool { return h.last != nil && h.isOfAddon(h.last) }

func (h *history) isOfAddon(r *release.Release) bool {
	return has(r, revisionLabel) && r.Labels[digestLabel] == h.digest()
}

func (h *history) isCurrent() bool { return h.isSame() && h.last.Info.Status == common.StatusDeployed }

// wasDeployed reports whether an installation of the release has ended.
func (h *history) wasDeployed() bool {
	return h.last != nil && h.last.Info.Status != common.StatusUninstalled && slices.ContainsFunc(h.all, func(r *release.Release) bool {
		return slices.Contains([]common.Status{common.StatusDeployed, common.StatusSuperseded, common.StatusUninstalling}, r.Info.Status)
	})
}

// open returns the revisions of which the cluster may have objects, the oldest first: the last deployed one and all after it.
func (h *history) open() []*release.Release {
	for i, r := range slices.Backward(h.all) {
		if r.Info.Status == common.StatusDeployed {
			return h.all[i:]
		}
	}
	return h.all
}

// repeated returns the deployed revision if the next one repeats it, with the same chart and values and no others in between; otherwise nil.
func (h *history) repeated() *release.Release {
	open := h.open()
	if len(open) == 0 || open[0].Info.Status != common.StatusDeployed || slices.ContainsFunc(open, func(r *release.Release) bool { return !h.isOfAddon(r) }) {
		return nil
	}
	return open[0]
}

// isClientSide reports whether the deployed revision was applied client-side, as by Helm 3.
func (h *history) isClientSide() bool {
	return h.last != nil && h.open()[0].ApplyMethod != string(release.ApplyMethodServerSideApply)
}

// isUpgrade is wasDeployed for dry runs, which adopt nothing.
func (h *history) isUpgrade() bool {
	return h.wasDeployed() || h.last == nil && h.addon.Earlier.Manifest != nil && !h.addon.Earlier.Same && !h.addon.Earlier.Installing
}

// events are those of the hooks before and after the objects of the next revision.
func (h *history) events() []release.HookEvent {
	if h.isUpgrade() {
		return []release.HookEvent{release.HookPreUpgrade, release.HookPostUpgrade}
	}
	return []release.HookEvent{release.HookPreInstall, release.HookPostInstall}
}

// continues reports whether the next revision takes the manifest and the hooks of the last one, whose generated values may be in use.
func (h *history) continues() bool {
	return h.isSame() && h.last.Info.Status == common.StatusFailed && (has(h.last, interruptedLabel) || has(h.last, appliedLabel) && !h.isUpgrade())
}
