package aws

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/access"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/sigv4"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// quotasPath is the path of the Service Quotas API.
const quotasPath = Path + "servicequotas"

// registerJSON serves a service with the JSON protocol, behind the injector.
func (c *Cloud) registerJSON(mux *http.ServeMux, in *faults.Injector, path string, serve func(*http.Request) (int, any)) {
	handler := http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		status, answer := serve(r)
		rw.Header().Set("Content-Type", "application/x-amz-json-1.1")
		rw.WriteHeader(status)
		if err := json.NewEncoder(rw).Encode(answer); err != nil && c.log != nil {
			c.log.Debug("answer not delivered", "error", err)
		}
	})
	mux.Handle(path+"/", in.WrapAs(handler, c.account.Latencies().API, cannedBlock))
}

// quota answers GetServiceQuota and RequestServiceQuotaIncrease. It grants each increase at once.
func (c *Cloud) quota(r *http.Request) (int, any) {
	refuse := func(code, message string) (int, any) {
		return http.StatusBadRequest, map[string]string{"__type": code, "Message": message}
	}
	body, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, maxBody))
	if err != nil {
		return refuse("IllegalArgumentException", err.Error())
	}
	key, err := sigv4.Verify(r, body, sigv4.Scope{Region: account.Region, Service: "servicequotas"}, c.secret, time.Now())
	if err != nil {
		return refuse("UnrecognizedClientException", "The security token included in the request is invalid.")
	}
	var ask struct {
		ServiceCode, QuotaCode string
		DesiredValue           float64
	}
	dec := json.NewDecoder(bytes.NewReader(body))
	dec.DisallowUnknownFields()
	const get, increase = "GetServiceQuota", "RequestServiceQuotaIncrease"
	action, known := strings.CutPrefix(r.Header.Get("X-Amz-Target"), "ServiceQuotasV20190624.")
	if err := dec.Decode(&ask); err != nil || !known || action != get && action != increase {
		return refuse("IllegalArgumentException", "devcloud answers "+get+" and "+increase+" only")
	}
	needs := access.Quotas(ask.ServiceCode, ask.QuotaCode)
	needs[0].Action = "servicequotas:" + action
	if c.refuses(key, needs) {
		return refuse("AccessDeniedException", "You are not authorized to perform: "+needs[0].Action)
	}
	value, set := c.quotaOf(ask.ServiceCode, ask.QuotaCode)
	if set == nil {
		return refuse("NoSuchResourceException", "The request failed because the specified quota does not exist.")
	}
	if action == increase {
		if ask.DesiredValue <= float64(value) {
			return refuse("IllegalArgumentException", "The desired value must be greater than the current one.")
		}
		set(int(ask.DesiredValue))
		return http.StatusOK, map[string]any{"RequestedQuota": map[string]any{
			"ServiceCode": ask.ServiceCode, "QuotaCode": ask.QuotaCode, "DesiredValue": ask.DesiredValue, "Status": "PENDING", "Unit": "None",
		}}
	}
	return http.StatusOK, map[string]any{"Quota": map[string]any{
		"ServiceCode": ask.ServiceCode, "QuotaCode": ask.QuotaCode, "Value": float64(value), "Adjustable": true, "Unit": "None",
	}}
}

// quotaOf returns a quota and a function that changes it, which is nil if there is no such limit.
func (c *Cloud) quotaOf(service, code string) (value int, set func(int)) {
	settings, limits := c.account.Settings(), c.balancing.Limits()
	if vcpus, ok := settings.Quota(code); ok && service == "ec2" {
		return vcpus, func(n int) {
			settings.SetQuota(code, n)
			c.account.SetSettings(settings)
		}
	}
	limit := map[string]*int{
		"vpc/L-F678F1CE": &settings.VPCs, "vpc/L-A4707A72": &settings.VPCs,
		"elasticloadbalancing/L-69A177A2": &limits.LoadBalancers, "elasticloadbalancing/L-B22855CB": &limits.TargetGroups,
	}[service+"/"+code]
	if limit == nil || *limit == 0 {
		return 0, nil
	}
	return *limit, func(n int) {
		*limit = n
		c.account.SetSettings(settings)
		c.balancing.SetLimits(limits)
	}
}
