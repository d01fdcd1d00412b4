package controller

import (
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/clients/kube"
)

// Labels by which Helm, Flux, Argo CD and kubectl track what they have applied. They say nothing about the cluster, and some change with
// each version of a chart.
var (
	trackingKeys    = []string{"app.kubernetes.io/managed-by", "app.kubernetes.io/instance", "app.kubernetes.io/version"}
	trackingDomains = []string{"helm.sh", "fluxcd.io", "argoproj.io", "applyset.kubernetes.io"}
)

// labelsOf returns the labels that an object gives its cluster.
func labelsOf(o *kube.ClusterObject) map[string]string {
	out := maps.Clone(o.Labels)
	maps.DeleteFunc(out, func(key, _ string) bool {
		prefix, _, has := strings.Cut(key, "/")
		inDomain := func(domain string) bool { return strings.HasSuffix("."+prefix, "."+domain) }
		return slices.Contains(trackingKeys, key) || has && slices.ContainsFunc(trackingDomains, inDomain)
	})
	return out
}
