package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	coordinationv1 "k8s.io/client-go/applyconfigurations/coordination/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"

	pgserver "github.com/ichor-project/ichor/testsuite/postgres"
)

const (
	// patches, watched and lists are the numbers of requests in one round at one size.
	patches, watched, lists = 600, 150, 5
	// longestPause separates two watched writes. Random pauses keep them out of step with kine's polling, whatever its interval.
	longestPause = 30 * time.Millisecond
	// restAfter is longer than the ten seconds after which an idle session of PostgreSQL reports its transactions.
	restAfter = 11 * time.Second
	// leaseEvery is that of two leaders, who renew theirs every two seconds, and of ten kubelets.
	leaseEvery = 500 * time.Millisecond

	podNamespace     = "shop"
	serialAnnotation = "example.com/serial"
)

// traffic is what clients see of a datastore with a number of pods.
type traffic struct {
	datastore      string
	pods, podBytes int
	// writes have taken writing, and processor of the datastore's CPU time.
	writes                        int
	writing, processor            time.Duration
	watch, fromCache, fromStorage []time.Duration
}

// resting is the load of a datastore without clients.
type resting struct {
	datastore string
	// server is the CPU time of etcd or PostgreSQL.
	took, server, kine time.Duration
	transactions       int64
	connections        int
	memory             int64
	requests           [len(requestKinds)]int64
}

// createNamespace also creates the service account of its pods, since no controller does.
func (p *planes) createNamespace(ctx context.Context) error {
	core := p.apis[0].CoreV1()
	_, err := core.Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: podNamespace}}, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	_, err = core.ServiceAccounts(podNamespace).Create(ctx, &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "default"}}, metav1.CreateOptions{})
	return err
}

// grow creates pods until there are so many.
func (p *planes) grow(ctx context.Context, pods int) error {
	first := p.created
	p.created = pods
	return parallel(pods-first, func(i int) error {
		_, err := p.pods(i).Create(ctx, webPod(first+i), metav1.CreateOptions{})
		return err
	})
}

// measure adds one round.
func (p *planes) measure(ctx context.Context, t *traffic) error {
	if err := p.measureWrites(ctx, t); err != nil {
		return fmt.Errorf("patch pods: %w", err)
	}
	if err := p.measureWatch(ctx, t); err != nil {
		return fmt.Errorf("watch pods: %w", err)
	}
	if err := p.measureLists(ctx, t); err != nil {
		return fmt.Errorf("list pods: %w", err)
	}
	return nil
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err()
}

// pods is the client of the first API server for even numbers, and else that of the second.
func (p *planes) pods(n int) typedcorev1.PodInterface { return p.apis[n%2].CoreV1().Pods(podNamespace) }

func podName(n int) string { return fmt.Sprintf("web-7d9c6b5f48-%05d", n) }

// webPod is a pod of a Deployment with a sidecar. The API server adds defaults, a token's volume and managed fields.
func webPod(n int) *corev1.Pod {
	amounts := corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("100m"), corev1.ResourceMemory: resource.MustParse("256Mi")}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{
		Name:        podName(n),
		Labels:      map[string]string{"app.kubernetes.io/name": "web", "app.kubernetes.io/part-of": podNamespace, "pod-template-hash": "7d9c6b5f48"},
		Annotations: map[string]string{"prometheus.io/scrape": "true", "prometheus.io/port": "8080"},
	}}
	for i, name := range []string{"web", "proxy"} {
		probe := &corev1.Probe{ProbeHandler: corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: "/healthz", Port: intstr.FromString(name)}}}
		c := corev1.Container{
			Name: name, Image: "registry.example.com/shop/" + name + ":v1.24.3", LivenessProbe: probe, ReadinessProbe: probe,
			Ports:     []corev1.ContainerPort{{Name: name, ContainerPort: 8080 + int32(i)}},
			Resources: corev1.ResourceRequirements{Requests: amounts, Limits: amounts},
		}
		for j := range 12 {
			c.Env = append(c.Env, corev1.EnvVar{Name: fmt.Sprintf("SERVICE_%d_URL", j), Value: fmt.Sprintf("https://service-%d.shop.svc.cluster.local", j)})
		}
		pod.Spec.Containers = append(pod.Spec.Containers, c)
	}
	return pod
}

func patchPod(ctx context.Context, through typedcorev1.PodInterface, pod, serial int) error {
	body := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"%d"}}}`, serialAnnotation, serial)
	_, err := through.Patch(ctx, podName(pod), types.MergePatchType, body, metav1.PatchOptions{})
	return err
}

func (p *planes) measureWrites(ctx context.Context, t *traffic) error {
	server, kine, err := p.processor()
	if err != nil {
		return err
	}
	began := time.Now()
	if err := parallel(patches, func(i int) error { return patchPod(ctx, p.pods(i), i%t.pods, p.serial+i) }); err != nil {
		return err
	}
	p.serial, t.writes, t.writing = p.serial+patches, t.writes+patches, t.writing+time.Since(began)
	serverAfter, kineAfter, err := p.processor()
	t.processor += serverAfter - server + kineAfter - kine
	return err
}

// measureWatch writes through the first API server, without waiting for the events of the second.
func (p *planes) measureWatch(ctx context.Context, t *traffic) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	now, err := p.pods(1).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	w, err := p.pods(1).Watch(ctx, metav1.ListOptions{ResourceVersion: now.ResourceVersion})
	if err != nil {
		return err
	}
	defer w.Stop()
	first, seen := p.serial, make(chan time.Time, watched)
	p.serial += watched
	go func() {
		defer close(seen)
		next := first
		for event := range w.ResultChan() {
			if pod, ok := event.Object.(*corev1.Pod); ok && pod.Annotations[serialAnnotation] == strconv.Itoa(next) {
				seen <- time.Now()
				next++
			}
		}
	}()
	var sent []time.Time
	for i := range watched {
		if err := pause(ctx, rand.N(longestPause)); err != nil {
			return err
		}
		sent = append(sent, time.Now())
		if err := patchPod(ctx, p.pods(0), i%t.pods, first+i); err != nil {
			return err
		}
	}
	defer time.AfterFunc(time.Minute, cancel).Stop()
	for i, began := range sent {
		at, ok := <-seen
		if !ok {
			return fmt.Errorf("the watch has seen %d writes of %d", i, watched)
		}
		t.watch = append(t.watch, at.Sub(began))
	}
	return nil
}

func (p *planes) measureLists(ctx context.Context, t *traffic) error {
	now, err := p.pods(0).List(ctx, metav1.ListOptions{})
	if err != nil || len(now.Items) != t.pods {
		return errors.Join(err, errors.New("the API server has another number of pods"))
	}
	t.podBytes = now.Items[0].Size()
	for _, way := range []struct {
		into        *[]time.Duration
		options     metav1.ListOptions
		fromStorage int
	}{
		{&t.fromCache, metav1.ListOptions{}, 0},
		{&t.fromStorage, metav1.ListOptions{ResourceVersion: now.ResourceVersion, ResourceVersionMatch: metav1.ResourceVersionMatchExact}, lists},
	} {
		before, err := p.storageLists(ctx)
		if err != nil {
			return err
		}
		for range lists {
			began := time.Now()
			list, err := p.pods(0).List(ctx, way.options)
			if err != nil || len(list.Items) != t.pods {
				return errors.Join(err, errors.New("a list lacks pods"))
			}
			*way.into = append(*way.into, time.Since(began))
		}
		after, err := p.storageLists(ctx)
		if err != nil || after-before != way.fromStorage {
			return errors.Join(err, fmt.Errorf("%d lists of %d came from the datastore, want %d", after-before, lists, way.fromStorage))
		}
	}
	return nil
}

// storageLists is how often the first API server has listed pods from its datastore.
func (p *planes) storageLists(ctx context.Context) (int, error) {
	const metric = `etcd_requests_total{group="",operation="list",resource="pods"} `
	all, err := p.apis[0].RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(all), "\n"+metric)
	var n int
	if _, err := fmt.Sscan(rest, &n); err != nil {
		return 0, fmt.Errorf("the metric %s: %w", metric, err)
	}
	return n, nil
}

// processor is the CPU time of etcd or PostgreSQL, and that of all ichor-kine.
func (p *planes) processor() (server, kine time.Duration, err error) {
	if p.etcd != nil {
		server, err = processorOf(p.etcd.PID())
		return server, 0, err
	}
	if p.postgres != nil {
		server, err = processorOfFamily(p.postgres.PID())
	}
	for _, process := range p.kines {
		used, unread := processorOf(process.PID())
		kine, err = kine+used, errors.Join(err, unread)
	}
	return server, kine, err
}

// measureRest asks PostgreSQL before and after the time that counts, and in another database.
func (p *planes) measureRest(ctx context.Context, restFor time.Duration, r *resting) error {
	transactions, _, err := p.statistics(ctx)
	server, kine, unread := p.processor()
	began := time.Now()
	for kind := range p.requests {
		p.requests[kind].Store(0)
	}
	for err = errors.Join(err, unread); err == nil && time.Since(began) < restFor; {
		err = errors.Join(pause(ctx, leaseEvery), p.renewLease(ctx))
	}
	for kind := range p.requests {
		r.requests[kind] = p.requests[kind].Load()
	}
	if err == nil {
		r.memory, err = peakMemoryOf(p.started[0].PID()) // the datastore is started first
	}
	if err != nil {
		return err
	}
	serverAfter, kineAfter, unread := p.processor()
	r.took, r.server, r.kine = time.Since(began), serverAfter-server, kineAfter-kine
	transactionsAfter, connections, err := p.statistics(ctx)
	r.transactions, r.connections = transactionsAfter-transactions, int(connections)
	return errors.Join(err, unread)
}

func (p *planes) renewLease(ctx context.Context) error {
	lease := coordinationv1.Lease("leader", podNamespace).WithSpec(coordinationv1.LeaseSpec().WithRenewTime(metav1.NowMicro()))
	_, err := p.apis[0].CoordinationV1().Leases(podNamespace).Apply(ctx, lease, metav1.ApplyOptions{FieldManager: "leader"})
	return err
}

// statistics are those of kine's database; none for etcd.
func (p *planes) statistics(ctx context.Context) (transactions, connections int64, err error) {
	if p.postgres == nil {
		return 0, 0, nil
	}
	both, err := pgserver.Value[[2]int64](ctx, p.postgres, pgserver.Admin,
		`SELECT ARRAY[xact_commit + xact_rollback, numbackends] FROM pg_stat_database WHERE datname = $1`, databaseName)
	return both[0], both[1], err
}
