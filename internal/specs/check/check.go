// Package check is the full validation of a cluster spec: what the spec itself
// shows (package validate), what versions of Talos and Kubernetes allow, and what
// the cloud allows. The command line and the first activity of a workflow call
// it with the same rules. It is pure: it reads no file, no clock, no network.
package check

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// Options say where the spec comes from and what it is checked against.
type Options struct {
	// FromTemporal refuses inline documents, files and URLs: a spec that was sent through Temporal has
	// references to the store only.
	FromTemporal bool
	// Clouds are those that specs may name; nil means catalog.Clouds().
	Clouds []catalog.Cloud
	// Bodies are the documents of the spec by field path ("spec.manifests[0]"), as far as the caller has
	// them. Their content is checked.
	Bodies map[string][]byte
	// Patches checks config patches by rendering machine configs; nil skips that. It gets a normalised spec
	// in which what is wrong is replaced or left out. What it finds must not quote a document.
	Patches func(c cluster.Cluster, bodies map[string][]byte) (validate.Review, error)

	// machines are the patches of the machines in the pool among Bodies.
	machines []cluster.NamedSource
	// pool is that pool, if it can be read.
	pool cluster.Pool
}

// sources returns the documents of a spec, with those in its pool.
func (o Options) sources(c cluster.Cluster) []cluster.NamedSource {
	return append(c.Sources(), o.machines...)
}

func (o Options) clouds() []catalog.Cloud {
	if o.Clouds == nil {
		return catalog.Clouds()
	}
	return o.Clouds
}

// MaxSpec is the largest spec, as JSON, that a workflow takes as input. Temporal
// warns at 256 KiB per payload, and the spec is part of several.
const MaxSpec = 128 << 10

// Spec returns everything that is wrong with a spec as it was written, in the order of the spec. What
// only the cloud account knows, such as quotas and flavors, is checked when the cluster is created.
func Spec(c cluster.Cluster, opt Options) input.Problems { return Review(c, opt).Problems }

// Review returns the problems as Spec does, and with them ProblemsIfNew and warnings.
func Review(c cluster.Cluster, opt Options) validate.Review {
	refs := References(c.Spec, opt)
	p := withPoolRules(c.Spec, opt, append(validate.Cluster(c), refs.Problems...))
	checkVersions(c.Spec, &p)
	if opt.FromTemporal {
		checkPublished(c, &p)
		checkRendered(c.Spec.Addons, &p)
	}
	checkDocumentRefs(c, &p)
	checkCloudLimits(c, opt, &p)
	checkUpdates(c.Spec, &p)
	pool, opt := reviewPool(c, opt, p)
	p = append(p, pool.Problems...)
	pool.ProblemsIfNew = append(pool.ProblemsIfNew, checkBodies(c, opt, &p)...)
	if size := encodedSize(c, opt.FromTemporal); size > MaxSpec {
		p.Add("spec", "has %d bytes as JSON; the limit is %d; move documents into files", size, MaxSpec)
	}
	out := validate.Review{Problems: p, ProblemsIfNew: slices.Concat(refs.ProblemsIfNew, pool.ProblemsIfNew, GatesOf(c.Spec))}
	if !p.Has("spec.endpoint") {
		out.Add(validate.Review{ProblemsIfNew: OpenEndpoint(c.Spec)})
	}
	out.Add(reviewRelease(c.Spec, p))
	out.Add(reviewContents(c, opt))
	out.Add(reviewLockedVolumes(c, opt))
	out.Add(reviewRendered(c, opt, p))
	return validate.Review{Problems: inOrder(out.Problems), ProblemsIfNew: inOrder(out.ProblemsIfNew), Warnings: inOrder(out.Warnings)}
}

// Error returns problems as a fault of kind Invalid; nil when there are none.
func Error(p input.Problems) error {
	return fault.Wrap(fault.Invalid, "check the cluster spec", p.Err())
}

// Checker checks specs that arrive through Temporal.
type Checker struct {
	// Clouds are those that specs may name; nil means catalog.Clouds().
	Clouds []catalog.Cloud
}

// Check returns the normalised spec and its digest, or a fault of kind Invalid
// that lists every problem.
func (k Checker) Check(_ context.Context, c cluster.Cluster) (normalised cluster.Cluster, digest string, err error) {
	if err := Error(Spec(c, Options{FromTemporal: true, Clouds: k.Clouds})); err != nil {
		return cluster.Cluster{}, "", err
	}
	n := c.Normalise()
	return n, n.Digest(), nil
}

// checkPublished refuses documents that are not in the store. It never repeats their values, which may be
// secrets.
func checkPublished(c cluster.Cluster, p *input.Problems) {
	do := "create the cluster with `" + remedy.CreateCluster(remedy.File) + "`, or use the output of `" + remedy.PublishSpec(remedy.File) + "`"
	for _, s := range c.Sources() {
		if s.Source.Inline != "" {
			p.Add(s.Field+".inline", "documents are not sent through Temporal; %s", do)
		}
		if s.Source.File != "" {
			p.Add(s.Field+".file", "the worker cannot read files of your machine; %s", do)
		}
		if s.Source.URL != "" {
			p.Add(s.Field+".url", "the worker does not download documents, since they could change between two attempts; %s", do)
		}
	}
}

// checkDocumentRefs allows references to the cluster's own documents only, since deleting the cluster
// deletes them.
func checkDocumentRefs(c cluster.Cluster, p *input.Problems) {
	prefix := cluster.BodyPrefix(c.Metadata.Name)
	for _, s := range c.Sources() {
		if s.Source.Ref != "" && s.Source.Ref != prefix+s.Source.SHA256 {
			p.Add(s.Field+".ref", "must be %s followed by sha256, as `ichor spec publish` prints it", prefix)
		}
	}
}

// sections is the order in which problems are shown: that of the spec.
var sections = []string{
	"apiVersion", "kind", "metadata", "spec.cloud", "spec.talos", "spec.kubernetes", "spec.network", "spec.endpoint",
	"spec.datastore", "spec.kine", "spec.controlPlane", "spec.nodeGroups", "spec.manifests", "spec.secrets", "spec.addons", "spec.onFailure",
	"spec.updates", "spec.notify", "spec.backup",
}

// checkUpdates checks the strategy of upgrades.
func checkUpdates(s cluster.Spec, p *input.Problems) {
	if s.Updates == nil {
		return
	}
	groups := make([]string, 0, len(s.NodeGroups))
	for _, g := range s.NodeGroups {
		groups = append(groups, g.Name)
	}
	for _, r := range upgradeplan.CheckStrategy(upgradeplan.StrategyOf(s), groups) {
		// The check of references may have reported a token.
		if field := "spec.updates" + strings.TrimPrefix(r.Field, "strategy"); ReferenceAt(s, field) == "" || !p.Has(field) {
			p.Add(field, "%s", r.Reason)
		}
	}
}

func inOrder(p input.Problems) input.Problems {
	rank := func(field string) int {
		if i := slices.IndexFunc(sections, func(s string) bool { return strings.HasPrefix(field, s) }); i >= 0 {
			return i
		}
		return len(sections)
	}
	slices.SortStableFunc(p, func(a, b input.Problem) int { return rank(a.Field) - rank(b.Field) })
	return p
}
