//go:build systems

package install

import (
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/s3"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const (
	// speed is how many times faster than real time the cloud runs.
	speed = 40
	// machines is the size of the cluster.
	machines = 2
)

// shop is the cluster of a new user.
type shop struct {
	*user
	system *stack.Stack
}

// firstCluster creates a cluster with the commands in a folder, and kills all of Ichor while that is in progress.
func firstCluster(t *testing.T, installed string, cloud stack.Cloud) shop {
	t.Helper()
	system := stack.Test(t, stack.Options{Bin: bin, CloudOnly: true, Speed: speed, UIPort: -1, Settings: stack.Scaled(speed)})
	system.Use(installed)
	s := shop{newUser(t, installed), system}
	// What leads to the simulated cloud, and nothing that leads to Temporal or a store.
	s.env = slices.DeleteFunc(system.Env(), regexp.MustCompile(`^(HOME=|PATH=|TEMPORAL_|ICHOR_STORE=)`).MatchString)

	s.ichor(0, "Ichor is running.", s.firstUp...)
	s.try(s.program, "store", "mirror", "--decline") // older releases lack the command
	example, err := cloud.Spec(root, "shop")
	if err != nil {
		t.Fatal(err)
	}
	// With --admin-cidrs, init asks no service for this machine's address. The versions are those of the other tests.
	s.ichor(0, "Wrote shop.yaml.", "init", "shop", "--yes", "--cloud", cloud.Name, "--zone", cloud.Zones[0], "--admin-cidrs", "127.0.0.0/8",
		"--talos", example.Spec.Talos.Version, "--kubernetes", example.Spec.Kubernetes.Version)
	s.env = append(s.env, "ICHOR_ACTIVITIES=199") // exported after ichor up
	s.ichor(0, "Saving ICHOR_ACTIVITIES", "apply", "-f", "shop.yaml", "--yes", "--detach")
	stack.Until(t, "the first machine", func() bool { return s.births().Created > 0 })
	s.kill(local.Supervisor, local.Worker, local.Temporal)

	account := map[string]string{"cloudscale": "CLOUDSCALE_API_TOKEN", "aws": "AWS_PROFILE"}[cloud.Name]
	s.env = []string{account + "=other"} // a new shell after a reboot, for another account
	s.ichor(6, "ichor up", "watch", "shop")
	s.ichor(0, "ichor up --env "+account+"\nIchor is running.", "up")
	s.env = nil
	s.ichor(0, "", "watch", "shop")
	s.wantReadyNodes()
	return s
}

func (s shop) births() stack.Births {
	s.t.Helper()
	b, err := s.system.Births(s.t.Context(), "shop-")
	if err != nil {
		s.t.Fatal(err)
	}
	return b
}

// wantReadyNodes requires a Ready node for each machine, and that no machine was created twice.
func (s shop) wantReadyNodes() {
	s.t.Helper()
	config, err := clientcmd.RESTConfigFromKubeConfig([]byte(s.ichor(0, "", "kubeconfig", "shop")))
	if err != nil {
		s.t.Fatal(err)
	}
	kube, err := kubernetes.NewForConfig(config)
	if err != nil {
		s.t.Fatal(err)
	}
	stack.Eventually(s.t, "Ready nodes", func(ctx context.Context) error {
		nodes, err := kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		ready := slices.DeleteFunc(nodes.Items, func(n corev1.Node) bool {
			return !slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
				return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
			})
		})
		if len(ready) != machines {
			return fmt.Errorf("%d nodes are Ready, want %d", len(ready), machines)
		}
		return nil
	})
	if b := s.births(); b.Created != machines || b.Deleted != 0 {
		promise.NoSurplus.Errorf(s.t, "machines: %+v, want %d created and none deleted", b, machines)
	}
}

// moveToSharedTemporal runs the shell blocks of the guide's last section, with the addresses of the test.
func (s shop) moveToSharedTemporal() {
	s.t.Helper()
	_, section, _ := strings.Cut(read(s.t, filepath.Join(root, "docs/guides/local.md")), "## Move to a shared Temporal and a bucket")
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, -1)
	if len(blocks) != 3 {
		s.t.Fatalf("the guide has %d shell blocks, want those that copy, export and take over", len(blocks))
	}
	objects, err := s3.New(s3.Options{Buckets: []string{"my-bucket"}})
	if err != nil {
		s.t.Fatal(err)
	}
	bucket := httptest.NewServer(objects)
	s.t.Cleanup(bucket.Close)
	if err := s.system.StartTemporal(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	here := strings.NewReplacer(
		"temporal.example.com:7233", s.system.TemporalAddress, "aws s3", "aws --endpoint-url "+bucket.URL+" s3", "&prefix=", "&endpoint="+bucket.URL+"&prefix=")
	s.env = []string{
		"PATH=" + filepath.Dir(s.program) + ":/usr/bin:/bin", // Debian's awscli, from make deps
		"AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret", "AWS_DEFAULT_REGION=eu-central-1", "AWS_EC2_METADATA_DISABLED=true",
	}
	shell := func(script string) string {
		s.t.Helper()
		code, out := s.try("/bin/sh", "-ec", here.Replace(script))
		if code != 0 {
			s.t.Fatalf("%s\n%s", script, out)
		}
		return out
	}

	s.ichor(0, "", "backup", "shop")
	shell(blocks[0][1])
	backups := s.ichor(0, "backups/shop/", "backups", "shop", "-o", "json")
	s.ichor(4, "--adopt-store", s.firstUp...) // by habit, which would start a second installation
	if err := os.RemoveAll(filepath.Join(s.home, ".local/share/ichor/store")); err != nil {
		s.t.Fatal(err)
	}
	exported := strings.Fields(shell(blocks[1][1] + "env | grep -E '^(TEMPORAL|ICHOR)_'"))
	s.env = append(s.env, exported...)
	s.ichor(0, backups, "backups", "shop", "-o", "json")
	worker, err := s.system.StartWorker(s.t.Context(), exported...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = worker.Kill() }) // before its bucket
	shell(blocks[2][1])
	stack.Until(s.t, "the groups run again", func() bool { return !strings.Contains(s.ichor(0, "", "status", "shop"), "no such workflow") })
	s.ichor(0, "", "scale", "shop/general", "--to", "1", "--wait") // only a running group answers
	s.wantReadyNodes()
}

func (s shop) delete() {
	s.t.Helper()
	s.ichor(0, "", "delete", "shop", "--yes")
	if b := s.births(); b.Deleted != b.Created {
		promise.NoSurplus.Errorf(s.t, "machines after the deletion: %+v", b)
	}
}
