package specfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/specs/check"
)

// defaults fills in the credentials and the range of the network where a spec leaves them out: those that its cluster has, or else
// those of the cloud. A field that is written and empty gets none, since it may be a variable that was not set. Errors are those
// of the store.
func (r Reader) defaults(ctx context.Context, c *cluster.Cluster, written input.Positions) error {
	k, _ := catalog.Named(c.Spec.Cloud.Provider)
	_, hasCredentials := written["spec.cloud.credentials"]
	_, hasCIDR := written["spec.network.cidr"]
	if (hasCredentials || c.Spec.Cloud.Credentials != "") && (hasCIDR || c.Spec.Network.CIDR != "" || c.Spec.Network.Existing != nil) {
		return nil
	}
	has, err := r.existing(ctx, c.Metadata.Name)
	if err != nil {
		return fmt.Errorf("read the cluster's record for the defaults of its spec: %w", err)
	}
	credentials, cidr := cmp.Or(has.Spec.Cloud.Credentials, k.Defaults.Credentials), cmp.Or(has.Spec.Network.CIDR, k.Defaults.CIDR)
	if hasCredentials {
		credentials = ""
	}
	if hasCIDR {
		cidr = ""
	}
	c.Spec = c.Spec.WithDefaults(credentials, cidr)
	return nil
}

// isolation fills in the defaults that keep pods from the cluster's keys. A cluster that lacks them gets them when its creation has finished,
// and only from a spec that is not published yet: the presets of a published one may need the metadata service. Errors are those of the store.
func (r Reader) isolation(ctx context.Context, c *cluster.Cluster, published bool) error {
	if !c.Spec.HasIsolation() && !validate.Cluster(*c).Has("metadata") {
		rec, err := r.liveRecord(ctx, c.Metadata.Name)
		if err != nil && published {
			return fmt.Errorf("read the cluster's record for the defaults of its spec: %w", err)
		}
		if err == nil && rec.Phase != "" && !rec.Spec.HasIsolation() && (published || rec.Phase != cluster.PhaseReady) {
			return nil
		}
	}
	c.Spec = c.Spec.WithIsolation()
	if k, _ := catalog.Named(c.Spec.Cloud.Provider); k.Has(catalog.FieldIAM) && !c.Spec.Talos.IsPlain() {
		c.Spec.IAM.Roles = cmp.Or(c.Spec.IAM.Roles, cluster.RolesServiceAccounts)
	}
	return nil
}

func isPublished(a cluster.Addon) bool { return a.Rendered.From != "" }

// Complete gives a published spec what Read gives a file: defaults, and the built-in cloud controller manager for its version of
// Kubernetes. The result of Read stays as it is. The caller must store document, unless it is nil. Errors are Invalid, or those
// of the store.
func (r Reader) Complete(ctx context.Context, c cluster.Cluster) (out cluster.Cluster, document []byte, err error) {
	if err := r.defaults(ctx, &c, nil); err != nil {
		return c, nil, err
	}
	if err := r.isolation(ctx, &c, true); err != nil {
		return c, nil, err
	}
	l := Loaded{Cluster: c, Documents: map[string][]byte{}}
	var refused input.Problems
	if err := r.controller(ctx, &l); errors.As(err, &refused) {
		return c, nil, check.Error(refused)
	} else if err != nil {
		return c, nil, err
	}
	for _, s := range l.Cluster.Sources() {
		if body, ok := l.Documents[s.Field]; ok {
			sum := cluster.Digest(body)
			*s.Source, document = cluster.Source{Ref: cluster.BodyPrefix(c.Metadata.Name) + sum, SHA256: sum}, body
		}
	}
	return l.Cluster, document, nil
}
