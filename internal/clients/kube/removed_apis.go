package kube

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/go-kubernetes/kubernetes/upgrade"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// Compatibility finds what in a cluster depends on its version of Kubernetes: APIs in use, and the Cluster Autoscaler.
type Compatibility struct {
	all    kubernetes.Interface
	rest   rest.Interface
	config *rest.Config
}

// RemovedAPIs returns the APIs in use that Kubernetes version to no longer serves, sorted: those of existing
// objects, by the tables of go-kubernetes, and those that clients have requested since the API server was
// started, by its metrics. It also refuses unsupported upgrades. Error: Invalid when a version cannot be read.
func (c *Compatibility) RemovedAPIs(ctx context.Context, from, to string) ([]plan.Refusal, error) {
	const op = "check for removed Kubernetes APIs"
	w, err := findUpgradePath(op, from, to)
	if err != nil {
		return nil, err
	}
	if w.refused != nil {
		return []plan.Refusal{*w.refused}, nil
	}
	var out []plan.Refusal
	if len(w.steps) > 0 {
		for _, step := range w.steps {
			found, err := c.removedBy(ctx, step)
			if err != nil {
				return nil, err
			}
			out = append(out, found...)
		}
		asked, err := c.deprecatedRequests(ctx, w.from, w.to)
		if err != nil {
			return nil, err
		}
		out = append(out, asked...)
	}
	slices.SortFunc(out, func(a, b plan.Refusal) int {
		return cmp.Or(strings.Compare(a.Field, b.Field), strings.Compare(a.Reason, b.Reason))
	})
	return slices.Compact(out), nil
}

// upgradePath is how one version of Kubernetes comes to another.
type upgradePath struct {
	from, to cluster.Version // of minors
	steps    []*upgrade.Path
	refused  *plan.Refusal // when there is no way, and no steps then
}

// findUpgradePath reads two versions and finds the way between them. Error: Invalid when a
// version cannot be read.
func findUpgradePath(op, from, to string) (upgradePath, error) {
	first, err := minorOf(op, from)
	if err != nil {
		return upgradePath{}, err
	}
	last, err := minorOf(op, to)
	if err != nil {
		return upgradePath{}, err
	}
	steps, refused := stepsBetween(first, last)
	return upgradePath{from: first, to: last, steps: steps, refused: refused}, nil
}

// minorOf reads a version and keeps major and minor.
func minorOf(op, text string) (cluster.Version, error) {
	v, ok := cluster.ParseVersion(text)
	if !ok {
		return v, fault.New(fault.Invalid, op, "%q is not a version of Kubernetes", text)
	}
	return cluster.Version{Major: v.Major, Minor: v.Minor}, nil
}

// stepsBetween lists the steps of one minor each, or says why there is no way. No
// step is needed between patches of one minor.
func stepsBetween(from, to cluster.Version) ([]*upgrade.Path, *plan.Refusal) {
	if to.LT(from) || to.Major != from.Major {
		return nil, &plan.Refusal{Field: "kubernetes", Reason: fmt.Sprintf("there is no way from %s to %s", minorText(from.String()), minorText(to.String()))}
	}
	var out []*upgrade.Path
	for v := from; v.LT(to); {
		next := cluster.Version{Major: v.Major, Minor: v.Minor + 1}
		path, err := upgrade.NewPath(v.String(), next.String())
		if err != nil || !path.IsSupported() {
			return nil, &plan.Refusal{
				Field:  "kubernetes",
				Reason: fmt.Sprintf("the step from %s to %s is not known to this version of Ichor", minorText(v.String()), minorText(next.String())),
			}
		}
		out = append(out, path)
		v = next
	}
	return out, nil
}

// removedBy runs go-kubernetes' checks for one step, without any node.
func (c *Compatibility) removedBy(ctx context.Context, step *upgrade.Path) ([]plan.Refusal, error) {
	const op = "check for what Kubernetes removes"
	none := func(context.Context, string) (state.State, error) { return nil, nil }
	checks, err := upgrade.NewChecksWithStateProvider(step, none, rest.CopyConfig(c.config), nil, nil, func(string, ...any) {})
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, err)
	}
	err = checks.Run(ctx)
	var found upgrade.ComponentRemovedItemsError
	if !errors.As(err, &found) {
		return nil, APIError(op, err)
	}
	var out []plan.Refusal
	for resource, count := range found.APIResources {
		out = append(out, plan.Refusal{Field: resource, Reason: fmt.Sprintf(
			"%d objects exist, and Kubernetes %s does not serve this API any more: convert or delete them", count, minorText(step.ToVersion()))})
	}
	return out, nil
}

// minorText shortens "1.37.0" to "1.37".
func minorText(v string) string { return v[:strings.LastIndex(v, ".")] }

// deprecatedMetric counts requests of deprecated APIs since the API server
// started. Its label removed_release is the first minor that does not serve the
// API (KEP-1693).
const deprecatedMetric = "apiserver_requested_deprecated_apis"

var metricLabel = regexp.MustCompile(`([a-z_]+)="((?:[^"\\]|\\.)*)"`)

// deprecatedRequests returns the requested APIs that are removed between two versions, by the metrics of the
// API server that answers.
func (c *Compatibility) deprecatedRequests(ctx context.Context, from, to cluster.Version) ([]plan.Refusal, error) {
	body, err := c.rest.Get().AbsPath("/metrics").Do(ctx).Raw()
	if err != nil {
		return nil, APIError("read the metrics of the Kubernetes API", err)
	}
	var out []plan.Refusal
	lines := bufio.NewScanner(bytes.NewReader(body))
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		rest, ours := strings.CutPrefix(lines.Text(), deprecatedMetric+"{")
		if !ours {
			continue
		}
		labels := map[string]string{}
		for _, m := range metricLabel.FindAllStringSubmatch(rest, -1) {
			labels[m[1]] = m[2]
		}
		removed, ok := cluster.ParseVersion(labels["removed_release"])
		if !ok || to.LT(removed) || !from.LT(removed) {
			continue // never to be removed, or in another step
		}
		resource := labels["resource"]
		if labels["subresource"] != "" {
			resource += "/" + labels["subresource"]
		}
		out = append(out, plan.Refusal{
			Field: strings.TrimSuffix(resource+"."+labels["version"]+"."+labels["group"], "."),
			Reason: fmt.Sprintf("clients have requested this API, which Kubernetes %s no longer serves: "+
				"change them to a newer version of it (counted since the API server was started; restart it afterwards)", minorText(removed.String())),
		})
	}
	if err := lines.Err(); err != nil {
		return nil, fault.Wrap(fault.Unavailable, "read the metrics of the Kubernetes API", err)
	}
	return out, nil
}
