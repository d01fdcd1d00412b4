package remedy

import "strconv"

// RaiseServiceQuota requests a higher quota of a service of AWS.
func RaiseServiceQuota(region, service, code string, value int) Remedy {
	return aws("service-quotas", "request-service-quota-increase", "--region", region, "--service-code", service, "--quota-code", code,
		"--desired-value", strconv.Itoa(value))
}

// AskForQuota is RaiseServiceQuota where the quota's value is not known.
func AskForQuota(service, code string) Remedy {
	return Remedy("delete unused ones, or raise the quota " + code + " of the service " + service + " in Service Quotas")
}
