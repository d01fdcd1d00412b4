package aws

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

// defaultPause is the delay after throttling, for which the API names none: its buckets refill by a
// few calls a second.
const defaultPause = 2 * time.Second

// Codes that are handled one by one.
const (
	codeTerminated = "IdempotentInstanceTerminated"
	codeMismatch   = "IdempotentParameterMismatch"
	codeNoInstance = "InvalidInstanceID.NotFound"
	codeNoImage    = "InvalidAMIID.NotFound"
	// codeImageNotReady is also the code of images that were withdrawn.
	codeImageNotReady = "InvalidAMIID.Unavailable"
	// codeNoneSuch is IAM's code for a profile, role or policy that does not exist.
	codeNoneSuch = "NoSuchEntity"
	codeExists   = "EntityAlreadyExists"
	// codeForeignBucket says that another account has a bucket of this name.
	codeForeignBucket = "BucketAlreadyExists"
)

// codes are the kinds of errors by code (EC2 and Elastic Load Balancing API references, error
// codes). Codes for missing resources are in absentCodes, because their kind depends on the call.
// The suffix "Exception", which some services add, is removed before.
var codes = map[string]fault.Kind{
	"InsufficientInstanceCapacity":         fault.Capacity,
	"InsufficientCapacity":                 fault.Capacity,
	"UnfulfillableCapacity":                fault.Capacity,
	"ReservationCapacityExceeded":          fault.Capacity,
	"InsufficientHostCapacity":             fault.Capacity,
	"InsufficientVolumeCapacity":           fault.Capacity,
	"InsufficientReservedInstanceCapacity": fault.Capacity,
	"SpotMaxPriceTooLow":                   fault.Capacity,
	"Unsupported":                          fault.Capacity, // the type is not offered in this zone
	"UnsupportedHostConfiguration":         fault.Capacity,
	"InsufficientFreeAddressesInSubnet":    fault.Capacity, // each zone has a subnet of its own

	"VcpuLimitExceeded":                        fault.Quota,
	"InstanceLimitExceeded":                    fault.Quota,
	"MaxSpotInstanceCountExceeded":             fault.Quota,
	"VolumeLimitExceeded":                      fault.Quota,
	"AddressLimitExceeded":                     fault.Quota,
	"TooManyBuckets":                           fault.Quota,
	"TooManyLoadBalancers":                     fault.Quota,
	"PendingVerification":                      fault.Quota,
	"MaxIOPSLimitExceeded":                     fault.Quota,
	"ResourceLimitExceeded":                    fault.Quota,
	"ResourceCountLimitExceeded":               fault.Quota,
	"ReservedInstancesLimitExceeded":           fault.Quota,
	"TooManyTargetGroups":                      fault.Quota,
	"TooManyTargets":                           fault.Quota,
	"TooManyListeners":                         fault.Quota,
	"TooManyTags":                              fault.Quota,
	"TooManyRegistrationsForTargetId":          fault.Quota,
	"TooManyUniqueTargetGroupsPerLoadBalancer": fault.Quota,

	"RequestLimitExceeded":                  fault.RateLimited,
	"EC2ThrottledException":                 fault.RateLimited,
	"EC2Throttled":                          fault.RateLimited,
	"Throttling":                            fault.RateLimited,
	"Throttled":                             fault.RateLimited,
	"ThrottledRequest":                      fault.RateLimited,
	"RequestThrottled":                      fault.RateLimited,
	"TooManyRequests":                       fault.RateLimited,
	"SlowDown":                              fault.RateLimited,
	"PriorRequestNotComplete":               fault.RateLimited,
	"ConcurrentTagAccess":                   fault.RateLimited,
	"SnapshotCreationPerVolumeRateExceeded": fault.RateLimited,

	"ConcurrentLimitExceeded": fault.RateLimited,
	"ServiceQuotaExceeded":    fault.Quota,
	"Conflict":                fault.Conflict,

	"AuthFailure":                fault.Unauthorized,
	"UnauthorizedOperation":      fault.Unauthorized,
	"AccessDenied":               fault.Unauthorized,
	"ExpiredToken":               fault.Unauthorized,
	"RequestExpired":             fault.Unauthorized,
	"InvalidClientTokenId":       fault.Unauthorized,
	"InvalidSecurityToken":       fault.Unauthorized,
	"UnrecognizedClient":         fault.Unauthorized,
	"SignatureDoesNotMatch":      fault.Unauthorized,
	"InvalidSignature":           fault.Unauthorized,
	"IncompleteSignature":        fault.Unauthorized,
	"MissingAuthenticationToken": fault.Unauthorized,
	"NotAuthorized":              fault.Unauthorized,
	"OptInRequired":              fault.Unauthorized,
	"Blocked":                    fault.Unauthorized,

	codeExists:                        fault.Conflict,
	"DeleteConflict":                  fault.NotYet,
	"ConcurrentModification":          fault.NotYet,
	"OperationAborted":                fault.NotYet,
	"BucketAlreadyOwnedByYou":         fault.Conflict,
	"DependencyViolation":             fault.Conflict,
	"ResourceInUse":                   fault.Conflict,
	"IncorrectState":                  fault.Conflict,
	"IncorrectInstanceState":          fault.Conflict,
	"VolumeInUse":                     fault.Conflict,
	"InvalidPlacementGroup.InUse":     fault.Conflict,
	"InvalidNetworkInterface.InUse":   fault.Conflict,
	"InvalidGroup.InUse":              fault.Conflict,
	"InvalidIPAddress.InUse":          fault.Conflict,
	"InvalidSnapshot.InUse":           fault.Conflict,
	"Resource.AlreadyAssociated":      fault.Conflict,
	"Resource.AlreadyAssigned":        fault.Conflict,
	"InvalidGroup.Duplicate":          fault.Conflict,
	"InvalidPermission.Duplicate":     fault.Conflict,
	"InvalidPlacementGroup.Duplicate": fault.Conflict,
	"InvalidSubnet.Conflict":          fault.Conflict,
	"InvalidAMIName.Duplicate":        fault.Conflict,
	"RouteAlreadyExists":              fault.Conflict,
	"DuplicateLoadBalancerName":       fault.Conflict,
	"DuplicateTargetGroupName":        fault.Conflict,
	"DuplicateListener":               fault.Conflict,
	"Gateway.NotAttached":             fault.Conflict,
	"InvalidAssociationID.NotFound":   fault.Conflict,
	"InvalidPermission.NotFound":      fault.Conflict,
	"InvalidRoute.NotFound":           fault.Conflict,

	codeMismatch:                         fault.Invalid,
	codeTerminated:                       fault.NotFound,
	"MalformedPolicyDocument":            fault.Invalid,
	codeForeignBucket:                    fault.Invalid,
	"BucketNotEmpty":                     fault.Invalid,
	"InvalidTarget":                      fault.Invalid,
	"InvalidSubnet":                      fault.Invalid,
	"InvalidSubnet.Range":                fault.Invalid,
	"InvalidVpc.Range":                   fault.Invalid,
	"InvalidScheme":                      fault.Invalid,
	"InvalidInput":                       fault.Invalid,
	"PolicyNotAttachable":                fault.Invalid,
	"UnmodifiableEntity":                 fault.Invalid,
	"InvalidConfigurationRequest":        fault.Invalid,
	"InvalidBlockDeviceMapping":          fault.Invalid,
	"InvalidID":                          fault.Invalid,
	"InvalidKeyPair.NotFound":            fault.Invalid,
	"InvalidUserData.Malformed":          fault.Invalid,
	"InvalidVirtualMachineConfiguration": fault.Invalid,
	"MissingParameter":                   fault.Invalid,
	"UnknownParameter":                   fault.Invalid,
	"UnsupportedOperation":               fault.Invalid,
	"InvalidAction":                      fault.Invalid,
	"MalformedQueryString":               fault.Invalid,
	"Validation":                         fault.Invalid,
	"ValidationError":                    fault.Invalid,
	"TagLimitExceeded":                   fault.Invalid,
	"UserDataTooLarge":                   fault.Invalid,
}

// absentCodes mean that a resource does not exist. In the answer to a create or a change, that is a
// resource to which the request refers. Ichor has created or seen it before, so it may not be
// visible yet.
var absentCodes = map[string]bool{
	codeNoInstance:                       true,
	"InvalidVpcID.NotFound":              true,
	"InvalidInternetGatewayID.NotFound":  true,
	"InvalidRouteTableID.NotFound":       true,
	"InvalidSubnetID.NotFound":           true,
	"InvalidGroup.NotFound":              true,
	"InvalidGroupId.NotFound":            true,
	"InvalidSecurityGroupID.NotFound":    true,
	"InvalidSecurityGroup":               true,
	"InvalidPlacementGroup.Unknown":      true,
	"InvalidPlacementGroupId.Unknown":    true,
	"InvalidVolume.NotFound":             true,
	"InvalidNetworkInterfaceID.NotFound": true,
	"InvalidSnapshot.NotFound":           true,
	"SubnetNotFound":                     true,
	"LoadBalancerNotFound":               true,
	"TargetGroupNotFound":                true,
	"ListenerNotFound":                   true,
	"ResourceNotFound":                   true,
	"NoSuchResource":                     true,
	"NoSuchBucket":                       true,
}

// classify is the httpcall.Classifier of these APIs.
//
// The code decides if it is known, because capacity errors and throttling have a status of 5xx.
// Otherwise the status of the answer decides, not the SDK's classification, which is "unknown"
// for all of EC2. An error without a known outcome is Ambiguous for a create, NotYet for a change
// and Unavailable for a read, and never NotFound.
//
// The SDK's error is not wrapped: for a refused signature it contains the signed request with the
// session token.
func classify(r httpcall.Request, err error, outcome *httpcall.Outcome) error {
	v := r.Verb
	f := &fault.Error{Op: r.Op, HTTPStatus: outcome.Status}
	var answer *awshttp.ResponseError
	if errors.As(err, &answer) {
		f.RequestID = answer.ServiceRequestID()
		if s := answer.HTTPStatusCode(); s != 0 {
			f.HTTPStatus = s
		}
	}
	var api smithy.APIError
	if errors.As(err, &api) && api.ErrorCode() != unreadableCode {
		f.Code = strings.TrimSuffix(api.ErrorCode(), "Exception")
		f.Message = visibleMessage(f.Code, api.ErrorMessage())
	}
	if k, ok := kindOfCode(f.Code, v, f.Message); ok {
		f.Kind = k
	} else {
		byStatus(f, v, err, outcome)
	}
	if f.Kind == fault.Invalid && strings.HasPrefix(f.Code, badImage) {
		f.Reason = fault.ImageMissing
	}
	explainRestriction(r.Action, f)
	if f.Kind == fault.RateLimited {
		if f.RetryAfter = outcome.RetryAfter; f.RetryAfter <= 0 {
			f.RetryAfter = defaultPause
		}
	}
	return f
}

// unreadableCode is the SDK's code for an answer without a code.
const unreadableCode = "UnknownError"

// kindOfCode returns the kind of an error by its code, and false if the code is not known.
func kindOfCode(code string, v httpcall.Verb, message string) (fault.Kind, bool) {
	switch {
	case code == "":
		return "", false
	case code == "OperationNotPermitted":
		return notPermitted(v), true
	case code == codeNoImage && v == httpcall.Change:
		return fault.NotYet, true // the image was listed before
	case code == "InvalidParameterValue" && isAboutProfile(message):
		return fault.NotYet, true // a new profile is not visible at once
	case code == codeNoneSuch && v == httpcall.Change:
		return fault.Invalid, true // people create roles and policies, not Ichor
	case absentCodes[code], code == codeNoneSuch:
		if v == httpcall.Read || v == httpcall.Remove {
			return fault.NotFound, true
		}
		return fault.NotYet, true
	}
	if k, ok := codes[code]; ok {
		return k, true
	}
	switch {
	case strings.HasPrefix(code, badImage):
		if v == httpcall.Read && (code == codeNoImage || code == codeImageNotReady) { // reads return pending images, so it is deregistered
			return fault.NotFound, true
		}
		return fault.Invalid, true
	case strings.HasPrefix(code, "Throttl"):
		return fault.RateLimited, true
	case strings.HasPrefix(code, "InvalidParameter"), strings.HasSuffix(code, ".Malformed"):
		return fault.Invalid, true
	case strings.HasSuffix(code, "LimitExceeded"):
		return fault.Quota, true
	}
	return "", false
}

// badImage is the prefix of codes for images that cannot be used.
const badImage = "InvalidAMIID."

// isAboutProfile reports whether the refused parameter is the instance profile.
//
// Vendor text: AWS has one code for all parameters.
func isAboutProfile(message string) bool { return strings.Contains(message, "IAM Instance Profile") }

// notPermitted returns the kind of "this operation is not permitted". For a deletion the resource
// is protected, and for a create the account has to request a quota first.
func notPermitted(v httpcall.Verb) fault.Kind {
	switch v {
	case httpcall.Remove:
		return fault.Unsafe
	case httpcall.Create:
		return fault.Quota
	case httpcall.Read, httpcall.Change:
	}
	return fault.Conflict
}

// byStatus sets the kind of an error without a known code.
func byStatus(f *fault.Error, v httpcall.Verb, err error, outcome *httpcall.Outcome) {
	switch s := f.HTTPStatus; {
	case s == 0:
		f.Kind, f.Message = outcome.Unanswered(v, describe(err))
		return
	case s < 300:
		f.Kind, f.Message = v.Unknown(), "the answer could not be read"
	case s < 400:
		f.Kind, f.Message = fault.Invalid, "the API redirects elsewhere; check its URL"
	case s == http.StatusTooManyRequests:
		f.Kind = fault.RateLimited
	case s == http.StatusUnauthorized, s == http.StatusForbidden:
		f.Kind = fault.Unauthorized
	default:
		f.Kind = v.Unknown()
	}
	if f.Message == "" {
		f.Message = http.StatusText(f.HTTPStatus)
	}
	f.RetryAfter = outcome.RetryAfter
}

// visibleMessage returns the message of the API without secrets. A message about user data may
// quote it, one about a signature may contain the session token, and the encoded part of a denial
// contains the whole request.
//
// Vendor text: it only shortens what is shown.
func visibleMessage(code, message string) string {
	switch code {
	case "SignatureDoesNotMatch", "InvalidSignature", "IncompleteSignature":
		return "the signature was refused; the secret access key does not belong to the access key, or the clock is wrong"
	}
	lower := strings.ToLower(message)
	if strings.Contains(lower, "user data") || strings.Contains(lower, "userdata") {
		return "user data: refused (its text is withheld)"
	}
	message, _, _ = strings.Cut(message, "Encoded authorization failure message")
	return httpcall.Clip(strings.TrimSpace(message))
}

// describe returns a short text for an error without an answer.
func describe(err error) string {
	if reason, ok := httpcall.Reason(err); ok {
		return reason
	}
	if u := (*url.Error)(nil); errors.As(err, &u) {
		return httpcall.Clip(u.Err.Error())
	}
	return "the request failed"
}

// codeOf returns the cloud's code of an error, "" if it has none.
func codeOf(err error) string {
	var f *fault.Error
	if errors.As(err, &f) {
		return f.Code
	}
	return ""
}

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
