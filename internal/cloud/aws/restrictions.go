package aws

import (
	"errors"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
)

// excludedByFreePlan reports whether a launch was refused since the account's plan excludes the instance type.
//
// Vendor text: AWS has one code for all combinations of parameters.
func excludedByFreePlan(err error) bool {
	f, ok := errors.AsType[*fault.Error](err)
	return ok && f.Code == "InvalidParameterCombination" && strings.Contains(f.Message, "instance type is not eligible for Free Tier")
}

// explainRestriction adds the remedy to an error that is a restriction of the account.
func explainRestriction(action string, f *fault.Error) {
	quota := slices.IndexFunc(resourceQuotas, func(q resourceQuota) bool { return q.refusal == f.Code })
	switch {
	case quota >= 0:
		f.Remedy = remedy.AskForQuota(resourceQuotas[quota].service, resourceQuotas[quota].code)
	case excludedByFreePlan(f):
		f.Remedy = remedy.ChooseFreeFlavor()
	case action == "CreateLoadBalancer" && f.Code == "OperationNotPermitted":
		f.Remedy = remedy.AllowLoadBalancers()
	case action == "SetSubnets" && f.Code == "AccessDenied": // the policy of 0.7.0 lacks it
		f.Remedy = remedy.AttachWorkerPolicy()
	default:
		return
	}
	f.Message = strings.TrimSuffix(f.Message, ".") + "; " + string(f.Remedy)
}
