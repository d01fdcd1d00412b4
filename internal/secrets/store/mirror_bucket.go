package store

import (
	"context"
	"errors"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// bucketPrefix begins the names of the buckets that Ichor creates. docs/reference/aws-iam-mirror-policy.json has it, too.
const bucketPrefix = "ichor-mirror-"

// Bucket returns the name of a bucket that could become the mirror; empty unless one is missing. All accounts share the names of S3, so
// it comes from the random bytes of the store's marker: it is the same at each call, and nobody else can take it first.
func (m Mirror) Bucket(ctx context.Context) (string, error) {
	if s, err := m.Status(ctx); err != nil || !s.Missing() {
		return "", err
	}
	sealed, err := m.store.back.get(ctx, markerKey)
	if err != nil {
		return "", err
	}
	return bucketPrefix + cluster.Digest(sealed)[:20], nil
}

// Order makes Bucket the mirror, unless the store has one or has declined. The next Sync creates it in a region, with the credentials of
// its process. Safe to repeat.
func (m Mirror) Order(ctx context.Context, region string) error {
	return m.locked(ctx, func() error {
		name, err := m.Bucket(ctx)
		if err != nil || name == "" {
			return err
		}
		if err := m.store.Sources().writeJSON(ctx, mirrorStateKey, mirrorState{Inode: Inode(rootOf(m.store))}); err != nil {
			return err
		}
		return m.store.Sources().writeJSON(ctx, mirrorKey, mirrorSetting{URL: "s3://" + name + "?region=" + region, Ordered: true})
	})
}

// createBucket creates the bucket of a URL, unless the account has it. S3 blocks public access to a new one.
func createBucket(ctx context.Context, where string) error {
	const op = "create the bucket of the mirror"
	u, err := Options{URL: where}.parse()
	if err != nil {
		return err
	}
	back, err := openS3(ctx, u)
	if err != nil {
		return err
	}
	defer func() { _ = back.close() }() // nothing is buffered
	var client *s3.Client
	if b, ok := back.(*bucket); !ok || !b.b.As(&client) {
		return fault.New(fault.Internal, op, "there is no client of S3")
	}
	in := &s3.CreateBucketInput{Bucket: &u.Host}
	if region := client.Options().Region; region != endpointRegion { // S3 refuses the name of its default region
		in.CreateBucketConfiguration = &types.CreateBucketConfiguration{LocationConstraint: types.BucketLocationConstraint(region)}
	}
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	_, err = client.CreateBucket(ctx, in)
	if _, owned := errors.AsType[*types.BucketAlreadyOwnedByYou](err); owned {
		return nil
	}
	if err = s3Fault(op, err); fault.Is(err, fault.Unauthorized) {
		return fault.New(fault.Unauthorized, "", "%v; the credentials need the policy docs/reference/aws-iam-mirror-policy.json", err)
	}
	return err
}
