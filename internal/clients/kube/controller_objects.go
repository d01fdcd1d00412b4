package kube

import (
	"context"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// maxCloudID is longer than the ids of clouds. Objects can have far longer values.
const maxCloudID = 128

// CloudObjects reads the Services, Gateways and PersistentVolumes that have resources in a cloud.
type CloudObjects struct {
	dynamic dynamic.Interface
}

// ControllerObjects lists the objects for which the controllers of a cloud make load balancers and volumes: all of them up to cluster.MaxControllerObjects, or
// an error. ListedAt is not set.
func (o *CloudObjects) ControllerObjects(ctx context.Context, of cluster.Controllers) (cluster.ControllerObjects, error) {
	balancers, err := o.balancers(ctx, of.BalancerID)
	if err != nil {
		return cluster.ControllerObjects{}, err
	}
	volumes, err := o.driverVolumes(ctx, of)
	if err != nil {
		return cluster.ControllerObjects{}, err
	}
	out := cluster.ControllerObjects{Balancers: balancers[:min(len(balancers), cluster.MaxControllerObjects)]}
	out.Volumes = volumes[:min(len(volumes), cluster.MaxControllerObjects-len(out.Balancers))]
	out.Omitted = len(balancers) + len(volumes) - len(out.Balancers) - len(out.Volumes)
	return out, nil
}

// gateway has the fields of the Gateway API's kind that are read.
type gateway struct {
	metav1.ObjectMeta `json:"metadata"`
	Status            struct {
		Addresses []struct {
			Type  string `json:"type"`
			Value string `json:"value"`
		} `json:"addresses"`
	} `json:"status"`
}

func (o *CloudObjects) balancers(ctx context.Context, idAnnotation string) ([]cluster.BalancerObject, error) {
	var out []cluster.BalancerObject
	err := eachObject(ctx, o.dynamic, corev1.SchemeGroupVersion.WithResource("services"), func(s *corev1.Service) {
		if s.Spec.Type != corev1.ServiceTypeLoadBalancer {
			return
		}
		b := cluster.BalancerObject{Object: "Service " + s.Namespace + "/" + s.Name, UID: string(s.UID)}
		if id := s.Annotations[idAnnotation]; len(id) <= maxCloudID {
			b.ID = id
		}
		for _, i := range s.Status.LoadBalancer.Ingress {
			if i.Hostname != "" {
				b.Hosts = append(b.Hosts, i.Hostname)
			}
		}
		out = append(out, b)
	})
	if err != nil {
		return nil, APIError("list Services", err)
	}
	// Most Ingresses and Gateways only repeat the host of their controller's Service.
	add := func(kind string, of metav1.ObjectMeta, host string) {
		if host != "" && !slices.ContainsFunc(out, func(b cluster.BalancerObject) bool { return slices.Contains(b.Hosts, host) }) {
			out = append(out, cluster.BalancerObject{Object: kind + " " + of.Namespace + "/" + of.Name, Hosts: []string{host}})
		}
	}
	err = eachObject(ctx, o.dynamic, networkingv1.SchemeGroupVersion.WithResource("ingresses"), func(in *networkingv1.Ingress) {
		for _, i := range in.Status.LoadBalancer.Ingress {
			add("Ingress", in.ObjectMeta, i.Hostname)
		}
	})
	if err != nil {
		return nil, APIError("list Ingresses", err)
	}
	err = eachObject(ctx, o.dynamic, schema.GroupVersionResource{Group: "gateway.networking.k8s.io", Version: "v1", Resource: "gateways"}, func(g *gateway) {
		for _, a := range g.Status.Addresses {
			if a.Type == "Hostname" {
				add("Gateway", g.ObjectMeta, a.Value)
			}
		}
	})
	if err != nil && !apierrors.IsNotFound(err) { // without the Gateway API
		return nil, APIError("list Gateways", err)
	}
	return out, nil
}

func (o *CloudObjects) driverVolumes(ctx context.Context, of cluster.Controllers) ([]cluster.VolumeObject, error) {
	driver := of.VolumeDriver
	var out []cluster.VolumeObject
	users := map[string]int{}
	err := eachObject(ctx, o.dynamic, corev1.SchemeGroupVersion.WithResource("persistentvolumes"), func(v *corev1.PersistentVolume) {
		csi := v.Spec.CSI
		if old := v.Spec.AWSElasticBlockStore; old != nil && of.InTreeEBS { // its id may be aws://ZONE/ID
			csi = &corev1.CSIPersistentVolumeSource{Driver: driver, VolumeHandle: path.Base(old.VolumeID)}
		}
		if csi == nil || csi.Driver != driver || len(csi.VolumeHandle) > maxCloudID {
			return
		}
		made := cluster.VolumeObject{
			Name: v.Name, Handle: csi.VolumeHandle, Retain: v.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimDelete,
		}
		if claim := v.Spec.ClaimRef; claim != nil {
			made.Claim = claim.Namespace + "/" + claim.Name
			// The provisioner names a volume after the uid of its claim. A copy of another cluster's PersistentVolume has the name
			// and the annotation, too, but no claim with that uid.
			made.Provisioned = v.Annotations["pv.kubernetes.io/provisioned-by"] == driver && v.Status.Phase == corev1.VolumeBound &&
				strings.HasSuffix(v.Name, "-"+string(claim.UID))
		}
		users[made.Handle]++
		out = append(out, made)
	})
	for i, v := range out {
		out[i].Provisioned = v.Provisioned && users[v.Handle] == 1
	}
	return out, APIError("list PersistentVolumes", err)
}

// eachObject calls f for the objects of a resource in all namespaces, page by page.
func eachObject[T any](ctx context.Context, client dynamic.Interface, resource schema.GroupVersionResource, f func(*T)) error {
	for opts := (metav1.ListOptions{Limit: volumesPerPage}); ; {
		list, err := client.Resource(resource).List(ctx, opts)
		if err != nil {
			return err
		}
		for _, item := range list.Items {
			var object T
			if err := runtime.DefaultUnstructuredConverter.FromUnstructured(item.Object, &object); err != nil {
				return err
			}
			f(&object)
		}
		if opts.Continue = list.GetContinue(); opts.Continue == "" {
			return nil
		}
	}
}
