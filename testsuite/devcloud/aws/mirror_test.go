package aws_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// The documented policy lets a worker create the bucket of a mirror, and the role of the nodes cannot reach that.
func TestBucketOfAMirror(t *testing.T) {
	c, ctx := start(t), t.Context()
	actAs := func(who aws.Principal) {
		t.Helper()
		if err := c.aws.Admit(who); err != nil {
			t.Fatal(err)
		}
		c.setenv(t, &who)
	}
	o := store.Options{URL: "file://" + filepath.Join(t.TempDir(), "store")}
	st := must(store.Create(ctx, o))(t)
	name, mirror := must(st.Mirror().Bucket(ctx))(t), st.Mirror()
	if err := errors.Join(mirror.Order(ctx, "eu-central-1"), mirror.Order(ctx, "eu-west-1")); err != nil {
		t.Fatal(err)
	}
	actAs(aws.Nodes(read(t, "aws-iam-node-policy.json")))
	if err := mirror.Sync(ctx); !fault.Is(err, fault.Unauthorized) {
		t.Fatalf("without the policy: %v", err)
	}

	actAs(aws.Worker(read(t, "aws-iam-mirror-policy.json")))
	must(c.faults.Add(faults.Fault{Route: "PUT /aws/s3/" + name, Effect: faults.CommitThenDrop}))(t)
	if mirror.Sync(ctx) == nil {
		t.Fatal("the answer to the creation was not lost")
	}
	where := "s3://" + name + "?region=eu-central-1"
	if err := errors.Join(mirror.Sync(ctx), mirror.Set(ctx, where)); err != nil {
		t.Fatal(err)
	}
	inBucket := store.Options{URL: where, Key: "file://" + o.KeyFile()}
	must(store.Open(ctx, inBucket))(t)

	actAs(aws.Nodes(read(t, "aws-iam-node-policy.json")))
	if _, err := store.Open(ctx, inBucket); !fault.Is(err, fault.Unauthorized) {
		t.Errorf("a node opens the mirror: %v", err)
	}
}
