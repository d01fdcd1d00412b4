package worker

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud/registry"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/openstack"
	"github.com/ichor-project/ichor/worker/adapter"
)

// References to logins of the simulated OpenStack.
const (
	byPassword   = "env:PASSWORD"
	byOtherUser  = "env:OTHER"
	byRestricted = "env:RESTRICTED"
)

// project is a simulated OpenStack with the real provider and a real store. It is also the Kubernetes API of all its clusters.
type project struct {
	activities.KubeAPI
	*openstack.Cloud
	t       *testing.T
	store   adapter.Store
	clouds  activities.Clouds
	logins  map[secrets.Ref]string
	file    atomic.Value
	rollout func()
	// losesAnswers makes Keystone fail after each of so many writes.
	losesAnswers atomic.Int32
	// lacks is the kind of error for a reference without a login, unless it is NotFound.
	lacks fault.Kind
}

func newProject(t *testing.T, o openstack.Options) *project {
	p := &project{Cloud: openstack.New(o), t: t, store: keptStore(t), rollout: func() {}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && strings.Contains(r.URL.Path, "/users/") && p.losesAnswers.Add(-1) >= 0 {
			p.ServeHTTP(httptest.NewRecorder(), r)
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		p.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	password := func(user, password string) string {
		return fmt.Sprintf("clouds: {c: {auth: {auth_url: %q, user_id: %s, password: %s, project_id: %s}}}",
			server.URL+"/identity", user, password, openstack.ProjectID)
	}
	p.logins = map[secrets.Ref]string{
		byPassword: password(openstack.UserID, openstack.Password), byOtherUser: password(openstack.OtherUserID, openstack.OtherPassword),
		byRestricted: string(p.CloudsYAML(server.URL)),
	}
	p.clouds = registry.New(registry.Options{Secrets: p, Rate: 1000, Identify: true})
	p.file.Store("")
	return p
}

func (p *project) Resolve(_ context.Context, ref secrets.Ref) (secrets.Value, error) {
	if text, ok := p.logins[ref]; ok {
		return secrets.NewValue([]byte(text)), nil
	}
	return secrets.Value{}, fault.New(cmp.Or(p.lacks, fault.NotFound), "resolve", "nothing at %s", ref)
}

func (p *project) EnsureCredentials(_ context.Context, _, _, _ string, value secrets.Value) ([]live.WorkloadRef, error) {
	p.file.Store(value.RevealString())
	return []live.WorkloadRef{{Name: "controller"}}, nil
}

func (p *project) RolledOut(context.Context, live.WorkloadRef) error {
	p.rollout()
	return nil
}

func (p *project) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func specWith(prefix, login string) cluster.Spec {
	return cluster.Spec{
		Cloud:   cluster.Cloud{Provider: "openstack", Zone: "nova", Credentials: login},
		Secrets: []cluster.KubeSecret{{Namespace: "kube-system", Name: "cloud-config", Key: "cloud.conf", From: prefix + login}},
	}.WithIsolation()
}

// add records a cluster.
func (p *project) add(name string, phase cluster.Phase, spec cluster.Spec) {
	p.t.Helper()
	rec := cluster.Record{Ref: cluster.Ref{Name: name, UID: "u-" + name}, Phase: phase, Spec: spec}
	_, err := p.store.PutRecord(p.t.Context(), rec, 0)
	p.must(err)
	p.newBundle(name, "first")
}

func (p *project) edit(name string, change func(*cluster.Record)) cluster.Record {
	p.t.Helper()
	rec, err := activities.SwapRecord(p.t.Context(), p.store, time.Now, cluster.Ref{Name: name, UID: "u-" + name}, func(r *cluster.Record) (bool, error) {
		change(r)
		return true, nil
	})
	p.must(err)
	return rec
}

func (p *project) newBundle(name, version string) {
	p.edit(name, func(r *cluster.Record) {
		var err error
		r.Pinned.Bundle, _, err = p.store.EnsureObject(p.t.Context(), r.Ref, "bundle-"+version, secrets.NewValue([]byte(version)))
		p.must(err)
	})
}

// logIn records a spec with other credentials, as an apply does.
func (p *project) logIn(name, login string) {
	p.edit(name, func(r *cluster.Record) {
		r.Spec = specWith(cluster.FromOwn, login)
		r.Pending = activities.WorkAfterControlPlane(r.Spec)
	})
}

func (p *project) values(name string) (activities.SecretValues, cluster.KubeSecret) {
	p.t.Helper()
	rec, _, err := p.store.Record(p.t.Context(), name)
	p.must(err)
	return activities.SecretValues{Secrets: p, Clouds: p.clouds, Store: p.store, Ref: rec.Ref, Spec: rec.Spec}, rec.Spec.Secrets[0]
}

func (p *project) set(name string) error {
	v, s := p.values(name)
	return v.Set(p.t.Context(), p, s)
}

// has returns the password or secret that was set last.
func (p *project) has() string {
	return strings.Join(regexp.MustCompile(`(?:secret|password)="(.*)"`).FindStringSubmatch(p.file.Load().(string))[1:], "")
}

// wantOwn requires so many credentials, of which the newest is restricted, in the Secret, and what a comparison expects.
func (p *project) wantOwn(name string, count int) openstack.Record {
	p.t.Helper()
	all := p.Credentials()
	if len(all) != count {
		p.t.Fatalf("Keystone has %d credentials, want %d", len(all), count)
	}
	own, file := all[count-1], p.file.Load().(string)
	if p.has() != own.Text("secret") || !strings.Contains(file, own.ID()) || strings.Contains(file, "password") || own["unrestricted"] != false {
		p.t.Fatalf("the credential is %v, and the controllers have:\n%s", own, file)
	}
	v, s := p.values(name)
	if value, err := v.Of(p.t.Context(), s); err != nil || value.RevealString() != file {
		p.t.Fatalf("a comparison expects another file: %v", err)
	}
	return own
}

func (p *project) forget(name string) (activities.ForgetClusterResult, error) {
	rec := p.edit(name, func(r *cluster.Record) { r.Phase = cluster.PhaseDeleting })
	records := &activities.Records{Store: p.store, Clouds: p.clouds, Now: time.Now}
	return act(p.t, records.ForgetCluster, activities.ForgetClusterInput{Ref: rec.Ref})
}

func (p *project) refuse(name string, spec cluster.Spec) error {
	return activities.CredentialSharing{Store: p.store, Secrets: p, Clouds: p.clouds}.Refuse(p.t.Context(), name, spec)
}

func TestEachClusterHasACredentialOfItsOwn(t *testing.T) {
	p := newProject(t, openstack.Options{CredentialLimit: 2, MoreRoles: []string{"admin"}})
	spec := specWith(cluster.FromOwn, byPassword)
	p.add("one", cluster.PhaseCreating, spec)
	p.losesAnswers.Store(1)
	p.must(p.set("one"))
	p.must(p.set("one"))
	one := p.wantOwn("one", 1)
	if roles := fmt.Sprint(one["roles"]); strings.Contains(roles, "admin") || !strings.Contains(roles, "load-balancer_member") {
		t.Errorf("its roles are %s", roles)
	}

	p.must(p.refuse("two", spec))
	p.add("two", cluster.PhaseCreating, spec)
	var workers sync.WaitGroup
	for range 4 { // all but one meet the limit
		workers.Go(func() {
			if err := p.set("two"); err != nil {
				t.Error(err)
			}
		})
	}
	workers.Wait()
	if two := p.wantOwn("two", 2); two.Text("secret") == one.Text("secret") {
		t.Error("both have the same secret")
	}

	p.losesAnswers.Store(1)
	if _, err := p.forget("one"); err == nil {
		t.Error("a deletion has ended without an answer of Keystone")
	}
	if out, err := p.forget("one"); err != nil || len(out.Credentials) > 0 {
		t.Errorf("%v, %v", out, err)
	}
	p.wantOwn("two", 1)
	if err := p.set("one"); !fault.Is(err, fault.Conflict) || len(p.Credentials()) != 1 {
		t.Errorf("an attempt after the deletion: %v", err)
	}
}

func TestCredentialIsReplaced(t *testing.T) {
	p := newProject(t, openstack.Options{})
	p.add("one", cluster.PhaseReady, specWith(cluster.FromOwn, byPassword))
	p.must(p.set("one"))
	had := p.wantOwn("one", 1)
	for _, step := range []struct {
		what string
		do   func()
		// waits says that the former credential exists until the controllers have the new one.
		waits bool
	}{
		{"a rotation", func() { p.newBundle("one", "second") }, true},
		{"its deletion by hand", func() {
			p.Do("DELETE", "/identity/v3/users/"+openstack.UserID+"/application_credentials/"+had.ID(), nil)
		}, false},
		{"a change of the user", func() { p.logIn("one", byOtherUser) }, true},
	} {
		step.do()
		if v, s := p.values("one"); fault.ReasonOf(second(v.Of(t.Context(), s))) != fault.NotIssued {
			t.Errorf("a comparison does not notice %s", step.what)
		}
		waited := false
		p.rollout = func() { waited = len(p.Credentials()) == 2 && p.has() != had.Text("secret") }
		p.must(p.set("one"))
		now := p.wantOwn("one", 1)
		if now.ID() == had.ID() || waited != step.waits {
			t.Errorf("after %s it has %s, and had %s; the rollout was awaited: %t", step.what, now.ID(), had.ID(), waited)
		}
		had = now
	}

	p.logins[byOtherUser] = p.logins[byPassword] // the file is replaced, so the former user is out of reach
	p.must(p.set("one"))
	p.wantOwn("one", 2)
	out, err := p.forget("one")
	if left := strings.Join(out.Credentials, ""); err != nil || len(p.Credentials()) != 1 || !strings.Contains(left, openstack.OtherUserID) {
		t.Errorf("the deletion leaves %v, and names %q: %v", p.Credentials(), left, err)
	}
}

// The chart and the systemd unit allow only the variables that the worker has.
func TestFormerLoginIsNoLongerAllowed(t *testing.T) {
	p := newProject(t, openstack.Options{})
	p.add("one", cluster.PhaseReady, specWith(cluster.FromOwn, byPassword))
	p.must(p.set("one"))
	p.lacks = fault.Unsafe
	delete(p.logins, byPassword)
	p.logIn("one", byOtherUser)
	if err := p.set("one"); err != nil {
		t.Errorf("the apply: %v", err)
	}
	if out, err := p.forget("one"); err != nil || len(p.Credentials()) != 1 || len(out.Credentials) != 1 {
		t.Errorf("the deletion leaves %d, and names %q: %v", len(p.Credentials()), out.Credentials, err)
	}
}

// A restore, a recovery and a published spec set the Secret as release 0.8.0 has recorded it, when the worker's login may be a stronger one.
func TestOlderSpecGetsNoCopyOfARenewedLogin(t *testing.T) {
	p := newProject(t, openstack.Options{})
	older := cluster.Cluster{Spec: specWith(cluster.FromCloud, byRestricted)}.WithoutIsolation().Spec
	p.add("one", cluster.PhaseReady, older)
	p.add("two", cluster.PhaseCreating, older)
	if p.must(p.set("two")); p.has() != openstack.CredentialSecret {
		t.Fatalf("a creation of that release has %q", p.has())
	}
	p.logins[byRestricted] = p.logins[byPassword]
	if p.must(p.set("one")); p.has() == openstack.Password {
		t.Fatal("the controllers have the worker's password")
	}
	p.wantOwn("one", 1)
	rec := p.edit("one", func(*cluster.Record) {})
	if !activities.HasOwnCredential(rec) || len(manifestact.OnlyOwnCredential(rec.Ref, rec.Spec).Before) > 0 {
		t.Error("a rotation or a restore would leave it out")
	}
}

// countingStore counts the records that are read.
type countingStore struct {
	activities.Store
	reads int
}

func (s *countingStore) Record(ctx context.Context, name string) (cluster.Record, int64, error) {
	s.reads++
	return s.Store.Record(ctx, name)
}

func TestClusterWithItsOwnCredentialReadsNoOtherRecord(t *testing.T) {
	p := newProject(t, openstack.Options{})
	spec, store := specWith(cluster.FromOwn, byPassword), &countingStore{Store: p.store}
	p.add("other", cluster.PhaseReady, spec)
	if p.must(activities.CredentialSharing{Store: store, Secrets: p, Clouds: p.clouds}.Refuse(t.Context(), "this", spec)); store.reads != 1 {
		t.Errorf("%d records were read", store.reads)
	}
}

func second(_ secrets.Value, err error) error { return err }

func TestOwnCredentialGivesWayToNoCopy(t *testing.T) {
	p := newProject(t, openstack.Options{CredentialLimit: 1})
	p.add("one", cluster.PhaseReady, specWith(cluster.FromOwn, byPassword))
	p.must(p.set("one"))
	p.logIn("one", byRestricted)
	p.must(p.set("one"))
	own := p.wantOwn("one", 1)

	p.logIn("one", byPassword)
	p.edit("one", func(r *cluster.Record) { r.Pending = nil })
	p.newBundle("one", "second")
	if err := p.set("one"); !fault.Is(err, fault.Invalid) || p.has() != own.Text("secret") || len(p.Credentials()) != 1 {
		t.Errorf("a rotation at the limit: %v", err)
	}
}

func TestKeystoneRefusesACredential(t *testing.T) {
	for name, tc := range map[string]struct {
		cloud         openstack.Options
		login, copied string
		// early says that the refusal is known before a create.
		early bool
	}{
		"restricted": {login: byRestricted, copied: openstack.CredentialSecret, early: true},
		"policy":     {cloud: openstack.Options{NoNewCredentials: true}, login: byPassword, copied: openstack.Password},
		"federation": {cloud: openstack.Options{Federated: true}, login: byPassword, copied: openstack.Password},
		"no login":   {cloud: openstack.Options{NoCredentialLogin: true}, login: byPassword, copied: openstack.Password},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProject(t, tc.cloud)
			spec := specWith(cluster.FromOwn, tc.login)
			p.add("one", cluster.PhaseCreating, spec)
			if !tc.early { // a password reaches more than the project
				if err := p.set("one"); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "is not restricted") {
					t.Fatalf("without consent: %v", err)
				}
				p.edit("one", func(r *cluster.Record) { r.Spec.Cloud.ShareCredentials = true })
			}
			p.must(p.set("one"))
			found, err := activities.CredentialSharing{Store: p.store, Secrets: p, Clouds: p.clouds}.Check(t.Context(), "one", spec)
			if p.has() != tc.copied || len(p.Credentials()) > 0 || len(found) != 1 || !found[0].Uncertain {
				t.Fatalf("the controllers have %q, Keystone %v; the check finds %v, %v", p.has(), p.Credentials(), found, err)
			}
			p.edit("one", func(r *cluster.Record) { r.Phase = cluster.PhaseReady })

			if err := p.refuse("two", spec); fault.Is(err, fault.Invalid) != tc.early {
				t.Errorf("the check of a second cluster: %v", err)
			}
			p.add("two", cluster.PhaseCreating, spec)
			if err := p.set("two"); !fault.Is(err, fault.Invalid) || strings.Contains(err.Error(), `cluster "one"`) != tc.early {
				t.Errorf("a second cluster: %v", err)
			}
			p.must(p.set("one")) // as a restore does
			p.edit("two", func(r *cluster.Record) { r.Spec.Cloud.ShareCredentials = true })
			p.must(p.set("two"))
			if out, err := p.forget("two"); err != nil || len(out.Credentials) > 0 {
				t.Errorf("its deletion: %v, %v", out, err)
			}
		})
	}
}

func TestWhoMustConsentToSharing(t *testing.T) {
	older, copies, own := specWith(cluster.FromCloud, byRestricted), specWith(cluster.FromOwn, byRestricted), specWith(cluster.FromOwn, byPassword)
	consents, renamed := older, specWith(cluster.FromCloud, "env:SAME")
	consents.Cloud.ShareCredentials = true
	manila := specWith(cluster.FromOwn, byPassword)
	manila.Secrets = append(manila.Secrets, cluster.KubeSecret{Namespace: "manila", Name: "config", Key: "cloud.conf", From: cluster.FromCloud + byPassword})
	for name, tc := range map[string]struct {
		other cluster.Spec
		phase cluster.Phase
		// had is the recorded spec, if the cluster exists.
		had     *cluster.Spec
		want    cluster.Spec
		refused bool
	}{
		"a second cluster":                 {other: older, phase: cluster.PhaseReady, want: copies, refused: true},
		"by another reference":             {other: renamed, phase: cluster.PhaseReady, want: copies, refused: true},
		"beside one that is being created": {other: copies, phase: cluster.PhaseCreating, want: copies, refused: true},
		"beside one that is being deleted": {other: older, phase: cluster.PhaseDeleting, want: copies},
		"with its consent":                 {other: older, phase: cluster.PhaseReady, want: consents},
		"with the other's consent":         {other: consents, phase: cluster.PhaseReady, want: copies, refused: true},
		"both share already":               {other: older, phase: cluster.PhaseReady, had: &older, want: copies, refused: true},
		"and the other has consented":      {other: consents, phase: cluster.PhaseReady, had: &older, want: copies},
		"and it is to get its own":         {other: specWith(cluster.FromCloud, byPassword), phase: cluster.PhaseReady, had: &older, want: own},
		"other credentials of the project": {other: specWith(cluster.FromCloud, byPassword), phase: cluster.PhaseReady, want: copies},
		"a copy in another Secret":         {other: manila, phase: cluster.PhaseReady, want: manila, refused: true},
		"the other's cannot be read":       {other: specWith(cluster.FromCloud, "env:LOST"), phase: cluster.PhaseReady, want: copies},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProject(t, openstack.Options{})
			p.logins["env:SAME"] = "# a copy\n" + p.logins[byRestricted]
			if p.add("other", tc.phase, tc.other); tc.had != nil {
				p.add("this", cluster.PhaseReady, *tc.had)
			}
			if err := p.refuse("this", tc.want); fault.Is(err, fault.Invalid) != tc.refused || err != nil && !tc.refused {
				t.Error(err)
			}
		})
	}
}

func TestCreationsAtTheSameTimeDoNotShare(t *testing.T) {
	p := newProject(t, openstack.Options{})
	spec := specWith(cluster.FromOwn, byRestricted)
	p.add("one", cluster.PhaseCreating, spec)
	p.add("two", cluster.PhaseCreating, spec)
	sharing := activities.CredentialSharing{Store: p.store, Secrets: p, Clouds: p.clouds}
	if err := sharing.RefuseOvertaken(t.Context(), "two", spec); !fault.Is(err, fault.Invalid) {
		t.Errorf("a creation: %v", err)
	}
	p.edit("two", func(r *cluster.Record) { r.Recovery = &cluster.Recovery{ID: "r"} })
	p.must(sharing.RefuseOvertaken(t.Context(), "two", spec))
}
