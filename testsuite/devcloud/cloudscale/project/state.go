package project

// Item is a resource in a dump of the account.
type Item struct {
	UUID   string            `json:"uuid"`
	Name   string            `json:"name,omitempty"`
	Zone   string            `json:"zone,omitempty"`
	Status string            `json:"status,omitempty"`
	Tags   map[string]string `json:"tags"`
	// Address is where a server's guest or a load balancer listens.
	Address string `json:"address,omitempty"`
	Detail  string `json:"detail,omitempty"`
}

// State is a dump of the account. Count leaves out root volumes and automatic subnets, which
// are deleted with their server or network.
type State struct {
	Servers       []Item `json:"servers"`
	ServerGroups  []Item `json:"server_groups"`
	Volumes       []Item `json:"volumes"`
	Snapshots     []Item `json:"snapshots"`
	Networks      []Item `json:"networks"`
	Subnets       []Item `json:"subnets"`
	FloatingIPs   []Item `json:"floating_ips"`
	Images        []Item `json:"custom_images"`
	Imports       []Item `json:"custom_image_imports"`
	LoadBalancers []Item `json:"load_balancers"`
	Pools         []Item `json:"load_balancer_pools"`
	Members       []Item `json:"load_balancer_members"`
	Listeners     []Item `json:"load_balancer_listeners"`
	Monitors      []Item `json:"load_balancer_health_monitors"`
	ObjectsUsers  []Item `json:"objects_users"`
	// Count is the number of resources that cost money or must be deleted; it is zero exactly
	// when the project is empty.
	Count int `json:"count"`
}

// State returns a dump of the account.
func (pr *Project) State() State {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	var s State
	s.Servers = items(pr.Servers.table, func(v *Server, i *Item) { i.Status, i.Address, i.Detail = v.Status, v.Loopback.String(), v.Flavor.Slug })
	s.ServerGroups = items(pr.Groups.table, nil)
	s.Volumes = items(pr.Volumes.table, nil)
	s.Snapshots = items(pr.Snapshots.table, func(v *Snapshot, i *Item) { i.Status = v.Status })
	s.Networks = items(pr.Networks.table, nil)
	s.Subnets = items(pr.Subnets.table, func(v *Subnet, i *Item) { i.Detail = v.CIDR.String() })
	s.FloatingIPs = items(pr.FloatingIPs.table, func(v *FloatingIP, i *Item) { i.Address = v.Prefix.String() })
	s.Images = items(pr.Images.table, func(v *Image, i *Item) { i.Detail = v.Slug })
	s.Imports = items(pr.Imports.table, func(v *Import, i *Item) { i.Status, i.Detail = v.Status, v.ErrorMessage })
	s.LoadBalancers = items(pr.Balancers.table, func(v *LoadBalancer, i *Item) { i.Status, i.Address = v.Status, v.source().String() })
	s.Pools = items(pr.Pools.table, nil)
	s.Members = items(pr.Members.table, nil)
	s.Listeners = items(pr.Listeners.table, nil)
	s.Monitors = items(pr.Monitors.table, nil)
	s.ObjectsUsers = items(pr.Users.table, nil)
	for _, l := range [][]Item{
		s.Servers, s.ServerGroups, s.Snapshots, s.Networks, s.FloatingIPs, s.Images, s.LoadBalancers, s.Pools,
		s.Members, s.Listeners, s.Monitors, s.ObjectsUsers,
	} {
		s.Count += len(l)
	}
	s.Count += pr.Routers.len()
	for _, v := range pr.Volumes.all() {
		if !v.root {
			s.Count++
		}
	}
	for _, i := range pr.Imports.all() {
		if i.Status == "started" || i.Status == "in_progress" {
			s.Count++
		}
	}
	return s
}

func items[T resource](t table[T], more func(T, *Item)) []Item {
	out := []Item{}
	for _, v := range t.all() {
		m := v.meta()
		i := Item{UUID: m.UUID, Name: m.Name, Zone: m.Zone, Tags: m.Tags}
		if more != nil {
			more(v, &i)
		}
		out = append(out, i)
	}
	return out
}
