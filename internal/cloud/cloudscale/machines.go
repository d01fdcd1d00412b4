package cloudscale

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// machines creates, finds and deletes servers.
type machines struct {
	*account
	endpoint *endpoint
	// byCluster reads the servers of clusters. Calls for several machines at the same time share its lists.
	byCluster *httpcall.Batcher[sdk.Server]
	accepted  inventory.Accepted
}

func newMachines(a *account, e *endpoint) *machines {
	m := &machines{account: a, endpoint: e}
	m.byCluster = httpcall.NewBatcher(maxClusters, func(s *sdk.Server) string { return s.Tags[cluster.TagCluster] },
		func(ctx context.Context, uids []string) ([]sdk.Server, error) {
			found := make([][]sdk.Server, len(uids))
			err := cloud.EachRead(cloud.WithReadsAtOnce(ctx), len(uids), func(i int) (err error) {
				found[i], err = listTagged(ctx, a, "servers", a.sdk.Servers, cluster.TagCluster, uids[i])
				return err
			})
			return slices.Concat(found...), err
		})
	return m
}

// maxClusters is the number of clusters whose servers are read together.
const maxClusters = 10

// EnsureMachine implements cloud.Provider.
func (m *machines) EnsureMachine(ctx context.Context, req cloud.EnsureMachineRequest) (cloud.MachineResult, error) {
	// By the wall clock, which continues while the process is stopped.
	sendBy := m.calls.SendBy()
	if req.Create {
		if err := req.Valid("create server "+req.Spec.Name, m.Capabilities()); err != nil {
			return cloud.MachineResult{}, err
		}
	}
	result, err := m.findMachine(ctx, req.Spec)
	if err != nil || result.Machine != nil || !req.Create {
		return result, err
	}
	return m.createMachine(ctx, req, sendBy)
}

// findMachine adopts the machine with the spec's id and deletes duplicates.
func (m *machines) findMachine(ctx context.Context, spec cloud.MachineSpec) (cloud.MachineResult, error) {
	found, err := m.serversOf(ctx, cloud.MachineRef{Owner: spec.Owner, ID: spec.ID})
	if err != nil || len(found) == 0 {
		return cloud.MachineResult{}, err
	}
	var result cloud.MachineResult
	var wrong []sdk.Server
	want := fingerprint(spec)
	found = slices.DeleteFunc(found, func(s sdk.Server) bool {
		// The request was the same, so the cloud made a mistake.
		bad := s.Tags[cloud.TagRequest] == want && specMismatch(spec, &s) != ""
		if bad {
			wrong = append(wrong, s)
		}
		return bad
	})
	slices.SortFunc(found, older)
	doomed := wrong
	if len(found) > 1 {
		doomed = append(doomed, found[1:]...)
	}
	for _, s := range doomed {
		m.log.WarnContext(ctx, "removing a duplicate or misplaced server", "server", s.UUID, "name", s.Name, "machine", spec.ID, "cluster",
			spec.Owner.Cluster.Name)
		if err := remove(ctx, m.calls, "duplicate server "+s.Name, s.UUID, m.sdk.Servers.Delete); err != nil {
			return result, err
		}
		result.Removed++
	}
	if len(found) == 0 {
		return result, fault.New(fault.Conflict, "find server "+spec.Name, "%s; it is being deleted", specMismatch(spec, &wrong[0]))
	}
	kept := machineOf(&found[0])
	if err := m.endpoint.admit(ctx, spec.Owner, kept.Public); err != nil {
		return result, err
	}
	result.Machine = &kept
	return result, nil
}

// older orders duplicates: the first one is kept. Failed ones come last. It uses the cloud's time, and the id if that is
// equal, so that every process keeps the same one.
func older(a, b sdk.Server) int {
	return cmp.Or(cloud.CompareFailed(stateOf(a.Status), stateOf(b.Status)), a.CreatedAt.Compare(b.CreatedAt), strings.Compare(a.UUID, b.UUID))
}

func (m *machines) createMachine(ctx context.Context, req cloud.EnsureMachineRequest, sendBy time.Time) (cloud.MachineResult, error) {
	spec := req.Spec
	op := "create server " + spec.Name
	apart := m.calls.Waits.Settle / groupPauseShare
	if err := m.pacer.wait(ctx, spec.PlacementGroup, apart); err != nil {
		return cloud.MachineResult{}, fault.Wrap(fault.Unavailable, op, err)
	}
	s, err := m.createServer(ctx, req, sendBy)
	if err != nil {
		m.pacer.crowd(spec.PlacementGroup, apart)
		return cloud.MachineResult{}, m.explainUserData(err)
	}
	problem := specMismatch(spec, fromAPI(s))
	if problem == "" {
		problem = cloud.MissingTags(machineTags(spec), s.Tags)
	}
	if problem != "" || !plausibleID(s.UUID) {
		// It must not be adopted. If this fails, the next findMachine deletes it.
		if err := remove(ctx, m.calls, "misplaced server "+s.Name, s.UUID, m.sdk.Servers.Delete); err != nil {
			m.log.WarnContext(ctx, "a misplaced server could not be deleted yet", "server", s.UUID, "error", err)
		}
		return cloud.MachineResult{}, fault.New(fault.Internal, op, "the cloud did not create what was requested: %s", cmp.Or(problem, "it has no id"))
	}
	made := machineOf(s)
	if req.Standalone {
		return cloud.MachineResult{Machine: &made, Created: true}, nil
	}
	if err := m.endpoint.admit(ctx, spec.Owner, made.Public); err != nil {
		// The server exists, so the next call has to find it before it creates another one.
		return cloud.MachineResult{}, fault.New(fault.Ambiguous, op, "server %s was created, but: %v", s.UUID, err)
	}
	return cloud.MachineResult{Machine: &made, Created: true}, nil
}

func fingerprint(s cloud.MachineSpec) string {
	return cloud.Fingerprint("machine", s.Zone, s.Flavor, s.ImageID, fmt.Sprint(s.DiskGiB))
}

// tagData has the GiB of a root volume that are for data disks; see catalog.Cloud.OneDisk.
const tagData = cluster.TagPrefix + "data-gib"

func machineTags(s cloud.MachineSpec) sdk.TagMap {
	tags := sdk.TagMap(s.Owner.Tags())
	for _, t := range s.Tags {
		tags[t.Key] = t.Value
	}
	tags[cluster.TagMachine] = s.ID
	tags[cluster.TagRole] = string(s.Role)
	// Answers have only the slug of a custom image, so its id is in a tag.
	tags[cluster.TagImage] = s.ImageID
	tags[cloud.TagRequest] = fingerprint(s)
	if size := s.AllDataGiB(); size > 0 {
		tags[tagData] = strconv.Itoa(size)
	}
	return tags
}

// serverRequest returns the request for a machine. address is for its only subnet, and empty if
// DHCP assigns it.
func serverRequest(s cloud.MachineSpec, userData []byte, address string) *sdk.ServerRequest {
	// The first interface carries the default route.
	var ifaces []sdk.InterfaceRequest
	if !s.Private {
		ifaces = append(ifaces, sdk.InterfaceRequest{Network: "public"})
	}
	if len(s.Subnets) > 0 {
		for _, id := range s.Subnets {
			ifaces = append(ifaces, sdk.InterfaceRequest{Addresses: &[]sdk.AddressRequest{{Subnet: id, Address: address}}})
		}
	}
	for _, id := range s.Networks {
		ifaces = append(ifaces, sdk.InterfaceRequest{Network: id})
	}
	r := &sdk.ServerRequest{
		Name: s.Name, Flavor: s.Flavor, Image: s.ImageID,
		// The embedded request has another field Zone, which this one hides.
		Zone:         s.Zone,
		VolumeSizeGB: s.DiskGiB + s.AllDataGiB(), Interfaces: &ifaces,
		SSHKeys:  []string{}, // nil would be sent as null, which is refused
		UserData: string(userData),
	}
	r.Tags = apiTags(machineTags(s))
	if s.PlacementGroup != "" {
		r.ServerGroups = []string{s.PlacementGroup}
	}
	return r
}

// specMismatch returns how a server differs from its spec, "" if it does not. The answer does not
// show the id of a custom image.
func specMismatch(spec cloud.MachineSpec, s *sdk.Server) string {
	switch {
	case spec.Zone != "" && s.Zone.Slug != spec.Zone:
		return fmt.Sprintf("server %s is in zone %q instead of %q", s.UUID, s.Zone.Slug, spec.Zone)
	case s.Flavor.Slug != spec.Flavor:
		return fmt.Sprintf("server %s has flavor %q instead of %q", s.UUID, s.Flavor.Slug, spec.Flavor)
	}
	return ""
}

// serversOf returns all servers with the identity of a machine, from a complete list of the cluster's.
func (m *machines) serversOf(ctx context.Context, ref cloud.MachineRef) ([]sdk.Server, error) {
	if ref.ID == "" || ref.Owner.Cluster.UID == "" {
		return nil, fault.New(fault.Internal, "find server", "a machine needs an id and a cluster uid")
	}
	uid := ref.Owner.Cluster.UID
	all, err := cloud.OncePerBatch(ctx, uid, func() ([]sdk.Server, error) { return m.byCluster.Get(ctx, "list servers", uid) })
	var found []sdk.Server
	for i := range all {
		if ref.Named(all[i].Tags) {
			found = append(found, all[i])
		}
	}
	return found, err
}

// GetMachine implements cloud.Provider. The error is Conflict for a server without the machine's
// identity.
func (m *machines) GetMachine(ctx context.Context, ref cloud.MachineRef) (cloud.Machine, error) {
	if ref.Cloud == "" {
		found, err := m.serversOf(ctx, ref)
		if err != nil {
			return cloud.Machine{}, err
		}
		if len(found) == 0 {
			return cloud.Machine{}, fault.New(fault.NotFound, "read server", "no server carries the tag of machine %s", ref.ID)
		}
		return machineOf(new(slices.MinFunc(found, older))), nil
	}
	s, err := get(ctx, m.calls, "server", m.sdk.Servers, ref.Cloud)
	if err != nil {
		return cloud.Machine{}, err
	}
	if !ref.Named(s.Tags) {
		return cloud.Machine{}, wrongOwner("read server", ref)
	}
	return machineOf(s), nil
}

func wrongOwner(op string, ref cloud.MachineRef) error {
	return fault.New(fault.Conflict, op, "server %s does not carry the tags of machine %s of cluster %s", ref.Cloud, ref.ID, ref.Owner.Cluster.Name)
}

// ListMachines returns the machines of an owner.
func (a *account) ListMachines(ctx context.Context, owner cloud.Owner) ([]cloud.Machine, error) {
	if owner.Cluster.UID == "" {
		return nil, fault.New(fault.Internal, "list servers", "the owner has no cluster uid")
	}
	all, err := listTagged(ctx, a, "servers", a.sdk.Servers, cluster.TagCluster, owner.Cluster.UID)
	if err != nil {
		return nil, err
	}
	out := []cloud.Machine{}
	for i := range all {
		if t := all[i].Tags; !owner.Has(t) || t[cluster.TagMachine] == "" {
			continue
		}
		found := machineOf(&all[i])
		out = append(out, found)
		if found.State == cloud.MachineFailed {
			for _, g := range all[i].ServerGroups {
				a.pacer.crowd(g.UUID, a.calls.Waits.Settle/groupPauseShare)
			}
		}
	}
	slices.SortFunc(out, cloud.CompareMachines)
	return out, nil
}

// ListMachines implements cloud.Provider. The API has one status for servers that are created and for
// those that are deleted; this process knows which deletions the API has accepted.
func (p *Provider) ListMachines(ctx context.Context, owner cloud.Owner) ([]cloud.Machine, error) {
	all, err := p.account.ListMachines(ctx, owner)
	for i := range all {
		if p.accepted.Has(all[i].Ref.Cloud) {
			all[i].State = cloud.MachineDeleting
		}
	}
	return all, err
}

// DeleteMachine implements cloud.Provider. It deletes all servers with the machine's identity,
// duplicates included.
func (m *machines) DeleteMachine(ctx context.Context, ref cloud.MachineRef) (bool, error) {
	found, err := m.serversOf(ctx, ref)
	if err != nil {
		return false, err
	}
	// Once the API has accepted the deletion, a complete list without the server is enough.
	if ref.Cloud != "" && !m.accepted.Had(ref.Cloud) && !slices.ContainsFunc(found, func(s sdk.Server) bool { return s.UUID == ref.Cloud }) {
		s, err := get(ctx, m.calls, "server", m.sdk.Servers, ref.Cloud)
		switch {
		case fault.Is(err, fault.NotFound):
		case err != nil:
			return false, err
		case !ref.Named(s.Tags):
			return false, wrongOwner("delete server", ref)
		default:
			found = append(found, *s)
		}
	}
	var first error
	for _, s := range found {
		if m.accepted.Has(s.UUID) {
			continue // the API would refuse another request
		}
		if err := remove(ctx, m.calls, "server "+s.Name, s.UUID, m.sdk.Servers.Delete); err != nil {
			first = cmp.Or(first, err)
			continue
		}
		m.accepted.Add(s.UUID)
		if err := m.endpoint.expel(ctx, ref.Owner, machineOf(&s).Public); err != nil {
			// The deletion continues: the endpoint also demands a client certificate.
			m.log.WarnContext(ctx, "the endpoint still allows the address of a deleted server", "server", s.UUID, "error", err)
		}
	}
	return len(found) == 0, first
}

func machineOf(s *sdk.Server) cloud.Machine {
	m := cloud.Machine{
		Ref:  cloud.RefOf(s.Tags, s.UUID),
		Name: s.Name, ProviderID: facts.Specifics.ProviderIDPrefix() + s.UUID, Role: cluster.Role(s.Tags[cluster.TagRole]),
		Zone: s.Zone.Slug, Flavor: s.Flavor.Slug, ImageID: s.Tags[cluster.TagImage],
		State: stateOf(s.Status), CreatedAt: s.CreatedAt, Details: detailsOf(s),
	}
	for _, version := range []int{4, 6} {
		for _, i := range s.Interfaces {
			for _, a := range i.Addresses {
				switch {
				case a.Version != version:
				case i.Type == "public":
					m.Public = cmp.Or(m.Public, a.Address)
				default:
					m.Private = cmp.Or(m.Private, a.Address)
				}
			}
		}
	}
	return m
}

// detailsOf takes the first volume for the root volume, as the vendor's Terraform provider does.
func detailsOf(s *sdk.Server) cloud.MachineDetails {
	out := cloud.MachineDetails{Known: true, InPlacementGroup: len(s.ServerGroups) > 0}
	if len(s.Volumes) > 0 {
		out.DataGiB, _ = strconv.Atoi(s.Tags[tagData]) // 0 without the tag
		out.DiskGiB = s.Volumes[0].SizeGB - out.DataGiB
	}
	for _, i := range s.Interfaces {
		out.Networks += i.Network.UUID + " "
		if i.Type == "public" { // a request may name it so
			out.Networks += "public "
		}
	}
	return out
}

// stateOf converts the API's statuses, which the vendor's Cluster API provider lists. "changing" is
// any transition, deletion included. A server in a rescue system is not running Talos.
func stateOf(status string) cloud.MachineState {
	switch status {
	case "running":
		return cloud.MachineRunning
	case "changing":
		return cloud.MachineCreating
	case "stopped", "paused", "rescue_stopped":
		return cloud.MachineStopped
	case "error":
		return cloud.MachineFailed
	}
	return cloud.MachineUnknown
}
