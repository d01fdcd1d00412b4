# The cluster of the benchmark, as OpenTofu makes it on OpenStack: the same image, network, load balancer
# and machines as Ichor's. talosctl has written controlplane.yaml, worker.yaml and talosconfig beside this file.

terraform {
  required_providers {
    openstack = { source = "terraform-provider-openstack/openstack" }
  }
}

variable "name" { type = string }
variable "talosctl" { type = string }
variable "image" { type = object({ url = string, schematic = string, version = string }) }
variable "public_network" { type = string }
variable "network" { type = string }
variable "admins" { type = string }
variable "control_planes" { type = number }
variable "control_plane_flavor" { type = string }
variable "workers" { type = number }
variable "worker_flavor" { type = string }

locals {
  # The default quota of a server group is ten members.
  group_size     = 10
  control_planes = [for i in range(var.control_planes) : "${var.name}-cp-${i}"]
  machines = merge(
    { for name in local.control_planes : name => { config = "controlplane.yaml", flavor = var.control_plane_flavor, group = "cp" } },
    { for i in range(var.workers) : "${var.name}-workers-${i}" => { config = "worker.yaml", flavor = var.worker_flavor, group = "workers-${floor(i / local.group_size)}" } },
  )
}

# --------------------------------------------------------------------------- image

resource "openstack_images_image_v2" "talos" {
  name             = "${var.name}-talos"
  container_format = "bare"
  disk_format      = "qcow2"
  image_source_url = var.image.url
  web_download     = true
  # Simulated machines know by these what they boot.
  properties = { ichor_schematic = var.image.schematic, ichor_version = var.image.version }
}

# --------------------------------------------------------------------------- network

data "openstack_networking_network_v2" "public" { name = var.public_network }

resource "openstack_networking_network_v2" "nodes" { name = var.name }

resource "openstack_networking_subnet_v2" "nodes" {
  network_id = openstack_networking_network_v2.nodes.id
  cidr       = var.network
}

resource "openstack_networking_router_v2" "nodes" {
  name                = var.name
  external_network_id = data.openstack_networking_network_v2.public.id
}

resource "openstack_networking_router_interface_v2" "nodes" {
  router_id = openstack_networking_router_v2.nodes.id
  subnet_id = openstack_networking_subnet_v2.nodes.id
}

resource "openstack_networking_secgroup_v2" "nodes" { name = var.name }

resource "openstack_networking_secgroup_rule_v2" "nodes" {
  security_group_id = openstack_networking_secgroup_v2.nodes.id
  direction         = "ingress"
  ethertype         = "IPv4"
  remote_ip_prefix  = var.network
}

resource "openstack_networking_secgroup_rule_v2" "admins" {
  for_each          = toset(["6443", "50000"])
  security_group_id = openstack_networking_secgroup_v2.nodes.id
  direction         = "ingress"
  ethertype         = "IPv4"
  protocol          = "tcp"
  port_range_min    = each.key
  port_range_max    = each.key
  remote_ip_prefix  = var.admins
}

# --------------------------------------------------------------------------- endpoint

# Machines need only this address, so they do not wait for the load balancer.
resource "openstack_networking_floatingip_v2" "api" { pool = var.public_network }

resource "openstack_lb_loadbalancer_v2" "api" {
  name          = "${var.name}-api"
  vip_subnet_id = openstack_networking_subnet_v2.nodes.id
}

resource "openstack_networking_floatingip_associate_v2" "api" {
  depends_on  = [openstack_networking_router_interface_v2.nodes]
  floating_ip = openstack_networking_floatingip_v2.api.address
  port_id     = openstack_lb_loadbalancer_v2.api.vip_port_id
}

resource "openstack_lb_listener_v2" "api" {
  loadbalancer_id     = openstack_lb_loadbalancer_v2.api.id
  protocol            = "TCP"
  protocol_port       = 6443
  timeout_client_data = 600000
  timeout_member_data = 600000
}

resource "openstack_lb_pool_v2" "api" {
  listener_id = openstack_lb_listener_v2.api.id
  protocol    = "TCP"
  lb_method   = "ROUND_ROBIN"
}

resource "openstack_lb_monitor_v2" "api" {
  pool_id     = openstack_lb_pool_v2.api.id
  type        = "TCP"
  delay       = 2
  timeout     = 1
  max_retries = 1
}

resource "openstack_lb_members_v2" "api" {
  pool_id = openstack_lb_pool_v2.api.id
  dynamic "member" {
    for_each = local.control_planes
    content {
      address       = openstack_networking_port_v2.machine[member.value].all_fixed_ips[0]
      subnet_id     = openstack_networking_subnet_v2.nodes.id
      protocol_port = 6443
    }
  }
}

# --------------------------------------------------------------------------- machines

resource "openstack_compute_servergroup_v2" "machines" {
  for_each = toset([for m in local.machines : m.group])
  name     = "${var.name}-${each.key}"
  policies = [each.key == "cp" ? "anti-affinity" : "soft-anti-affinity"]
}

resource "openstack_networking_port_v2" "machine" {
  for_each           = local.machines
  network_id         = openstack_networking_network_v2.nodes.id
  security_group_ids = [openstack_networking_secgroup_v2.nodes.id]
  fixed_ip { subnet_id = openstack_networking_subnet_v2.nodes.id }
}

resource "openstack_networking_floatingip_v2" "machine" {
  for_each   = local.machines
  depends_on = [openstack_networking_router_interface_v2.nodes]
  pool       = var.public_network
  port_id    = openstack_networking_port_v2.machine[each.key].id
}

resource "openstack_compute_instance_v2" "machine" {
  for_each     = local.machines
  name         = each.key
  flavor_name  = each.value.flavor
  image_id     = openstack_images_image_v2.talos.id
  config_drive = true
  user_data = replace(
    replace(file(each.value.config), "endpoint.invalid", openstack_networking_floatingip_v2.api.address),
    "machine.invalid", openstack_networking_floatingip_v2.machine[each.key].address,
  )
  network { port = openstack_networking_port_v2.machine[each.key].id }
  scheduler_hints { group = openstack_compute_servergroup_v2.machines[each.value.group].id }
}

# --------------------------------------------------------------------------- cluster

resource "terraform_data" "bootstrap" {
  input = openstack_compute_instance_v2.machine[local.control_planes[0]].id
  provisioner "local-exec" {
    environment = { TALOSCTL = var.talosctl, NODE = openstack_networking_floatingip_v2.machine[local.control_planes[0]].address }
    command     = "until \"$TALOSCTL\" bootstrap --talosconfig talosconfig --endpoints $NODE --nodes $NODE; do sleep 1; done"
  }
}
