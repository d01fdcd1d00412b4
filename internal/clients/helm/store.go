package helm

import (
	releases "helm.sh/helm/v4/pkg/release"
	release "helm.sh/helm/v4/pkg/release/v1"
	"helm.sh/helm/v4/pkg/storage/driver"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// fitting stores a revision without the files of its chart if it is too large for a Secret. Helm never renders a stored chart.
type fitting struct{ driver.Driver }

func (f fitting) Create(key string, r releases.Releaser) error { return fit(f.Driver.Create, key, r) }

func (f fitting) Update(key string, r releases.Releaser) error { return fit(f.Driver.Update, key, r) }

func fit(write func(string, releases.Releaser) error, key string, r releases.Releaser) error {
	err := write(key, r)
	if !apierrors.IsInvalid(err) && !apierrors.IsRequestEntityTooLargeError(err) {
		return err
	}
	c := r.(*release.Release).Chart
	c.Templates, c.Files = nil, nil
	return write(key, r)
}
