package openstack

import (
	"context"
	"fmt"
	"regexp"
)

var (
	memberID     = regexp.MustCompile(`^[0-9a-f-]{36}$`)
	memberStatus = regexp.MustCompile(`^[A-Z_]+$`)
)

// SetMemberStatus records the operating status of a load balancer's member, such as ONLINE or ERROR. It stands in for Octavia's health
// manager, which no amphora reports to here.
func (c *Cloud) SetMemberStatus(ctx context.Context, id, status string) error {
	if !memberID.MatchString(id) || !memberStatus.MatchString(status) {
		return fmt.Errorf("%q and %q are not the id and the status of a member", id, status)
	}
	update := fmt.Sprintf("update octavia.member set operating_status = '%s' where id = '%s'", status, id)
	if out, err := c.command(ctx, "--", "mariadb", "--no-defaults", "-S", "/tmp/db.sock", "-e", update).CombinedOutput(); err != nil {
		return fmt.Errorf("set the status of the member %s: %w: %s", id, err, out)
	}
	return nil
}
