package plan

import "github.com/ichor-project/ichor/internal/remedy"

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

// fieldRule says what a change of one field does.
type fieldRule struct {
	effect Effect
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
	"cloud.credentials": {effect: EffectNow, note: "keep the previous ones valid until the run has ended"},
	"cloud.pool":        {effect: EffectNow},

	"talos.version":    {effect: EffectReboot, staged: true},
	"talos.contract":   {effect: EffectRefused, note: setAtCreation},
	"talos.base":       {effect: EffectRefused, note: setAtCreation},
	"talos.schematic":  {effect: EffectReboot, staged: true},
	"talos.extensions": {effect: EffectReboot, staged: true},
	"talos.patches":    {effect: EffectConfig, staged: true},

	"kubernetes.version": {effect: EffectConfig, staged: true},

	"network.cidr":         {effect: EffectRefused, note: networkIsSet},
	"network.existing":     {effect: EffectRefused, note: networkIsSet},
	"network.privateNodes": {effect: EffectRefused, note: networkIsSet},
	"network.adminCIDRs":   {effect: EffectConfig},
	"network.allowWorld":   {effect: EffectNow},
	"network.podCIDR":      {effect: EffectRefused, note: "running pods have addresses in it" + secondCluster},
	"network.serviceCIDR":  {effect: EffectRefused, note: "existing services have addresses in it" + secondCluster},

	"endpoint":  {effect: EffectRefused, note: "it is part of certificates and of every kubeconfig" + secondCluster},
	"datastore": {effect: EffectRefused, note: "objects do not move between datastores" + secondCluster},

	"kine.url":   kineChanged,
	"kine.ca":    kineChanged,
	"kine.image": kineChanged,

	"controlPlane.replicas":     {effect: EffectCreate}, // or EffectDelete
	"controlPlane.flavor":       {effect: EffectReplace},
	"controlPlane.diskGiB":      {effect: EffectReplace},
	"controlPlane.zone":         {effect: EffectReplace},
	"controlPlane.zones":        {effect: EffectReplace},
	"controlPlane.labels":       {effect: EffectConfig},
	"controlPlane.tags":         {effect: EffectNewMachines},
	"controlPlane.patches":      {effect: EffectConfig, staged: true},
	"controlPlane.antiAffinity": {effect: EffectReplace},
	"controlPlane.repair":       {effect: EffectNow},

	"nodeGroups[].name":         {effect: EffectNone}, // never differs
	"nodeGroups[].flavor":       {effect: EffectReplace},
	"nodeGroups[].min":          {effect: EffectNow},
	"nodeGroups[].max":          {effect: EffectNow},
	"nodeGroups[].count":        {effect: EffectNone, note: "it is the size at creation; scale the group instead"},
	"nodeGroups[].zone":         {effect: EffectReplace},
	"nodeGroups[].zones":        {effect: EffectReplace},
	"nodeGroups[].diskGiB":      {effect: EffectReplace},
	"nodeGroups[].image":        {effect: EffectReplace},
	"nodeGroups[].extensions":   {effect: EffectReboot, staged: true},
	"nodeGroups[].schematic":    {effect: EffectReboot, staged: true},
	"nodeGroups[].networks":     {effect: EffectReplace},
	"nodeGroups[].spot":         {effect: EffectReplace},
	"nodeGroups[].antiAffinity": {effect: EffectReplace},
	"nodeGroups[].labels":       {effect: EffectConfig},
	"nodeGroups[].taints":       {effect: EffectConfig},
	"nodeGroups[].resources":    {effect: EffectNow},
	"nodeGroups[].tags":         {effect: EffectNewMachines},
	"nodeGroups[].patches":      {effect: EffectConfig, staged: true},
	"nodeGroups[].alternatives": {effect: EffectNow},
	"nodeGroups[].autoscaling":  {effect: EffectNow},
	"nodeGroups[].repair":       {effect: EffectNow},

	"cloudControllerManager": {effect: EffectNow},

	"secrets":   {effect: EffectNow},
	"onFailure": {effect: EffectNone, note: "it is only used when the cluster is created"},
	"updates":   {effect: EffectNow},
	"notify":    {effect: EffectNow},
	"backup":    {effect: EffectNow},
}

// Rules for whole elements of lists, and for several fields.
var (
	groupAdded      = fieldRule{effect: EffectCreate}
	groupRemoved    = fieldRule{effect: EffectDelete}
	kineChanged     = fieldRule{effect: EffectConfig, note: "control planes restart kine one after the other, without a reboot"}
	manifestApplied = fieldRule{effect: EffectNow, staged: true}
	manifestRemoved = fieldRule{effect: EffectNone, note: "its objects stay, unless " + string(remedy.Prune()) + " deletes them", staged: true}
	// unknownField is for a field without a rule, which a test prevents.
	unknownField = fieldRule{effect: EffectRefused, note: "this version of Ichor does not know how to change it"}
)
