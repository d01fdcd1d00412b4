package world

import (
	"context"
	"encoding/pem"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/worker/adapter"
)

// authorities are certificates of authorities: the one that signs, and further ones that are accepted.
type authorities []string

func authoritiesOf(texts ...[]byte) (out authorities) {
	for _, text := range texts {
		for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
			out = append(out, string(block.Bytes))
		}
	}
	return out
}

// admit reports whether both sides of a connection accept the other's certificate.
func (a authorities) admit(peer authorities) bool {
	return len(a) > 0 && len(peer) > 0 && slices.Contains(a, peer[0]) && slices.Contains(peer, a[0])
}

// trust has the authorities of a node or of a client.
type trust struct{ talosCAs, kubeCAs authorities }

// Rotating returns the product's way to replace secrets, with the nodes of this world.
func (w *World) Rotating() rotate.RotatingSecrets { return rotating{w: w} }

type rotating struct {
	adapter.Rotating
	w *World
}

func (r rotating) KubeletSigned(ctx context.Context, bundle secrets.Value, address string) (bool, error) {
	client, err := r.w.configs.client(bundle)
	if err != nil {
		return false, err
	}
	return readNode(ctx, machineAPI{r.w}, bundle, address, func(m *machine) bool { return slices.Contains(client.kubeCAs, m.kubeletCA) })
}

// Credential has an authority stand for the certificates that it signs.
func (r rotating) Credential(bundle secrets.Value, name cluster.SecretName) (secrets.Value, error) {
	if name == cluster.BootstrapToken {
		return r.Rotating.Credential(bundle, name)
	}
	authority, err := r.Authority(bundle, name)
	return secrets.NewValue(authority), err
}

func (k kubeAPI) Accepts(ctx context.Context, name cluster.SecretName, credential secrets.Value) (ok bool, err error) {
	err = k.read(ctx, func(s *kubeState) error {
		if name == cluster.BootstrapToken {
			ok = s.tokens[string(credential.Reveal())]
			return nil
		}
		m, err := k.server()
		ok = err == nil && slices.Contains(m.services.aggregatorCAs, authoritiesOf(credential.Reveal())[0])
		return err
	})
	return ok, err
}

func (k kubeAPI) DeleteBootstrapToken(ctx context.Context, former, _ secrets.Value) ([]string, error) {
	return nil, k.write(ctx, func(s *kubeState) error {
		s.setToken(string(former.Reveal()), false)
		return nil
	})
}

func (k kubeAPI) Revoke(ctx context.Context, revoked cluster.Revoked) error {
	return k.write(ctx, func(s *kubeState) error {
		if k.w.faults[WebhookFails] {
			return fault.New(fault.Unavailable, "delete a Secret", "%s", WebhookFails)
		}
		for token := range s.tokens {
			if id, _, _ := strings.Cut(token, "."); slices.Contains(revoked.Tokens, id) {
				s.setToken(token, false)
			}
		}
		return nil
	})
}

// BootstrapTokens returns how many the Kubernetes API of a cluster accepts; 0 if it does not answer.
func (w *World) BootstrapTokens(of cluster.Ref) (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if servers := w.apiServers(of); len(servers) > 0 {
		n = count(slices.Collect(maps.Values(servers[0].etcd.state.tokens)), func(exists bool) bool { return exists })
	}
	return n
}

func (k kubeAPI) RootPublished(ctx context.Context, authority []byte) error {
	return k.read(ctx, func(*kubeState) error {
		for _, m := range k.w.apiServers(k.of) {
			if !slices.Contains(m.services.kubeCAs, authoritiesOf(authority)[0]) {
				return fault.New(fault.NotYet, "look for the new authority", "%s does not publish it", m.Name)
			}
		}
		return nil
	})
}

func (k kubeAPI) TokenKeys(ctx context.Context) (accepted []string, signing string, err error) {
	err = k.line().read(ctx, func() error {
		m, err := k.server()
		if err == nil {
			accepted, signing = m.services.tokenKeys, m.services.tokenKeys[0]
		}
		return err
	})
	return accepted, signing, err
}

// RestartClients restarts the next of the workloads of AddStorageDaemons, as the product's client does, whose own tests show that.
func (k kubeAPI) RestartClients(ctx context.Context, at time.Time, tier cluster.ClientTier, _ ...live.WorkloadRef) (out []live.WorkloadRef, err error) {
	err = k.write(ctx, func(*kubeState) error {
		if tier != cluster.TierOthers {
			return nil
		}
		out, err = k.w.daemons.restart(at, k.w.faults[BudgetBlocks], func(name string) { k.note(ctx, RolledOut, name) })
		return err
	})
	return out, err
}

func (k kubeAPI) EvictOldPods(ctx context.Context, _ live.WorkloadRef, _ time.Time) (int, error) {
	return 0, k.Ready(ctx)
}

// TokenLife is Kubernetes' default of expirationSeconds for the tokens of pods.
func (k kubeAPI) TokenLife(ctx context.Context) (time.Duration, error) {
	return time.Hour, k.Ready(ctx)
}

func (k kubeAPI) RenewTokens(ctx context.Context, _ string) ([]string, error) {
	return nil, k.Ready(ctx)
}

// AddOldToken gives all clusters, and their backups, a Secret with a token that their API servers refuse.
func (w *World) AddOldToken(secret string) { w.change(func() { w.oldToken = secret }) }

func (k kubeAPI) RenewRefusedTokens(ctx context.Context, _ string) (out []string, err error) {
	err = k.write(ctx, func(*kubeState) error {
		if k.w.oldToken != "" && k.w.faults[WebhookFails] {
			return fault.New(fault.Unavailable, "change a Secret", "%s", WebhookFails)
		}
		out = strings.Fields(k.w.oldToken)
		return nil
	})
	return out, err
}

func (k kubeAPI) RewriteSecrets(ctx context.Context, _ func(string)) (int, error) {
	return 0, k.Ready(ctx)
}

func (k kubeAPI) ReplaceExtensionTrust(ctx context.Context, _, _ []byte) error { return k.Ready(ctx) }

// KubeletHeartbeat has a kubelet that runs renew its Lease every ten seconds, a quarter of the default of nodeLeaseDurationSeconds.
func (k kubeAPI) KubeletHeartbeat(ctx context.Context, node string) (at time.Time, err error) {
	err = k.read(ctx, func(*kubeState) error {
		if slices.ContainsFunc(k.w.machines, func(m *machine) bool { return m.cluster() == k.of && m.Name == node && m.services != nil }) {
			at = time.Now().Truncate(10 * time.Second)
		}
		return nil
	})
	return at, err
}
