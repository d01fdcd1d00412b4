package plan

import "github.com/ichor-project/ichor/internal/base/remedy"

// Effect is what a changed field of a spec does to a cluster that exists.
type Effect string

// Effects of changed fields.
const (
	// EffectNone: the field is only used when the cluster or the group is created.
	EffectNone Effect = "none"
	// EffectNow: it applies at once, and no machine changes.
	EffectNow Effect = "now"
	// EffectNewMachines: machines that are created from now on have it, existing ones do not.
	EffectNewMachines Effect = "new-machines"
	// EffectConfig: nodes get another machine config while they run.
	EffectConfig Effect = "config"
	// EffectReboot: nodes are drained and boot another system.
	EffectReboot Effect = "reboot"
	// EffectReplace: machines are replaced. Each new one is ready before the old one is drained and deleted.
	EffectReplace Effect = "replace"
	// EffectCreate and EffectDelete: machines are created, or drained and deleted.
	EffectCreate Effect = "create"
	EffectDelete Effect = "delete"
	// EffectRefused: the cluster cannot change in this way.
	EffectRefused Effect = "refused"
)

// fieldRule says what a change of one field does, and how that is seen.
type fieldRule struct {
	effect Effect
	// seen are the checks that show whether a cluster has the value. Each field with an effect has one.
	seen []Check
	// note is a remark for people. For a refused change it says why, and what to do instead.
	note string
	// staged says that an upgrade shows the change as a stage, or as changed objects.
	staged bool
}

// Reasons why a field cannot be changed.
const (
	secondCluster = "; create a second cluster with the new value, and move there"
	setAtCreation = "it is set when the cluster is created" + secondCluster
	networkIsSet  = "the network is set when the cluster is created" + secondCluster
)

// fieldRules has a rule for every field of a spec, by its path below "spec". The lists nodeGroups,
// manifests and addons are compared by name: nodeGroups[] stands for a group that both specs have.
var fieldRules = map[string]fieldRule{
	"cloud.provider":    {effect: EffectRefused, note: setAtCreation},
	"cloud.zone":        {effect: EffectRefused, note: setAtCreation},
	"cloud.region":      {effect: EffectRefused, note: setAtCreation},
	"cloud.volumeType":  {effect: EffectRefused, note: setAtCreation},
	"cloud.credentials": {effect: EffectNow, seen: by(CheckRecord), note: "keep the previous ones valid until the run has ended and no pod uses them"},
	"cloud.pool":        {effect: EffectNow, seen: by(CheckConfig)},

	"cloud.shareCredentials": {effect: EffectNow, seen: by(CheckRecord)},

	"talos.version":    {effect: EffectReboot, seen: by(CheckTalos), staged: true},
	"talos.contract":   {effect: EffectRefused, note: setAtCreation},
	"talos.base":       {effect: EffectRefused, note: setAtCreation},
	"talos.schematic":  {effect: EffectReboot, seen: by(CheckSchematic), staged: true},
	"talos.extensions": {effect: EffectReboot, seen: by(CheckSchematic), staged: true},
	"talos.kernelArgs": {effect: EffectReboot, seen: by(CheckSchematic), staged: true},
	"talos.references": {effect: EffectNone, note: "it follows from the patches"},
	"talos.patches":    {effect: EffectConfig, seen: by(CheckConfig), staged: true},

	"kubernetes.version": {effect: EffectConfig, seen: by(CheckKubernetes), staged: true},
	"kubernetes.oidc":    {effect: EffectConfig, seen: by(CheckConfig), note: "API servers restart one after the other"},

	"network.cidr":            {effect: EffectRefused, note: networkIsSet},
	"network.existing":        {effect: EffectRefused, note: networkIsSet},
	"network.privateNodes":    {effect: EffectRefused, note: networkIsSet},
	"network.publicNetwork":   {effect: EffectRefused, note: networkIsSet},
	"network.publicAddresses": {effect: EffectRefused, note: networkIsSet},
	"network.nameServers":     {effect: EffectRefused, note: "the network is set when the cluster is created; set other DNS servers with a config patch"},
	"network.adminCIDRs":      {effect: EffectConfig, seen: by(CheckConfig, CheckNetwork)},
	"network.ports":           {effect: EffectConfig, seen: by(CheckConfig, CheckNetwork)},
	"network.allowWorld":      {effect: EffectNow, seen: by(CheckRecord)},
	"network.podMetadata":     {effect: EffectConfig, seen: by(CheckConfig)},
	"network.podCIDR":         {effect: EffectRefused, note: "running pods have addresses in it" + secondCluster},
	"network.serviceCIDR":     {effect: EffectRefused, note: "existing services have addresses in it" + secondCluster},

	"endpoint":         {effect: EffectRefused, note: "it is part of certificates and of every kubeconfig" + secondCluster},
	"endpoint.dnsName": {effect: EffectConfig, seen: by(CheckConfig), note: "API servers restart in turn; kubeconfigs with a former name stop working"},
	"datastore":        {effect: EffectRefused, note: "objects do not move between datastores" + secondCluster},

	"iam.roles":           {effect: EffectConfig, seen: by(CheckConfig)},
	"iam.nodePolicies":    {effect: EffectNow, seen: by(CheckRecord)},
	"iam.serviceAccounts": {effect: EffectNow, seen: by(CheckRecord), note: "pods get a new role when they are created"},

	"kine.url":   kineChanged,
	"kine.ca":    kineChanged,
	"kine.image": kineChanged,

	"kine.allowLostWrites": {effect: EffectNow, seen: by(CheckRecord)},

	"controlPlane.replicas":     {effect: EffectCreate, seen: by(CheckSize, CheckEndpoint)}, // or EffectDelete
	"controlPlane.flavor":       {effect: EffectReplace, seen: by(CheckFlavor)},
	"controlPlane.diskGiB":      {effect: EffectReplace, seen: by(CheckDisk)},
	"controlPlane.zone":         {effect: EffectReplace, seen: by(CheckZone, CheckNetwork, CheckEndpoint)},
	"controlPlane.zones":        {effect: EffectReplace, seen: by(CheckZone, CheckSpread, CheckNetwork, CheckEndpoint)},
	"controlPlane.labels":       {effect: EffectConfig, seen: by(CheckConfig, CheckLabels)},
	"controlPlane.tags":         {effect: EffectNewMachines, seen: by(CheckRecord)},
	"controlPlane.patches":      {effect: EffectConfig, seen: by(CheckConfig), staged: true},
	"controlPlane.antiAffinity": {effect: EffectReplace, seen: by(CheckAntiAffinity)},
	"controlPlane.repair":       {effect: EffectNow, seen: by(CheckRecord)},
	"controlPlane.namespaces":   {effect: EffectNow, seen: by(CheckRecord)},

	"nodeGroups[].name":         {effect: EffectNone}, // never differs
	"nodeGroups[].flavor":       {effect: EffectReplace, seen: by(CheckFlavor)},
	"nodeGroups[].min":          {effect: EffectNow, seen: by(CheckSize)},
	"nodeGroups[].max":          {effect: EffectNow, seen: by(CheckSize)},
	"nodeGroups[].count":        {effect: EffectNone, note: "it is the size at creation; scale the group instead"},
	"nodeGroups[].zone":         {effect: EffectReplace, seen: by(CheckZone, CheckNetwork)},
	"nodeGroups[].zones":        {effect: EffectReplace, seen: by(CheckZone, CheckNetwork)},
	"nodeGroups[].diskGiB":      {effect: EffectReplace, seen: by(CheckDisk)},
	"nodeGroups[].dataDisks":    {effect: EffectReplace, seen: by(CheckDisk)},
	"nodeGroups[].image":        {effect: EffectReplace, seen: by(CheckImage)},
	"nodeGroups[].extensions":   {effect: EffectReboot, seen: by(CheckSchematic), staged: true},
	"nodeGroups[].kernelArgs":   {effect: EffectReboot, seen: by(CheckSchematic), staged: true},
	"nodeGroups[].ports":        {effect: EffectConfig, seen: by(CheckConfig, CheckNetwork)},
	"nodeGroups[].schematic":    {effect: EffectReboot, seen: by(CheckSchematic), staged: true},
	"nodeGroups[].networks":     {effect: EffectReplace, seen: by(CheckNetworks)},
	"nodeGroups[].spot":         {effect: EffectReplace, seen: by(CheckSpot)},
	"nodeGroups[].antiAffinity": {effect: EffectReplace, seen: by(CheckAntiAffinity)},
	"nodeGroups[].labels":       {effect: EffectConfig, seen: by(CheckConfig, CheckLabels)},
	"nodeGroups[].taints":       {effect: EffectConfig, seen: by(CheckConfig, CheckTaints)},
	"nodeGroups[].resources":    {effect: EffectNow, seen: by(CheckRecord)},
	"nodeGroups[].tags":         {effect: EffectNewMachines, seen: by(CheckRecord)},
	"nodeGroups[].patches":      {effect: EffectConfig, seen: by(CheckConfig), staged: true},
	"nodeGroups[].alternatives": {effect: EffectNow, seen: by(CheckFlavor, CheckZone)},
	"nodeGroups[].autoscaling":  {effect: EffectNow, seen: by(CheckRecord)},
	"nodeGroups[].repair":       {effect: EffectNow, seen: by(CheckRecord)},

	"cloudControllerManager": {effect: EffectNow, seen: by(CheckManifests)},

	"secrets":   {effect: EffectNow, seen: by(CheckSecrets)},
	"onFailure": {effect: EffectNone, note: "it is only used when the cluster is created"},
	"updates":   {effect: EffectNow, seen: by(CheckRecord)},
	"notify":    {effect: EffectNow, seen: by(CheckRecord)},
	"backup":    {effect: EffectNow, seen: by(CheckRecord)},
}

// listRules are those for a new element of the lists that are compared by name.
var listRules = map[string]fieldRule{"nodeGroups": groupAdded, "manifests": manifestApplied, "addons": addonApplied}

func by(all ...Check) []Check { return all }

// Rules for whole elements of lists, and for several fields.
var (
	groupAdded   = fieldRule{effect: EffectCreate, seen: by(CheckSize)}
	groupRemoved = fieldRule{effect: EffectDelete}
	kineChanged  = fieldRule{
		effect: EffectConfig, seen: by(CheckDatabase, CheckConfig), note: "control planes restart kine one after the other, without a reboot",
	}
	manifestApplied = fieldRule{effect: EffectNow, seen: by(CheckManifests), staged: true}
	manifestRemoved = fieldRule{effect: EffectNone, note: "its objects stay, unless " + string(remedy.Prune()) + " deletes them", staged: true}
	// unknownField is for a field without a rule, which a test prevents.
	unknownField = fieldRule{effect: EffectRefused, note: "this version of Ichor does not know how to change it"}
)
