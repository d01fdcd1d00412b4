package catalog_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// TestRowsAreWhole checks what all readers of the catalog rely on.
func TestRowsAreWhole(t *testing.T) {
	clouds := catalog.Clouds()
	if !slices.IsSortedFunc(clouds, func(a, b catalog.Cloud) int { return strings.Compare(a.Name, b.Name) }) {
		t.Error("the clouds are not sorted by name")
	}
	for _, k := range clouds {
		if k.Name == "" || k.Specifics.Platform == "" || k.Specifics.ProviderID == "" {
			t.Errorf("a cloud without a name, a platform or provider IDs: %+v", k)
		}
		for _, zone := range append([]string{k.Zone}, k.Zones...) {
			if why := k.RefuseZone(zone); zone == "" || why != "" {
				t.Errorf("%s: its zone %q is refused: %s", k.Name, zone, why)
			}
		}
		if k.Regional && (k.RegionOf == nil || k.RegionOf(k.Zone) == "") {
			t.Errorf("%s: regions are accounts, and no zone has one", k.Name)
		}
		if !slices.IsSorted(k.Params) {
			t.Errorf("%s: parameters are not sorted: %v", k.Name, k.Params)
		}
		if got, ok := catalog.Named(k.Name); !ok || got.Name != k.Name {
			t.Errorf("%s is not found by its name", k.Name)
		}
	}
	if k, ok := catalog.Named("elsewhere"); ok || k.Name != "" {
		t.Errorf("an unknown cloud was found: %+v", k)
	}
	want := "is not a cloud that this Ichor knows; it knows a, b"
	if got := catalog.Unknown([]catalog.Cloud{{Name: "a"}, {Name: "b"}}); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestZones checks the regions of the clouds' controllers, and which zones Ichor accepts. On AWS
// the controller labels nodes with the region in which it runs, whatever type of zone they are in;
// on cloudscale.ch it removes the number from the zone.
func TestZones(t *testing.T) {
	for _, tc := range []struct {
		cloud, zone, region, refused string
	}{
		{"aws", "eu-central-1a", "eu-central-1", ""},
		{"aws", "us-gov-west-1b", "us-gov-west-1", ""},
		{"aws", "ap-southeast-10c", "ap-southeast-10", ""},
		{"aws", "eusc-de-east-1a", "eusc-de-east-1", ""},
		{"aws", "us-west-2-lax-1a", "us-west-2", `"us-west-2-lax-1a" is not a zone of aws, which are named like eu-central-1a`},
		{"aws", "us-east-1-wl1-bos-wlz-1", "us-east-1", `"us-east-1-wl1-bos-wlz-1" is not a zone of aws, which are named like eu-central-1a`},
		{"aws", "eu-central-1", "eu-central-1", `"eu-central-1" is not a zone of aws, which are named like eu-central-1a`},
		{"aws", "eu-central-1aa", "eu-central-1", `"eu-central-1aa" is not a zone of aws, which are named like eu-central-1a`},
		{"aws", "EU-CENTRAL-1a", "", `"EU-CENTRAL-1a" is not a zone of aws, which are named like eu-central-1a`},
		{"aws", "lpg1", "", `"lpg1" is not a zone of aws, which are named like eu-central-1a`},
		{"aws", "", "", `"" is not a zone of aws, which are named like eu-central-1a`},
		{"cloudscale", "lpg1", "lpg", ""},
		{"cloudscale", "rma1", "rma", ""},
		{"cloudscale", "rma9", "rma", "cloudscale has no such zone; it has lpg1, rma1"},
		{"cloudscale", "", "", "cloudscale has no such zone; it has lpg1, rma1"},
		{"elsewhere", "north", "", ""},
	} {
		k, _ := catalog.Named(tc.cloud)
		var labels []cluster.Tag
		if tc.region != "" {
			labels = []cluster.Tag{{Key: "topology.kubernetes.io/region", Value: tc.region}}
			if tc.cloud == "aws" {
				labels = slices.Insert(labels, 0, cluster.Tag{Key: "topology.ebs.csi.aws.com/zone", Value: tc.zone})
			} else {
				labels = slices.Insert(labels, 0, cluster.Tag{Key: "csi.cloudscale.ch/zone", Value: tc.zone})
			}
		}
		if diff := cmp.Diff(labels, k.NodeLabels(tc.zone)); diff != "" {
			t.Errorf("labels of zone %q of %s (-want +got):\n%s", tc.zone, tc.cloud, diff)
		}
		if got := k.RefuseZone(tc.zone); got != tc.refused {
			t.Errorf("zone %q of %s: %q, want %q", tc.zone, tc.cloud, got, tc.refused)
		}
	}
}

func TestServes(t *testing.T) {
	const plain = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"
	for _, tc := range []struct {
		cloud, runs, recorded string
		want                  bool
	}{
		{"aws", "a", "a", true},
		{"aws", catalog.AWSPublished, plain, true},
		{"aws", plain, catalog.AWSPublished, false}, // it lacks the extension
		{"aws", catalog.AWSPublished, "a", false},
		{"cloudscale", catalog.AWSPublished, plain, false},
	} {
		if k, _ := catalog.Named(tc.cloud); k.Serves(tc.runs, tc.recorded) != tc.want {
			t.Errorf("%s: %.12s for %.12s is not %t", tc.cloud, tc.runs, tc.recorded, tc.want)
		}
	}
}

func TestIsAMD64(t *testing.T) {
	for flavor, want := range map[string]bool{
		"t3.medium": true, "m7i-flex.large": true, "g4dn.xlarge": true, "g5.xlarge": true, "c7a.2xlarge": true,
		"t4g.small": false, "c6gn.large": false, "g5g.xlarge": false, "im4gn.large": false, "a1.large": false, "mac2.metal": false, "": false,
	} {
		if got := catalog.AWS().IsAMD64(flavor); got != want {
			t.Errorf("%q: %t, want %t", flavor, got, want)
		}
	}
}
