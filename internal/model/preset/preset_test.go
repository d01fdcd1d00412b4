package preset

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

func testCluster(addons ...cluster.Addon) cluster.Cluster {
	c := cluster.Cluster{Metadata: cluster.Metadata{Name: "demo"}}
	c.Spec.Cloud.Provider, c.Spec.Network.CIDR, c.Spec.Addons = "cloudscale", "10.200.0.0/24", addons
	return c
}

// Every preset is complete, and its templates give YAML.
func TestPresets(t *testing.T) {
	for name, p := range All() {
		c := testCluster(cluster.Addon{Preset: name})
		if p.Objects != "" {
			c.Spec.Addons[0].Addresses = []string{"10.200.0.240/29"}
		}
		if len(p.Clouds) > 0 {
			c.Spec.Cloud.Provider = p.Clouds[0]
		}
		for _, other := range p.With {
			c.Spec.Addons = append(c.Spec.Addons, cluster.Addon{Preset: other})
		}
		if problems := Expand(&c, Context{Contract: "v1.14"}); len(problems) > 0 || p.Summary == "" {
			t.Errorf("%s: %v, summary %q", name, problems, p.Summary)
		}
		for _, problem := range validate.Cluster(c) {
			if strings.HasPrefix(problem.Field, "spec.addons") || strings.HasPrefix(problem.Field, "spec.talos.patches") {
				t.Errorf("%s: %s", name, problem)
			}
		}
		for _, s := range c.Sources() {
			if _, ok := decode.ContentDigest([]byte(s.Source.Inline)); !ok {
				t.Errorf("%s: %s is not YAML:\n%s", name, s.Field, s.Source.Inline)
			}
		}
	}
}

// The guide lists all presets, and the page on tests names those that are untried or not wholly healthy.
func TestGuideListsPresets(t *testing.T) {
	read := func(file string) string {
		page, err := os.ReadFile("../../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		return string(page)
	}
	const guide, gaps = "docs/guides/addons.md", "docs/reference/tested.md"
	all := All()
	var listed strings.Builder
	for _, name := range slices.Sorted(maps.Keys(all)) {
		p := all[name]
		fmt.Fprintf(&listed, "| `%s` | %s | %s |\n", name, p.Summary, p.Addon.Chart.Version)
		isGap := p.Tried.Version != p.Addon.Chart.Version || p.Tried.Lacks != ""
		if named := strings.Contains(read(gaps), "`"+name+"`"); named != isGap {
			t.Errorf("%s names %s as a gap: %t, want %t", gaps, name, named, isGap)
		}
	}
	if !strings.Contains(read(guide)+"\n", "|---|\n"+listed.String()+"\n") {
		t.Errorf("%s needs these lines:\n%s", guide, &listed)
	}
}

func TestExpand(t *testing.T) {
	own := cluster.Source{File: "values.yaml"}
	c := testCluster(cluster.Addon{
		Preset: "kubelet-csr-approver", Name: "approver", Chart: cluster.Chart{Repository: "https://mirror.example.com/charts"}, Values: []cluster.Source{own},
	})
	if problems := Expand(&c, Context{Contract: "v1.13"}); len(problems) > 0 {
		t.Fatal(problems)
	}
	got := c.Spec.Addons[0]
	want := cluster.Addon{
		Name: "approver", Namespace: "kube-system",
		Chart: cluster.Chart{
			Repository: "https://mirror.example.com/charts", Name: "kubelet-csr-approver", Version: got.Chart.Version, SHA256: got.Chart.SHA256,
		},
		Values: []cluster.Source{
			{Inline: "bypassDnsResolution: true\nproviderRegex: ^demo-\n"}, {Inline: "providerIpPrefixes: [" + nodeAddresses(c.Spec.Network) + "]\n"}, own,
		},
		Rendered: cluster.Rendering{Preset: "kubelet-csr-approver"},
	}
	if diff := gocmp.Diff(want, got); diff != "" || len(c.Spec.Talos.Patches) != 1 || !strings.HasPrefix(c.Spec.Talos.Patches[0].Inline, "machine:") {
		t.Errorf("(-want +got):\n%s\npatches: %v", diff, c.Spec.Talos.Patches)
	}
}

// Nodes on AWS have other names in their certificates than elsewhere.
func TestExpandForCloud(t *testing.T) {
	c := testCluster(cluster.Addon{Preset: "kubelet-csr-approver", Values: []cluster.Source{{File: "values.yaml"}}})
	c.Spec.Cloud.Provider = "aws"
	if problems := Expand(&c, Context{Contract: "v1.13"}); len(problems) > 0 {
		t.Fatal(problems)
	}
	got := c.Spec.Addons[0].Values
	if len(got) != 3 || !strings.Contains(got[0].Inline, "providerRegex: ^(demo|") || got[2].File == "" {
		t.Errorf("%+v", got)
	}
}

// Only addons from presets get rights in the cloud. The policies have names that the worker may attach.
func TestPolicies(t *testing.T) {
	c := testCluster(cluster.Addon{Preset: "aws-ebs-csi-driver"})
	c.Spec.Cloud.Provider = "aws"
	if problems := Expand(&c, Context{Contract: "v1.13"}); len(problems) > 0 {
		t.Fatal(problems)
	}
	const want = "service-role/AmazonEBSCSIDriverPolicy"
	if got := Policies(c.Spec.Addons[0]); !slices.Equal(got, []string{want}) {
		t.Errorf("policies %v, want %s", got, want)
	}
	own := cluster.Addon{Chart: c.Spec.Addons[0].Chart}
	if got, needs := Policies(own), NeedsOf(own); len(got) > 0 || needs != "a role for its controller in spec.iam.serviceAccounts" {
		t.Errorf("the same chart without the preset gets %v and needs %q", got, needs)
	}
	policy, err := os.ReadFile("../../../docs/reference/aws-iam-policy.json")
	if err != nil {
		t.Fatal(err)
	}
	for name, p := range All() {
		for _, right := range p.Policies {
			if !strings.Contains(string(policy), ":policy/"+right+`"`) {
				t.Errorf("%s: docs/reference/aws-iam-policy.json does not let the worker attach %s", name, right)
			}
		}
	}
}

func TestExpandRefuses(t *testing.T) {
	for name, want := range map[string]string{
		"cilum":              "did you mean cilium?",
		"something":          "ichor addons list shows all",
		"metrics-server":     "needs the preset kubelet-csr-approver, too",
		"csi-cloudscale":     "needs the preset snapshot-controller, too",
		"aws-ebs-csi-driver": "is for clusters on aws, not on cloudscale",
	} {
		c := testCluster(cluster.Addon{Preset: name})
		problems := Expand(&c, Context{Contract: "v1.14"})
		if len(problems) != 1 || problems[0].Field != "spec.addons[0].preset" || !strings.Contains(problems[0].Reason, want) {
			t.Errorf("%s: %v, want %q", name, problems, want)
		}
	}
}
