package replica

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
	"github.com/superfly/ltx"
)

// HasExpiryRule reports whether a lifecycle rule deletes or archives current objects of the folder. It is false if the key may not read
// the rules, or the server has none.
func (f Folder) HasExpiryRule(ctx context.Context) (bool, error) {
	out, err := f.client.GetBucketLifecycleConfiguration(ctx, &s3.GetBucketLifecycleConfigurationInput{Bucket: &f.bucket})
	if _, answered := errors.AsType[smithy.APIError](err); answered {
		return false, nil
	}
	if err != nil {
		return false, f.failed("read its rules", err)
	}
	return slices.ContainsFunc(out.Rules, f.isEndedBy), nil
}

func (f Folder) isEndedBy(r types.LifecycleRule) bool {
	prefix, tagged := aws.ToString(r.Prefix), false //nolint:staticcheck // older rules have no filter
	if by := r.Filter; by != nil && by.And != nil {
		prefix, tagged = aws.ToString(by.And.Prefix), len(by.And.Tags) > 0
	} else if by != nil {
		prefix, tagged = aws.ToString(by.Prefix), by.Tag != nil
	}
	expires := r.Expiration != nil && (aws.ToInt32(r.Expiration.Days) > 0 || r.Expiration.Date != nil)
	archives := slices.ContainsFunc(r.Transitions, func(t types.Transition) bool {
		return t.StorageClass == types.TransitionStorageClassGlacier || t.StorageClass == types.TransitionStorageClassDeepArchive
	})
	applies := r.Status == types.ExpirationStatusEnabled && !tagged && (strings.HasPrefix(f.prefix, prefix) || strings.HasPrefix(prefix, f.prefix))
	return applies && (expires || archives)
}

// Expires reports whether the server announces the expiry of an object, which S3 does to any key that may read it. A missing one does not expire.
func (f Folder) Expires(ctx context.Context, name string) (bool, error) {
	body, err := f.open(ctx, name, 0, 1)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return body.expires, body.Close()
}

// mostTransactions is how many files level 0 has at most while the bucket deletes. Litestream keeps under six minutes, with four a second.
const mostTransactions = 3000

// Retention reports whether the transactions of a generation expire, and whether they pile up, as in a bucket that only pretends to delete.
func (g Generation) Retention(ctx context.Context) (expire, pileUp bool, err error) {
	oldest, err := g.files(ctx, 0, 0, 1)
	if err != nil || len(oldest) == 0 {
		return false, false, err
	}
	if len(oldest) >= listPage {
		var later []*ltx.FileInfo
		if later, err = g.files(ctx, 0, oldest[0].MaxTXID+mostTransactions, 1); err != nil {
			return false, false, err
		}
		pileUp = len(later) > 0
	}
	expire, err = g.Expires(ctx, fileName(oldest[len(oldest)-1]))
	return expire, pileUp, err
}
