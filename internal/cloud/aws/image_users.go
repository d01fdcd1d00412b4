package aws

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Each user of an image adds a tag. When tags run short, they are merged into lists of uids.
//
// EC2 has no conditional write, so a list is never changed: it is replaced by one with a higher number. A tag is deleted only after
// each of its users has left or is in a later list. Thus no user is lost, whatever runs at the same time, is killed or reads old tags.
// At worst a user that has left is listed again, and the image stays.
const (
	// tagUserList is followed by the list's number and digest. Older workers take it for a user, and so keep the image.
	tagUserList = cluster.TagImageUser + "list/"
	// maxTags is the limit of a resource (SDK, CreateTags). Merging begins at manyTags, which leaves room for older workers.
	maxTags  = 50
	manyTags = 40
)

// usersIn returns the uids in one tag.
func usersIn(key, value string) []string {
	if strings.HasPrefix(key, tagUserList) {
		return strings.Fields(value)
	}
	return cloud.ImageUsers(map[string]string{key: value})
}

// usersOf returns the uids in the tags of resources, sorted.
func usersOf(resources ...map[string]string) (uids []string) {
	for _, tags := range resources {
		for key, value := range tags {
			uids = append(uids, usersIn(key, value)...)
		}
	}
	slices.Sort(uids)
	return slices.Compact(uids)
}

// listNumber is 0 for a tag that is no list.
func listNumber(key string) int {
	rest, ok := strings.CutPrefix(key, tagUserList)
	if !ok {
		return 0
	}
	digits, _, _ := strings.Cut(rest, "-")
	n, _ := strconv.Atoi(digits) // 0 if it is damaged
	return n
}

// imageUsers edits the users of an AMI, or of a snapshot that has none yet.
type imageUsers struct {
	*account
	id   string
	tags map[string]string
	// The snapshot of an AMI has users from its import and from older workers. They count, but it gets no further ones.
	snapshot     string
	snapshotTags map[string]string
}

func (a *ami) users(in *account) *imageUsers {
	return &imageUsers{account: in, id: a.ID, tags: a.tags, snapshot: a.snapshot, snapshotTags: a.snapshotTags}
}

func (s *snapshot) users(in *account) *imageUsers {
	return &imageUsers{account: in, id: s.id, tags: s.tags}
}

func (u *imageUsers) uids() []string { return usersOf(u.tags, u.snapshotTags) }

// keys returns the tags that have users, the earliest first.
func (u *imageUsers) keys() []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(u.tags)), maps.Keys(u.snapshotTags))
	keys = slices.DeleteFunc(keys, func(key string) bool { return !strings.HasPrefix(key, cluster.TagImageUser) })
	slices.SortFunc(keys, func(a, b string) int { return cmp.Or(listNumber(a)-listNumber(b), strings.Compare(a, b)) })
	return slices.Compact(keys)
}

func (u *imageUsers) in(key string) []string {
	return usersIn(key, cmp.Or(u.tags[key], u.snapshotTags[key]))
}

// dependents returns for each tag its users that no later one has.
func (u *imageUsers) dependents() map[string][]string {
	out, later := map[string][]string{}, map[string]bool{}
	for _, key := range slices.Backward(u.keys()) {
		for _, uid := range u.in(key) {
			if !later[uid] {
				out[key] = append(out[key], uid)
				_, later[uid] = u.tags[key]
			}
		}
	}
	return out
}

// count returns the number of tags that count towards the limit, with a place for the tag Name.
func (u *imageUsers) count() int {
	n := 1
	for key := range u.tags {
		if key != tagName && !strings.HasPrefix(key, "aws:") {
			n++
		}
	}
	return n
}

// add adds a user. It is safe to repeat. Errors: Invalid if there is no room, NotYet if others have just taken it.
func (u *imageUsers) add(ctx context.Context, user cluster.Ref) error {
	if slices.Contains(usersOf(u.tags), user.UID) {
		return nil
	}
	if err := u.makeRoom(ctx); err != nil {
		return err
	}
	if u.count() >= maxTags {
		return u.full()
	}
	return u.tag(ctx, map[string]string{cluster.TagImageUser + user.UID: cmp.Or(user.Name, user.UID), tagName: u.name()})
}

// drop removes a user. It is safe to repeat.
func (u *imageUsers) drop(ctx context.Context, uid string) error {
	shared := func(uids []string) bool { return len(uids) > 1 && slices.Contains(uids, uid) }
	if slices.ContainsFunc(slices.Collect(maps.Values(u.dependents())), shared) { // the others need a new list
		if err := u.makeRoom(ctx); err != nil {
			return err
		}
	}
	for _, key := range u.keys() {
		if slices.Contains(u.in(key), uid) {
			if err := u.replace(ctx, []string{key}, slices.DeleteFunc(u.dependents()[key], func(o string) bool { return o == uid })); err != nil {
				return err
			}
		}
	}
	return nil
}

// prune deletes the tags that an interrupted or a concurrent replacement has left.
func (u *imageUsers) prune(ctx context.Context) error {
	dependents := u.dependents()
	return u.untag(ctx, slices.DeleteFunc(u.keys(), func(key string) bool { return len(dependents[key]) > 0 }))
}

// makeRoom merges the tags with the fewest users into one, if there are many.
func (u *imageUsers) makeRoom(ctx context.Context) error {
	if u.count() < manyTags {
		return nil
	}
	if err := u.prune(ctx); err != nil {
		return err
	}
	dependents, keys := u.dependents(), u.keys()
	slices.SortStableFunc(keys, func(a, b string) int { return len(dependents[a]) - len(dependents[b]) })
	var merged, uids []string
	for _, key := range keys {
		more := slices.Concat(uids, dependents[key])
		if _, own := u.tags[key]; own && len(strings.Join(more, " ")) <= maxTagValue {
			merged, uids = append(merged, key), more
		}
	}
	if len(merged) < 2 {
		return nil
	}
	return u.replace(ctx, merged, uids)
}

// replace writes a list of uids, and then deletes tags. On a full image the list borrows the place of the tag Name, which only consoles
// read. All other writes include that tag, so that none of them takes its place meanwhile.
func (u *imageUsers) replace(ctx context.Context, keys, uids []string) error {
	if len(uids) == 0 {
		return u.untag(ctx, keys)
	}
	all, name, value := u.keys(), u.name(), strings.Join(slices.Sorted(slices.Values(uids)), " ")
	key := fmt.Sprintf("%s%d-%s", tagUserList, listNumber(all[len(all)-1])+1, cloud.Fingerprint(value))
	tags := map[string]string{key: value, tagName: name}
	switch {
	case u.count() > maxTags:
		return u.full()
	case u.count() == maxTags:
		delete(tags, tagName)
		alone := imageUsers{account: u.account, id: u.id, tags: u.tags}
		if err := alone.untag(ctx, []string{tagName}); err != nil {
			return err
		}
	}
	if err := u.tag(ctx, tags); err != nil {
		return err
	}
	if err := u.untag(ctx, keys); err != nil || u.tags[tagName] != "" {
		return err
	}
	return u.tag(ctx, map[string]string{tagName: name})
}

func (u *imageUsers) name() string { return cmp.Or(u.tags[tagName], u.tags[cluster.TagImage]) }

func (u *imageUsers) full() error {
	return fault.New(fault.Invalid, "tag image "+u.name(), "it has no room for more tags, with %d clusters that use it; %s",
		len(u.uids()), remedy.FreeImageTags(u.id))
}

func (u *imageUsers) tag(ctx context.Context, tags map[string]string) error {
	op := "tag image " + u.name()
	err := change(ctx, u.calls, op, u.ec2.CreateTags, &ec2.CreateTagsInput{Resources: []string{u.id}, Tags: ec2Tags(tags)})
	if codeOf(err) == "TagLimitExceeded" {
		return fault.New(fault.NotYet, op, "it has got more tags since they were read")
	}
	if err == nil {
		maps.Copy(u.tags, tags)
	}
	return err
}

func (u *imageUsers) untag(ctx context.Context, keys []string) error {
	if len(keys) == 0 { // such a request would delete all tags
		return nil
	}
	in := &ec2.DeleteTagsInput{Resources: append(names(u.id), names(u.snapshot)...)}
	for _, key := range keys {
		in.Tags = append(in.Tags, types.Tag{Key: sdk.String(key)})
		delete(u.tags, key)
		delete(u.snapshotTags, key)
	}
	return change(ctx, u.calls, "untag image "+u.name(), u.ec2.DeleteTags, in)
}
