package remedy

import "strconv"

// Object is an object of Kubernetes. Type is its kind as kubectl takes it, such as "job.batch". Namespace is empty for one of the whole cluster.
type Object struct{ Namespace, Type, Name string }

func kubectl(namespace string, words ...string) Remedy {
	if namespace == "" {
		return "kubectl " + command(words...)
	}
	return "kubectl " + command("-n", namespace) + " " + command(words...)
}

func (o Object) kubectl(verb string, rest ...string) Remedy {
	return kubectl(o.Namespace, append([]string{verb, o.Type, o.Name}, rest...)...)
}

// Describe shows why an object is not ready.
func Describe(o Object) Remedy { return o.kubectl("describe") }

// HookLog shows why the Job or Pod of a chart's hook has failed.
func HookLog(o Object) Remedy { return kubectl(o.Namespace, "logs", o.Type+"/"+o.Name) }

// Uncordon lets pods be scheduled on a node that a person has cordoned.
func Uncordon(node string) Remedy { return kubectl("", "uncordon", node) }

// Taint gives a node a taint that it has lost, written as KEY=VALUE:EFFECT. The node may have it with another value.
func Taint(node, taint string) Remedy {
	return kubectl("", "taint", "node", node, taint, "--overwrite")
}

// RestartWorkload restarts a workload whose disruption budget does not let Ichor do so.
func RestartWorkload(o Object) Remedy {
	return kubectl(o.Namespace, "rollout", "restart", o.Type+"/"+o.Name)
}

// Recreate deletes an object without data, so that it can be created with another value in an immutable field.
func Recreate(o Object) Remedy { return o.kubectl("delete") }

// RecreateStatefulSet is Recreate for a StatefulSet, whose pods and claims stay.
func RecreateStatefulSet(o Object) Remedy { return o.kubectl("delete", "--cascade=orphan") }

// PatchLeftover removes a field that conflicts with a change, by a JSON merge patch.
func PatchLeftover(o Object, patch string) Remedy {
	return o.kubectl("patch", "--type", "merge", "-p", patch)
}

// EditLeftover opens an object with a field that conflicts with a change, where no patch is known.
func EditLeftover(o Object) Remedy { return o.kubectl("edit") }

// SigningKeys shows the public keys that verify the tokens of service accounts.
func SigningKeys() Remedy { return kubectl("", "get", "--raw", "/openid/v1/jwks") }

// RenewToken lets Kubernetes issue a new token for the Secret of a service account.
func RenewToken(namespace, secret string) Remedy {
	return Object{namespace, "secret", secret}.kubectl("patch", "-p", `{"data":{"token":null}}`)
}

// RevokeAgain deletes the objects of kube-system, written as TYPE/NAME, with which a restored snapshot accepts revoked secrets.
func RevokeAgain(objects ...string) Remedy {
	return kubectl("kube-system", append([]string{"delete", "--ignore-not-found"}, objects...)...)
}

// annotateCluster changes an annotation of a Cluster object. Flux takes back what other field managers have set.
func annotateCluster(namespace, name, annotation string) Remedy {
	return kubectl(namespace, "annotate", "--overwrite", "--field-manager=flux-client-side-apply", "clusters.ichor.dev", name, annotation)
}

// RetryObject lets a Cluster object try again what has failed or was cancelled. The number must be one that the object has not had.
func RetryObject(namespace, name string, number int64) Remedy {
	return annotateCluster(namespace, name, "ichor.dev/retry="+strconv.FormatInt(number, 10))
}

// ApproveObject lets a Cluster object delete node groups, which are separated by commas.
func ApproveObject(namespace, name, groups string) Remedy {
	return annotateCluster(namespace, name, "ichor.dev/remove-groups="+groups)
}

// ResumeObject lets a suspended Cluster object change or delete its cluster.
func ResumeObject(namespace, name string) Remedy {
	return annotateCluster(namespace, name, "ichor.dev/suspend-")
}
