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

	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/kube"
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

func (s *session) read() error {
	if s.Namespace == "" { // of a manifest that never was a release
		return nil
	}
	all, err := s.store.Query(map[string]string{"name": s.Name, "owner": "helm"})
	if err != nil && !errors.Is(err, driver.ErrReleaseNotFound) {
		return kube.Error("read the release", err)
	}
	s.history, s.last = nil, nil
	for _, r := range all {
		s.history = append(s.history, r.(*release.Release)) // the only type that the driver has
	}
	if releaseutil.SortByRevision(s.history); len(all) > 0 {
		s.last = s.history[len(all)-1]
	}
	return nil
}

// update stores a revision that exists.
func (s *session) update(r *release.Release) error {
	if err := storage.Init(s.store).Update(r); err != nil {
		return fault.New(fault.Unavailable, "store the release", "%v", err)
	}
	return nil
}

// digest is the value of digestLabel.
func (s *session) digest() string { return fmt.Sprintf("%.20x", sha256.Sum256([]byte(s.Digest))) }

// labels are those of the next revision.
func (s *session) labels() map[string]string {
	next := 1
	if s.last != nil {
		next = s.last.Version + 1
	}
	return map[string]string{digestLabel: s.digest(), revisionLabel: strconv.Itoa(next)}
}

// isSame reports whether Ichor has made the last revision of the same chart and values.
func (s *session) isSame() bool {
	return s.last != nil && has(s.last, revisionLabel) && s.last.Labels[digestLabel] == s.digest()
}

func (s *session) isCurrent() bool { return s.isSame() && s.last.Info.Status == common.StatusDeployed }

// wasDeployed reports whether an installation of the release has ended.
func (s *session) wasDeployed() bool {
	return s.last != nil && s.last.Info.Status != common.StatusUninstalled && slices.ContainsFunc(s.history, func(r *release.Release) bool {
		return slices.Contains([]common.Status{common.StatusDeployed, common.StatusSuperseded, common.StatusUninstalling}, r.Info.Status)
	})
}

// isUpgrade is wasDeployed for dry runs, which adopt nothing.
func (s *session) isUpgrade() bool {
	return s.wasDeployed() || s.last == nil && s.Earlier.Manifest != nil && !s.Earlier.Same && !s.Earlier.Installing
}

// events are those of the hooks before and after the objects of the next revision.
func (s *session) events() []release.HookEvent {
	if s.isUpgrade() {
		return []release.HookEvent{release.HookPreUpgrade, release.HookPostUpgrade}
	}
	return []release.HookEvent{release.HookPreInstall, release.HookPostInstall}
}

// continues reports whether the next revision takes the manifest and the hooks of the last one, whose generated values may be in use.
func (s *session) continues() bool {
	return s.isSame() && s.last.Info.Status == common.StatusFailed && (has(s.last, interruptedLabel) || has(s.last, appliedLabel) && !s.isUpgrade())
}
