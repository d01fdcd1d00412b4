package aws

import (
	"cmp"
	"context"
	"slices"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

// machines creates, finds and deletes instances, and has the kinds of what only they use: placement
// groups and volumes. It owns the batches in which instances are read.
type machines struct {
	*account
	images    *images
	byID      *httpcall.Batcher[instance]
	byMachine *httpcall.Batcher[instance]
}

func newMachines(a *account, i *images) *machines {
	m := &machines{account: a, images: i}
	m.byID = m.batchBy("instance-id", func(i *instance) string { return i.id })
	m.byMachine = m.batchBy("tag:"+tagMachine, func(i *instance) string { return i.tags[tagMachine] })
	return m
}

// EnsureMachine implements cloud.Provider. Before a create it looks for the machine, to remove
// duplicates and to save the request. If a new machine is not visible yet, the create is sent
// again, and its client token prevents a second machine. NotFound means that the machine of this
// attempt was created and is gone.
func (m *machines) EnsureMachine(ctx context.Context, req cloud.EnsureMachineRequest) (cloud.MachineResult, error) {
	// By the wall clock, which continues while the process is stopped.
	sendBy := m.calls.SendBy()
	if req.Create {
		if err := m.checkMachine(req); err != nil {
			return cloud.MachineResult{}, err
		}
	}
	result, _, err := m.findMachine(ctx, req)
	if err != nil || result.Machine != nil || !req.Create {
		return result, err
	}
	return m.createMachine(ctx, req, sendBy)
}

// findMachine adopts the machine with the spec's id and removes duplicates. It also returns all
// instances with the id, terminated ones included.
func (m *machines) findMachine(ctx context.Context, req cloud.EnsureMachineRequest) (cloud.MachineResult, []instance, error) {
	found, err := m.instancesOf(ctx, cloud.MachineRef{Owner: req.Spec.Owner, ID: req.Spec.ID})
	if err != nil {
		return cloud.MachineResult{}, nil, err
	}
	result, err := m.adopt(ctx, req, found)
	return result, found, err
}

// adopt keeps one of the instances with the spec's id and terminates the others. An instance that
// is being terminated is returned only if the request is not a create.
func (m *machines) adopt(ctx context.Context, req cloud.EnsureMachineRequest, found []instance) (cloud.MachineResult, error) {
	spec := req.Spec
	var result cloud.MachineResult
	var good, wrong, ending []instance
	for _, i := range found {
		switch {
		case i.ending():
			ending = append(ending, i)
		case i.terminated():
		case i.tags[cloud.TagRequest] == fingerprint(spec) && specMismatch(spec, &i) != "":
			// The request was the same, so the cloud made a mistake.
			wrong = append(wrong, i)
		default:
			good = append(good, i)
		}
	}
	slices.SortFunc(good, older)
	surplus := wrong
	if len(good) > 1 {
		surplus = append(surplus, good[1:]...)
	}
	if len(surplus) > 0 {
		if err := m.terminate(ctx, spec.Name, surplus); err != nil {
			return result, err
		}
		result.Removed = len(surplus)
		m.log.WarnContext(ctx, "terminated duplicate or misplaced instances", "instances", ids(surplus), "machine", spec.ID, "cluster", spec.Owner.Cluster.Name)
	}
	switch {
	case len(good) > 0:
		result.Machine = new(good[0].machine())
	case len(wrong) > 0:
		return result, fault.New(fault.Conflict, "find instance "+spec.Name, "%s; it is being terminated", specMismatch(spec, &wrong[0]))
	case len(ending) > 0 && !req.Create:
		oldest := slices.MinFunc(ending, older)
		result.Machine = new(oldest.machine())
	}
	return result, nil
}

func (m *machines) createMachine(ctx context.Context, req cloud.EnsureMachineRequest, sendBy time.Time) (cloud.MachineResult, error) {
	spec := req.Spec
	op := "create instance " + spec.Name
	m.existence.Creating(machineKey(spec.Owner, spec.ID))
	out, err := send(ctx, m.calls, httpcall.Request{Op: op, Verb: httpcall.Create, SendBy: sendBy}, m.ec2.RunInstances,
		launchRequest(spec, req.UserData.Reveal()))
	if fault.Is(err, fault.NotFound) { // of all codes of a create only codeTerminated has this kind
		return cloud.MachineResult{}, attemptSpent(op, spec)
	}
	switch codeOf(err) {
	case codeMismatch:
		return m.resolveMismatch(ctx, req)
	case codeNoImage, codeImageNotReady:
		return cloud.MachineResult{}, m.explainMissingImage(ctx, op, spec.ImageID)
	}
	if err != nil {
		return cloud.MachineResult{}, err
	}
	if len(out.Instances) != 1 || !plausibleID(sdk.ToString(out.Instances[0].InstanceId)) {
		return cloud.MachineResult{}, fault.New(fault.Ambiguous, op, "the cloud answered with %d instances", len(out.Instances))
	}
	i := instanceOf(&out.Instances[0])
	m.existence.Seen(i.id, i.launched)
	switch {
	case i.terminated():
		return cloud.MachineResult{}, attemptSpent(op, spec)
	case i.ending():
		return cloud.MachineResult{}, fault.New(fault.Conflict, op, "instance %s of attempt %d is being terminated", i.id, spec.Attempt)
	}
	if specMismatch(spec, &i) == "" && cloud.MissingTags(machineTags(spec), i.tags) != "" {
		// The answer may leave out the tags.
		id := i.id
		if i, err = m.instance(ctx, id); err != nil {
			return cloud.MachineResult{}, fault.New(fault.Ambiguous, op, "instance %s was created, but its tags cannot be read yet: %v", id, err)
		}
	}
	if problem := cmp.Or(specMismatch(spec, &i), cloud.MissingTags(machineTags(spec), i.tags)); problem != "" {
		// It must not be adopted. If this fails, the next findMachine terminates it.
		if err := m.terminate(ctx, spec.Name, []instance{i}); err != nil {
			m.log.WarnContext(ctx, "a misplaced instance could not be terminated yet", "instance", i.id, "error", err)
		}
		return cloud.MachineResult{}, fault.New(fault.Internal, op, "the cloud did not create what was requested: %s", problem)
	}
	// An instance that runs already was created by an earlier request with this token.
	return cloud.MachineResult{Machine: new(i.machine()), Created: i.state == types.InstanceStateNamePending}, nil
}

// resolveMismatch finds the result of a create that the cloud refused because of an earlier one
// with the same token. The request has changed since then, by another release of Ichor or by
// renewed secrets. The refused request created nothing, and the instance of the earlier one is
// the machine. The error is Ambiguous until that instance is visible. It is NotFound if the
// instance is terminated, or if it stays invisible for the absence window: the earlier request
// may have failed, too.
func (m *machines) resolveMismatch(ctx context.Context, req cloud.EnsureMachineRequest) (cloud.MachineResult, error) {
	spec, token := req.Spec, clientToken(req.Spec)
	op := "create instance " + spec.Name
	unresolved := func(format string, args ...any) error {
		f := fault.New(fault.Ambiguous, op, "the cloud has received another request of attempt %d before: "+format, append([]any{spec.Attempt}, args...)...)
		f.Code = codeMismatch
		return f
	}
	result, found, err := m.findMachine(ctx, req)
	if result.Machine != nil && err == nil {
		return result, nil
	}
	if err != nil {
		return result, unresolved("%v", err)
	}
	n := slices.IndexFunc(found, func(i instance) bool { return i.token == token })
	switch {
	case n >= 0 && found[n].terminated():
		return result, attemptSpent(op, spec)
	case n >= 0:
		return result, unresolved("its instance %s is being terminated", found[n].id)
	}
	if err := m.existence.Missing(op, "the instance of token "+token); !fault.Is(err, fault.NotFound) {
		return result, unresolved("its instance is not visible yet")
	}
	return result, attemptSpent(op, spec)
}

// explainMissingImage returns the reason why a launch did not find its image. A new image may be
// visible to reads before it is to launches.
func (m *machines) explainMissingImage(ctx context.Context, op, id string) error {
	im, err := m.images.GetImage(ctx, id)
	switch {
	case fault.Is(err, fault.NotFound) || err == nil && im.State == cloud.ImageFailed:
		return imageMissing(fault.New(fault.Invalid, op, "the image %s does not exist any more: its publisher has withdrawn it. "+
			"Upgrade the cluster to another version, which uses a new image", id))
	case err != nil:
		return err
	case !m.existence.IsNew(id):
		return imageMissing(fault.New(fault.Invalid, op, "the image %s exists, but the cloud launches no instance from it", id))
	}
	return fault.New(fault.NotYet, op, "the image %s is new and cannot be launched yet", id)
}

func imageMissing(f *fault.Error) error {
	f.Reason = fault.ImageMissing
	return f
}

// attemptSpent is the error of a create whose instance is gone. The same token never creates
// another one.
func attemptSpent(op string, s cloud.MachineSpec) error {
	f := fault.New(fault.NotFound, op, "the instance of attempt %d is gone; only another attempt creates a new one", s.Attempt)
	f.Code = codeTerminated
	return f
}

// terminate requests the termination of instances.
func (m *machines) terminate(ctx context.Context, name string, which []instance) error {
	op := "terminate instance " + name
	_, err := send(ctx, m.calls, httpcall.Request{Op: op, Verb: httpcall.Remove}, m.ec2.TerminateInstances,
		&ec2.TerminateInstancesInput{InstanceIds: ids(which)})
	if fault.Is(err, fault.NotFound) {
		// If one instance is not visible, the cloud terminates none of them.
		return &fault.Error{Kind: fault.NotYet, Op: op, Code: codeNoInstance, Message: "an instance is not visible to this request yet"}
	}
	return err
}

func ids(which []instance) []string {
	out := make([]string, len(which))
	for i := range which {
		out[i] = which[i].id
	}
	return out
}

// machineKey is the key of a machine without an id of the cloud in the inventory.ExistenceTracker.
func machineKey(o cloud.Owner, id string) string { return "machine " + id + " of " + o.Cluster.UID }

// GetMachine implements cloud.Provider. The error is NotFound for a terminated instance, NotYet
// for one that may only be invisible, and Conflict for one without the machine's identity.
func (m *machines) GetMachine(ctx context.Context, ref cloud.MachineRef) (cloud.Machine, error) {
	const op = "read instance"
	if ref.Cloud == "" {
		found, err := m.instancesOf(ctx, ref)
		if err != nil {
			return cloud.Machine{}, err
		}
		found = slices.DeleteFunc(found, func(i instance) bool { return i.terminated() })
		if len(found) == 0 {
			// A terminated instance does not prove that the next attempt has none.
			return cloud.Machine{}, m.existence.Missing(op, machineKey(ref.Owner, ref.ID))
		}
		m.existence.Creating(machineKey(ref.Owner, ref.ID))
		return new(slices.MinFunc(found, func(a, b instance) int { return cmp.Or(rank(&a)-rank(&b), older(a, b)) })).machine(), nil
	}
	i, err := m.instance(ctx, ref.Cloud)
	switch {
	case err != nil:
		return cloud.Machine{}, err
	case !ref.Named(i.tags):
		return cloud.Machine{}, wrongOwner(op, ref)
	case i.terminated():
		return cloud.Machine{}, i.gone(op)
	}
	return i.machine(), nil
}

// rank orders live instances before those that are being terminated.
func rank(i *instance) int {
	if i.live() {
		return 0
	}
	return 1
}

func wrongOwner(op string, ref cloud.MachineRef) error {
	return fault.New(fault.Conflict, op, "instance %s does not carry the tags of machine %s of cluster %s", ref.Cloud, ref.ID, ref.Owner.Cluster.Name)
}

// ListMachines implements cloud.Provider. Terminated instances are left out.
func (m *machines) ListMachines(ctx context.Context, owner cloud.Owner) ([]cloud.Machine, error) {
	if owner.Cluster.UID == "" {
		return nil, fault.New(fault.Internal, "list instances", "the owner has no cluster uid")
	}
	all, err := m.describeInstances(ctx, "list instances", filter("tag:"+tagCluster, owner.Cluster.UID))
	if err != nil {
		return nil, err
	}
	out := []cloud.Machine{}
	for n := range all {
		if i := &all[n]; owner.Has(i.tags) && i.tags[tagMachine] != "" && !i.terminated() {
			out = append(out, i.machine())
		}
	}
	slices.SortFunc(out, cloud.CompareMachines)
	return out, nil
}

// DeleteMachine implements cloud.Provider. It terminates all instances with the machine's
// identity, duplicates included. The machine is gone when the cloud shows it as terminated, or
// when it has been invisible for the absence window.
func (m *machines) DeleteMachine(ctx context.Context, ref cloud.MachineRef) (bool, error) {
	const op = "terminate instance"
	found, err := m.instancesOf(ctx, ref)
	if err != nil {
		return false, err
	}
	var missing error
	if ref.Cloud == "" {
		// The machine is known by its tags only.
		if !slices.ContainsFunc(found, func(i instance) bool { return !i.terminated() }) {
			missing = m.existence.Missing(op, machineKey(ref.Owner, ref.ID))
		}
	} else if !slices.ContainsFunc(found, func(i instance) bool { return i.id == ref.Cloud }) {
		i, err := m.instance(ctx, ref.Cloud)
		switch {
		case fault.Is(err, fault.NotFound, fault.NotYet):
			missing = err
		case err != nil:
			return false, err
		case !ref.Named(i.tags):
			return false, wrongOwner(op, ref)
		default:
			found = append(found, i)
		}
	}
	ending := slices.ContainsFunc(found, func(i instance) bool { return i.ending() })
	if live := slices.DeleteFunc(found, func(i instance) bool { return !i.live() }); len(live) > 0 {
		return false, m.terminate(ctx, live[0].tags[tagName], live)
	}
	if ending {
		return false, nil
	}
	if missing != nil && !fault.Is(missing, fault.NotFound) {
		return false, missing
	}
	return true, nil
}

// RestartMachine implements cloud.Restarter. EC2 resets an instance that has not shut down within a few minutes (API reference,
// RebootInstances). A stop and a start would change its public address.
func (m *machines) RestartMachine(ctx context.Context, ref cloud.MachineRef) error {
	found, err := m.GetMachine(ctx, ref)
	if err != nil {
		return err
	}
	_, err = send(ctx, m.calls, httpcall.Request{Op: "reboot instance " + found.Name, Verb: httpcall.Change}, m.ec2.RebootInstances,
		&ec2.RebootInstancesInput{InstanceIds: []string{found.Ref.Cloud}})
	return err
}

// StartMachine implements cloud.Starter.
func (m *machines) StartMachine(ctx context.Context, ref cloud.MachineRef) error {
	found, err := m.GetMachine(ctx, ref)
	if err != nil || found.State != cloud.MachineStopped {
		return err
	}
	_, err = send(ctx, m.calls, httpcall.Request{Op: "start instance " + found.Name, Verb: httpcall.Change}, m.ec2.StartInstances,
		&ec2.StartInstancesInput{InstanceIds: []string{found.Ref.Cloud}})
	return err
}
