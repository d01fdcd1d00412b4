package aws_test

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/aws"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	standin "github.com/ichor-project/ichor/testsuite/devcloud/aws"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/iam"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

const (
	sharedProfile = "ichor-nodes"
	usersPolicy   = arnIAM + "policy/photos"
)

// rolesStory takes a cluster with a running and a stopped machine and a volume to roles of its own, and back.
type rolesStory struct {
	*testCloud
	t                *testing.T
	ref              cluster.Ref
	volume, snapshot string
	// callers is how many workers make each call at once.
	callers int
}

func newRolesStory(t *testing.T) *rolesStory {
	t.Helper()
	s := &rolesStory{testCloud: startCloud(t), t: t, ref: testOwner.Cluster, callers: 1}
	s.must(s.front.Roles().SetBoundary([]byte(readText(t, boundaryFile))))
	s.must(s.front.Roles().SetPolicy("photos", []byte(`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:Get*", "Resource": "*"}]}`)))
	s.allow(readText(t, rolesFile))
	var last cloud.MachineResult
	for _, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleWorker} {
		m := s.Machine(testOwner, string(role))
		m.Role, m.Params = role, []cluster.Tag{{Key: catalog.AWSInstanceProfile, Value: sharedProfile}}
		var err error
		last, err = s.launch(t, m)
		s.must(err)
	}
	time.Sleep(time.Minute)
	s.Stop(t, last.Machine.Ref.Cloud)
	v := s.account.Consistent()
	s.volume = v.AddVolume(zone, "", nil).ID
	snapshot, err := v.AddSnapshot(s.volume, nil)
	s.must(err)
	s.snapshot = snapshot.ID
	time.Sleep(time.Minute)
	s.Injector.ClearRequests()
	return s
}

// allow gives the worker a policy for roles, and forgets what it was refused.
func (s *rolesStory) allow(policy string) {
	s.must(s.front.Admit(standin.Principal{
		Name: "worker", Key: account.DefaultKey, Secret: account.DefaultSecret, Policy: []byte(readText(s.t, policyFile)), RolesPolicy: []byte(policy),
	}))
}

func (s *rolesStory) must(err error) {
	if s.t.Helper(); err != nil {
		s.t.Fatal(err)
	}
}

// do repeats a call as Temporal does, from a new process each time, and returns its last errors.
func (s *rolesStory) do(call func(context.Context, *aws.Provider) error) (last error) {
	var all sync.WaitGroup
	var mu sync.Mutex
	for range s.callers {
		all.Go(func() {
			var err error
			for range 100 {
				p := s.open(s.t, func(o *aws.Options) { o.InstanceProfile = sharedProfile })
				if err = call(s.t.Context(), p); !fault.Retryable(err) {
					break
				}
				time.Sleep(20 * time.Millisecond)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				last = err
			}
		})
	}
	all.Wait()
	return last
}

func (s *rolesStory) publish(keys string) error {
	return s.do(func(ctx context.Context, p *aws.Provider) error { return p.EnsureIssuer(ctx, s.ref, []byte(keys)) })
}

func (s *rolesStory) ensure(prune bool, roles ...cloud.Role) (out cloud.RolesResult) {
	s.t.Helper()
	var mu sync.Mutex
	s.must(s.do(func(ctx context.Context, p *aws.Provider) error {
		got, err := p.EnsureRoles(ctx, s.ref, roles, prune)
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			out = got
		}
		return err
	}))
	return out
}

// assign wants the machines to get the profiles that match a pattern.
func (s *rolesStory) assign(machines, want string) {
	s.t.Helper()
	s.must(s.do(func(ctx context.Context, p *aws.Provider) error { return p.AssignRoles(ctx, s.ref, machines) }))
	time.Sleep(time.Second)
	var got []string
	for _, i := range s.account.Consistent().Instances() {
		got = append(got, i.Profile)
	}
	if slices.Sort(got); !regexp.MustCompile("^" + want + "$").MatchString(strings.Join(got, ",")) {
		s.t.Errorf("for %q the profiles are %q, want %s", machines, got, want)
	}
}

func (s *rolesStory) mayAttach(role string) bool {
	s.t.Helper()
	need := iam.Need{Action: "ec2:AttachVolume", Resource: arnEC2 + "volume/" + s.volume, Context: map[string][]string{}}
	for _, tag := range s.account.Tags(s.volume) {
		need.Context["aws:ResourceTag/"+tag.Key] = []string{tag.Value}
	}
	allowed, err := s.front.Roles().Allows(role[strings.LastIndexByte(role, '/')+1:], need)
	s.must(err)
	return allowed
}

func (s *rolesStory) wantLeft(roles, profiles, issuers int) {
	s.t.Helper()
	has := s.front.State()
	if len(has.Roles) != roles || len(has.Profiles) != profiles || len(has.Providers) != issuers || len(has.Buckets) != issuers {
		s.t.Errorf("want %d roles, %d profiles and %d issuers: %+v, %v", roles, profiles, issuers, has.Created, has.Buckets)
	}
}

func (s *rolesStory) deleteAll() {
	s.t.Helper()
	s.ensure(true)
	s.must(s.do(func(ctx context.Context, p *aws.Provider) error { return p.DeleteIssuer(ctx, s.ref) }))
	s.wantLeft(0, 0, 0)
}

func (s *rolesStory) tell() {
	const driver = "aws-ebs-csi-driver"
	planes, workers := cloud.Role{Machines: cluster.RoleControlPlane, Presets: []string{driver}}, cloud.Role{Machines: cluster.RoleWorker}
	controller := cloud.Role{Presets: planes.Presets}
	controller.Namespace, controller.Name, controller.Policies = "kube-system", "ebs", []string{usersPolicy}

	s.must(s.do(func(ctx context.Context, p *aws.Provider) error { return p.CheckRoles(ctx) }))
	s.must(s.publish(`{"keys": [1]}`))
	s.must(s.publish(`{"keys": [2]}`))
	if keys, err := s.front.Storage().Public(s.t.Context(), catalog.AWSIssuerBucket(s.ref.UID), "openid/v1/jwks"); string(keys) != `{"keys": [2]}` {
		s.t.Errorf("the public keys are %s, %v", keys, err)
	}
	made := s.ensure(false, planes, workers, controller)
	if s.wantLeft(3, 2, 1); len(made.Limited) != 1 || !strings.Contains(made.Limited[0], "from s3:Get*;") {
		s.t.Errorf("beyond the boundary: %q", made.Limited)
	}
	s.must(s.do(func(ctx context.Context, p *aws.Provider) error {
		return p.ClaimVolumes(ctx, s.ref, []string{s.volume, "vol-0123456789abcdef0"})
	}))
	if !s.mayAttach(made.IDs[0]) || s.mayAttach(made.IDs[1]) || len(s.account.Tags(s.snapshot)) != 1 {
		s.t.Errorf("only control planes are to reach the volume, and its snapshot is to have the tag: %v", s.account.Tags(s.snapshot))
	}
	s.assign(cluster.MachinesOwn, `ichor-\S+-control-planes-\w{12},ichor-\S+-workers-\w{12}`)

	planes.Presets, controller.Policies = nil, nil
	if s.ensure(true, planes, workers, controller); s.mayAttach(made.IDs[0]) || !s.mayAttach(made.IDs[2]) {
		s.t.Error("only the controller is to reach the volume")
	}
	s.assign(cluster.MachinesControlPlanes, ","+sharedProfile)
	s.deleteAll()
}

// The story needs all of the policy for roles but what corrects a trust policy, and nothing else.
func TestPolicyForRoles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRolesStory(t)
		s.tell()
		unused := slices.DeleteFunc(s.policyUsage().Unused, func(part string) bool {
			sid, _, _ := strings.Cut(part, ":")
			return !strings.Contains(readText(t, rolesFile), `"Sid": "`+sid+`"`)
		})
		if len(unused) != 1 || !strings.HasSuffix(unused[0], "iam:UpdateAssumeRolePolicy") {
			t.Errorf("not needed: %q", unused)
		}
	})
}

var isWrite = regexp.MustCompile(`^(PUT|DELETE) |/(Create|Put|Add|Attach|Associate|Replace|Disassociate|Detach|Remove|Delete)\w+$`)

func TestRolesSurviveEachLostWrite(t *testing.T) {
	var routes []string
	synctest.Test(t, func(t *testing.T) {
		s := newRolesStory(t)
		s.tell()
		for _, r := range s.Injector.Requests(0) {
			if route := r.Method + " " + r.Path; isWrite.MatchString(route) && !slices.Contains(routes, route) {
				routes = append(routes, route)
			}
		}
	})
	if len(routes) < 20 {
		t.Fatalf("the story has only the writes %q", routes)
	}
	for _, route := range routes {
		for _, effect := range []string{faults.DropBeforeCommit, faults.CommitThenDrop} {
			t.Run(fmt.Sprint(strings.ReplaceAll(route, "/", " "), " ", effect), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newRolesStory(t)
					s.injectFault(t, route, faults.Fault{Effect: effect, Count: 1})
					if s.tell(); s.Injector.Faults()[0].Fired == 0 {
						t.Error("no request was lost")
					}
				})
			})
		}
	}
}

func TestRolesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRolesStory(t)
		s.callers = 3
		s.tell()
	})
}

// The account trusts no issuer whose keys STS cannot read, or which somebody else can write.
func TestNoTrustWithoutAPublicBucketOfTheAccount(t *testing.T) {
	for name, change := range map[string]func(*account.Settings){
		"public policies are blocked":   func(s *account.Settings) { s.BlockPublicPolicy = true },
		"public buckets are restricted": func(s *account.Settings) { s.RestrictPublicBuckets = true },
		"the bucket is another's":       func(s *account.Settings) { s.ForeignBuckets = []string{"ichor-oidc-*"} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newRolesStory(t)
				settings := s.account.Settings()
				change(&settings)
				s.account.SetSettings(settings)
				if err := s.publish("{}"); !fault.Is(err, fault.Invalid) || len(s.front.State().Providers) > 0 {
					t.Errorf("%v, with the providers %v", err, s.front.State().Providers)
				}
				s.deleteAll()
			})
		})
	}
}

// Organizations forbid identity providers. A cluster that never got one can still be deleted.
func TestDeletionWhereProvidersAreForbidden(t *testing.T) {
	for name, forbidden := range map[string]string{"changes": "Create|Delete", "all requests": "Create|Delete|Get"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newRolesStory(t)
				s.allow(regexp.MustCompile(`"iam:(`+forbidden+`)OpenIDConnectProvider",`).ReplaceAllString(readText(t, rolesFile), ""))
				defer s.allow(readText(t, rolesFile))
				if err := s.publish("{}"); !fault.Is(err, fault.Unauthorized) {
					t.Fatal(err)
				}
				s.deleteAll()
			})
		})
	}
}

func TestRemediesForRoles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRolesStory(t)
		settings := s.account.Settings()
		settings.MissingPolicies = []string{"ichor-boundary"}
		s.account.SetSettings(settings)
		advice.Follow(t, advice.Person{
			Sees: func() string { return fmt.Sprint(s.open(t).CheckRoles(t.Context())) },
			Types: func([]string) string {
				settings.MissingPolicies = nil
				s.account.SetSettings(settings)
				return ""
			},
		}, "read the policy ichor-boundary", remedy.AllowOwnRoles())

		role := cloud.Role{ServiceAccount: cluster.ServiceAccount{Namespace: "shop", Name: "web", Policies: []string{usersPolicy}}}
		advice.Follow(t, advice.Person{
			Sees: func() string { return fmt.Sprint(s.ensure(false, role).Limited) },
			Types: func([]string) string {
				wider := strings.Replace(readText(t, boundaryFile), `"ecr:BatchGetImage"`, `"ecr:BatchGetImage", "s3:GetObject"`, 1)
				s.must(s.front.Roles().SetBoundary([]byte(wider)))
				return ""
			},
		}, "the permissions boundary keeps role", remedy.WidenBoundary())
	})
}
