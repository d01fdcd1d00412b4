package account

import (
	"context"
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// States of instances.
const (
	Pending      = "pending"
	Running      = "running"
	ShuttingDown = "shutting-down"
	Terminated   = "terminated"
	Stopping     = "stopping"
	Stopped      = "stopped"
)

// Reason says why an instance changed its state; empty while it runs.
type Reason struct{ Code, Message string }

// Metadata are the options of the instance metadata service.
type Metadata struct {
	Endpoint, Tokens, Tags, IPv6 string
	HopLimit                     int
}

// Instance is a virtual machine.
type Instance struct {
	Record
	State     string
	Reason    Reason
	Type      InstanceType
	Image     string // id
	Zone      string
	Placement string // name of the placement group
	Profile   string // name of the instance profile
	// ProfileARN and ProfileID are those that the profile had when the instance got it.
	ProfileARN, ProfileID string
	ClientName            string // client token
	RootDevice            string
	BootMode              string // of the image
	Metadata              Metadata
	Spot                  bool
	SpotID                string // of the request for a Spot instance
	Announced             bool   // EC2 has said that it will end the Spot instance
	Monitoring            bool
	Launched              time.Time // last start

	// The fields below are empty once the instance is terminated.
	VPC, Subnet string
	Private     string
	Interfaces  []Interface
	Volumes     []Volume

	userData []byte
	boots    guest.Image
	machine  *guest.Machine
	ctx      context.Context
	cancel   context.CancelFunc
	turn     int // counts transitions, so that an outdated one has no effect
}

// counts reports whether the instance uses quota and capacity.
func (i *Instance) counts() bool { return i.State != Terminated && i.State != Stopped }

// PrivateName is the host name inside the VPC.
func PrivateName(private string) string {
	if private == "" {
		return ""
	}
	return "ip-" + strings.ReplaceAll(private, ".", "-") + "." + Region + ".compute.internal"
}

// PublicName is the host name of a public address. Nothing resolves it.
func PublicName(public string) string {
	return "ec2-" + strings.ReplaceAll(public, ".", "-") + "." + Region + ".compute.amazonaws.com"
}

// Instances returns the instances that the view sees, with their interfaces and
// volumes.
func (v View) Instances() []Instance {
	v.a.mu.Lock()
	defer v.a.mu.Unlock()
	out := []Instance{}
	for _, i := range v.a.instances.all() {
		if v.sees(&i.Record) {
			out = append(out, v.a.Instances.shown(i))
		}
	}
	return out
}

// Instances reads the instances of an account and changes them without its API, as an operator
// or a failure would.
type Instances struct{ a *Account }

// Get returns one instance, without lag.
func (is *Instances) Get(id string) (Instance, error) {
	is.a.mu.Lock()
	defer is.a.mu.Unlock()
	i, err := find(is.a.Consistent(), &is.a.instances, "InvalidInstanceID.NotFound", "instance ID", id)
	if err != nil {
		return Instance{}, err
	}
	return is.shown(i), nil
}

// Consistent returns a view without lag, as AWS' own services have it.
func (a *Account) Consistent() View { return View{a: a, Action: "devcloud", all: true} }

// shown copies the public fields of an instance, with its interfaces and volumes.
func (is *Instances) shown(i *Instance) Instance {
	c := Instance{
		Record: i.Record, State: i.State, Reason: i.Reason, Type: i.Type, Image: i.Image, Zone: i.Zone, Placement: i.Placement,
		Profile: i.Profile, ClientName: i.ClientName, RootDevice: i.RootDevice, BootMode: i.BootMode, Metadata: i.Metadata,
		Spot: i.Spot, SpotID: i.SpotID, Announced: i.Announced, Monitoring: i.Monitoring, Launched: i.Launched,
		ProfileARN: i.ProfileARN, ProfileID: i.ProfileID, Interfaces: []Interface{}, Volumes: []Volume{},
	}
	for _, n := range is.a.interfaces.all() {
		if n.Instance == i.ID {
			c.Interfaces = append(c.Interfaces, *n)
		}
	}
	for _, vol := range is.a.volumes.all() {
		if vol.Instance == i.ID {
			c.Volumes = append(c.Volumes, *vol)
		}
	}
	if len(c.Interfaces) > 0 {
		c.VPC, c.Subnet, c.Private = c.Interfaces[0].VPC, c.Interfaces[0].Subnet, c.Interfaces[0].Private.String()
	}
	return c
}

// Public returns the public address, empty without one. EC2 takes it from a stopped instance.
func (i *Instance) Public() string {
	for _, n := range i.Interfaces {
		if n.Public && i.State != Stopped {
			return n.Loopback.String()
		}
	}
	return ""
}

// Console returns what an instance's console shows.
func (is *Instances) Console(id string) ([]string, error) {
	is.a.mu.Lock()
	i, err := find(is.a.Consistent(), &is.a.instances, "InvalidInstanceID.NotFound", "instance ID", id)
	is.a.mu.Unlock()
	if err != nil {
		return nil, err
	}
	return i.machine.Console(), nil
}
