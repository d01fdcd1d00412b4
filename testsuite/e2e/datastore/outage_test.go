//go:build systems

package datastore

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/e2e/kinetest"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// shortRepair is the time after which a node that is not ready is rebooted. After twice that time it is replaced.
const shortRepair = 20 * time.Second

// failing is a cluster whose database fails, with the notifications about it.
type failing struct {
	*kinetest.System
	mu   sync.Mutex
	told []string
}

// TestDatabaseOutage stops the database for longer than repairs wait, stalls its writes, and then takes it back to an earlier state. ICHOR_OUTAGE
// sets the length of the outage: `make e2e-long` uses ten minutes.
func TestDatabaseOutage(t *testing.T) {
	t.Parallel()
	f := &failing{}
	hook := httptest.NewServer(f)
	t.Cleanup(hook.Close)
	f.System = kinetest.Start(t, e2e.Options{Settings: map[string]string{
		"ICHOR_NODE_INTERVAL": "3s", "ICHOR_REPAIR_AFTER": shortRepair.String(), "ICHOR_NOTIFY_AFTER": "1s",
		"ICHOR_NOTIFY": "webhook url=env:HOOK_URL", "HOOK_URL": hook.URL,
	}}, 3)
	f.Edit(func(s *cluster.Spec) { s.ControlPlane.Repair = cluster.RepairAuto })
	f.Step("create", (*kinetest.System).Create)
	f.Step("situation 6: the database is away", func(*kinetest.System) { f.away() })
	f.Step("the database confirms no writes", func(*kinetest.System) { f.loseStandby() })
	f.Step("a write stays open", func(*kinetest.System) { f.leaveWriteOpen() })
	f.Step("situation 7: the database goes back", func(*kinetest.System) { f.goBack() })
	f.Step("no password", (*kinetest.System).WantNoPassword)
}

func (f *failing) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var m notify.NoticeDocument
	if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.told = append(f.told, fmt.Sprint(m.Type, " ", m.State, ": ", m.What))
}

func (f *failing) untilTold(prefix string) {
	f.T.Helper()
	f.Until("the webhook gets "+prefix, func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return slices.ContainsFunc(f.told, func(m string) bool { return strings.HasPrefix(m, prefix) })
	})
}

func (f *failing) status() string { return f.Ichor(e2e.OK, nil, "status", kinetest.Name).Stdout }

func (f *failing) away() {
	outage, err := time.ParseDuration(cmp.Or(os.Getenv("ICHOR_OUTAGE"), (3 * shortRepair).String()))
	f.Must(err)
	f.Put("before")
	f.suffer("the Kubernetes API is down, because the database", outage, f.Postgres.Stop, func() error { return f.Postgres.Start(f.T.Context()) })
	f.WantObjects("before")
	f.Put("after")
}

func (f *failing) stalled() string {
	return fmt.Sprintf("Kubernetes cannot make changes, because the database %s:%d/%s ", f.Postgres.Host, f.Postgres.Port, kinetest.Database)
}

func (f *failing) loseStandby() {
	standby := func(name string) func() error {
		return func() error { return f.Postgres.Set(f.T.Context(), "synchronous_standby_names", name) }
	}
	f.suffer(f.stalled()+"confirms no writes", 4*shortRepair, standby("gone"), standby(""))
}

func (f *failing) leaveWriteOpen() {
	ctx := f.T.Context()
	api, err := kube.New(secrets.NewValue([]byte(f.Ichor(e2e.OK, nil, "kubeconfig", kinetest.Name).Stdout)), kube.Options{})
	f.Must(err)
	stack.Eventually(f.T, "watches see a write", api.ControlPlanes.WatchWrite)
	admin, err := f.Postgres.Connect(ctx, kinetest.Database)
	f.Must(err)
	f.suffer(f.stalled()+"has an open write", 0, func() error {
		f.Until("a write is committed that no watch sees", func() bool {
			_, err := admin.Exec(ctx, `ROLLBACK; SELECT pg_sleep(1); BEGIN; INSERT INTO kine (name) VALUES ('/registry/open')`)
			f.Must(err)
			briefly, cancel := context.WithTimeout(ctx, attempt.NodeTimeout)
			defer cancel()
			return fault.Is(api.ControlPlanes.WatchWrite(briefly), fault.NotYet)
		})
		return nil
	}, func() error { return admin.Close(ctx) })
}

// suffer requires that people are told the cause of an outage that lasts for at least a time, and that all machines are left alone.
func (f *failing) suffer(cause string, outage time.Duration, begin, mend func() error) {
	machines, boots := f.MachinesOf(kinetest.Name), f.AllBoots(kinetest.Name)
	f.Must(begin())
	end := time.Now().Add(outage)
	f.untilTold("DatabaseUnavailable begun: " + cause)
	time.Sleep(time.Until(end))
	var text string
	f.Until("the status names the database", func() bool { text = f.status(); return strings.Contains(text, cause) })
	if strings.Contains(text, "ichor replace") || strings.Contains(text, string(remedy.Restore(kinetest.Name))) {
		f.T.Errorf("the status advises to give up a machine:\n%s", text)
	}

	f.Must(mend())
	f.untilTold("DatabaseUnavailable over: " + cause)
	f.Until("the status has no problem", func() bool { return !strings.Contains(f.status(), "✘") })
	f.WantKept(machines, boots)
	f.WantNodes(kinetest.Name, len(machines))
}

// apiServers returns a client of each control plane.
func (f *failing) apiServers() map[string]kubernetes.Interface {
	file := filepath.Join(f.Dir(), "direct.kubeconfig")
	f.Ichor(e2e.OK, nil, "kubeconfig", kinetest.Name, "--write", file)
	out := map[string]kubernetes.Interface{}
	for _, node := range f.ControlPlanes() {
		config, err := clientcmd.BuildConfigFromFlags("https://"+f.Address(kinetest.Name, node)+":6443", file)
		f.Must(err)
		out[node], err = kubernetes.NewForConfig(config)
		f.Must(err)
	}
	return out
}

var startMetric = regexp.MustCompile(`(?m)^process_start_time_seconds .*`)

// startOf identifies the process of an API server.
func (f *failing) startOf(api kubernetes.Interface) (start string) {
	stack.Eventually(f.T, "read the metrics of an API server", func(ctx context.Context) error {
		body, err := api.CoreV1().RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)
		start = string(startMetric.Find(body))
		return err
	})
	return start
}

// losable is the namespace of the ConfigMaps that goBack changes.
const losable = "before"

func textsOf(all []corev1.ConfigMap) map[string]string {
	out := map[string]string{}
	for _, m := range all {
		if text, ok := m.Data["text"]; ok {
			out[m.Name] = text
		}
	}
	return out
}

// inform runs an informer until the step ends. The result reads its cache.
func (f *failing) inform(api kubernetes.Interface) func() map[string]string {
	store, informer := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: cache.NewListWatchFromClient(api.CoreV1().RESTClient(), "configmaps", losable, fields.Everything()),
		ObjectType:    &corev1.ConfigMap{}, Handler: cache.ResourceEventHandlerFuncs{},
	})
	var running sync.WaitGroup
	ctx := f.T.Context()
	running.Go(func() { informer.RunWithContext(ctx) })
	f.T.Cleanup(running.Wait)
	return func() map[string]string {
		var all []corev1.ConfigMap
		for _, o := range store.List() {
			if m, ok := o.(*corev1.ConfigMap); ok {
				all = append(all, *m)
			}
		}
		return textsOf(all)
	}
}

// write makes the ConfigMaps so, and deletes those of which the text is empty.
func (f *failing) write(texts map[string]string) {
	api := f.Kube(kinetest.Name).CoreV1().RESTClient()
	for name, text := range texts {
		stack.Eventually(f.T, "write "+name, func(ctx context.Context) error {
			path := "/api/v1/namespaces/" + losable + "/configmaps/"
			if text == "" {
				return api.Delete().AbsPath(path).Param("fieldSelector", "metadata.name="+name).Do(ctx).Error()
			}
			body := fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: %s}, data: {text: %s}}", name, text)
			return api.Patch("application/apply-patch+yaml").AbsPath(path+name).Param("fieldManager", "test").Body([]byte(body)).Do(ctx).Error()
		})
	}
}

func (f *failing) goBack() {
	ctx, servers := f.T.Context(), f.apiServers()
	starts, informers := map[string]string{}, map[string]func() map[string]string{}
	for node, api := range servers {
		informers[node] = f.inform(api)
	}
	agree := func(want map[string]string) {
		for node, api := range servers {
			f.Until(fmt.Sprintf("the informer of %s has %v", node, want), func() bool { return maps.Equal(informers[node](), want) })
			for _, version := range []string{"", "0"} {
				stack.Eventually(f.T, "list with the resourceVersion "+version, func(ctx context.Context) error {
					list, err := api.CoreV1().ConfigMaps(losable).List(ctx, metav1.ListOptions{ResourceVersion: version})
					if err == nil && !maps.Equal(textsOf(list.Items), want) {
						return fmt.Errorf("%s lists %v, want %v", node, textsOf(list.Items), want)
					}
					return err
				})
			}
		}
	}
	earlier := map[string]string{"note": losable, "changed": "old", "deleted": "old"}
	f.write(earlier)
	replica, err := f.Postgres.Copy(ctx, f.T.TempDir())
	f.Must(err)
	f.T.Cleanup(func() { f.Must(replica.Stop()) })
	f.write(map[string]string{"changed": "new", "deleted": "", "created": "new"})
	agree(map[string]string{"note": losable, "changed": "new", "created": "new"})
	for node, api := range servers {
		starts[node] = f.startOf(api)
	}

	f.Must(f.Postgres.GoBackTo(ctx, replica))
	for node, api := range servers {
		f.Until("the API server of "+node+" has restarted", func() bool { return f.startOf(api) != starts[node] })
	}
	agree(earlier)
	if n := f.Rows("/registry/configmaps/" + losable + "/created"); n != 0 {
		f.T.Errorf("the database has %d rows of a write that was lost", n)
	}
	f.write(map[string]string{"changed": "newest"})
	agree(map[string]string{"note": losable, "changed": "newest", "deleted": "old"})

	f.untilTold("DatabaseWentBack begun")
	f.Until("the status tells of it", func() bool {
		text := f.status()
		return strings.Contains(text, "its last writes were lost") && strings.Contains(text, string(remedy.Unprotect(kinetest.Name)))
	})
}
