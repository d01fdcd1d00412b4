// Package pod runs the pod of the preset cluster-autoscaler, whose containers the simulated kubelets do not run. The real autoscaler gets the
// pod's arguments, files and service account, and the real socat what the API server asks of a kubelet.
//
// It differs from a node in this: paths lead to a folder, a free port takes the place of the pod's own loopback, and nothing is restarted.
package pod

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// ownAddress is where the autoscaler dials inside its pod.
const ownAddress = "127.0.0.1:8086"

// Runtime runs the pods of one cluster.
type Runtime struct {
	// Program is the autoscaler, and Args follow those of the pod.
	Program string
	Args    []string
	// Log is the file of the autoscaler's output.
	Log string

	t      *testing.T
	config *rest.Config
	api    kubernetes.Interface

	mu   sync.Mutex
	pods map[string]*Pod
	// kubelets are the addresses that are served.
	kubelets map[string]bool
	broken   bool
	waits    error
}

// Pod is one that runs.
type Pod struct {
	// Files is the folder of the cloud config and the certificates, and Address is where the autoscaler dials.
	Files, Address string
	Image          string

	life context.Context
	end  func()
}

// Start follows the cluster until the test ends. The API need not answer yet.
func (r *Runtime) Start(t *testing.T, config *rest.Config) {
	r.t, r.config, r.api, r.pods, r.kubelets = t, config, kubernetes.NewForConfigOrDie(config), map[string]*Pod{}, map[string]bool{}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx := t.Context(); ctx.Err() == nil; time.Sleep(500 * time.Millisecond) {
			if err := r.sync(ctx); err != nil {
				r.waits = err
			}
		}
		r.keep(nil)
	}()
	t.Cleanup(func() {
		if <-done; t.Failed() {
			t.Logf("the last wait of a pod: %v\n--- autoscaler\n%s", r.waits, proc.Tail(r.Log, 30))
		}
	})
}

// Pods returns those that run, by name.
func (r *Runtime) Pods() map[string]*Pod {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.pods)
}

// Break ends all pods' processes, and gives later pods an image without socat.
func (r *Runtime) Break() {
	r.mu.Lock()
	r.broken = true
	r.mu.Unlock()
	r.keep(nil)
}

// keep ends the pods that have other names.
func (r *Runtime) keep(names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, p := range r.pods {
		if !slices.Contains(names, name) {
			p.end()
			delete(r.pods, name)
		}
	}
}

func (r *Runtime) sync(ctx context.Context) error {
	list, err := r.api.CoreV1().Pods("").List(ctx, metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=ichor-autoscaler"})
	if err != nil {
		return err
	}
	var names []string
	for i := range list.Items {
		p := &list.Items[i]
		if p.Spec.NodeName == "" || p.DeletionTimestamp != nil {
			continue
		}
		if names = append(names, p.Name); r.Pods()[p.Name] == nil {
			err = errors.Join(err, r.run(ctx, p))
		}
	}
	r.keep(names)
	return err
}

// run starts a pod once its volumes can be mounted.
func (r *Runtime) run(ctx context.Context, p *corev1.Pod) error {
	if err := r.serveKubelet(ctx, p.Spec.NodeName); err != nil {
		return err
	}
	address, noPort := proc.FreeAddress()
	metrics, noSecondPort := proc.FreeAddress()
	c, root := p.Spec.Containers[0], r.t.TempDir()
	mount := c.VolumeMounts[0]
	here := strings.NewReplacer(mount.MountPath, root, ownAddress, address)
	files, err := r.files(ctx, p, mount.Name)
	for name, body := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(root, name), []byte(here.Replace(body)), 0o600))
	}
	kubeconfig, noToken := r.kubeconfig(ctx, p)
	if err := errors.Join(noPort, noSecondPort, err, noToken); err != nil {
		return err
	}
	args := []string{"--kubeconfig=" + kubeconfig, "--address=" + metrics}
	for _, arg := range c.Args {
		args = append(args, here.Replace(arg))
	}
	autoscaler, err := proc.Start(proc.Spec{Path: r.Program, Args: append(args, r.Args...), Log: r.Log})
	if err != nil {
		return err
	}
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pods[p.Name] = &Pod{Files: root, Address: address, Image: c.Image, life: life, end: func() { cancel(); _ = autoscaler.Stop() }}
	return nil
}

// files returns those of a projected volume.
func (r *Runtime) files(ctx context.Context, p *corev1.Pod, volume string) (map[string]string, error) {
	out := map[string]string{}
	for _, s := range p.Spec.Volumes[slices.IndexFunc(p.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == volume })].Projected.Sources {
		if s.ConfigMap != nil {
			m, err := r.api.CoreV1().ConfigMaps(p.Namespace).Get(ctx, s.ConfigMap.Name, metav1.GetOptions{})
			if err != nil {
				return nil, err
			}
			maps.Copy(out, m.Data)
			continue
		}
		secret, err := r.api.CoreV1().Secrets(p.Namespace).Get(ctx, s.Secret.Name, metav1.GetOptions{})
		if err != nil {
			return nil, err
		}
		for _, item := range s.Secret.Items {
			if out[item.Path] = string(secret.Data[item.Key]); out[item.Path] == "" {
				return nil, fmt.Errorf("references non-existent secret key: %s", item.Key)
			}
		}
	}
	return out, nil
}

// kubeconfig writes one for the pod's service account.
func (r *Runtime) kubeconfig(ctx context.Context, p *corev1.Pod) (file string, _ error) {
	accounts := r.api.CoreV1().ServiceAccounts(p.Namespace)
	token, err := accounts.CreateToken(ctx, p.Spec.ServiceAccountName, &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	if err != nil {
		return "", err
	}
	type object = map[string]any
	body, err := json.Marshal(object{
		"apiVersion": "v1", "kind": "Config", "current-context": "pod",
		"clusters": []object{{"name": "pod", "cluster": object{"server": r.config.Host, "certificate-authority-data": r.config.CAData}}},
		"users":    []object{{"name": "pod", "user": object{"token": token.Status.Token}}},
		"contexts": []object{{"name": "pod", "context": object{"cluster": "pod", "user": "pod"}}},
	})
	file = filepath.Join(r.t.TempDir(), "kubeconfig")
	return file, errors.Join(err, os.WriteFile(file, body, 0o600))
}
