package aws

import (
	"cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

// launchFailures are the state reasons with which EC2 terminates an instance during its launch (EC2 API, StateReason).
var launchFailures = map[string]cloud.Refusal{
	"Server.InsufficientInstanceCapacity": {Kind: fault.Capacity},
	"Server.InternalError":                {Kind: fault.Internal},
	"Client.VolumeLimitExceeded":          {Kind: fault.Quota},
	"Client.InvalidSnapshot.NotFound":     {Kind: fault.Invalid, Reason: fault.ImageMissing},
	"Client.InternalError":                {Kind: fault.Invalid, Message: checkKey},
	"Client.InvalidKMSKey.InvalidState":   {Kind: fault.Invalid, Message: checkKey},
}

// checkKey is the usual cause of a client error in a launch (EC2 User Guide, "Instance terminates immediately").
const checkKey = "; check that the account's default KMS key for EBS is enabled, and that the Ichor worker may use it"

// gone is the error of reading a terminated instance.
func (i *instance) gone(op string) error {
	f := fault.New(fault.NotFound, op, "instance %s is terminated", i.id)
	if r, failed := launchFailures[i.stateCode]; failed {
		r.Message = "EC2 terminated instance " + i.id + " during its launch: " + fault.OneLine(cmp.Or(i.stateMessage, i.stateCode)) + r.Message
		f.Err = r
	}
	return f
}
