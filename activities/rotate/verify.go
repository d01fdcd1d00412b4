package rotate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ProveRotationInput names a node that has the machine config of a phase.
type ProveRotationInput struct {
	RotationInput
	Target wire.UpgradeTarget    `json:"target"`
	Phase  cluster.RotationPhase `json:"phase"`
	// Stable is for how long the node must be as the phase wants it.
	Stable time.Duration `json:"stable"`
}

// ProveRotation returns when a node shows by its answers that it has a phase of a rotation, and is healthy: which certificates it accepts and
// presents, which tokens its API server accepts, that its static pods run with the current secrets, and that its kubelet works after its restart.
// In the last phase this proves that the old secret is refused. It changes nothing. Errors: NotYet, with what is missing, when the time is over.
func (a *Rotations) ProveRotation(ctx context.Context, in ProveRotationInput) error {
	r, err := a.open(ctx, in.RotationInput)
	if err != nil {
		return err
	}
	p := proof{Rotations: a, rotating: r, in: in}
	hold := attempt.Stable{Need: in.Stable}
	return attempt.Poll(ctx, fmt.Sprintf("verify that %s has reached the phase %s", in.Target.Node.Name, in.Phase), a.Timing.Poll,
		func(ctx context.Context) (bool, string, error) {
			missing, err := p.check(ctx)
			if err != nil || missing != "" {
				hold.Broken()
				return false, missing, err
			}
			done, saw := hold.Holds()
			return done, saw, nil
		})
}

// proof is a running ProveRotation.
type proof struct {
	*Rotations
	rotating
	in ProveRotationInput
	// heartbeats are the different times that the kubelet's Lease has had during this attempt.
	heartbeats []time.Time
}

// check returns what is missing.
func (p *proof) check(ctx context.Context) (string, error) {
	t := p.in.Target
	switch p.Secret {
	case cluster.TalosCA:
		return p.connections(ctx, func(ctx context.Context, bundle secrets.Value) error {
			_, err := p.probe(ctx, bundle)
			return err
		})
	case cluster.MachineToken:
		return p.takesToken(ctx)
	}
	if t.Role != cluster.RoleControlPlane { // the kubelet of a control plane shows itself by the static pods
		if missing, err := p.restarted(ctx); err != nil || missing != "" {
			return missing, err
		}
	}
	if _, missing, err := p.Kube.NodeReady(ctx, activities.NodeWorkInput{Ref: p.in.Ref, Target: t}); err != nil || missing != "" {
		return missing, err
	}
	if p.Secret == cluster.KubernetesCA && p.in.Phase == cluster.RotationDrop {
		if missing, err := p.kubelet(ctx); err != nil || missing != "" {
			return missing, err
		}
	}
	if t.Role != cluster.RoleControlPlane {
		return "", nil
	}
	if missing, err := p.Kube.Serving(ctx, p.in.Ref, t, nil); err != nil || missing != "" {
		return missing, err
	}
	switch p.Secret {
	case cluster.KubernetesCA:
		return p.connections(ctx, p.listNodes)
	case cluster.AggregatorCA, cluster.BootstrapToken:
		return p.credentials(ctx)
	case cluster.ServiceAccountKey:
		return p.tokenKeys(ctx)
	}
	return "", nil
}

func (p *proof) probe(ctx context.Context, bundle secrets.Value) (live.NodeProbe, error) {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	return p.Machines.Probe(ctx, bundle, p.in.Target.Node.Address)
}

// takesToken checks that the node answers, with a Talos whose trustd and whose requests for certificates follow the token of the active config.
// Only nodes reach trustd, so the old token cannot be tried. Errors: Invalid for a node that was rolled back to an older Talos.
func (p *proof) takesToken(ctx context.Context) (string, error) {
	seen, err := p.probe(ctx, p.bundle)
	if err != nil {
		return "it does not answer", err
	}
	if why := rotationplan.KeepsMachineToken(seen.Version); why != "" {
		return "", fault.New(fault.Invalid, "replace the "+string(p.Secret), "%s", why)
	}
	return "", nil
}

// renewalsNeeded is how often a kubelet must renew its Lease. The first time may be the last act of the kubelet that Talos is about to stop.
const renewalsNeeded = 2

// restarted checks that the kubelet has reached the API since it got the config. A Node stays Ready for most of a minute without a kubelet.
func (p *proof) restarted(ctx context.Context) (string, error) {
	api, err := p.Objects.OpenRotation(ctx, p.rec, p.bundle, "")
	if err != nil {
		return "", err
	}
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	at, err := api.KubeletHeartbeat(ctx, p.in.Target.Node.Name)
	if err != nil {
		return activities.APISilent, err
	}
	if !slices.ContainsFunc(p.heartbeats, at.Equal) {
		p.heartbeats = append(p.heartbeats, at)
	}
	if len(p.heartbeats) <= renewalsNeeded {
		return "its kubelet has not renewed its Lease twice since it got the config", nil
	}
	return "", nil
}

// connections tries credentials of both authorities.
func (p *proof) connections(ctx context.Context, connect func(context.Context, secrets.Value) error) (string, error) {
	for _, try := range rotationplan.RotationProofs(p.in.Phase) {
		bundle, err := p.Secrets.Client(p.versions, p.Secret, try.Shows, try.Trusts)
		if err != nil {
			return "", err
		}
		err = connect(ctx, bundle)
		refused := fault.Is(err, fault.Unauthorized)
		switch {
		case err != nil && !refused:
			return "it does not answer", err
		case refused && try.Accepted:
			return fmt.Sprintf("it rejects the %s CA, or presents a certificate of the old one: %s", try.Shows, fault.MessageOf(err)), nil
		case !refused && !try.Accepted:
			return "it still accepts certificates of the " + string(try.Shows) + " CA", nil
		}
	}
	return "", nil
}

// listNodes calls the API server of the node. It needs permissions, since anybody may ask whether an API server is ready.
func (p *proof) listNodes(ctx context.Context, bundle secrets.Value) error {
	api, err := p.Kube.Kube.Open(ctx, p.rec, bundle, p.in.Target.Node.Address)
	if err != nil {
		return err
	}
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	_, err = api.Nodes(ctx)
	return err
}

// kubelet checks that the node's kubelet has a certificate that API servers accept which have dropped the old authority.
func (p *proof) kubelet(ctx context.Context) (string, error) {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	// The node answers clients of the record's bundle, and that has the new authority of Kubernetes in this phase.
	signed, err := p.Secrets.KubeletSigned(ctx, p.bundle, p.in.Target.Node.Address)
	if err == nil && !signed {
		return "its kubelet has a certificate of the old CA", nil
	}
	return "", err
}

// credentials checks that the node's API server accepts the version in use, and in the last phase that it refuses the old one.
func (p *proof) credentials(ctx context.Context) (string, error) {
	api, err := p.Objects.OpenRotation(ctx, p.rec, p.bundle, p.in.Target.Node.Address)
	if err != nil {
		return "", err
	}
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	used := rotationplan.SecretsOf(p.in.Phase)[0]
	if ok, err := p.accepts(ctx, api, p.rotating, used); err != nil || !ok {
		return fmt.Sprintf("its API server does not accept the %s %s", used, p.Secret), err
	}
	if p.in.Phase != cluster.RotationDrop {
		return "", nil
	}
	if ok, err := p.accepts(ctx, api, p.rotating, rotationplan.OldSecret); err != nil || ok {
		return "its API server does not refuse the old " + string(p.Secret), err
	}
	return "", nil
}

// accepts tries a credential of one version of the secret.
func (a *Rotations) accepts(ctx context.Context, api RotationAPI, r rotating, version rotationplan.SecretVersion) (bool, error) {
	bundle := r.versions.Old
	if version == rotationplan.NewSecret {
		bundle = r.versions.New
	}
	credential, err := a.Secrets.Credential(bundle, r.Secret)
	if err != nil {
		return false, err
	}
	return api.Accepts(ctx, r.Secret, credential)
}

// tokenKeys checks which keys the node's API server accepts, and with which it signs.
func (p *proof) tokenKeys(ctx context.Context) (string, error) {
	api, err := p.Objects.OpenRotation(ctx, p.rec, p.bundle, p.in.Target.Node.Address)
	if err != nil {
		return "", err
	}
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	accepted, signing, err := api.TokenKeys(ctx)
	if err != nil {
		return activities.APISilent, err
	}
	order := rotationplan.SecretsOf(p.in.Phase)
	for version, bundle := range map[rotationplan.SecretVersion]secrets.Value{rotationplan.OldSecret: p.versions.Old, rotationplan.NewSecret: p.versions.New} {
		id, err := p.Secrets.TokenKey(bundle)
		if err != nil {
			return "", err
		}
		if has, want := slices.Contains(accepted, id), slices.Contains(order, version); has != want {
			return fmt.Sprintf("its API server accepts tokens of the %s key: %t, expected %t", version, has, want), nil
		}
		if (signing == id) != (order[0] == version) {
			return "its API server signs tokens with the other key", nil
		}
	}
	return "", nil
}
