package stack

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Cloud has the differences between the clouds, so that the same test runs on each of them.
type Cloud struct {
	// Name is what spec.cloud.provider says.
	Name string
	// Demo, Autoscale and Upgrade are the clusters of the demonstrations, by
	// their path in examples.
	Demo, Autoscale, Upgrade string
	// Programs are those that a cluster on this cloud needs in addition to those of every stack.
	Programs []string
	// Zones are where the machines of a small cluster are, the first being that of
	// the spec.
	Zones []string
	// Region is the region label that the cloud's controller sets on their nodes.
	Region string
	// Creates are the requests that create the resources of a small cluster, in their order.
	Creates []Create
	// Routes are the routes of some requests, in the form that faults use.
	Routes Routes
	// Named are the kinds of resources that status names after a failure. Others are deleted with
	// the resource that they belong to.
	Named []string
	// Scarce is a flavor of Demo that its first zone can be made to lack, as
	// FLAVOR@ZONE, and Group the group that has it. Both are empty where all
	// machines of a cluster live in one zone.
	Scarce, ScarceGroup string
	// Arm are the groups of Demo whose machines are arm64.
	Arm []string
	// Tokens says that a repeated create of a machine has no second effect. Elsewhere a cloud that is slower than
	// ICHOR_SETTLE may make a duplicate, which Ichor deletes later: see docs/explanation/never-twice.md.
	Tokens bool

	// settings replace those of Scaled.
	settings   map[string]string
	providerID func(Resource) string
	// unauthorized is a fault that refuses the credentials on a route.
	unauthorized func(route string) map[string]any
	// machine is the folder of devcloud's own API for the machine of an id.
	machine string
	act     func(ctx context.Context, s *Stack, id string, what Action) error
	twin    func(ctx context.Context, s *Stack, of Resource, name string, tags map[string]string) (string, error)
	// scarce makes the cloud lack Scarce.
	scarce func(ctx context.Context, s *Stack, what string) error
	// credentials makes credentials of secrets, and accept has the account take them.
	credentials func(secret func(what string) string) (reference string, settings map[string]string)
	accept      func(ctx context.Context, s *Stack, settings map[string]string) error
	// fixture is the part of Prepare's result that is known before; prepare completes it.
	fixture Fixture
	prepare func(ctx context.Context, s *Stack, g *Fixture) error
	// born and gone are the timeline's names for the beginning and the end of a machine.
	born, gone string
	// kinds sets the kind of a resource by devcloud's name, and returns false for entries that are no
	// resource.
	kinds func(kind string, r *Resource) bool
}

// Create is a request that creates a resource.
type Create struct {
	Route string
	// Contains is a part of its body.
	Contains string
	// Code is the cloud's error code for an exceeded quota, if it has codes.
	Code string
}

// Routes are routes of requests by their purpose.
type Routes struct {
	Machine, Import, LoadBalancer string
	// DeleteMachine deletes a machine.
	DeleteMachine string
	// All are all requests to the cloud.
	All string
}

// Fault is the fault with which the request exceeds the quota.
func (c Create) Fault() map[string]any {
	f := map[string]any{"route": c.Route, "contains": c.Contains, "effect": "quota", "count": -1}
	if c.Code != "" {
		f["code"] = c.Code
	}
	return f
}

// Making returns the create whose route and body begin like that; it panics if
// the table has none.
func (c Cloud) Making(route, contains string) Create {
	i := slices.IndexFunc(c.Creates, func(r Create) bool { return r.Route == route && r.Contains == contains })
	if i < 0 {
		panic(fmt.Sprintf("no %s of %s is in the table of %s", route, contains, c.Name))
	}
	return c.Creates[i]
}

// Clouds are those that the suites run on.
var Clouds = []Cloud{cloudscale, aws}

// Default is the cloud of a run that names none.
func Default() Cloud { return Clouds[0] }

// Chosen is the cloud that ICHOR_TEST_CLOUD names, or the default.
func Chosen() (Cloud, error) {
	return Named(cmp.Or(os.Getenv("ICHOR_TEST_CLOUD"), Default().Name))
}

// Named is the cloud of a name.
func Named(name string) (Cloud, error) {
	var known []string
	for _, c := range append(slices.Clone(Clouds), OpenStack) {
		if c.Name == name {
			return c, nil
		}
		known = append(known, c.Name)
	}
	return Cloud{}, fmt.Errorf("ICHOR_TEST_CLOUD: no cloud is called %q; there are %s", name, strings.Join(known, ", "))
}

// Spec returns the cloud's demo under another name, with its first group spread over Zones.
func (c Cloud) Spec(root, name string) (cluster.Cluster, error) {
	spec, err := Example(root, c.Demo, name)
	if err == nil && len(c.Zones) > 1 {
		spec.Spec.NodeGroups[0].Zones = slices.Clone(c.Zones)
	}
	return spec, err
}

// Small is Small for a spec of this cloud: in Zones, and with an image that must be imported, so that the
// import is tested, too.
func (c Cloud) Small(spec cluster.Cluster) cluster.Cluster {
	spec = Small(spec)
	if len(c.Zones) > 1 {
		spec.Spec.ControlPlane.Zones = slices.Clone(c.Zones)
		spec.Spec.NodeGroups[0].Zones = slices.Clone(c.Zones)
	}
	if len(spec.Spec.Talos.Extensions) == 0 {
		spec.Spec.Talos.Extensions = []string{"siderolabs/intel-ucode"}
	}
	return spec
}

// Scaled is Scaled for workers on this cloud.
func (c Cloud) Scaled(speed float64) map[string]string {
	all := Scaled(speed)
	maps.Copy(all, c.settings)
	return all
}

// ProviderID is the provider ID that the Node of a machine must have.
func (c Cloud) ProviderID(machine Resource) string { return c.providerID(machine) }

// Unauthorized is a fault that refuses the credentials on a route.
func (c Cloud) Unauthorized(route string) map[string]any {
	f := c.unauthorized(route)
	f["route"], f["effect"], f["count"] = route, "status", -1
	return f
}

// MakeScarce makes the cloud lack Scarce.
func (c Cloud) MakeScarce(ctx context.Context, s *Stack) error { return c.scarce(ctx, s, c.Scarce) }

// Credentials makes credentials from the secrets that the function returns. It returns the reference for
// the spec, and the workers' settings that hold them.
func (c Cloud) Credentials(secret func(what string) string) (reference string, settings map[string]string) {
	return c.credentials(secret)
}

// SecondCredentials is Credentials for ones that Accept takes beside those of the worker.
func (c Cloud) SecondCredentials(secret func(what string) string) (reference string, settings map[string]string) {
	reference, settings = c.credentials(secret)
	for name, value := range settings {
		settings[name] = strings.ReplaceAll(value, workerKey, secondKey)
	}
	return reference, settings
}

// Accept has the emulated account take the credentials in settings.
func (c Cloud) Accept(ctx context.Context, s *Stack, settings map[string]string) error {
	return c.accept(ctx, s, settings)
}

// Action is a change of a machine without Ichor.
type Action string

// The actions. Vanish, Halt, Announce and Interrupt are devcloud's own, the others are done
// by the cloud's API.
const (
	Vanish Action = "vanish" // it is gone at once, without a trace
	Halt   Action = "stop"   // it is off at once
	// Announce is the notice that AWS gives before it ends a spot instance.
	Announce Action = "announce"
	// Interrupt is the end of a spot instance for which AWS needs the capacity.
	Interrupt Action = "interrupt"

	Delete   Action = "delete"
	PowerOff Action = "power-off"
	PowerOn  Action = "power-on"
)

// ByHand changes a machine without Ichor, as an operator in the cloud's console would.
func (s *Stack) ByHand(ctx context.Context, m Resource, what Action) error {
	c, err := Named(m.Cloud)
	if err != nil {
		return err
	}
	if what == Vanish || what == Halt || what == Announce || what == Interrupt {
		return s.Cloud(ctx, http.MethodPost, c.machine+m.ID+"/"+string(what), nil, nil)
	}
	return c.act(ctx, s, m.ID, what)
}

// Console returns the console output of a machine.
func (s *Stack) Console(ctx context.Context, m Resource) (lines []string, err error) {
	c, err := Named(m.Cloud)
	if err != nil {
		return nil, err
	}
	return lines, s.Cloud(ctx, http.MethodGet, c.machine+m.ID+"/console", nil, &lines)
}

// Break replaces the faults of a machine; nil removes them.
func (s *Stack) Break(ctx context.Context, m Resource, faults map[string]any) error {
	if faults == nil {
		faults = map[string]any{}
	}
	return s.Cloud(ctx, http.MethodPut, "_devcloud/guests/"+m.ID+"/faults", faults, nil)
}

// Copy makes a machine of the same image and size under another name and with
// other tags, without user data, and returns its id.
func (s *Stack) Copy(ctx context.Context, m Resource, name string, tags map[string]string) (string, error) {
	c, err := Named(m.Cloud)
	if err != nil {
		return "", err
	}
	return c.twin(ctx, s, m, name, tags)
}
