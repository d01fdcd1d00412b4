// Package cloudtest is the conformance suite of cloud providers. It tests that a provider fulfils
// the contract of internal/cloud under every failure of its cloud. The tests of a provider call Run
// with a harness that injects faults into a simulated cloud and counts its resources. RunLive runs
// the cases that need no fault in a real account.
package cloudtest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Effect is what a fault does to a request.
type Effect string

// Effects.
const (
	// LostReply: the request is processed, and the connection breaks before the answer.
	LostReply Effect = "lost reply"
	// Dropped: the connection breaks, and the request is not processed.
	Dropped Effect = "dropped"
	// Late: the request is processed after the timeout of the caller, but within
	// Capabilities.Settle.
	Late Effect = "late"
	// Throttled and ThrottledPage: 429 as an answer of the API, and as the error page of a proxy.
	Throttled     Effect = "throttled"
	ThrottledPage Effect = "throttled page"
	// Maintenance and ServerError: 503 and 500 for a request that is not processed.
	Maintenance Effect = "maintenance"
	ServerError Effect = "server error"
	// Unauthorized: the credentials are refused.
	Unauthorized Effect = "unauthorized"
	// QuotaFull and OutOfStock: refused because of the account's quota, or for lack of capacity.
	QuotaFull  Effect = "quota full"
	OutOfStock Effect = "out of stock"
	// ImageMissing: the image does not exist any more.
	ImageMissing Effect = "image missing"
	// Stale: reads do not show resources that are younger than Capabilities.Settle.
	Stale Effect = "stale"
	// Hidden: reads show no resources at all.
	Hidden Effect = "hidden"
	// Busy: a deletion is refused because the resource is changing.
	Busy Effect = "busy"
	// WrongZone: the cloud creates the machine in another zone.
	WrongZone Effect = "wrong zone"
)

// Effects that occur only on a Cloud that lists them as Possible.
const (
	// PartialOutage: the cloud cannot read its running machines, but lists succeed without them or with only their ids.
	PartialOutage Effect = "partial outage"
	// LateQuotaFull and LateOutOfStock: the cloud accepts a create, and then does not start the machine.
	LateQuotaFull  Effect = "late quota full"
	LateOutOfStock Effect = "late out of stock"
)

// Call is a type of request to which faults apply.
type Call string

// Calls.
const (
	CreateMachine Call = "create machine"
	ListMachines  Call = "list machines"
	ReadMachine   Call = "read machine"
	DeleteMachine Call = "delete machine"
	// PrepareMachine is a create that precedes that of a machine on a Preparer.
	PrepareMachine Call = "prepare machine"
	// CreateResource is any create of infrastructure, CreateImage any import.
	CreateResource Call = "create resource"
	CreateImage    Call = "create image"
	// Write is any request that is not a read.
	Write Call = "write"
)

// Fault applies to the requests of one type from the Nth on, Count times. The zero values mean the
// first request, once; a negative Count means all.
type Fault struct {
	On     Call
	Nth    int
	Count  int
	Effect Effect
}

// Cloud is one empty account of a simulated cloud.
type Cloud interface {
	// Open returns a new provider, like that of another process.
	Open(t testing.TB) cloud.Provider
	// Inject adds a fault, and Heal removes all. Nth counts the requests since Inject.
	Inject(t testing.TB, f Fault)
	Heal()
	// Fired returns how many of the faults since the last Heal have affected a request.
	Fired() int
	// Machine returns a request for a machine that the account can create.
	Machine(owner cloud.Owner, id string) cloud.MachineSpec
	UserData() secrets.Value
	// ResourceCounts counts the resources with the cluster's uid that exist in the cloud, whether
	// or not its API shows them. The keys are "machine", "image" and the provider's own kinds.
	ResourceCounts(uid string) map[string]int
	// Foreign creates a running machine with these tags, without a request of the provider, and
	// returns its id. It is called only if the provider is a cloud.Adopter.
	Foreign(t testing.TB, tags []cluster.Tag) (cloudID string)
	// Vanish deletes a machine without a request of the provider.
	Vanish(t testing.TB, cloudID string)
	// Infrastructure returns infrastructure that the account can create, with a load balancer.
	// Image returns an image that can be imported, and Broken one that cannot. They are called only
	// if the provider implements these.
	Infrastructure(owner cloud.Owner) cloud.InfrastructureSpec
	Image(name string) cloud.ImageSpec
	Broken(name string) cloud.ImageSpec
	// WriteRequests returns the number of requests so far except reads.
	WriteRequests() int
	// Zone returns the zone in which a machine is.
	Zone(cloudID string) string
}

// Impossible is implemented by a Cloud on which some effects cannot occur.
type Impossible interface {
	Impossible() []Effect
}

// Possible is implemented by a Cloud with effects that most clouds lack.
type Possible interface {
	Possible() []Effect
}

// Preparer is implemented by a Cloud on which the provider creates other resources before each machine, such as its address.
type Preparer interface {
	// Prepared returns their number for one machine. ResourceCounts includes them.
	Prepared() int
}

// Stopper is implemented by the Cloud of a cloud.Starter.
type Stopper interface {
	// Stop switches a machine off without a request of the provider.
	Stop(t testing.TB, cloudID string)
}

// Publisher is implemented by a Cloud with public images, which are used without an import.
type Publisher interface {
	// Published returns such an image.
	Published() cloud.ImageSpec
}

// Harness creates clouds. The waits of its providers are short, but longer than the latencies of
// the simulated cloud.
type Harness struct {
	// New is called in simulated time, which stands still while a goroutine waits for a socket. So the
	// cloud is served in memory, and all its goroutines end with the test.
	New func(t *testing.T) Cloud
	// Seeds is the number of random fault schedules.
	Seeds int
}

// These are the values for a simulated cloud, in simulated time. RunLive replaces them.
var (
	// waitTimeout limits every wait of the suite, and waitPoll is the pause between two reads.
	waitTimeout, waitPoll = 2 * time.Minute, 10 * time.Millisecond
	// clusterName is the name of the suite's clusters, and uidPrefix begins their uids.
	clusterName, uidPrefix = "demo", ""
	// injected are the kinds of errors that end because a fault of the suite caused them.
	injected = []fault.Kind{fault.Quota, fault.Capacity, fault.Unauthorized}
	// final are the kinds of errors after which a create is never sent again.
	final []fault.Kind
)

// Run tests a provider.
func Run(t *testing.T, h Harness) {
	for _, tc := range []struct {
		name string
		run  func(*testing.T, Cloud)
	}{
		{"Capabilities", testCapabilities},
		{"Flavors", testFlavors},
		{"CreateThenAdopt", testAdopt},
		{"LookCreatesNothing", testReadOnly},
		{"CreatesAtMostOncePerCall", testOneRequest},
		{"RepairsDuplicates", testRepair},
		{"RunTwiceAtOnce", testTwice},
		{"ToldApartByCluster", testToldApart},
		{"KindsOfCreateErrors", testCreateErrors},
		{"LateRefusals", testLateRefusals},
		{"ReadErrorsAreNeverAbsence", testReadErrors},
		{"PartialOutageIsNoAbsence", testPartialOutage},
		{"ListIsCompleteOrAnError", testList},
		{"NotFoundIsProof", testNotFound},
		{"DeleteUntilGone", testDelete},
		{"DeleteBusy", testDeleteBusy},
		{"DeleteLostReply", testDeleteLost},
		{"DeleteNeverTouchesOthers", testDeleteForeign},
		{"DeletedByHand", testVanished},
		{"NobodysIsNoAbsence", testWithoutOwner},
		{"StartsAStoppedMachine", testStart},
		{"WrongZone", testWrongZone},
		{"AdoptForeignMachines", testAdoptForeign},
		{"AdoptionSurvivesFaults", testAdoptionFaults},
		{"AdoptionRefuses", testAdoptRefuses},
		{"UserDataTooLarge", testUserData},
		{"ReservedTags", testReservedTags},
		{"NoSecretInErrors", testNoSecret},
		{"PoolInstallsOnce", testInstall},
		{"PoolRunsOut", testRunsOut},
		{"Infrastructure", testInfrastructure},
		{"InfrastructureLostReplies", testInfrastructureLost},
		{"InfrastructureForeign", testForeign},
		{"Spread", testSpread},
		{"Members", testMembers},
		{"TalosListener", testTalosListener},
		{"PublishedImages", testPublished},
		{"Images", testImages},
		{"SixtyUsersOfOneImage", testSixtyUsers},
		{"ImageLostReply", testImageLost},
		{"ImageFails", testImageFails},
	} {
		Simulate(t, tc.name, func(t *testing.T) { tc.run(t, h.New(t)) })
	}
	t.Run("EveryFaultEndsWithOne", func(t *testing.T) { testEveryFault(t, h) })
	t.Run("EveryScheduleEndsWithOne", func(t *testing.T) { testSchedules(t, h) })
}

// Simulate runs f as a parallel subtest in simulated time.
func Simulate(t *testing.T, name string, f func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, f)
	})
}

func owner(uid string) cloud.Owner {
	return cloud.Owner{Cluster: cluster.Ref{Name: clusterName, UID: uidPrefix + uid}, Group: "workers"}
}
