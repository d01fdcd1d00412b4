package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

const podRolesName = "roles.ichor.dev"

// probeAccount gets a digest of all roles as its own, in dry runs. By it a client sees which version of the policy is in force.
const probeAccount = corev1.NamespaceNodeLease + "/default"

// GivePodsRoles applies the admission policy that gives new pods the token and the variables for the role of their service account. Without
// such roles it deletes the policy. It does nothing unless the API serves its kind, by default from Kubernetes 1.36 on.
// Errors: NotYet until it is in force.
func (c *Client) GivePodsRoles(ctx context.Context, has cluster.Roles) error {
	roles := map[string]string{}
	for _, p := range has.Pods {
		if p.Name != "" && (p.Addon == "" || p.Kept) {
			roles[p.Namespace+"/"+p.Name] = p.Role
		}
	}
	version := cluster.Digest(fmt.Append(nil, roles, has.Web))
	for _, obj := range podRolesPolicy(has.Web, roles, version) {
		op := "change " + describe(obj.GetKind(), "", podRolesName)
		err := preferVersion(c.Manifests, obj)
		switch {
		case meta.IsNoMatchError(err):
			return nil
		case err != nil:
			err = APIError(op, err)
		case len(roles) == 0:
			err = APIError(op, deleteNamed(ctx, c.Manifests, obj))
		default:
			err = c.Manifests.ApplyObject(ctx, obj, FieldManager)
		}
		if err != nil {
			return err
		}
	}
	if len(roles) > 0 && c.lacksRole(ctx, version) {
		return fault.New(fault.NotYet, "give pods their roles", "the admission policy is not in force")
	}
	return nil
}

// podRolesPolicy returns the policy and its binding. Containers keep the variables that they have.
func podRolesPolicy(web cluster.WebIdentity, roles map[string]string, version string) []*unstructured.Unstructured {
	const account = "(request.namespace + '/' + object.spec.?serviceAccountName.orValue('default'))"
	volume, mount := web.TokenVolume()
	patch := func(format string, args ...any) any {
		return map[string]any{"patchType": "JSONPatch", "jsonPatch": map[string]any{"expression": fmt.Sprintf(format, args...)}}
	}
	// add adds an element to a list of each container, unless it has one with that name.
	add := func(containers, list string, name any, element string) any {
		return patch(`object.spec.?%[1]s.orValue([]).transformList(i, c, !c.?%[2]s.orValue([]).exists(e, e.name == %[3]s), has(c.%[2]s) ?`+
			` JSONPatch{op: 'add', path: '/spec/%[1]s/' + string(i) + '/%[2]s/-', value: %[4]s} :`+
			` JSONPatch{op: 'add', path: '/spec/%[1]s/' + string(i) + '/%[2]s', value: [%[4]s]})`, containers, list, asCEL(name), element)
	}
	mutations := []any{patch(`object.spec.?volumes.orValue([]).exists(v, v.name == %[1]s) ? [] : has(object.spec.volumes) ?`+
		` [JSONPatch{op: 'add', path: '/spec/volumes/-', value: %[2]s}] : [JSONPatch{op: 'add', path: '/spec/volumes', value: [%[2]s]}]`,
		asCEL(web.Volume), asCEL(volume))}
	for _, containers := range []string{"initContainers", "containers"} {
		mutations = append(mutations, add(containers, "volumeMounts", web.Volume, asCEL(mount)),
			add(containers, "env", web.RoleVariable, fmt.Sprintf("{'name': %s, 'value': variables.role}", asCEL(web.RoleVariable))))
		for _, v := range web.Env {
			mutations = append(mutations, add(containers, "env", v.Key, asCEL(map[string]any{"name": v.Key, "value": v.Value})))
		}
	}
	names, _ := json.Marshal(roles) // strings in JSON are strings in CEL
	object := func(kind string, spec map[string]any) *unstructured.Unstructured {
		return &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": map[string]any{"name": podRolesName}, "spec": spec,
		}}
	}
	pods := map[string]any{"apiGroups": []any{""}, "apiVersions": []any{"v1"}, "operations": []any{"CREATE"}, "resources": []any{"pods"}}
	return []*unstructured.Unstructured{
		object("MutatingAdmissionPolicy", map[string]any{
			"reinvocationPolicy": "IfNeeded", "matchConstraints": map[string]any{"resourceRules": []any{pods}}, "mutations": mutations,
			"matchConditions": []any{map[string]any{"name": "has-a-role", "expression": fmt.Sprintf(
				"!('kubernetes.io/config.mirror' in object.metadata.?annotations.orValue({})) && "+
					"(%[1]s in %[2]s || %[1]s == '%[3]s' && request.?dryRun.orValue(false))",
				account, names, probeAccount)}},
			"variables": []any{map[string]any{"name": "role", "expression": fmt.Sprintf("%s[?%s].orValue('%s')", names, account, version)}},
		}),
		object("MutatingAdmissionPolicyBinding", map[string]any{"policyName": podRolesName}),
	}
}

// asCEL writes a value as an expression. Kubernetes takes maps and lists only if their elements have one type, so each is dynamic.
func asCEL(value any) string {
	var parts []string
	switch v := value.(type) {
	case map[string]any:
		for key, element := range v {
			parts = append(parts, asCEL(key)+": dyn("+asCEL(element)+")")
		}
		slices.Sort(parts)
		return "{" + strings.Join(parts, ", ") + "}"
	case []any:
		for _, element := range v {
			parts = append(parts, asCEL(element))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	}
	text, _ := json.Marshal(value) // a string, number or boolean
	return string(text)
}

// lacksRole reports whether a dry run shows that another version of the policy is in force, or none. Other admission controllers may refuse it.
func (c *Client) lacksRole(ctx context.Context, version string) bool {
	probe := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{GenerateName: "ichor-probe-"}}
	probe.Spec.Containers = []corev1.Container{{Name: "probe", Image: "probe"}}
	probe, err := c.Clientset.CoreV1().Pods(corev1.NamespaceNodeLease).Create(ctx, probe, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	return err == nil && !slices.ContainsFunc(probe.Spec.Containers[0].Env, func(v corev1.EnvVar) bool { return v.Value == version })
}
