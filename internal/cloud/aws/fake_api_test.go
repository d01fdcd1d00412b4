package aws

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/memnet"
	"github.com/ichor-project/ichor/testsuite/proc"
)

// keys are credentials that no error may contain.
const keys = `{"accessKeyId":"AKIDCANARY","secretAccessKey":"secret-canary","sessionToken":"session-canary"}`

// fakeAPI answers requests by their action.
type fakeAPI struct {
	t      *testing.T
	answer map[string]func(url.Values) (status int, body string)

	mu    sync.Mutex
	calls []string
	forms []url.Values
}

func (w *fakeAPI) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the client has gone
	}
	form, err := url.ParseQuery(string(body))
	if err != nil {
		w.t.Error(err)
	}
	name := form.Get("Action")
	w.mu.Lock()
	w.calls = append(w.calls, name)
	w.forms = append(w.forms, form)
	w.mu.Unlock()
	f, ok := w.answer[name]
	if !ok {
		w.t.Errorf("unexpected call %s", name)
		rw.WriteHeader(http.StatusNotImplemented)
		return
	}
	status, text := f(form)
	if status == 0 { // no answer at all
		panic(http.ErrAbortHandler)
	}
	rw.Header().Set("Content-Type", "text/xml")
	rw.WriteHeader(status)
	if _, err := io.WriteString(rw, text); err != nil {
		w.t.Log(err)
	}
}

func (w *fakeAPI) called(name string) (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.calls {
		if c == name {
			n++
		}
	}
	return n
}

func (w *fakeAPI) form(name string) url.Values {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.Index(w.calls, name)
	if i < 0 {
		return nil
	}
	return w.forms[i]
}

func refusal(status int, code, message string) func(url.Values) (int, string) {
	return func(url.Values) (int, string) {
		return status, fmt.Sprintf(`<Response><Errors><Error><Code>%s</Code><Message>%s</Message></Error></Errors><RequestID>r-1</RequestID></Response>`, code,
			message)
	}
}

func answer(body string) func(url.Values) (int, string) {
	return func(url.Values) (int, string) { return http.StatusOK, body }
}

func everything(url string) map[string]string {
	return map[string]string{"ec2": url, "elasticloadbalancing": url, "iam": url, "sts": url, "servicequotas": url}
}

func open(t *testing.T, w *fakeAPI, change ...func(*Options)) *Provider {
	t.Helper()
	w.t = t
	s := httptest.NewServer(w)
	t.Cleanup(s.Close)
	return openAt(t, s.URL, change...)
}

// openInMemory is open for tests in simulated time.
func openInMemory(t *testing.T, network *memnet.Network, w *fakeAPI, change ...func(*Options)) *Provider {
	t.Helper()
	w.t = t
	s := network.Server(w)
	t.Cleanup(s.Close)
	return openAt(t, s.URL, append(change, func(o *Options) { o.HTTPClient = network.Client() })...)
}

func openAt(t *testing.T, url string, change ...func(*Options)) *Provider {
	t.Helper()
	o := Options{
		Region: "eu-central-1", Credentials: secrets.NewValue([]byte(keys)), Endpoints: everything(url), Rate: 1000,
		HTTPClient: &http.Client{Transport: &http.Transport{}},
		Waits:      cloud.Waits{Settle: time.Second, AbsenceWindow: time.Hour, CreateTimeout: time.Minute, PostWindow: time.Minute, Poll: time.Second},
	}
	for _, c := range change {
		c(&o)
	}
	p, err := New(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	p.calls.ReadTimeout, p.calls.ChangeTimeout = time.Minute, time.Minute // they only end a hang
	t.Cleanup(o.HTTPClient.CloseIdleConnections)
	return p
}

func sample() cloud.MachineSpec {
	return cloud.MachineSpec{
		ID: "m1", Name: "demo-workers-m1", Owner: cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "u1"}, Group: "workers"},
		Role: cluster.RoleWorker, Zone: "eu-central-1a", Flavor: "m7g.large", ImageID: "ami-1", DiskGiB: 20,
		Subnets: []string{"subnet-1"}, PlacementGroup: "demo-workers-0",
		Params: []tag{
			{Key: paramControlPlaneProfile, Value: "arn:aws:iam::1:instance-profile/cp"},
			{Key: paramProfile, Value: "nodes"},
			{Key: paramSecurityGroup, Value: "sg-1"},
		},
		Tags: []tag{{Key: "team", Value: "storage"}},
	}
}

func instanceXML(s cloud.MachineSpec, id, state string) string {
	var tags strings.Builder
	for _, x := range ec2Tags(machineTags(s)) {
		fmt.Fprintf(&tags, "<item><key>%s</key><value>%s</value></item>", *x.Key, *x.Value)
	}
	return fmt.Sprintf(`<item><instanceId>%s</instanceId><imageId>%s</imageId><instanceType>%s</instanceType><launchTime>2026-01-02T03:04:05.000Z</launchTime>
<clientToken>%s</clientToken><placement><availabilityZone>%s</availabilityZone></placement><instanceState><name>%s</name></instanceState><privateIpAddress>10.0.0.5</privateIpAddress><tagSet>%s</tagSet></item>`,
		id, s.ImageID, s.Flavor, clientToken(s), s.Zone, state, tags.String())
}

func launched(s cloud.MachineSpec, id, state string) func(url.Values) (int, string) {
	return answer(`<RunInstancesResponse><reservationId>r</reservationId><instancesSet>` + instanceXML(s, id, state) + `</instancesSet></RunInstancesResponse>`)
}

func described(items ...string) func(url.Values) (int, string) {
	return answer(`<DescribeInstancesResponse><reservationSet><item><instancesSet>` + strings.Join(items, "") +
		`</instancesSet></item></reservationSet></DescribeInstancesResponse>`)
}

var nothing = answer(`<DescribeInstancesResponse><reservationSet/></DescribeInstancesResponse>`)

func ensure(t *testing.T, p *Provider, s cloud.MachineSpec) (cloud.MachineResult, error) {
	t.Helper()
	return p.EnsureMachine(t.Context(), cloud.EnsureMachineRequest{Spec: s, UserData: secrets.NewValue([]byte("config")), Create: true})
}

// A failed request is not repeated.
func TestNoRetries(t *testing.T) {
	w := &fakeAPI{answer: map[string]func(url.Values) (int, string){
		"DescribeInstances": refusal(503, "Unavailable", "try later"), "RunInstances": refusal(500, "InternalError", "oops"),
	}}
	p := open(t, w)
	if _, err := p.ListMachines(t.Context(), sample().Owner); !fault.Is(err, fault.Unavailable) {
		t.Errorf("list: %v", err)
	}
	if n := w.called("DescribeInstances"); n != 1 {
		t.Errorf("%d exchanges for one read", n)
	}
	w.answer["DescribeInstances"] = nothing
	if _, err := ensure(t, p, sample()); !fault.Is(err, fault.Ambiguous) {
		t.Errorf("create: %v", err)
	}
	if n := w.called("RunInstances"); n != 1 {
		t.Errorf("%d exchanges for one create", n)
	}
}

func TestNoAnswer(t *testing.T) { synctest.Test(t, testNoAnswer) }

func testNoAnswer(t *testing.T) {
	err := launch(t, openAt(t, "http://api.example", func(o *Options) { o.HTTPClient = cloudtest.Silent() }))
	if !fault.Is(err, fault.Ambiguous) || !strings.Contains(err.Error(), "no answer in time") {
		t.Errorf("a create without an answer: %v", err)
	}
}

// launch sends the request for a machine without the reads before it.
func launch(t *testing.T, p *Provider) error {
	t.Helper()
	return p.calls.Call(t.Context(), httpcall.Request{Op: "x", Action: "x", Verb: httpcall.Create}, func(ctx context.Context) error {
		_, err := p.ec2.RunInstances(ctx, launchRequest(sample(), nil))
		return err
	})
}

func TestNothingListens(t *testing.T) {
	p := openAt(t, "http://"+proc.Refusing(t))
	result, _, err := p.findMachine(t.Context(), cloud.EnsureMachineRequest{Spec: sample()})
	if !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "not sent") {
		t.Errorf("%+v, %v", result, err)
	}
	if err := launch(t, p); !fault.Is(err, fault.Unavailable) { // not Ambiguous, because it was not sent
		t.Errorf("create: %v", err)
	}
}

// The API may answer a create with an existing target group if its settings are the same.
func TestTargetGroupIsAnsweredWithTheFirst(t *testing.T) {
	const arn = "arn:aws:elasticloadbalancing:eu-central-1:1:targetgroup/ichor-x/1"
	w := &fakeAPI{answer: map[string]func(url.Values) (int, string){
		"DescribeTargetGroups": func(url.Values) (int, string) {
			return http.StatusBadRequest, `<ErrorResponse><Error><Code>TargetGroupNotFound</Code><Message>none</Message></Error></ErrorResponse>`
		},
		"CreateTargetGroup": answer(`<CreateTargetGroupResponse><CreateTargetGroupResult><TargetGroups><member><TargetGroupArn>` + arn +
			`</TargetGroupArn><VpcId>vpc-1</VpcId></member></TargetGroups></CreateTargetGroupResult></CreateTargetGroupResponse>`),
		"DescribeTargetGroupAttributes": answer(`<DescribeTargetGroupAttributesResponse><DescribeTargetGroupAttributesResult/></DescribeTargetGroupAttributesResponse>`),
		"ModifyTargetGroupAttributes":   answer(`<ModifyTargetGroupAttributesResponse><ModifyTargetGroupAttributesResult/></ModifyTargetGroupAttributesResponse>`),
	}}
	result, err := open(t, w).EnsureResource(t.Context(), cloud.EnsureResourceRequest{
		Owner: sample().Owner, Step: cloud.Step{Kind: kindTargetGroup, Key: "targets", Name: "ichor-x"}, Have: []cloud.Resource{{Kind: kindVPC, ID: "vpc-1"}},
		Create: true,
	})
	if err != nil || result.Resource == nil || result.Resource.ID != arn {
		t.Errorf("%+v, %v", result, err)
	}
}
