package kube

import (
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
)

const (
	// Tunnel is the name of the Lease, of the Secret and of the pods by which a worker serves the autoscaler.
	Tunnel = "ichor-autoscaler"
	// TunnelProblem is the annotation of that Lease which says why the autoscaler is not connected; empty if it is.
	TunnelProblem = "ichor.dev/problem"
	// tunnelSilence allows for the clocks of two workers. The holder renews the Lease every ten seconds.
	tunnelSilence = 2 * time.Minute
)

// tunnelLacks returns why the autoscaler cannot call Ichor; empty if it can.
func tunnelLacks(l *coordinationv1.Lease, now time.Time) string {
	const not = "the autoscaler is not connected to Ichor: "
	switch {
	case l.Spec.RenewTime == nil || now.Sub(l.Spec.RenewTime.Time) > tunnelSilence:
		return not + "no worker serves it; their logs say why"
	case l.Annotations[TunnelProblem] != "":
		return not + l.Annotations[TunnelProblem]
	}
	return ""
}
