package initcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
)

// surveyFlags are the flags for what a survey may leave open.
var surveyFlags = []string{"public-network", "nameservers", "endpoint"}

// needsSurvey reports whether only the account knows its regions, zones and networks (cloud.OfferLister).
func (s *setup) needsSurvey() bool { return s.cloud.Has(catalog.FieldPublicNetwork) }

// surveySetup has the questions of such a cloud.
type surveySetup struct{ *setup }

func (s surveySetup) steps() []func(context.Context) error {
	return []func(context.Context) error{s.surveyAccount, s.askPublicNetwork, s.askNameServers, s.askOwnEndpoint}
}

// surveyAccount reads the offer. A person is asked for credentials only after the default ones have failed, and for a region only if the
// credentials have several and select none.
func (s surveySetup) surveyAccount(ctx context.Context) error {
	c := &s.spec.Cloud
	c.Zone, c.Credentials = s.cloud.Zone, s.cloud.Defaults.Credentials // the zone is provisional
	if !s.asks("credentials") {
		if err := s.askCredentials(ctx); err != nil {
			return err
		}
	}
	c.Region, _ = s.given("region")
	err := s.requestOffer(ctx)
	for s.asks("credentials") && slices.Contains([]fault.Kind{fault.Unauthorized, fault.NotFound, fault.Invalid}, report.KindOf(err)) {
		for line := range strings.Lines(err.Error()) {
			fmt.Fprintf(s.out, "  %s\n", phrase.Printable(strings.TrimSpace(line)))
		}
		if err := s.askCredentials(ctx); err != nil {
			return err
		}
		err = s.requestOffer(ctx)
	}
	if err != nil {
		return err
	}
	found := s.offer.Survey
	if found.Region == "" && len(found.Regions) > 0 {
		if err := s.choose(ctx, "region", "Region", found.Regions, &c.Region); err != nil {
			return err
		}
		return s.readOffer(ctx)
	}
	if c.Region = found.Region; c.Region != "" {
		s.remember("region", c.Region)
	}
	return s.checkOffer()
}

// choose gets one of the account's values. Only a single one needs no answer.
func (v *interview) choose(ctx context.Context, flag, title string, offered []string, value *string) error {
	all := phrase.Printable(strings.Join(offered, ", "))
	q := initQuestion{flag: flag, title: title, options: initOptions(offered), hint: "one of " + all, accept: func(answer string) error {
		if !slices.Contains(offered, answer) {
			return errors.New("must be one of " + all)
		}
		*value = answer
		return nil
	}}
	if len(offered) == 1 && !v.flags.Changed(flag) {
		return v.take(q, offered[0])
	}
	return v.ask(ctx, q)
}

// askPublicNetwork offers a shared network only if none has floating addresses, or a flag names it: many of them are not public.
func (s surveySetup) askPublicNetwork(ctx context.Context) error {
	const flag = "public-network"
	found, n := s.offer.Survey, &s.spec.Network
	offered := found.PublicNetworks
	if len(offered) == 0 || s.flags.Changed(flag) {
		offered = slices.Concat(offered, found.SharedNetworks)
	}
	if len(offered) == 0 {
		return fault.New(fault.Invalid, opOffer,
			"the account has no network with public addresses; write a spec with private nodes, as docs/guides/private.md shows")
	}
	err := s.choose(ctx, flag, "Network of the public addresses", offered, &n.PublicNetwork)
	if !slices.Contains(found.PublicNetworks, n.PublicNetwork) {
		n.PublicAddresses = cluster.PublicAddressesDirect
	}
	return err
}

// cloudsOwn is the answer that leaves the name servers to the cloud.
const cloudsOwn = "none"

// askNameServers takes those of the public networks. Without any, it proposes those that Talos uses when it is given none.
func (s surveySetup) askNameServers(ctx context.Context) error {
	q := initQuestion{
		flag: "nameservers", fallback: constants.DefaultPrimaryResolver + "," + constants.DefaultSecondaryResolver, hint: "IP addresses, or " + cloudsOwn,
		title: "DNS servers of the nodes, separated by commas. The cloud names none, and a new subnet may resolve nothing.\n" +
			"Enter " + cloudsOwn + " to rely on the cloud. This can never change",
		accept: func(answer string) error {
			if s.spec.Network.NameServers = nil; answer != cloudsOwn {
				s.spec.Network.NameServers = cli.AnswerWords(answer)
			}
			return s.problemOf(catalog.FieldNameServers)
		},
	}
	if found := s.offer.Survey.NameServers; len(found) > 0 && !s.flags.Changed(q.flag) && s.take(q, strings.Join(found, ",")) == nil {
		return nil
	}
	return s.ask(ctx, q)
}

func (s surveySetup) askOwnEndpoint(ctx context.Context) error {
	if s.offer.Survey.LoadBalancers && !s.flags.Changed("endpoint") {
		return nil
	}
	const leads = "forwards port 6443 to the control planes"
	return s.ask(ctx, initQuestion{
		flag: "endpoint", title: "The account cannot create load balancers. Your own address or host name that " + leads + ".\nIt can never change",
		hint: "an address or a host name that " + leads + ", since the account cannot create load balancers",
		accept: func(answer string) error {
			s.spec.Endpoint.Address = answer
			return s.problemOf("spec.endpoint")
		},
	})
}
