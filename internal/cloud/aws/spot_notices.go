package aws

import (
	"context"
	"sync/atomic"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// spotNotices reads which spot instances the cloud is about to end.
type spotNotices struct {
	*account
	// refused is when the account last refused the read, in seconds since 1970.
	refused atomic.Int64
}

// askAgain is how long a refusal counts. Policies from before this read do not allow it, and
// each refused call appears in the account's audit log.
const askAgain = time.Hour

// endingSoon are the codes of requests whose instance got its notice (EC2, Spot request status).
var endingSoon = []string{"marked-for-termination", "marked-for-stop"}

// Interrupted implements cloud.Interrupter. It returns none for an hour after the account has
// refused the read.
func (n *spotNotices) Interrupted(ctx context.Context) ([]string, error) {
	if time.Since(time.Unix(n.refused.Load(), 0)) < askAgain {
		return nil, nil
	}
	in := &ec2.DescribeSpotInstanceRequestsInput{MaxResults: sdk.Int32(pageSize), Filters: []types.Filter{filter("status-code", endingSoon...)}}
	ids, err := pages(ctx, n.calls, "read spot interruption notices", n.ec2.DescribeSpotInstanceRequests, in, &in.NextToken,
		func(out *ec2.DescribeSpotInstanceRequestsOutput) ([]string, *string) {
			page := make([]string, len(out.SpotInstanceRequests))
			for i := range page {
				page[i] = sdk.ToString(out.SpotInstanceRequests[i].InstanceId)
			}
			return page, out.NextToken
		})
	if fault.Is(err, fault.Unauthorized) {
		n.refused.Store(time.Now().Unix())
		n.log.WarnContext(ctx, "spot machines cannot be drained before they are interrupted: allow ec2:DescribeSpotInstanceRequests", "error", err)
	}
	return ids, err
}
