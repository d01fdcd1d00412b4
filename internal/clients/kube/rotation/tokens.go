package rotation

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
)

const opTokenKeys = "read the keys of service accounts"

// acceptedKeys returns the ids of the keys whose tokens the API server accepts. There is at least one.
func (r Client) acceptedKeys(ctx context.Context) (accepted []string, err error) {
	raw, err := r.all.Discovery().RESTClient().Get().AbsPath("/openid/v1/jwks").Do(ctx).Raw()
	if err != nil {
		return nil, kube.APIError(opTokenKeys, err)
	}
	var keys struct {
		Keys []struct {
			ID string `json:"kid"`
		} `json:"keys"`
	}
	if err := json.Unmarshal(raw, &keys); err != nil || len(keys.Keys) == 0 {
		return nil, fault.New(fault.Unavailable, opTokenKeys, "the answer is not a list of keys")
	}
	for _, k := range keys.Keys {
		accepted = append(accepted, k.ID)
	}
	return accepted, nil
}

// TokenKeys returns the ids of the keys whose tokens the API server accepts, and that of the key with which it signs new ones.
func (r Client) TokenKeys(ctx context.Context) (accepted []string, signing string, err error) {
	if accepted, err = r.acceptedKeys(ctx); err != nil {
		return nil, "", err
	}
	// The shortest lifetime that Kubernetes allows. The token is not used.
	lifetime := int64(10 * time.Minute / time.Second)
	token, err := r.all.CoreV1().ServiceAccounts(metav1.NamespaceSystem).CreateToken(ctx, "default", &authenticationv1.TokenRequest{
		Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: &lifetime},
	}, metav1.CreateOptions{})
	if err != nil {
		return nil, "", kube.APIError(opTokenKeys, err)
	}
	return accepted, signingKey(token.Status.Token), nil
}

// signingKey returns the id of the key that signed a token; empty if the token does not name it.
func signingKey(token string) string {
	head, _, _ := strings.Cut(token, ".")
	raw, err := base64.RawURLEncoding.DecodeString(head)
	if err != nil {
		return ""
	}
	var header struct {
		Key string `json:"kid"`
	}
	if json.Unmarshal(raw, &header) != nil {
		return ""
	}
	return header.Key
}

const (
	// usualTokenLife is the lifetime of the tokens that pods get by default, and the shortest that TokenLife returns.
	usualTokenLife = time.Hour
	// longestTokenUse is the age at which a kubelet replaces every token.
	longestTokenUse = 24 * time.Hour
)

// TokenLife returns how long running pods may use the tokens that they have now.
func (r Client) TokenLife(ctx context.Context) (time.Duration, error) {
	pods, err := r.all.CoreV1().Pods(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return 0, kube.APIError("check the tokens of pods", err)
	}
	life := usualTokenLife
	for _, p := range pods.Items {
		for _, v := range p.Spec.Volumes {
			if v.Projected == nil {
				continue
			}
			for _, s := range v.Projected.Sources {
				if s.ServiceAccountToken != nil && s.ServiceAccountToken.ExpirationSeconds != nil {
					life = max(life, time.Duration(*s.ServiceAccountToken.ExpirationSeconds)*time.Second)
				}
			}
		}
	}
	return min(life, longestTokenUse), nil
}

// RenewTokens removes the tokens that another key than this has signed from Secrets of service accounts, and returns the names of these
// Secrets. The controller manager writes new ones. A restored snapshot may have tokens of several former keys.
func (r Client) RenewTokens(ctx context.Context, key string) ([]string, error) {
	all, err := r.tokenSecrets(ctx)
	if err != nil {
		return nil, err
	}
	return r.renewTokens(ctx, all, key, func(signer string) bool { return signer != key })
}

// RenewRefusedTokens is RenewTokens for the tokens that name a key which the API server does not accept. id names the occasion.
func (r Client) RenewRefusedTokens(ctx context.Context, id string) ([]string, error) {
	all, err := r.tokenSecrets(ctx)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	accepted, err := r.acceptedKeys(ctx)
	if err != nil {
		return nil, err
	}
	return r.renewTokens(ctx, all, id, func(signer string) bool { return signer != "" && !slices.Contains(accepted, signer) })
}

func (r Client) tokenSecrets(ctx context.Context) ([]corev1.Secret, error) {
	list, err := r.all.CoreV1().Secrets(metav1.NamespaceAll).List(ctx,
		metav1.ListOptions{FieldSelector: "type=" + string(corev1.SecretTypeServiceAccountToken)})
	if err != nil {
		return nil, kube.APIError("list the Secrets of service accounts", err)
	}
	return list.Items, nil
}

// renewedFor is the annotation of a Secret with the occasion on which its token was last removed.
const renewedFor = "ichor.dev/token-renewed-for"

// renewTokens removes the tokens whose signer is outdated. It returns all Secrets that have lost theirs on this occasion, so that a
// repeated call names them, too.
func (r Client) renewTokens(ctx context.Context, all []corev1.Secret, occasion string, outdated func(signer string) bool) ([]string, error) {
	const op = "renew the tokens in Secrets"
	body, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"annotations": map[string]string{renewedFor: occasion}}, "data": map[string]any{corev1.ServiceAccountTokenKey: nil},
	})
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, err)
	}
	var out []string
	for _, s := range all {
		if token := s.Data[corev1.ServiceAccountTokenKey]; len(token) > 0 && outdated(signingKey(string(token))) {
			_, err := r.all.CoreV1().Secrets(s.Namespace).Patch(ctx, s.Name, types.MergePatchType, body, metav1.PatchOptions{FieldManager: kube.FieldManager})
			if err := kube.APIError(op+": Secret "+s.Namespace+"/"+s.Name, err); err != nil && !fault.Is(err, fault.NotFound) {
				return out, err
			}
		} else if s.Annotations[renewedFor] != occasion {
			continue
		}
		out = append(out, s.Namespace+"/"+s.Name)
	}
	slices.Sort(out)
	return out, nil
}
