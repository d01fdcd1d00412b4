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

// quota answers GetServiceQuota and RequestServiceQuotaIncrease for the vCPUs of EC2. It grants each increase at once.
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
	settings := c.account.Settings()
	value, ok := settings.Quota(ask.QuotaCode)
	if !ok || ask.ServiceCode != "ec2" {
		return refuse("NoSuchResourceException", "The request failed because the specified quota does not exist.")
	}
	if action == increase {
		if ask.DesiredValue <= float64(value) {
			return refuse("IllegalArgumentException", "The desired value must be greater than the current one.")
		}
		settings.SetQuota(ask.QuotaCode, int(ask.DesiredValue))
		c.account.SetSettings(settings)
		return http.StatusOK, map[string]any{"RequestedQuota": map[string]any{
			"ServiceCode": ask.ServiceCode, "QuotaCode": ask.QuotaCode, "DesiredValue": ask.DesiredValue, "Status": "PENDING", "Unit": "None",
		}}
	}
	return http.StatusOK, map[string]any{"Quota": map[string]any{
		"ServiceCode": ask.ServiceCode, "QuotaCode": ask.QuotaCode, "Value": float64(value), "Adjustable": true, "Unit": "None",
	}}
}
