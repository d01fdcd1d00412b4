package world

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"sync"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/aws"
	"github.com/ichor-project/ichor/internal/cloud/cloudscale"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// planner is what a provider of the product answers without a request.
type planner interface {
	Capabilities() cloud.Capabilities
	Controllers() cluster.Controllers
	PlanInfrastructure(cloud.InfrastructureSpec) ([]cloud.Step, error)
	PlacementStep(owner cloud.Owner, zone string, shard int) (cloud.Step, error)
	EndpointHost(have []cloud.Resource) string
}

// vendor has the properties of a cloud.
type vendor struct {
	planner
	// resources has its kinds and tags, and none of its requests.
	resources *inventory.Inventory[struct{}]
	// pool is the kind that has the members of a load balancer, and flavors begins the names of its flavors.
	pool, flavors string
	isAWS         bool
	// zones are those that its flavors name.
	zones []string
}

// unpack returns user data as Talos reads it on this platform. What cannot be unpacked stays as it is.
func (v *vendor) unpack(data secrets.Value) secrets.Value {
	z, err := gzip.NewReader(bytes.NewReader(data.Reveal()))
	if err != nil || !v.Capabilities().UserDataGzip {
		return data
	}
	text, err := io.ReadAll(z)
	if err != nil {
		return data
	}
	return secrets.NewValue(text)
}

var (
	cloudscaleCH = sync.OnceValue(func() *vendor {
		p, err := cloudscale.New(cloudscale.Options{Token: secrets.NewValue([]byte("unused")), BaseURL: "https://cloud.invalid/"})
		if err != nil {
			panic(err)
		}
		return &vendor{planner: p, resources: withoutRequests(p.Inventory), pool: kindPool, flavors: "flex-"}
	})
	amazon = sync.OnceValue(func() *vendor {
		p, err := aws.New(context.Background(), aws.Options{
			Region: "eu-central-1", Credentials: secrets.NewValue([]byte(`{"accessKeyId": "unused", "secretAccessKey": "unused"}`)),
		})
		if err != nil {
			panic(err)
		}
		return &vendor{
			planner: p, resources: withoutRequests(p.Inventory), pool: "target-group", flavors: "t3.", isAWS: true,
			zones: []string{"eu-central-1a", "eu-central-1b", "eu-central-1c"},
		}
	})
)

func withoutRequests[D any](v *inventory.Inventory[D]) *inventory.Inventory[struct{}] {
	out := &inventory.Inventory[struct{}]{Cloud: v.Cloud, Tags: v.Tags, PlausibleID: v.PlausibleID, Fits: v.Fits}
	for _, k := range v.Kinds {
		out.Kinds = append(out.Kinds, inventory.Kind[struct{}]{Name: k.Name, Within: k.Within, Zonal: k.Zonal, Deletion: k.Deletion})
	}
	return out
}
