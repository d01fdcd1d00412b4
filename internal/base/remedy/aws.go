package remedy

func aws(words ...string) Remedy { return "aws " + command(words...) }

// AttachWorkerPolicy gives the worker's credentials the permissions that they lack.
func AttachWorkerPolicy() Remedy {
	return "update the policy of their user or role from docs/reference/aws-iam-policy.json"
}

// AllowOwnRoles lets the worker create the roles and the OIDC issuer of each cluster.
func AllowOwnRoles() Remedy {
	return "give the account the policies ichor-roles and ichor-boundary, as docs/guides/aws.md describes"
}

// WidenBoundary lets the roles of clusters use further actions.
func WidenBoundary() Remedy {
	return "have an administrator add them to the policy ichor-boundary, as docs/guides/aws.md describes"
}

// ListInstanceProfiles shows the instance profiles that have a role.
func ListInstanceProfiles() Remedy {
	return aws("iam", "list-instance-profiles", "--query", "InstanceProfiles[?Roles].InstanceProfileName")
}

// AddRole makes an instance profile without a role usable for machines.
func AddRole(profile string) Remedy {
	return aws("iam", "add-role-to-instance-profile", "--instance-profile-name", profile, "--role-name", "ROLE")
}

// CreatePolicy creates a policy of the account that an addon needs.
func CreatePolicy(name string) Remedy {
	return aws("iam", "create-policy", "--policy-name", name, "--policy-document", "file://"+File)
}

// DetachPolicy detaches a policy that the worker has no permission to detach.
func DetachPolicy(role, arn string) Remedy {
	return aws("iam", "detach-role-policy", "--role-name", role, "--policy-arn", arn)
}

// ListInstanceTypes shows the instance types of a region on which Talos boots.
func ListInstanceTypes(region string) Remedy {
	return aws("ec2", "describe-instance-types", "--region", region, "--filters", "Name=supported-boot-mode,Values=uefi",
		"--query", "InstanceTypes[].InstanceType")
}

// ListSubnets shows the subnets of a region.
func ListSubnets(region string) Remedy { return aws("ec2", "describe-subnets", "--region", region) }

// GivePublicAddresses lets the machines of a subnet use its internet gateway.
func GivePublicAddresses(region, subnet string) Remedy {
	return aws("ec2", "modify-subnet-attribute", "--map-public-ip-on-launch", "--subnet-id", subnet, "--region", region)
}

// RaiseQuota requests a higher quota of vCPUs.
func RaiseQuota(region, code string, vcpus int) Remedy {
	return RaiseServiceQuota(region, "ec2", code, vcpus)
}

// ChooseFreeFlavor suits an account on the Free plan. Of the types that are eligible for it, only these two suit a control plane.
func ChooseFreeFlavor() Remedy {
	return "choose the flavor c7i-flex.large or m7i-flex.large, or upgrade the account to a paid plan"
}

// AllowLoadBalancers lifts a restriction of new accounts.
func AllowLoadBalancers() Remedy {
	return "ask AWS Support to allow load balancers in this account, or use your own with spec.endpoint.address"
}
