package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/ichor-project/ichor/internal/clients/postgres"
	"github.com/ichor-project/ichor/internal/clients/sqlite"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	talospki "github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/kube/pki"
	pgserver "github.com/ichor-project/ichor/testsuite/postgres"
	"github.com/ichor-project/ichor/testsuite/proc"
)

const (
	databaseName = "bench"
	egressFlag   = "egress-selector-config-file"
	readyEvery   = 100 * time.Millisecond
)

// kineOwner is the cluster that the database names.
var kineOwner = cluster.Ref{Name: clusterName, UID: "bench"}

// planes are a datastore and two API servers.
type planes struct {
	dir, tools string
	undo       []func() error
	started    []*proc.Process

	// base is the machine config of a control plane. Its CA of etcd signs all certificates.
	base secrets.Value
	ca   *pki.Authority

	etcd     *proc.Process
	postgres *pgserver.Server
	database secrets.Database
	// generation is that of the replica of SQLite, and requests counts those to its bucket.
	replica    sqlite.Replica
	generation int
	requests   [len(requestKinds)]atomic.Int64
	kines      []*proc.Process
	apis       []*kubernetes.Clientset
	// created counts the pods, and serial makes each patch a change.
	created, serial int
}

// withPlanes gives use a folder with certificates, and then stops what it has started.
func (s settings) withPlanes(name string, use func(*planes) error) error {
	dir, forget, err := s.folder(name)
	if err != nil {
		return err
	}
	p := &planes{dir: dir, tools: filepath.Join(s.bin, "tools"), undo: []func() error{forget}}
	if err = errors.Join(os.MkdirAll(dir, 0o700), p.render()); err == nil {
		err = use(p)
	}
	if err != nil {
		for _, process := range p.started {
			err = fmt.Errorf("%w\n--- %s\n%s", err, process.Name(), process.Tail(10))
		}
	}
	for _, undo := range slices.Backward(p.undo) {
		err = errors.Join(err, undo())
	}
	return err
}

func (p *planes) file(name string) string { return filepath.Join(p.dir, name) }

// render makes the machine config, and the certificates that Talos would issue.
func (p *planes) render() error {
	bundle, err := talospki.NewBundle("v1.13", time.Now())
	if err != nil {
		return err
	}
	spec := cluster.Spec{Datastore: cluster.DatastoreKine, Kine: cluster.Kine{Image: "ichor-kine:bench"}}
	spec.Talos.Version, spec.Kubernetes.Version, spec.Network.CIDR = "v1.13.5", "v1.34.3", "10.100.0.0/24"
	p.base, err = machineconfig.RenderBase(machineconfig.RenderRequest{
		Bundle: bundle, Cluster: kineOwner, Spec: spec, Endpoint: "https://127.0.0.1:6443", Role: cluster.RoleControlPlane,
	})
	if err != nil {
		return err
	}
	cfg, err := configloader.NewFromBytes(p.base.Reveal())
	if err != nil {
		return err
	}
	if p.ca, err = pki.ParseAuthority(cfg.Cluster().Etcd().CA().Crt, cfg.Cluster().Etcd().CA().Key); err != nil {
		return err
	}
	for name, subject := range map[string]pki.Subject{
		"server":    {CommonName: "localhost", Addresses: []netip.Addr{netip.MustParseAddr("127.0.0.1")}},
		"apiserver": {CommonName: "kube-apiserver"},
		"admin":     {CommonName: "admin", Organizations: []string{"system:masters"}},
	} {
		pair, unissued := p.ca.Issue(subject)
		err = errors.Join(err, unissued, os.WriteFile(p.file(name+".crt"), pair.Cert, 0o600), os.WriteFile(p.file(name+".key"), pair.Key, 0o600))
	}
	return errors.Join(err, os.WriteFile(p.file("ca.crt"), p.ca.PEM(), 0o600))
}

// launch starts a program of bin/tools in the folder. It is killed in the end, since an API server takes seconds to stop.
func (p *planes) launch(program string, env []string, args ...string) (*proc.Process, error) {
	log := p.file(fmt.Sprintf("%s-%d.log", filepath.Base(program), len(p.started)))
	process, err := proc.Start(proc.Spec{Path: filepath.Join(p.tools, program), Args: args, Env: append([]string{}, env...), Dir: p.dir, Log: log})
	if err == nil {
		p.started, p.undo = append(p.started, process), append(p.undo, process.Kill)
	}
	return process, err
}

// start starts a datastore and its API servers. With kine, nothing listens at the address of etcd.
func (p *planes) start(ctx context.Context, datastore string) error {
	address, err := proc.FreeAddress()
	if err != nil {
		return err
	}
	switch datastore {
	case kineName:
		err = p.startPostgres(ctx)
	case sqliteName:
		err = p.startBucket(ctx, nil)
	default:
		err = p.startEtcd(address)
	}
	if err != nil {
		return err
	}
	var egress string
	for range 2 {
		if datastore == kineName || datastore == sqliteName && egress == "" {
			if egress, err = p.startKine(ctx); err != nil {
				return err
			}
		}
		args := []string{"--etcd-servers=https://" + address, "--" + egressFlag + "=" + egress}
		if err := p.startAPIServer(ctx, args); err != nil {
			return err
		}
	}
	return p.createNamespace(ctx)
}

// startEtcd has those of Talos' flags that concern clients.
func (p *planes) startEtcd(address string) error {
	peer, err := proc.FreeAddress()
	if err != nil {
		return err
	}
	p.etcd, err = p.launch("newest/etcd", nil, "--name=bench", "--data-dir=etcd", "--watch-progress-notify-interval=5s",
		"--listen-client-urls=https://"+address, "--advertise-client-urls=https://"+address,
		"--client-cert-auth", "--trusted-ca-file=ca.crt", "--cert-file=server.crt", "--key-file=server.key",
		"--listen-peer-urls=http://"+peer, "--initial-advertise-peer-urls=http://"+peer, "--initial-cluster=bench=http://"+peer)
	return err
}

// startPostgres starts a server with a database that the cluster has claimed.
func (p *planes) startPostgres(ctx context.Context) (err error) {
	if err := os.Mkdir(p.file("postgres"), 0o700); err != nil {
		return err
	}
	if p.postgres, err = pgserver.New(ctx, p.file("postgres"), pgserver.Options{Durable: true}); err != nil {
		return err
	}
	p.undo = append(p.undo, p.postgres.Stop)
	url, err := p.postgres.CreateDatabase(ctx, databaseName, "password")
	ca, unread := os.ReadFile(p.postgres.CAFile)
	if err := errors.Join(err, unread); err != nil {
		return err
	}
	if p.database, err = secrets.ParseDatabase(secrets.NewValue([]byte(url)), secrets.NewValue(ca)); err != nil {
		return err
	}
	return postgres.Claim(ctx, p.database, kineOwner)
}

// startKine runs the static pod of the machine config, with a folder in place of the machine's root. It returns the egress file.
func (p *planes) startKine(ctx context.Context) (egress string, err error) {
	root := p.file(fmt.Sprint("kine-", len(p.kines)))
	raw, err := machineconfig.WithKine(p.base,
		machineconfig.Kine{ClusterUID: kineOwner.UID, Image: "ichor-kine:bench", Database: p.database, Generation: p.generation})
	if err != nil {
		return "", err
	}
	cfg, err := configloader.NewFromBytes(raw.Reveal())
	if err != nil {
		return "", err
	}
	container, err := unpackPod(cfg, root)
	if err != nil {
		return "", err
	}
	var env, args []string
	for _, v := range container.Env {
		env = append(env, v.Name+"="+v.Value)
	}
	for _, arg := range container.Args {
		args = append(args, strings.Replace(arg, "=/", "="+root+"/", 1))
	}
	kine, err := p.launch("ichor-kine", env, args...)
	if err != nil {
		return "", err
	}
	p.kines, egress = append(p.kines, kine), filepath.Join(root, cfg.K8sAPIServerConfig().ExtraArgs()[egressFlag][0])
	return egress, kine.WaitReady(ctx, readyEvery, func(ctx context.Context) error {
		_, absent := os.Stat(egress)
		if p.postgres == nil {
			return absent
		}
		// kine writes its first rows when it has created its indexes.
		_, err := pgserver.Value[int64](ctx, p.postgres, databaseName, `SELECT id FROM kine LIMIT 1`)
		return errors.Join(absent, err)
	})
}

// unpackPod creates the volumes and files of the only static pod below a folder, and returns its container.
func unpackPod(cfg config.Provider, root string) (corev1.Container, error) {
	var pod corev1.Pod
	raw, err := json.Marshal(cfg.K8sStaticPodConfigs()[0].Pod())
	files, unread := cfg.Machine().Files()
	if err := errors.Join(err, unread, json.Unmarshal(raw, &pod)); err != nil {
		return corev1.Container{}, err
	}
	for _, mount := range pod.Spec.Containers[0].VolumeMounts {
		err = errors.Join(err, os.MkdirAll(filepath.Join(root, mount.MountPath), 0o700))
	}
	for _, f := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(root, f.Path()), []byte(f.Content()), 0o600))
	}
	return pod.Spec.Containers[0], err
}

func (p *planes) startAPIServer(ctx context.Context, storage []string) error {
	address, err := proc.FreeAddress()
	if err != nil {
		return err
	}
	host, port, _ := strings.Cut(address, ":")
	process, err := p.launch("kube-apiserver", nil, append(storage,
		"--etcd-cafile=ca.crt", "--etcd-certfile=apiserver.crt", "--etcd-keyfile=apiserver.key",
		"--bind-address="+host, "--secure-port="+port, "--tls-cert-file=server.crt", "--tls-private-key-file=server.key", "--client-ca-file=ca.crt",
		"--advertise-address=192.0.2.1", "--endpoint-reconciler-type=none", // a loopback address cannot be announced
		"--service-account-issuer=https://"+clusterName, "--service-account-key-file=server.crt", "--service-account-signing-key-file=server.key",
		"--service-cluster-ip-range=10.96.0.0/12", "--authorization-mode=Node,RBAC", "--feature-gates=ListFromCacheSnapshot=false")...)
	if err != nil {
		return err
	}
	api, err := kubernetes.NewForConfig(&rest.Config{
		Host: "https://" + address, QPS: -1, ContentConfig: rest.ContentConfig{ContentType: runtime.ContentTypeProtobuf}, DisableCompression: true,
		TLSClientConfig: rest.TLSClientConfig{CAFile: p.file("ca.crt"), CertFile: p.file("admin.crt"), KeyFile: p.file("admin.key")},
	})
	if err != nil {
		return err
	}
	p.apis = append(p.apis, api)
	return process.WaitReady(ctx, readyEvery, func(ctx context.Context) error { return api.RESTClient().Get().AbsPath("/readyz").Do(ctx).Error() })
}

var versionNumber = regexp.MustCompile(`\d+(\.\d+)+`)

// datastoreVersions asks the programs for their versions.
func (s settings) datastoreVersions(ctx context.Context) (string, error) {
	programs, err := pgserver.Programs()
	if err != nil {
		return "", err
	}
	var all []string
	for _, program := range [][2]string{
		{"Kubernetes", filepath.Join(s.bin, "tools", "kube-apiserver")},
		{"etcd", filepath.Join(s.bin, "tools", "newest", "etcd")},
		{"PostgreSQL", filepath.Join(programs, "postgres")},
	} {
		out, err := exec.CommandContext(ctx, program[1], "--version").Output()
		if err != nil {
			return "", fmt.Errorf("%w; make bench builds the programs", err)
		}
		all = append(all, program[0]+" "+string(versionNumber.Find(out)))
	}
	return strings.Join(all, ", "), nil
}
