package specfile

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestPolicyLimitsReceivers(t *testing.T) {
	p := &Policy{References: []string{"env:CHAT"}}
	problems := p.check(cluster.Cluster{Spec: cluster.Spec{Cloud: cluster.Cloud{Credentials: "env:CHAT"}, Notify: []cluster.Receiver{
		{Kind: cluster.ReceiverSlack, URL: "env:CHAT"}, {Kind: cluster.ReceiverWebhook, URL: "env:CHAT", Key: "env:CLOUD"},
	}}}, nil)
	if len(problems) != 1 || problems[0].Field != "spec.notify[1].key" {
		t.Errorf("problems: %v", problems)
	}
}
