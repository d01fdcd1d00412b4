package main

import (
	"fmt"
	"net/http"
	"time"
)

// cloudModel is what the critical path needs to know of a cloud: names in devcloud's timeline, paths of
// requests, and which of them depend on each other.
type cloudModel struct {
	// provider is what spec.cloud.provider says.
	provider string
	// section and title are those of the report.
	section, title    string
	machine, balancer stages
	// create is the path of the request that creates a machine, member of the one that adds a machine to the
	// endpoint, and remove the request that deletes a machine.
	create, member string
	remove         route
	// infrastructure are the steps that create image, network and load balancer. machineNeeds and memberNeeds
	// are those of them that a machine and a member of the endpoint need.
	infrastructure            func(observed) []step
	machineNeeds, memberNeeds []string
	// deletedLast are the deletions that the cloud refuses while machines or load balancer exist, and each level of
	// them while the one before exists.
	deletedLast [][]string
	// freeAtOnce says that machines and load balancer use nothing as soon as their deletion is accepted.
	freeAtOnce bool
	// poll, settle and absence are the product's defaults for this cloud.
	poll, settle, absence time.Duration
}

// stages are the names of events in devcloud's timeline.
type stages struct{ created, running, deleted, gone string }

// route is a kind of request; the path may have wildcards.
type route struct{ method, path string }

var onCloudscale = cloudModel{
	provider: "cloudscale", section: "provisioning", title: "Provisioning and deletion on cloudscale.ch",
	machine:  stages{"server_create", "server_is_running", "server_delete", "server_is_gone"},
	balancer: stages{"load_balancer_create", "load_balancer_is_running", "load_balancer_delete", "load_balancer_is_gone"},
	create:   "/v1/servers", member: "/v1/load-balancers/pools/*/members",
	remove: route{http.MethodDelete, "/v1/servers/*"},
	infrastructure: func(o observed) []step {
		image := o.asked(stepImage, "/v1/custom-images/import")
		image.done = o.when("custom_image_create", "")
		return []step{
			image,
			o.asked("network", "/v1/networks"),
			o.asked(stepSubnet, "/v1/subnets", "network"),
			// The answer has the address. Everything below a load balancer is refused until it runs.
			o.asked(stepBalancer, "/v1/load-balancers"),
			{name: stepActive, needs: []string{stepBalancer}, done: o.when("load_balancer_is_running", "")},
			o.asked(stepPool, "/v1/load-balancers/pools", stepActive),
			o.asked(stepListener, "/v1/load-balancers/listeners", stepPool),
		}
	},
	machineNeeds: []string{stepImage, stepSubnet, stepBalancer}, memberNeeds: []string{stepPool},
	// Deleting a network deletes its subnets. The SDK's integration tests do it right after deleting the servers.
	deletedLast: [][]string{{"network_delete"}}, freeAtOnce: true,
	poll: 2 * time.Second, settle: 30 * time.Second, absence: time.Minute,
}

// Steps of some clouds.
const (
	stepImage  = "import of the image"
	stepSubnet = "subnet"
	stepPool   = "pool"
)

// Paths of AWS' actions in devcloud's log.
const (
	ec2Path = "/aws/ec2/"
	elbPath = "/aws/elasticloadbalancing/"
)

var onAWS = cloudModel{
	provider: "aws", section: "aws", title: "Provisioning and deletion on AWS",
	machine:  stages{"RunInstances", "instance_is_running", "TerminateInstances", "instance_is_terminated"},
	balancer: stages{"CreateLoadBalancer", "load_balancer_is_active", "DeleteLoadBalancer", "load_balancer_is_gone"},
	create:   ec2Path + "RunInstances", member: elbPath + "RegisterTargets",
	remove: route{http.MethodPost, ec2Path + "TerminateInstances"},
	infrastructure: func(o observed) []step {
		steps := []step{
			o.asked("VPC", ec2Path+"CreateVpc"),
			o.asked("internet gateway", ec2Path+"CreateInternetGateway"),
			o.asked("attached gateway", ec2Path+"AttachInternetGateway", "VPC", "internet gateway"),
			o.asked("security group", ec2Path+"CreateSecurityGroup", "VPC"),
			o.asked("target group", elbPath+"CreateTargetGroup", "VPC"),
		}
		// There is one subnet for each zone, and the load balancer is in all of them.
		needs := []string{"attached gateway"}
		for _, r := range o.requests {
			if r.succeeded(http.MethodPost, ec2Path+"CreateSubnet") {
				name := fmt.Sprintf("%s %d", stepSubnet, len(needs))
				steps = append(steps, step{name: name, needs: []string{"VPC"}, begun: r.Time, done: r.Time.Add(r.took())})
				needs = append(needs, name)
			}
		}
		return append(steps,
			// Machines can boot before the load balancer is active. Their wait for its interfaces counts as Ichor's own time.
			o.asked(stepBalancer, elbPath+"CreateLoadBalancer", append(needs, "security group")...),
			step{name: stepActive, needs: []string{stepBalancer}, done: o.when("load_balancer_is_active", "")},
			o.asked(stepListener, elbPath+"CreateListener", stepBalancer, "target group"))
	},
	machineNeeds: []string{"security group", stepBalancer}, memberNeeds: []string{"target group"},
	deletedLast: [][]string{{"DetachInternetGateway", "DeleteSubnet", "DeleteSecurityGroup"}, {"DeleteVpc"}},
	poll:        5 * time.Second, settle: 30 * time.Second, absence: 5 * time.Minute,
}
