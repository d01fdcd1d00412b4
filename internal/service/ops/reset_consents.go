package ops

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// AllowResetRequest adds to the consent for the next reset of a machine of a pool, or revokes that.
type AllowResetRequest struct {
	ClusterRequest
	Node    string               `json:"node"`
	Consent cluster.ResetConsent `json:"consent,omitzero"`
	Revoke  bool                 `json:"revoke,omitempty"`
}

func (r *AllowResetRequest) subject() Subject {
	return ofCluster(&r.ClusterRequest, Part("node", r.Node), Part("lose", strings.Join(r.Consent.Lose, " ")), partIf("retire", r.Consent.Retire),
		partIf("same address", r.Consent.SameAddress), partIf("revoke", r.Revoke))
}

// AllowedReset has the consent that is stored now.
type AllowedReset struct {
	Cluster string               `json:"cluster"`
	Node    string               `json:"node"`
	Consent cluster.ResetConsent `json:"consent"`
	report.Warned
}

// volumeID is the id of a user volume or a raw volume.
var volumeID = regexp.MustCompile(`^[ur]-[A-Za-z0-9-]{1,34}$`)

func (r AllowResetRequest) check() error {
	if r.Consent.IsZero() != r.Revoke {
		return report.BadRequest{Err: errors.New("give --lose, --retire or --same-address, as the refusal of the reset says, or only --revoke")}
	}
	for _, id := range r.Consent.Lose {
		if !volumeID.MatchString(id) {
			return report.BadRequest{Err: fmt.Errorf("--lose: %q is not the id of a volume; write u-NAME for a user volume, or r-NAME for a raw volume", id)}
		}
	}
	return runs.ValidName(r.Cluster)
}

// AllowReset does not try again after a conflict in the store: by then the machine may be another node.
func (a lifecycler) AllowReset(ctx context.Context, r AllowResetRequest) (out AllowedReset, err error) {
	op := "allow the reset of " + r.Node
	if err := r.check(); err != nil {
		return out, err
	}
	if err := a.checkUID(ctx, r.Cluster, r.Seen); err != nil {
		return out, err
	}
	st, rec, err := runs.RecordOf(ctx, a.in, r.Cluster)
	if err != nil {
		return out, err
	}
	claims, err := st.Claims().All(ctx)
	if err != nil {
		return out, err
	}
	i := slices.IndexFunc(claims, func(c cluster.Claim) bool { return c.Use.Cluster == rec.Ref && c.Name == r.Node })
	if i < 0 {
		return out, fault.New(fault.NotFound, op, "cluster %q has no machine of a pool with that name; nothing was stored", r.Cluster)
	}
	c := claims[i]
	if had := c.Use.Consent; !r.Revoke {
		r.Consent.Lose = slices.Compact(slices.Sorted(slices.Values(slices.Concat(had.Lose, r.Consent.Lose))))
		r.Consent.Retire, r.Consent.SameAddress = had.Retire || r.Consent.Retire, had.SameAddress || r.Consent.SameAddress
	}
	c.Use.Consent = r.Consent
	if _, err = st.Claims().Put(ctx, c); fault.Is(err, fault.Conflict) {
		return out, fault.New(fault.Conflict, op, "its state has just changed, and nothing was stored; run the same command again")
	}
	return AllowedReset{Cluster: r.Cluster, Node: c.Name, Consent: r.Consent}, err
}

// consentedLosses names the volumes that the resets of a cluster's machines, or of one group's, may destroy. Any other loss is refused, so
// the nodes need not be asked. It is empty for none, and if the store does not answer.
func (a lifecycler) consentedLosses(ctx context.Context, rec cluster.Record, group string) string {
	if !catalog.Of(rec.Spec.Cloud).Resets {
		return ""
	}
	st, err := runs.StoreOf(ctx, a.in)
	if err != nil {
		return ""
	}
	claims, _ := st.Claims().All(ctx) // the operation reports the error
	var lost []string
	for _, c := range claims {
		if u := c.Use; u.Cluster == rec.Ref && (group == "" || group == u.Group) && len(u.Consent.Lose) > 0 {
			lost = append(lost, strings.Join(u.Consent.Lose, " and ")+" of "+c.Name)
		}
	}
	if len(lost) == 0 {
		return ""
	}
	return fmt.Sprintf(" With the stored consents, these volumes are lost: %s.", strings.Join(lost, ", "))
}
