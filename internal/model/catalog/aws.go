package catalog

import (
	_ "embed"
	"regexp"
	"strconv"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Parameters of machines on AWS.
const (
	// AWSSecurityGroup is the id of a security group, or several with commas between them.
	AWSSecurityGroup = "securityGroup"
	// AWSInstanceProfile is the name or ARN of the instance profile.
	AWSInstanceProfile = "instanceProfile"
)

// PodMetadata is the parameter of machines with the values of spec.network.podMetadata, on clouds that limit this themselves.
const PodMetadata = "podMetadata"

// MachineRoles is the parameter of machines with the value of cluster.Roles.Machines.
const MachineRoles = "roles"

// Settings of the worker for AWS.
const (
	AWSNodeProfile         = "aws-instance-profile"
	AWSControlPlaneProfile = "aws-control-plane-profile"
)

//go:embed aws.yaml
var awsController string

func init() { Add(AWS()) }

// AWS describes Amazon EC2. Sources: user data, the limit of an instance before base64 (EC2,
// instance user data); SpreadLimit, a placement group in one zone (EC2, placement strategies);
// networks, a VPC is at most a /16, and a zone's subnet, an eighth of it, at least a /28, of
// which five addresses are reserved (VPC, CIDR blocks) and one is the load balancer's;
// MinDiskGiB and AMD64DiskGiB, the disks have 8.98 GiB for arm64 and 10.93 for amd64 (Talos, imager profiles);
// Unbootable, Talos on AWS, prerequisites;
// the hypervisor's memory, measurements of Karpenter's provider for AWS (memoryOverheadBytes), of
// which only the family vt1 keeps more; VolumeZoneLabel, NodeGetInfo of the EBS driver; the controller is released for each
// minor version of Kubernetes (KEP-1771), and its tags are those of registry.k8s.io, which kubernetes/k8s.io lists.
func AWS() Cloud {
	return Cloud{
		Name: "aws", Title: "AWS", Zone: "eu-central-1a", ZoneForm: awsZone, RegionOf: awsRegion.FindString, Regional: true,
		VolumeZoneLabel: "topology.ebs.csi.aws.com/zone", SizeOf: awsSize, AMD64: awsIsAMD64, ImageSchematic: AWSPublished,
		Suggested: awsSuggested, Preferred: "t3.medium", Firewall: true,
		NVIDIA:          regexp.MustCompile(`^(g4dn|gr?[5-9]\w*|p[4-9][\w-]*)\.`).MatchString,
		ImageExtensions: []string{"siderolabs/ecr-credential-provider"},
		UserDataMax:     16 << 10, UserDataGzip: true, MinDiskGiB: 10, AMD64DiskGiB: 11, SpreadLimit: 7, HypervisorMiB: 128, HypervisorPercent: 3,
		NetworkBits: [2]int{16, 25}, ZoneBits: 3, ZoneTaken: 6, PrivatePath: true, PrivateNodes: true, Spot: true,
		Unbootable: []string{"t2."}, Chain: true, NeedsController: true,
		Params: []string{AWSInstanceProfile, PodMetadata, AWSSecurityGroup}, OwnFields: []string{FieldIAM}, Issuer: AWSIssuer,
		Specifics: Specifics{
			Platform: "aws", ProviderID: "aws:///ZONE/INSTANCE", NamedEndpoint: true,
			Controllers: []string{"provider-aws/cloud-controller-manager", "aws-ebs-csi-driver"},
			Secrets:     []string{"kube-system/aws-secret"},
			Fields: []SpecificField{
				{"cluster.apiServer.extraArgs.service-account-issuer", ValueWhole, awsIssuerReason},
				{"KubeAPIServerConfig.extraArgs.service-account-issuer", ValueWhole, awsIssuerReason},
			},
		},
		Defaults: Defaults{Credentials: "chain:", CIDR: "10.200.0.0/16", Controller: Controller{
			Manifest: awsController,
			Releases: []Release{
				{"v1.31", "v1.31.9"},
				{"v1.32", "v1.32.8"},
				{"v1.33", "v1.33.4"},
				{"v1.34", "v1.34.3"},
				{"v1.35", "v1.35.2"},
				{"v1.36", "v1.36.1"},
				{"v1.37", "v1.37.0"},
			},
			Check: "check that the control planes have an instance profile; the role of a shared one (the worker's ICHOR_AWS_INSTANCE_PROFILE) " +
				"needs docs/reference/aws-iam-node-policy.json",
		}},
		Environment: Environment{
			Prefix: "AWS_", OpensStores: true, Region: []string{"AWS_REGION", "AWS_DEFAULT_REGION"},
			Identity:     []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_PROFILE"},
			IdentityKeys: []string{"AWS_ACCESS_KEY_ID", "AWS_PROFILE"},
			Settings: []Setting{
				{Name: AWSNodeProfile, Usage: "instance profile of machines on AWS whose cluster has no roles of its own"},
				{Name: AWSControlPlaneProfile, Usage: "instance profile of control planes on AWS, if it differs"},
			},
		},
	}
}

const awsIssuerReason = "service accounts assume roles by the cluster's OIDC issuer"

// AWSIssuerBucket returns the name of the bucket with a cluster's OIDC documents. Others cannot know it before the cluster exists.
func AWSIssuerBucket(uid string) string {
	return "ichor-oidc-" + cluster.Digest([]byte("issuer " + uid))[:16]
}

// AWSIssuer returns the URL of that bucket. Tokens and trust policies have it, so it must never change.
func AWSIssuer(uid, region string) string {
	domain := "amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		domain += ".cn"
	}
	return "https://" + AWSIssuerBucket(uid) + ".s3." + region + "." + domain
}

// The name of a zone starts with its region. Ichor creates machines in Availability Zones only,
// which add one letter. Local Zones (us-west-2-lax-1a) and Wavelength Zones
// (us-east-1-wl1-bos-wlz-1) add more, and lack services that a cluster needs. The cloud
// controller labels nodes in all of them with the region in which it runs.
var (
	awsRegion = regexp.MustCompile(`^[a-z]{2,}(-[a-z]+)+-[0-9]{1,2}`)
	awsZone   = regexp.MustCompile(awsRegion.String() + `[a-z]$`)
)

// awsSuggested is a choice among about a thousand instance types: burstable and general-purpose ones, for amd64 and arm64,
// and those that accounts on the Free plan may launch.
var awsSuggested = regexp.MustCompile(`^((t3|t4g|m6i|m7g)\.(medium|large|xlarge)|[cm]7i-flex\.large)$`)

// awsType matches the name of an instance type: its family, which begins with its series, and its size.
var awsType = regexp.MustCompile(`^(([a-z]+)[0-9][-a-z0-9]*)\.(?:(nano|micro|small|medium|large)|([0-9]{0,3})xlarge)$`)

// awsSize reads the name of an instance type. Each size is twice the one before, and the series C, M and R have 2, 4 and 8 GiB
// for a vCPU (EC2, instance type specifications). The families of T have the same sizes; others differ, also in their GPUs.
func awsSize(flavor string) (Size, bool) {
	m := awsType.FindStringSubmatch(flavor)
	if m == nil {
		return Size{}, false
	}
	units := map[string]int{"nano": 1, "micro": 2, "small": 4, "medium": 8, "large": 16, "": 32}[m[3]]
	if times, err := strconv.Atoi(m[4]); err == nil {
		units *= times
	}
	if memory, ok := map[string]int{"c": 2, "m": 4, "r": 8}[m[2]]; ok {
		return Size{CPUs: units, Memory: units * memory}, true
	}
	if m[2] == "t" {
		m[1] = m[2]
	}
	return Size{Class: m[1], CPUs: units, Memory: units}, true
}

// awsGraviton matches the instance types for arm64: a g follows the generation (EC2, instance type naming conventions), except in A1.
var awsGraviton = regexp.MustCompile(`^([a-z]+[0-9]+g|a1\.)`)

func awsIsAMD64(flavor string) bool {
	return awsType.MatchString(flavor) && !awsGraviton.MatchString(flavor)
}

// AWSPublished is the schematic of the images that Talos publishes on AWS since v1.12; its only extension is
// siderolabs/ecr-credential-provider (Talos, cloud image uploader).
const AWSPublished = "10e276a06c1f86b182757a962258ac00655d3425e5957f617bdc82f06894e39b"
