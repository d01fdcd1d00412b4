package aws

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/access"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/sigv4"
)

// pricingPath is the path of the Price List Query API.
const pricingPath = Path + "pricing"

// product is an entry of the price list, whose prices are invented: an hour costs a cent for each vCPU and half a cent for each GiB,
// and twice as much with Windows.
const product = `{"product":{"attributes":%s},"serviceCode":"AmazonEC2",` +
	`"terms":{"OnDemand":{"SKU.TERM":{"priceDimensions":{"SKU.TERM.RATE":{"unit":"Hrs","pricePerUnit":{"USD":"%.10f"}}}}}}}`

// secondPage is the token of the last page of an answer.
const secondPage = "linux"

// products answers GetProducts for instances of EC2. Only the absence of NextToken ends a list. To show that a client knows this, the
// first page has the products with Windows, even if none of them matches, and the second those with Linux.
func (c *Cloud) products(r *http.Request) (int, any) {
	refuse := func(code, message string) (int, any) {
		return http.StatusBadRequest, map[string]string{"__type": code, "Message": message}
	}
	body, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, maxBody))
	if err != nil {
		return refuse("InvalidParameterException", err.Error())
	}
	key, err := sigv4.Verify(r, body, sigv4.Scope{Region: account.Region, Service: "pricing"}, c.secret, time.Now())
	if err != nil {
		return refuse("UnrecognizedClientException", "The security token included in the request is invalid.")
	}
	if r.Header.Get("Content-Type") != "application/x-amz-json-1.1" {
		return refuse("UnknownOperationException", "the content type is not application/x-amz-json-1.1")
	}
	var ask struct {
		ServiceCode string
		NextToken   string
		Filters     []struct{ Type, Field, Value string }
	}
	dec := json.NewDecoder(bytes.NewReader(body))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&ask); err != nil || ask.ServiceCode != "AmazonEC2" || r.Header.Get("X-Amz-Target") != "AWSPriceListService.GetProducts" {
		return refuse("InvalidParameterException", "devcloud answers GetProducts for AmazonEC2 only")
	}
	if c.refuses(key, access.Prices()) {
		return refuse("AccessDeniedException", "You are not authorized to perform: pricing:GetProducts")
	}
	answer := map[string]any{"FormatVersion": "aws_v1"}
	system, factor := "Linux", 1.0
	switch ask.NextToken {
	case "":
		system, factor, answer["NextToken"] = "Windows", 2, secondPage
	case secondPage:
	default:
		return refuse("InvalidNextTokenException", "The pagination token is invalid.")
	}
	list := []string{}
	for _, t := range account.InstanceTypes() {
		has := map[string]string{
			"regionCode": account.Region, "instanceType": t.Name, "operatingSystem": system, "preInstalledSw": "NA",
			"tenancy": "Shared", "capacitystatus": "Used", "marketoption": "OnDemand",
		}
		matches := true
		for _, f := range ask.Filters {
			matches = matches && f.Type == "TERM_MATCH" && has[f.Field] == f.Value
		}
		if attributes, err := json.Marshal(has); err == nil && matches {
			list = append(list, fmt.Sprintf(product, attributes, factor*(0.01*float64(t.VCPUs)+0.005*float64(t.MemoryMiB)/1024)))
		}
	}
	answer["PriceList"] = list
	return http.StatusOK, answer
}
