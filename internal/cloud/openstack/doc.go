// Package openstack implements the cloud contract for clouds with the APIs of OpenStack: Keystone, Nova, Neutron, Glance, and
// Octavia and Cinder where they exist.
//
// No create is idempotent, so resources are found by their identity. That is in the metadata of servers, in the tags of Octavia and
// Glance, in the description of Neutron's resources, which take no tags in a create, and in the name of server groups.
// docs/development/decisions/0029-openstack.md has the reasons.
package openstack
