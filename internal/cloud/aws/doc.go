// Package aws is the provider of Amazon EC2. It differs from other providers in these points:
//
// Machines are created with a client token, a digest of the machine's identity and of the
// attempt (clientToken). A create that is sent again has one of four results, and none of them
// is a second machine. The cloud returns the machine of the first request. Or it refuses because
// the request has changed (mismatch): the machine of the first request is adopted. Or it refuses
// because the machine of this token is terminated (NotFound): only the workflow can start another
// attempt. Or no earlier request took effect, and the machine is created. So neither a read nor a
// wait has to precede a create.
//
// All reads are eventually consistent. A new machine, subnet or rule may be missing from lists
// for a while, and reading it by its id may fail with "NotFound". A terminated machine, which
// the cloud shows for about an hour, proves that the machine is gone. Other resources count as
// missing after they have been invisible for Capabilities.AbsenceWindow, or at once if they are
// older than that (inventory.ExistenceTracker).
//
// Networks, gateways and groups have no client tokens. They get identity tags when they are
// created and are found by them. If there are several with the same identity, the oldest stays.
//
// The SDK's retries are off: an error is returned to the activity, with the delay that the cloud
// demands, so that it appears in the history of the workflow. ListResources and ListImages are
// exceptions. They need about twenty reads, and an attempt that gave up at the first throttled
// one would repeat all of them and be throttled even more. So each of these reads is retried a
// few times when it is RateLimited or Unavailable, within the time of the activity
// (httpcall.WithReadRetries). If the failure lasts, the error is returned, never a part of a list.
//
// Reads of single machines are batched: those within a few milliseconds share one
// DescribeInstances.
package aws
