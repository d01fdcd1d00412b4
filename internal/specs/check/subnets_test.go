package check_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/specs/check"
)

func TestPrivateClusters(t *testing.T) {
	const (
		aws, cloudscale = "provider: aws, zone: eu-central-1a", "provider: cloudscale, zone: lpg1"
		a, b            = "{zone: eu-central-1a, id: subnet-a}", "{zone: eu-central-1b, id: subnet-b}"
		publicA         = "{zone: eu-central-1a, id: subnet-c, cidr: 10.1.0.0/24}"
		publicB         = "{zone: eu-central-1b, id: subnet-d, cidr: 10.1.1.0/24}"
		one             = "existing: {network: n, subnet: s, cidr: 10.0.0.0/20}"
		private, nodes  = "private: true", "privateNodes: true, "
		listed, balance = "spec.network.existing.subnets", "spec.endpoint.loadBalancer"
	)
	with := func(subnets string) string {
		return "existing: {network: n, cidr: 10.0.0.0/20, subnets: [" + subnets + "]}"
	}
	clouds := append(catalog.Clouds(), catalog.Cloud{Name: "other"})
	for name, test := range map[string]struct {
		cloud, network, lb string
		want               []string // fields
	}{
		"all private":                {cloudscale, nodes + one, private, nil},
		"a public endpoint":          {cloudscale, nodes + one, "", nil},
		"all private in zones":       {aws, nodes + with(a+","+b), private, nil},
		"a public endpoint in zones": {aws, nodes + with(a+","+b), "subnets: [" + publicA + "," + publicB + "]", nil},
		"public nodes in zones":      {aws, with(a + "," + b), "", nil},
		"a new network":              {cloudscale, nodes + "cidr: 10.0.0.0/24", private, []string{"spec.network.privateNodes"}},
		"a cloud without them":       {"provider: other, zone: z", nodes + one, private, []string{"spec.network.privateNodes"}},
		"only the endpoint private":  {cloudscale, one, private, []string{balance + ".private"}},
		"no public subnet":           {aws, nodes + one, "", []string{balance + ".subnets"}},
		"a zone lacks a public one":  {aws, nodes + with(a+","+b), "subnets: [" + publicA + "]", []string{balance + ".subnets"}},
		"public subnets, not needed": {aws, nodes + one, private + ", subnets: [" + publicA + "]", []string{balance + ".subnets"}},
		"a public one without range": {aws, nodes + one, "subnets: [{zone: eu-central-1a, id: c, cidr: x}]", []string{balance + ".subnets[0].cidr"}},
		"public subnets elsewhere":   {cloudscale, nodes + one, "subnets: [" + publicA + "]", []string{balance + ".subnets"}},
		"zones elsewhere":            {cloudscale, with("{zone: lpg1, id: s}"), "", []string{listed}},
		"a zone twice":               {aws, with(a + "," + a), "", []string{listed + "[1].zone"}},
		"a zone without a subnet":    {aws, with(b), "", []string{"spec.cloud.zone"}},
		"both subnet and subnets":    {aws, strings.Replace(with(a), "network: n", "network: n, subnet: s", 1), "", []string{listed}},
		"a subnet without an id":     {aws, with(`{zone: eu-central-1a, id: ""}`), "", []string{listed + "[0].id"}},
	} {
		spec := decoded(t, `apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: demo}
spec:
  cloud: {`+test.cloud+`, credentials: "env:TOKEN"}
  talos: {version: v1.13.5}
  kubernetes: {version: v1.36.3}
  network: {adminCIDRs: [10.9.0.0/24], `+test.network+`}
  endpoint: {loadBalancer: {`+test.lb+`}}
  controlPlane: {replicas: 1, flavor: large}
  manifests: [{name: ccm, file: ccm.yaml}]
`)
		var got []string
		problems := check.Spec(spec, check.Options{Clouds: clouds})
		for _, p := range problems {
			got = append(got, p.Field)
		}
		if diff := cmp.Diff(test.want, got); diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", name, problems, diff)
		}
	}
}
