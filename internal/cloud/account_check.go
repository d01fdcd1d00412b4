package cloud

import (
	"context"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// AccountChecker is implemented by clouds that can check whether an account has what a cluster
// needs, before anything is created.
type AccountChecker interface {
	// CheckAccount changes nothing: requests other than reads are such that the cloud only checks
	// or refuses them. It returns all problems in the order of the spec's fields. It leaves out
	// what the account does not show. An error means that the account could not be checked at all.
	CheckAccount(ctx context.Context, n Needs) ([]AccountProblem, error)
}

// ClockReporter is implemented by clouds whose answers contain the time.
type ClockReporter interface {
	// Ahead returns by how much the local clock is ahead of the cloud's. It is negative if the
	// local clock is behind, and 0 if the difference does not matter.
	Ahead() time.Duration
}

// Needs are the requirements of a spec.
type Needs struct {
	Infrastructure InfrastructureSpec `json:"infrastructure"`
	Machines       []MachineNeeds     `json:"machines"`
	// Targets has by the field of each group what its machines have to run, for a Pool.
	Targets map[string]Target `json:"-"`
	// Retakes are the ids of machines that are given back to a Pool first. They count as free if they could be taken again.
	Retakes []string `json:"-"`
	// Exists says that the cluster exists and Machines are to be added to it, so only those are checked.
	Exists bool `json:"exists,omitempty"`
}

// MachineNeeds are the machines of one node group.
type MachineNeeds struct {
	// Field is the group's path in the spec, for example "spec.nodeGroups[0]".
	Field string       `json:"field"`
	Role  cluster.Role `json:"role"`
	// Zones is never empty.
	Zones   []string `json:"zones"`
	Flavor  string   `json:"flavor"`
	DiskGiB int      `json:"diskGiB"`
	DataGiB []int    `json:"dataGiB,omitempty"`
	// Now is the number of machines that are created with the cluster, Max the largest number.
	Now  int  `json:"now"`
	Max  int  `json:"max"`
	Spot bool `json:"spot,omitempty"`
	// Image is the cloud's id of an image of the user, or empty.
	Image string `json:"image,omitempty"`
}

// AccountProblem is a requirement that an account does not meet.
type AccountProblem struct {
	// Field is the field of the spec that requires it, empty for the cluster as a whole.
	Field string `json:"field,omitempty"`
	// Problem is one sentence that says what is missing, with numbers.
	Problem string `json:"problem"`
	// Remedy is the command to run, or the request to the cloud.
	Remedy remedy.Remedy `json:"remedy,omitempty"`
	// Later says that the cluster can be created. Only growth to the max of its groups will fail.
	Later bool `json:"later,omitempty"`
	// Uncertain says that the cluster may work nevertheless. Commands get such a problem as a warning.
	Uncertain bool `json:"-"`
}

// Text returns the problem and its remedy in one line.
func (p AccountProblem) Text() string {
	return strings.TrimSuffix(p.Problem+"; "+string(p.Remedy), "; ")
}
