package importer

import (
	"cmp"
	"context"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/derive"
	"github.com/ichor-project/ichor/internal/clients/talos/talosversion"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Request says how a cluster is reached.
type Request struct {
	Talosconfig secrets.Value
	// Context is one of the talosconfig; empty for its current one.
	Context string
	// Endpoint is the host whose port 6443 leads to the Kubernetes API; empty for that of the machine configs.
	Endpoint string
	// Addresses are those of some nodes, in place of the ones that the cluster reports.
	Addresses []string
	// Listed has the only address of each node, by its name. It is nil unless there is a pool.
	Listed map[string]string
}

// Cluster is a running cluster that can be imported.
type Cluster struct {
	Bundle secrets.Value
	// Endpoint is as in a Request, and not empty.
	Endpoint string
	derive.Generation
	// Nodes are the control planes and then the workers, each sorted by name.
	Nodes []Node
}

// Node is a node of a Cluster.
type Node struct {
	talos.RunningConfig
	Name string
	// Address is where its machine API has answered.
	Address  string
	Config   secrets.Value
	Facts    live.NodeFacts
	Hardware live.Hardware
	Object   live.KubeNode
	// Etcd is zero for a worker.
	Etcd live.EtcdHealth
}

// apiPort is the port of the Kubernetes API at the endpoint of a spec.
const apiPort = "6443"

func (c Cluster) endpointURL() string { return cluster.Endpoint{Address: c.Endpoint}.URL() }

// Read reads a cluster, and compares Kubernetes' nodes with the members of etcd and of Talos' discovery. Errors: those of
// talos.ReadTalosconfig; Unavailable when no control plane answers, or the Kubernetes API does not; Conflict with all reasons why the
// cluster cannot be imported.
func Read(ctx context.Context, from Client, req Request) (Cluster, error) {
	r := reading{from: from, req: req}
	first, err := r.findControlPlane(ctx)
	if err == nil {
		err = r.findEndpoint()
	}
	if err != nil {
		return Cluster{}, err
	}
	objects, err := ask(ctx, from.KubeNodes, r.Bundle, r.endpointURL())
	if err != nil {
		return Cluster{}, fault.New(fault.Unavailable, "list the nodes of Kubernetes", "%s: %s; if another host leads to its API, %s",
			r.endpointURL(), fault.MessageOf(err), r.toNameEndpoint())
	}
	if r.discovered, err = ask(ctx, from.Discovered, r.Bundle, first); err != nil {
		return Cluster{}, err
	}
	r.identifyNamed(ctx, objects)
	r.readNodes(ctx, objects)
	r.findUnregistered(ctx, objects)
	if err := ctx.Err(); err != nil {
		return Cluster{}, err
	}
	if len(r.refused) == 0 { // a judgement of some nodes would mislead
		r.refused = judge(r.Cluster)
	}
	return r.Cluster, r.refused.err()
}

// reading is a running Read.
type reading struct {
	Cluster
	from       Client
	req        Request
	discovered []cluster.DiscoveredNode
	// named has the addresses of the request by the names of their nodes.
	named   map[string]string
	refused refusals
}

// findControlPlane reads the secrets from the first control plane that answers, and returns its address.
func (r *reading) findControlPlane(ctx context.Context) (string, error) {
	login, err := talos.ReadTalosconfig(r.req.Talosconfig, r.req.Context, time.Now())
	if err != nil {
		return "", err
	}
	var failures []string
	for _, address := range slices.Concat(login.Endpoints, r.req.Addresses) {
		config, err := ask(ctx, r.from.FirstConfig, login, address)
		if err == nil {
			r.Bundle, err = talos.BundleOf(config)
		}
		if err == nil {
			r.Generation, err = derive.ReadGeneration(config)
			return address, err
		}
		failures = append(failures, "\n  "+address+": "+unread(err))
	}
	return "", fault.New(fault.Unavailable, "read a control plane", "none was found at the endpoints of the talosconfig; if they are wrong or missing, %s%s",
		remedy.NameNodes(), strings.Join(failures, ""))
}

// unread says why a call to a node has failed.
func unread(err error) string {
	switch {
	case fault.Is(err, fault.Unavailable):
		return "it does not answer on port 50000"
	case fault.Is(err, fault.Internal):
		return fault.MessageOf(err) + "; if its config has a document or field that this Ichor does not know, use a newer Ichor"
	}
	return fault.MessageOf(err)
}

func (r *reading) toNameEndpoint() remedy.Remedy {
	if r.req.Listed != nil {
		return "repeat the first step, and " + remedy.NameEndpoint()
	}
	return remedy.NameEndpoint()
}

func (r *reading) findEndpoint() error {
	if r.Endpoint = r.req.Endpoint; r.Endpoint != "" {
		return nil
	}
	u, err := url.Parse(r.Generation.Endpoint)
	if err != nil || u.Port() != apiPort {
		r.refused.add("endpoint", "Ichor needs a host whose port 6443 leads to the Kubernetes API, and that of the machine configs has another port; %s",
			remedy.NameEndpoint())
		return r.refused.err()
	}
	r.Endpoint = u.Hostname()
	return nil
}

// identifyNamed asks the addresses of the request for their nodes.
func (r *reading) identifyNamed(ctx context.Context, objects []live.KubeNode) {
	type answer struct {
		facts live.NodeFacts
		err   error
	}
	r.named = map[string]string{}
	for i, a := range each(len(r.req.Addresses), func(i int) (a answer) {
		a.facts, a.err = ask(ctx, r.from.Facts, r.Bundle, r.req.Addresses[i])
		return a
	}) {
		switch address, name := r.req.Addresses[i], a.facts.Hostname; {
		case a.err != nil:
			r.refused.add("--nodes "+address, "%s", unread(a.err))
		case name == "":
			r.refused.add("--nodes "+address, "it is in the stage %s, and no node of the cluster", a.facts.Stage)
		case !hasObject(objects, name):
			r.refuseUnregistered(name, address)
		default:
			r.named[talos.NodeName(name)] = address
		}
	}
}

func hasObject(objects []live.KubeNode, hostname string) bool {
	name := talos.NodeName(hostname) + "."
	return slices.ContainsFunc(objects, func(o live.KubeNode) bool { return strings.HasPrefix(o.Name+".", name) })
}

func (r *reading) refuseUnregistered(name, address string) {
	r.refused.add("node "+name, "it has the cluster's config at %s, but no Node object with that name; let its kubelet register, or reset it: %s",
		address, remedy.RestartKubelet(address))
}

// findUnregistered finds members that Kubernetes lacks. Discovery still shows a node for half an hour after its end, so only one that answers counts.
func (r *reading) findUnregistered(ctx context.Context, objects []live.KubeNode) {
	others := slices.DeleteFunc(slices.Clone(r.discovered), func(d cluster.DiscoveredNode) bool {
		return hasObject(objects, d.Hostname) || r.named[d.Hostname] != ""
	})
	for i, address := range each(len(others), func(i int) string {
		for _, address := range others[i].Addresses {
			if f, err := ask(ctx, r.from.Facts, r.Bundle, address); err == nil && f.Hostname == others[i].Hostname {
				return address
			}
		}
		return ""
	}) {
		if address != "" {
			r.refuseUnregistered(others[i].Hostname, address)
		}
	}
}

func (r *reading) readNodes(ctx context.Context, objects []live.KubeNode) {
	type answer struct {
		node    Node
		refused refusals
	}
	for _, a := range each(len(objects), func(i int) (a answer) {
		a.node, a.refused = r.readNode(ctx, objects[i])
		return a
	}) {
		r.Nodes, r.refused = append(r.Nodes, a.node), append(r.refused, a.refused...)
	}
	slices.SortStableFunc(r.Nodes, func(a, b Node) int { return cmp.Compare(a.Role, b.Role) })
}

// addressesOf returns where a node may answer, the best first. The endpoint may be an address that moves between control planes.
func (r *reading) addressesOf(o live.KubeNode) []string {
	if given := cmp.Or(r.req.Listed[o.Name], r.named[o.Name]); given != "" {
		return []string{given}
	}
	out := []string{o.Address}
	for _, d := range r.discovered {
		for _, address := range d.Addresses {
			if strings.EqualFold(d.Hostname, o.Name) && address != r.Endpoint && !slices.Contains(out, address) {
				out = append(out, address)
			}
		}
	}
	return slices.DeleteFunc(out, func(text string) bool {
		a, err := netip.ParseAddr(text)
		return err != nil || a.IsLinkLocalUnicast()
	})
}

func (r *reading) readNode(ctx context.Context, o live.KubeNode) (n Node, refused refusals) {
	n.Name, n.Object = o.Name, o
	subject := "node " + o.Name
	if strings.Contains(o.Name, ".") {
		refused.add(subject, "its Node object has a name with a domain, which a pool cannot hold; remove registerWithFQDN from its config, "+
			"and delete that Node object once it has registered again")
		return n, refused
	}
	var tried []string
	for _, address := range r.addressesOf(o) {
		switch f, err := ask(ctx, r.from.Facts, r.Bundle, address); {
		case err != nil:
			tried = append(tried, "at "+address+", "+unread(err))
		case talos.NodeName(f.Hostname) != o.Name:
			tried = append(tried, "at "+address+" is "+cmp.Or(f.Hostname, "a machine in the stage "+f.Stage))
		case f.Hostname != o.Name:
			refused.add(subject, "its host name is %s, and Ichor identifies a node by a host name that equals the name of its Node object; "+
				"set the host name %s in its config, which keeps that object", f.Hostname, o.Name)
			return n, refused
		default:
			n.Address, n.Facts = address, f
			return n, r.readMachine(ctx, &n)
		}
	}
	other := remedy.NameNodes()
	if r.req.Listed != nil {
		other = remedy.SetInPool(o.Name, "address", "ADDRESS")
	}
	refused.add(subject, "it was not found: %s. Start it, or delete its Node object if it is gone; if it has another address, %s",
		cmp.Or(strings.Join(tried, "; "), "it reports no address"), other)
	return n, refused
}

// readMachine reads the rest of a node that has answered.
func (r *reading) readMachine(ctx context.Context, n *Node) (refused refusals) {
	subject := "node " + n.Name
	if _, err := talosversion.Contract(n.Facts.Version); err != nil { // it may lack what is read here
		refused.add(subject, "%s; upgrade Talos first, or use a newer Ichor", fault.MessageOf(err))
		return refused
	}
	var err error
	if n.Config, err = ask(ctx, r.from.Config, r.Bundle, n.Address); err == nil {
		n.RunningConfig, err = talos.ReadRunning(n.Config)
	}
	if err == nil {
		n.Hardware, err = ask(ctx, r.from.Hardware, r.Bundle, n.Address)
	}
	if err == nil && n.Role == cluster.RoleControlPlane {
		n.Etcd, err = ask(ctx, r.from.EtcdHealth, r.Bundle, n.Address)
	}
	if err != nil {
		refused.add(subject, "at %s, %s", n.Address, unread(err))
	}
	return refused
}
