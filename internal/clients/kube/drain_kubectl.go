package kube

import (
	"context"
	"io"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	appsclient "k8s.io/client-go/kubernetes/typed/apps/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/kubectl/pkg/drain"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// selectPods lets kubectl's filters choose the pods to evict. Those that the options protect are returned if the machine is
// deleted next, since a group waits until they are gone. Otherwise they are the error Invalid.
func (dr *Drainer) selectPods(ctx context.Context, d live.Drain, pods []corev1.Pod) (chosen []corev1.Pod, protected []live.RemainingPod, err error) {
	op := "drain node " + d.Node.Name
	view := &podView{Interface: dr.all, pods: pods, trustsOwners: d.Final}
	helper := &drain.Helper{
		Ctx: ctx, Client: view, Force: d.Options.Force, GracePeriodSeconds: d.Options.GraceSeconds,
		IgnoreAllDaemonSets: true, DeleteEmptyDirData: d.Options.DeleteEmptyDir, Out: io.Discard, ErrOut: io.Discard,
	}
	list, refusals := helper.GetPodsForDeletion(d.Node.Name)
	if view.failed != nil {
		return nil, nil, APIError(op, view.failed)
	}
	if len(refusals) > 0 && (!d.Final || list == nil) {
		reasons := make([]string, 0, len(refusals))
		for _, r := range refusals {
			reasons = append(reasons, optionNames.Replace(r.Error()))
		}
		slices.Sort(reasons)
		return nil, nil, fault.New(fault.Invalid, op, "%s", strings.Join(reasons, "; "))
	}
	chosen = list.Pods()
	for i := range pods {
		p := &pods[i]
		if staysOnNode(p) || slices.ContainsFunc(chosen, func(o corev1.Pod) bool { return o.Namespace == p.Namespace && o.Name == p.Name }) {
			continue
		}
		why := "has an emptyDir, and the option deleteEmptyDir is false; delete it yourself"
		if !d.Options.Force && metav1.GetControllerOf(p) == nil {
			why = "has no controller that would start it again elsewhere; delete it yourself"
		}
		protected = append(protected, live.RemainingPod{Namespace: p.Namespace, Name: p.Name, Why: why})
	}
	return chosen, protected, nil
}

// optionNames replaces kubectl's flags in messages by the options of Ichor with the same meaning.
var optionNames = strings.NewReplacer(
	"cannot delete", "may not evict",
	"use --force to override", "the option force overrides it",
	"use --delete-emptydir-data to override", "the option deleteEmptyDir overrides it",
)

// podView shows kubectl's filters the pods that were listed already, and keeps
// the errors of the API, which the filters turn into text: an API that does not
// answer must not look like a pod that may not be evicted.
type podView struct {
	kubernetes.Interface
	pods []corev1.Pod
	// trustsOwners takes every DaemonSet to exist. The service account of a stand-alone group need not be allowed to read them, and
	// a pod that has lost its DaemonSet ends with the machine.
	trustsOwners bool
	failed       error
}

func (v *podView) CoreV1() coreclient.CoreV1Interface { return viewCore{v.Interface.CoreV1(), v} }
func (v *podView) AppsV1() appsclient.AppsV1Interface { return viewApps{v.Interface.AppsV1(), v} }

type viewCore struct {
	coreclient.CoreV1Interface
	view *podView
}

func (c viewCore) Pods(namespace string) coreclient.PodInterface {
	return viewPods{c.CoreV1Interface.Pods(namespace), c.view}
}

type viewPods struct {
	coreclient.PodInterface
	view *podView
}

func (p viewPods) List(context.Context, metav1.ListOptions) (*corev1.PodList, error) {
	return &corev1.PodList{Items: p.view.pods}, nil
}

type viewApps struct {
	appsclient.AppsV1Interface
	view *podView
}

func (a viewApps) DaemonSets(namespace string) appsclient.DaemonSetInterface {
	return viewDaemonSets{a.AppsV1Interface.DaemonSets(namespace), a.view}
}

type viewDaemonSets struct {
	appsclient.DaemonSetInterface
	view *podView
}

func (d viewDaemonSets) Get(ctx context.Context, name string, opts metav1.GetOptions) (*appsv1.DaemonSet, error) {
	if d.view.trustsOwners {
		return &appsv1.DaemonSet{}, nil
	}
	out, err := d.DaemonSetInterface.Get(ctx, name, opts)
	if err != nil && !apierrors.IsNotFound(err) && d.view.failed == nil {
		d.view.failed = err
	}
	return out, err
}
