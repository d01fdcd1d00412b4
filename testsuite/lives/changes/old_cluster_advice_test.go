package changes

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
)

// agedConfigs make bundles whose CAs, which are valid for ten years, expire in three weeks.
type agedConfigs struct{ activities.MachineConfigs }

func (agedConfigs) NewBundle(contract string) (secrets.Value, error) {
	return pki.NewBundle(contract, time.Now().Add(-(3650-21)*24*time.Hour))
}

func TestExpiringAuthorityIsRotated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lives.NewLife(t, nil)
		l.Worker.Kill()
		l.Configs = agedConfigs{l.World.Configs()}
		l.StartWorker()
		l.Deliver(lives.File{Planes: 1, Max: 3})
		l.Await("the cluster is ready", func() bool { return l.Steady })
		l.Disturb()
		p := lives.AnswersYes(l.Person("upgrade", lives.Demo, "--talos", lives.TalosVersions[1], "--single-control-plane", "--dry-run"))
		advice.Follow(t, p, "the Talos CA expires", remedy.RotateAuthority(lives.Demo, "talos-ca"))
	})
}

// TestAdviceAfterLosses loses the only control plane, which the cloud still reports as running, and then moves to another Temporal.
func TestAdviceAfterLosses(t *testing.T) {
	lives.WithMade(t, "until the volumes are deleted", func(l *lives.Life) {
		l.Ichor("backup", lives.Demo)
		var all []cluster.StoredBackup
		l.Must(json.Unmarshal([]byte(l.Run("backups", lives.Demo, "-o", "json").Out), &all))
		key := all[len(all)-1].Key
		l.Dies(l.Machines(lives.Planes)[0].Name, l.World.Kill)
		l.Floor[lives.Planes] = 0
		advice.Follow(l.T, lives.AnswersYes(l.Person("restore", lives.Demo, "--snapshot", key, "--yes")), "confirm the loss", remedy.ConfirmLoss(lives.Demo,
			key))
		clear(l.Dead)

		l.AddInstallation()
		advice.Follow(l.T, lives.AnswersYes(l.Person("apply", "-f", "-", "--yes")), "another Temporal namespace", remedy.TakeOver(lives.Demo))

		clear(l.Floor)
		advice.Follow(l.T, lives.AnswersYes(l.Person("delete", lives.Demo, "--yes")), "to delete it, run", remedy.DeleteVolumes(lives.Demo))
		l.Leaves("kept")
	})
}
