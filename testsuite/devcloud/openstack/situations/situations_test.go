package situations_test

import (
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/testsuite/devcloud/openstack"
	"github.com/ichor-project/ichor/testsuite/devcloud/openstack/situations"
)

func TestSituations(t *testing.T) {
	for _, s := range situations.All {
		t.Run(s.Name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := openstack.New(openstack.Options{Files: http.HandlerFunc(situations.Files)})
				handler, _ := c.WithFaults()
				s.Run(t, situations.Cloud{
					Handler: handler, CredentialID: openstack.CredentialID, CredentialSecret: openstack.CredentialSecret, FilesURL: "http://files.example",
					DeleteCredential: c.DeleteCredential, SetQuota: c.SetQuota,
					Pause: func(s openstack.Service) func() {
						c.SetPaused(s, true)
						return func() { c.SetPaused(s, false) }
					},
					BreakCell: func() func() {
						c.SetCellDown(true)
						return func() { c.SetCellDown(false) }
					},
				})
			})
		})
	}
}
