package aws_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/aws"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
)

// taggedUsers reads the uids from the tags of a resource, as docs/reference/tags.md describes them.
func (c *testCloud) taggedUsers(id string) (uids []string) {
	for _, t := range c.account.Tags(id) {
		if strings.HasPrefix(t.Key, "ichor/used-by-list/") {
			uids = append(uids, strings.Fields(t.Value)...)
		} else if uid, ok := strings.CutPrefix(t.Key, "ichor/used-by-"); ok {
			uids = append(uids, uid)
		}
	}
	slices.Sort(uids)
	return slices.Compact(uids)
}

func sharer(n int) cloud.Owner {
	return cloud.Owner{Cluster: cluster.Ref{Name: fmt.Sprint("c", n), UID: fmt.Sprintf("%012d", n)}}
}

// sharedImage is an image that testOwner has imported.
type sharedImage struct {
	*testCloud
	t            *testing.T
	p            *aws.Provider
	spec         cloud.ImageSpec
	id, snapshot string
}

// shareImage adds the sharers below a number as release 0.7.0 does. With 45, that release can add no more.
func shareImage(t *testing.T, sharers int) *sharedImage {
	c := startCloud(t)
	s := &sharedImage{testCloud: c, t: t, p: c.open(t), spec: c.Image("shared")}
	s.id = importImage(t, s.p, s.spec)
	s.snapshot = c.account.Consistent().Snapshots()[0].ID
	for n := range sharers {
		s.tag(cluster.TagImageUser+sharer(n).Cluster.UID, s.id, s.snapshot)
	}
	return s
}

func (s *sharedImage) tag(key string, ids ...string) {
	s.t.Helper()
	if err := s.account.Consistent().CreateTags(ids, []account.Tag{{Key: key, Value: "x"}}); err != nil {
		s.t.Fatal(err)
	}
}

// fill gives the AMI all the tags that it can have.
func (s *sharedImage) fill() {
	for n := 0; len(s.account.Tags(s.id)) < 50; n++ {
		s.tag(fmt.Sprint("team", n), s.id)
	}
}

// imageCall is one attempt to change the users.
type imageCall func(context.Context, *aws.Provider) (done bool, err error)

func (s *sharedImage) use(n int) imageCall {
	return func(ctx context.Context, p *aws.Provider) (bool, error) {
		result, err := p.EnsureImage(ctx, cloud.EnsureImageRequest{Spec: s.spec, User: sharer(n)})
		return result.Image != nil, err
	}
}

func (s *sharedImage) release(user cloud.Owner) imageCall {
	return func(ctx context.Context, p *aws.Provider) (bool, error) { return p.ReleaseImage(ctx, s.spec, user) }
}

func (s *sharedImage) finish(call imageCall) {
	s.t.Helper()
	eventually(s.t, "change the users", func() (bool, error) { return call(s.t.Context(), s.p) })
}

// wantUsers requires that the AMI has testOwner and the sharers in a range, without its end.
func (s *sharedImage) wantUsers(from, to int) {
	s.t.Helper()
	var want []string
	for n := from; n < to; n++ {
		want = append(want, sharer(n).Cluster.UID)
	}
	if diff := cmp.Diff(append(want, testOwner.Cluster.UID), s.taggedUsers(s.id)); diff != "" {
		s.t.Fatalf("users (-want +got):\n%s", diff)
	}
}

func TestFullImageOfAnOlderRelease(t *testing.T) { synctest.Test(t, testFullImageOfAnOlderRelease) }

func testFullImageOfAnOlderRelease(t *testing.T) {
	s := shareImage(t, 45)
	for n := 45; n < 60; n++ {
		s.finish(s.use(n))
	}
	for _, n := range []int{0, 60} { // an older worker has room again, also for a cluster that is in a list
		s.tag(cluster.TagImageUser+sharer(n).Cluster.UID, s.id, s.snapshot)
	}
	for n := 60; n >= 0; n-- {
		s.wantUsers(0, n+1)
		// Older workers delete an image on which they see no user but the one that leaves.
		if seen := cloud.ImageUsers(account.TagMap(s.account.Tags(s.id))); len(seen) == 0 || len(seen) == 1 && slices.Contains(s.taggedUsers(s.id), seen[0]) {
			t.Fatalf("with %d users, an older worker sees %v", n+2, seen)
		}
		s.finish(s.release(sharer(n)))
	}
	s.finish(s.release(testOwner))
	if left := s.account.Consistent().Snapshots(); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}

// After each request of a change, its worker is killed or stands still, and another installation changes the same tags.
func TestImageUsersAreNeverLost(t *testing.T) {
	for leaves, requests := range map[bool]int{false: 6, true: 7} {
		for _, killed := range []bool{false, true} {
			for after := 2; after <= requests; after++ {
				cloudtest.Simulate(t, fmt.Sprintf("leaves %t killed %t after %d", leaves, killed, after), func(t *testing.T) {
					testInterruptedUser(t, leaves, killed, after)
				})
			}
		}
	}
}

func testInterruptedUser(t *testing.T, leaves, killed bool, after int) {
	s := shareImage(t, 45)
	call, first := s.use(45), 1
	if leaves {
		s.finish(call)
		call, first = s.release(sharer(1)), 2
	}
	s.fill()
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	s.observe = func(string, string, int, time.Duration) {
		if after--; after == 0 {
			if killed {
				kill()
			}
			s.finish(s.release(sharer(0)))
			s.finish(s.use(46))
		}
	}
	if _, err := call(ctx, s.open(t)); after > 0 {
		t.Fatalf("it was not interrupted: %v", err)
	}
	s.finish(call)
	if !killed { // from the tags that it had read, it may have listed that one again
		s.finish(s.release(sharer(0)))
	}
	s.wantUsers(first, 47)
	if name := account.TagMap(s.account.Tags(s.id))["Name"]; name != s.spec.Name {
		t.Errorf("the image has the name %q", name)
	}
}

func TestSixtyUsersAtOnce(t *testing.T) { synctest.Test(t, testSixtyUsersAtOnce) }

func testSixtyUsersAtOnce(t *testing.T) {
	s := shareImage(t, 0)
	var all sync.WaitGroup
	for n := range 60 {
		all.Go(func() { s.finish(s.use(n)) })
	}
	all.Wait()
	s.wantUsers(0, 60)
}

// Half of the users come before the snapshot is complete, and the others before the AMI is visible.
func TestManyUsersDuringAnImport(t *testing.T) { synctest.Test(t, testManyUsersDuringAnImport) }

func testManyUsersDuringAnImport(t *testing.T) {
	c := startCloud(t)
	s := &sharedImage{testCloud: c, t: t, p: c.open(t), spec: c.Image("shared")}
	settings := c.account.Settings()
	settings.Visibility["DescribeImages"] = account.Duration(time.Minute * speed)
	c.account.SetSettings(settings)
	result, err := s.p.EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: s.spec, User: testOwner, Create: true})
	if err != nil {
		t.Fatal(err)
	}
	advance := func(done func(cloud.Image) bool) {
		eventually(t, "the import", func() (bool, error) {
			now, err := s.p.GetImage(t.Context(), result.Image.ID)
			s.id = now.ID
			return done(now), err
		})
	}
	for n := range 100 {
		if s.finish(s.use(n)); n == 50 {
			advance(func(cloud.Image) bool { return c.policyUsage().Calls["ec2:RegisterImage"] > 0 })
		}
	}
	time.Sleep(time.Minute)
	advance(func(now cloud.Image) bool { return now.State == cloud.ImageReady })
	s.wantUsers(0, 100)
}

// The last free tag holds one user, and the others 19. Here six of 47 are free.
func TestLimitOfImageUsers(t *testing.T) { synctest.Test(t, testLimitOfImageUsers) }

func testLimitOfImageUsers(t *testing.T) {
	s := shareImage(t, 0)
	for n := range 41 {
		s.tag(fmt.Sprint("team", n), s.id)
	}
	n := 0
	for ; ; n++ {
		if _, err := s.use(n)(t.Context(), s.p); err != nil {
			break
		}
	}
	if n != 5*19+1 { // the short uid of testOwner fits into a full list
		t.Errorf("the image is full with %d users", n)
	}
	advice.Follow(t, advice.Person{
		Sees: func() string { return fmt.Sprint(s.use(n)(t.Context(), s.p)) },
		Types: func([]string) string {
			return fmt.Sprint(s.account.Consistent().DeleteTags([]string{s.id}, []account.OldTag{{Key: "team0"}}))
		},
	}, "no room for more tags", remedy.FreeImageTags(s.id))
	s.finish(s.release(sharer(0)))
	s.wantUsers(1, n+1)
}
