package check_test

import (
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/specs/check"
)

const canary = "canary-7c1b-must-not-be-printed"

// good is a spec without a problem that uses most fields.
var good = strings.Replace(minimal(), "version: v1.13.5\n", "version: v1.13.5\n    extensions: [siderolabs/intel-ucode]\n", 1) + `  nodeGroups:
  - name: general
    flavor: flex-4-1
    min: 1
    max: 5
    count: 3
    labels: {example.com/tier: general}
    taints: [{key: example.com/only, value: batch, effect: NoSchedule}]
    tags: {team: infra}
  - name: large
    flavor: flex-16-4
    min: 0
    max: 4
  manifests:
  - name: ccm
    file: ccm.yaml
  secrets:
  - {namespace: kube-system, name: cloudscale, key: access-token, from: "env:CLOUDSCALE_API_TOKEN"}
`

// minimal is the shortest spec without a problem.
func minimal() string {
	b, err := os.ReadFile("../../model/cluster/testdata/minimal.yaml")
	if err != nil {
		panic(err)
	}
	return string(b)
}

func decoded(t *testing.T, doc string) cluster.Cluster {
	t.Helper()
	c, _, err := decode.Cluster([]byte(doc))
	if err != nil {
		t.Fatalf("the document does not decode: %v", err)
	}
	return c
}

func TestGoodSpecHasNoProblem(t *testing.T) {
	if p := check.Spec(decoded(t, good), check.Options{}); len(p) > 0 {
		t.Fatal(p)
	}
}

func TestScalingOptionsAreAccepted(t *testing.T) {
	doc := edit(t, []string{"max: 4", `max: 4
    alternatives: [{flavor: flex-16-8}, {zone: lpg1, flavor: flex-32-8}]
    autoscaling: {scaleDownUtilizationThreshold: 0.5, scaleDownGPUUtilizationThreshold: 1, scaleDownUnneededTime: 10m, scaleDownUnreadyTime: 20m, maxNodeProvisionTime: 15m, ignoreDaemonSetsUtilization: true}`})
	c := decoded(t, doc)
	if p := check.Spec(c, check.Options{}); len(p) > 0 {
		t.Fatal(p)
	}
	if err := compile(t).Validate(asJSON(t, []byte(doc))); err != nil {
		t.Errorf("the schema refuses it: %v", err)
	}
	if c.Digest() == decoded(t, good).Digest() {
		t.Error("scaling options do not count for the digest")
	}
}

// TestDigestOfOldSpecs: a record holds the digest of the spec that it was made
// from, so a newer Ichor must compute the same.
func TestDigestOfOldSpecs(t *testing.T) {
	const before = "cd43c4a033c54330fff581df9a9d4007e443bae0fe0ae2260435d0f5ab2263f6"
	if got := decoded(t, good).Digest(); got != before {
		t.Errorf("the digest of a spec changed from %s to %s", before, got)
	}
}

func problem(field, reason string) input.Problem {
	return input.Problem{Field: field, Reason: reason}
}

// edit replaces text of the good spec; every replacement must hit.
func edit(t *testing.T, pairs []string) string {
	t.Helper()
	doc := good
	for i := 0; i+1 < len(pairs); i += 2 {
		if !strings.Contains(doc, pairs[i]) {
			t.Fatalf("the good spec has no %q", pairs[i])
		}
		doc = strings.Replace(doc, pairs[i], pairs[i+1], 1)
	}
	return doc
}

const publishFirst = "create the cluster with `ichor apply -f FILE`, or use the output of `ichor spec publish -f FILE`"

func long(n int) string { return strings.Repeat("a", n) }

// badSpec is an edit of the good spec, with the problems that it has.
type badSpec struct {
	name string
	edit []string
	opt  check.Options
	want input.Problems
}

func checkBad(t *testing.T, cases []badSpec) {
	t.Helper()
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			got := check.Spec(decoded(t, edit(t, tc.edit)), tc.opt)
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
			if err := check.Error(got); strings.Contains(err.Error(), canary) {
				t.Errorf("the error repeats a value: %v", err)
			}
		})
	}
}

func TestBadSpecs(t *testing.T) {
	checkBad(t, []badSpec{
		{
			name: "api version", edit: []string{"ichor.dev/v1alpha1", "ichor.dev/v2"},
			want: input.Problems{problem("apiVersion", "must be ichor.dev/v1alpha1")},
		},
		{name: "kind", edit: []string{"kind: Cluster", "kind: Klaster"}, want: input.Problems{problem("kind", "must be Cluster")}},
		{name: "no name", edit: []string{"name: demo", "name:"}, want: input.Problems{problem("metadata.name", "is required")}},
		{
			name: "long name", edit: []string{"name: demo", "name: " + long(31)},
			want: input.Problems{problem("metadata.name", "is too long: it has 31 characters, at most 30 are allowed")},
		},
		{
			name: "upper-case name", edit: []string{"name: demo", "name: Demo"},
			want: input.Problems{problem("metadata.name",
				"must be a DNS label: lower-case letters a to z, digits and '-', beginning and ending with a letter or digit")},
		},
		{
			name: "name with dots", edit: []string{"name: demo", "name: demo.example"},
			want: input.Problems{problem("metadata.name",
				"must be a DNS label: lower-case letters a to z, digits and '-', beginning and ending with a letter or digit")},
		},
		{
			name: "no provider", edit: []string{"provider: cloudscale", "provider:"},
			want: input.Problems{problem("spec.cloud.provider", "is required, for example cloudscale")},
		},
		{
			name: "unknown provider", edit: []string{"provider: cloudscale", "provider: nimbus"},
			want: input.Problems{problem("spec.cloud.provider", "is not a cloud that this Ichor knows; it knows aws, cloudscale, machines, openstack")},
		},
		{
			name: "zone without a region", edit: []string{"provider: cloudscale", "provider: aws"},
			want: input.Problems{problem("spec.cloud.zone", `"lpg1" is not a zone of aws, which are named like eu-central-1a`)},
		},
		{
			name: "zones of two regions",
			edit: []string{
				"provider: cloudscale", "provider: aws", "zone: lpg1", "zone: eu-central-1a", "    max: 4\n",
				"    max: 4\n    zones: [eu-central-1b, eu-west-1a]\n",
			}, want: input.Problems{problem("spec.nodeGroups[1].zones[1]",
				"is in the region eu-west-1, but the cluster is in eu-central-1; all zones must be in one region")},
		},
		{
			name: "what AWS does not take",
			edit: []string{
				"provider: cloudscale", "provider: aws", "zone: lpg1", "zone: eu-central-1a", "10.200.0.0/24", "10.0.0.0/12", "flavor: flex-16-4",
				"flavor: t2.large",
			}, want: input.Problems{
				problem("spec.network.cidr", "has a prefix of 12 bits, and aws makes networks of 16 to 25"),
				problem("spec.nodeGroups[1].flavor", "Talos does not boot on t2.*"),
			},
		},
		{name: "part of a zone too small", edit: []string{
			"provider: cloudscale", "provider: aws", "zone: lpg1", "zone: eu-central-1a", "10.200.0.0/24",
			"10.200.0.0/25", "max: 4", "max: 8\n    zones: [eu-central-1a, eu-central-1b]",
		}, want: input.Problems{problem("spec.network.cidr",
			"is too small: it is split into 8 parts, one for each zone, with 10 addresses for machines; the spec needs up to 12 in eu-central-1a")}},
		{
			name: "spot machines where there are none", edit: []string{"    max: 4\n", "    max: 4\n    spot: true\n"},
			want: input.Problems{problem("spec.nodeGroups[1].spot", "cloudscale has no spot instances; remove it")},
		},
		{name: "no zone", edit: []string{"zone: lpg1", "zone:"}, want: input.Problems{problem("spec.cloud.zone", "is required, for example lpg1")}},
		{
			name: "unknown zone", edit: []string{"zone: lpg1", "zone: lpg9"},
			want: input.Problems{problem("spec.cloud.zone", "cloudscale has no such zone; it has lpg1, rma1")},
		},
		{
			name: "group in another zone", edit: []string{"max: 4", "max: 4\n    zone: rma1"},
			want: input.Problems{problem("spec.nodeGroups[1].zone", "must be the zone of the cluster: private networks of cloudscale do not span zones")},
		},
		{
			name: "alternative in another zone", edit: []string{"max: 4", "max: 4\n    alternatives: [{flavor: flex-16-8}, {zone: rma1}]"},
			want: input.Problems{problem("spec.nodeGroups[1].alternatives[1].zone",
				"must be the zone of the cluster: the group uses the cluster's private network, and private networks of cloudscale do not span zones; give "+
					"another flavor instead")},
		},
		{
			name: "alternative in no zone", edit: []string{"max: 4", "max: 4\n    alternatives: [{zone: lpg9, flavor: flex-16-8}]"},
			want: input.Problems{problem("spec.nodeGroups[1].alternatives[0].zone", "cloudscale has no such zone; it has lpg1, rma1")},
		},
		{
			name: "alternative that is none", edit: []string{"max: 4", "max: 4\n    alternatives: [{zone: lpg1}, {}, {flavor: flex-16-4}]"},
			want: input.Problems{
				problem("spec.nodeGroups[1].alternatives[1]", "needs a zone, a flavor or both"),
				problem("spec.nodeGroups[1].alternatives[2]", "is the zone and flavor that the group has already; remove it"),
				problem("spec.nodeGroups[1].alternatives[0]", "is the zone and flavor that the group has already; remove it"),
			},
		},
		{
			name: "alternative twice", edit: []string{"max: 4", "max: 4\n    alternatives: [{flavor: flex-16-8}, {flavor: flex-16-8}]"},
			want: input.Problems{problem("spec.nodeGroups[1].alternatives[1]", "is listed twice, first as spec.nodeGroups[1].alternatives[0]")},
		},
		{
			name: "autoscaling in parts",
			edit: []string{
				"max: 4",
				"max: 4\n    autoscaling: {scaleDownUtilizationThreshold: 0.5, scaleDownGPUUtilizationThreshold: 1, scaleDownUnneededTime: 10m}",
			},
			want: input.Problems{
				problem("spec.nodeGroups[1].autoscaling.scaleDownUnreadyTime",
					"must be a time span, for example 20m; all options are needed, because the autoscaler treats a missing option as zero"),
				problem("spec.nodeGroups[1].autoscaling.maxNodeProvisionTime",
					"must be a time span, for example 15m; all options are needed, because the autoscaler treats a missing option as zero"),
			},
		},
		{
			name: "autoscaling out of bounds",
			edit: []string{
				"max: 4",
				"max: 4\n    autoscaling: {scaleDownUtilizationThreshold: 0, scaleDownGPUUtilizationThreshold: 1.01, scaleDownUnneededTime: -10m, " +
					"scaleDownUnreadyTime: 20m, maxNodeProvisionTime: 1m}",
			}, want: input.Problems{
				problem("spec.nodeGroups[1].autoscaling.scaleDownUtilizationThreshold",
					"must be more than 0 and at most 1, for example 0.5; all options are needed, because the autoscaler treats a missing option as zero"),
				problem("spec.nodeGroups[1].autoscaling.scaleDownGPUUtilizationThreshold",
					"must be more than 0 and at most 1, for example 0.5; all options are needed, because the autoscaler treats a missing option as zero"),
				problem("spec.nodeGroups[1].autoscaling.scaleDownUnneededTime",
					"must be a time span, for example 10m; all options are needed, because the autoscaler treats a missing option as zero"),
				problem("spec.nodeGroups[1].autoscaling.maxNodeProvisionTime", "must be longer than 1m0s: no machine becomes a node faster than that"),
			},
		},
		{
			name: "no credentials", edit: []string{"credentials: env:CLOUDSCALE_API_TOKEN", "credentials:"},
			want: input.Problems{problem("spec.cloud.credentials",
				"is required: a reference such as env:CLOUDSCALE_API_TOKEN, never the credential itself")},
		},
		{
			name: "a credential itself", edit: []string{"env:CLOUDSCALE_API_TOKEN", canary},
			want: input.Problems{problem("spec.cloud.credentials",
				"is not a reference (its value is not repeated here); use env:NAME, file:/path, kube:namespace/name#key or store:key")},
		},
		{
			name: "surroundings of another cloud", edit: []string{"env:CLOUDSCALE_API_TOKEN", `"chain:"`},
			want: input.Problems{problem("spec.cloud.credentials",
				"is not a reference (its value is not repeated here); use env:NAME, file:/path, kube:namespace/name#key or store:key")},
		},
		{
			name: "credential of a cluster", edit: []string{"env:CLOUDSCALE_API_TOKEN", "store:clusters/other/x/bundle"},
			want: input.Problems{problem("spec.cloud.credentials", "names an object of a cluster; store your own secrets under secrets/")},
		},
		{
			name: "no Talos version", edit: []string{"version: v1.13.5", "version:"},
			want: input.Problems{problem("spec.talos.version", "is required, for example v1.13.5")},
		},
		{
			name: "Talos without patch level", edit: []string{"v1.13.5", "v1.13"},
			want: input.Problems{problem("spec.talos.version", `must be a complete version such as v1.13.5, not "v1.13"`)},
		},
		{
			name: "unknown Talos", edit: []string{"v1.13.5", "v1.15.0"},
			want: input.Problems{problem("spec.talos.version", "is newer than this Ichor supports, which is Talos v1.13 to v1.14; use a newer Ichor")},
		},
		{
			name: "old Talos", edit: []string{"v1.13.5", "v1.10.2"},
			want: input.Problems{problem("spec.talos.version", "is too old: Ichor supports Talos v1.13 to v1.14")},
		},
		{
			name: "contract newer than Talos", edit: []string{"version: v1.13.5", "version: v1.13.5\n    contract: v1.14"},
			want: input.Problems{problem("spec.talos.contract", "is newer than Talos v1.13, which cannot read such a config")},
		},
		{
			name: "unknown contract", edit: []string{"version: v1.13.5", "version: v1.13.5\n    contract: v1.9"},
			want: input.Problems{problem("spec.talos.contract", "is not supported; this Ichor supports v1.13 to v1.14")},
		},
		{
			name: "malformed contract", edit: []string{"version: v1.13.5", "version: v1.13.5\n    contract: v1.13.5"},
			want: input.Problems{problem("spec.talos.contract", "must have the form v1.13")},
		},
		{
			name: "short schematic", edit: []string{"extensions: [siderolabs/intel-ucode]", "schematic: abc"},
			want: input.Problems{problem("spec.talos.schematic", "must be an Image Factory id: 64 lower-case hexadecimal digits")},
		},
		{
			name: "schematic and extensions", edit: []string{"version: v1.13.5", "version: v1.13.5\n    schematic: " + strings.Repeat("a", 64)},
			want: input.Problems{problem("spec.talos.extensions", "cannot be combined with schematic, which already says what the image contains")},
		},
		{
			name: "extension syntax", edit: []string{"[siderolabs/intel-ucode]", "[intel-ucode]"},
			want: input.Problems{problem("spec.talos.extensions[0]", "must have the form owner/name, for example siderolabs/intel-ucode")},
		},
		{
			name: "extension twice", edit: []string{"[siderolabs/intel-ucode]", "[siderolabs/intel-ucode, siderolabs/intel-ucode]"},
			want: input.Problems{problem("spec.talos.extensions[1]", "is listed twice, first as spec.talos.extensions[0]")},
		},
		{
			name: "extensions of a group and schematic",
			edit: []string{"    max: 4\n", "    max: 4\n    schematic: " + strings.Repeat("a", 64) + "\n    extensions: [siderolabs/gvisor]\n"},
			want: input.Problems{problem("spec.nodeGroups[1].extensions", "cannot be combined with schematic, which already says what the image contains")},
		},
		{
			name: "image and extensions of a group", edit: []string{"    max: 4\n", "    max: 4\n    image: custom:talos\n    extensions: [gvisor]\n"},
			want: input.Problems{
				problem("spec.nodeGroups[1].image", "cannot be combined with schematic, extensions or kernelArgs; give one of them"),
				problem("spec.nodeGroups[1].extensions[0]", "must have the form owner/name, for example siderolabs/intel-ucode"),
			},
		},
		{
			name: "zones of a group", edit: []string{"    max: 4\n", "    max: 4\n    zones: [lpg1, lpg1]\n    zone: rma1\n"},
			want: input.Problems{
				problem("spec.nodeGroups[1].zone", "is not among zones; give one or the other"),
				problem("spec.nodeGroups[1].zones[1]", "is listed twice, first as spec.nodeGroups[1].zones[0]"),
				problem("spec.nodeGroups[1].zone", "must be the zone of the cluster: private networks of cloudscale do not span zones"),
			},
		},
		{
			name: "no Kubernetes version", edit: []string{"version: v1.36.3", "version:"},
			want: input.Problems{problem("spec.kubernetes.version", "is required, for example v1.36.3")},
		},
		{
			name: "Kubernetes too old", edit: []string{"v1.36.3", "v1.30.1"},
			want: input.Problems{problem("spec.kubernetes.version", "Talos v1.13 runs Kubernetes v1.31 to v1.36")},
		},
		{
			name: "Kubernetes too new", edit: []string{"v1.36.3", "v1.37.0"},
			want: input.Problems{problem("spec.kubernetes.version", "Talos v1.13 runs Kubernetes v1.31 to v1.36; Kubernetes v1.37 runs on Talos v1.14")},
		},
		{
			name: "Kubernetes too old for new Talos", edit: []string{"v1.13.5", "v1.14.1", "v1.36.3", "v1.31.0"},
			want: input.Problems{problem("spec.kubernetes.version", "Talos v1.14 runs Kubernetes v1.32 to v1.37; Kubernetes v1.31 runs on Talos v1.13")},
		},
		{
			name: "Kubernetes 2", edit: []string{"v1.36.3", "v2.0.0"},
			want: input.Problems{problem("spec.kubernetes.version", "is not a version of Kubernetes: the major version is 1")},
		},
	})
}
