//go:build systems

package roles

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const (
	controller = "ebs-csi-controller-sa"
	forSTS     = "sts.amazonaws.com"
)

// withDriver is a cluster with one worker node and the preset of the EBS driver.
func withDriver(s *e2e.System, name string) cluster.Cluster {
	spec := s.Upgradable(name, 1)
	spec.Spec.Talos.Version, spec.Spec.Kubernetes.Version = e2e.NewTalos, e2e.NewKubernetes
	spec.Spec.Addons = []cluster.Addon{{Preset: "aws-ebs-csi-driver", Chart: cluster.Chart{File: s.File(string(charts.EBSDriver().Archive))}}}
	spec.Spec.Updates = &cluster.UpgradeStrategy{SingleControlPlane: true, Stable: e2e.Briefly}
	return spec
}

func must(s *e2e.System, err error) {
	if s.T.Helper(); err != nil {
		s.T.Fatal(err)
	}
}

// token returns one of a service account in kube-system, as the kubelet gets it for a pod.
func token(s *e2e.System, name, account string, audiences ...string) string {
	s.T.Helper()
	got, err := s.Kube(name).CoreV1().ServiceAccounts(metav1.NamespaceSystem).CreateToken(s.T.Context(), account,
		&authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{Audiences: audiences}}, metav1.CreateOptions{})
	must(s, err)
	return got.Status.Token
}

// wantSTS exchanges a token for a role, as the SDK in a pod does, and wants the code of a refusal, or none.
func wantSTS(s *e2e.System, who, token, role, want string) {
	s.T.Helper()
	client := sts.New(sts.Options{Region: s.AWS["AWS_REGION"], BaseEndpoint: sdk.String(s.AWS["AWS_ENDPOINT_URL_STS"]), Retryer: sdk.NopRetryer{}})
	_, err := client.AssumeRoleWithWebIdentity(s.T.Context(),
		&sts.AssumeRoleWithWebIdentityInput{RoleArn: &role, RoleSessionName: sdk.String("pod"), WebIdentityToken: &token})
	got := ""
	if refused, ok := errors.AsType[smithy.APIError](err); ok {
		got, err = refused.ErrorCode(), nil
	}
	if must(s, err); got != want {
		s.T.Errorf("%s asks for %s: STS answers %q, want %q", who, path.Base(role), got, want)
	}
	s.T.Logf("%s asks for %s: %q", who, path.Base(role), got)
}

// roleIn returns the role of a container whose SDK would find a token for STS; empty if it names none.
func roleIn(s *e2e.System, pod corev1.PodSpec, c corev1.Container) string {
	s.T.Helper()
	env := map[string]string{}
	for _, v := range c.Env {
		env[v.Name] = v.Value
	}
	isToken := func(m corev1.VolumeMount) bool {
		return slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool {
			if v.Name != m.Name || v.Projected == nil {
				return false
			}
			t := v.Projected.Sources[0].ServiceAccountToken
			return t != nil && t.Audience == forSTS && path.Join(m.MountPath, t.Path) == env["AWS_WEB_IDENTITY_TOKEN_FILE"]
		})
	}
	if env["AWS_ROLE_ARN"] != "" && (!slices.ContainsFunc(c.VolumeMounts, isToken) || env["AWS_REGION"] == "") {
		s.T.Errorf("the container %s has a role, and no token or region: %+v", c.Name, pod)
	}
	return env["AWS_ROLE_ARN"]
}

// controllerRole returns the role of the driver's container; empty if it uses that of its node. Its sidecar has none.
func controllerRole(s *e2e.System, name string) string {
	s.T.Helper()
	d, err := s.Kube(name).AppsV1().Deployments(metav1.NamespaceSystem).Get(s.T.Context(), "ebs-csi-controller", metav1.GetOptions{})
	must(s, err)
	pod := d.Spec.Template.Spec
	if sidecar := roleIn(s, pod, pod.Containers[1]); sidecar != "" || !slices.Contains(pod.Containers[0].Args, "--extra-tags=ichor/volumes-of="+name) {
		s.T.Errorf("the sidecar has a role, or the driver does not tag its volumes: %+v", pod.Containers)
	}
	return roleIn(s, pod, pod.Containers[0])
}

// admitted returns the pod that the API server makes of one with a service account in kube-system, which it creates.
func admitted(s *e2e.System, name, account string) corev1.PodSpec {
	s.T.Helper()
	core := s.Kube(name).CoreV1()
	_, err := core.ServiceAccounts(metav1.NamespaceSystem).Create(s.T.Context(),
		&corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: account}}, metav1.CreateOptions{})
	must(s, err)
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: account}, Spec: corev1.PodSpec{
		ServiceAccountName: account, InitContainers: []corev1.Container{{Name: "prepare", Image: "example.com/c:1"}},
		Containers: []corev1.Container{{Name: "c", Image: "example.com/c:1", Env: []corev1.EnvVar{{Name: "AWS_REGION", Value: "us-east-1"}}}},
	}}
	pod, err = core.Pods(metav1.NamespaceSystem).Create(s.T.Context(), pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	must(s, err)
	return pod.Spec
}

// mayAttach reports whether a role may attach a volume with these tags.
func mayAttach(s *e2e.System, role string, tags map[string]string) bool {
	s.T.Helper()
	keys := map[string][]string{}
	for key, value := range tags {
		keys["aws:ResourceTag/"+key] = []string{value}
	}
	allowed, err := s.RoleAllows(s.T.Context(), role, "ec2:AttachVolume", "arn:aws:ec2:eu-central-1:123456789012:volume/vol-1", keys)
	must(s, err)
	return allowed
}

func volumeOf(name string) map[string]string { return map[string]string{"ichor/volumes-of": name} }

// wantAccepted wants the API server to accept a token.
func wantAccepted(s *e2e.System, name, token string) {
	s.T.Helper()
	stack.Eventually(s.T, "the token is accepted", func(ctx context.Context) error {
		review, err := s.Kube(name).AuthenticationV1().TokenReviews().Create(ctx,
			&authenticationv1.TokenReview{Spec: authenticationv1.TokenReviewSpec{Token: token}}, metav1.CreateOptions{})
		if err == nil && !review.Status.Authenticated {
			err = fmt.Errorf("it is refused: %s", review.Status.Error)
		}
		return err
	})
}
