package aws

import (
	"context"
	"encoding/json"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/smithy-go"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

var _ cloud.Priced = (*Provider)(nil)

// priceList reads the Price List Query API.
type priceList struct{ *account }

// pricingRegion finds the region in the URL of a price list or of its interface endpoint. Few regions have a price list, and each
// refuses a signature for another region.
var pricingRegion = regexp.MustCompile(`\bapi\.pricing\.([a-z]+(?:-[a-z]+)+-\d+)\.`)

// newPricingClient returns a client for the configured URL, or else for the price list of the region's partition, which has the prices of
// all its regions. It is nil for GovCloud, which has none, and for the isolated partitions.
func newPricingClient(cfg sdk.Config, configured *string, client *http.Client) *queryClient {
	c := &queryClient{service: "pricing", http: client, credentials: cfg.Credentials, url: sdk.ToString(configured), region: cfg.Region}
	switch {
	case c.url != "":
		if m := pricingRegion.FindStringSubmatch(c.url); m != nil {
			c.region = m[1]
		}
	case strings.HasPrefix(cfg.Region, "cn-"):
		c.url, c.region = "https://api.pricing.cn-northwest-1.amazonaws.com.cn/", "cn-northwest-1"
	case strings.HasPrefix(cfg.Region, "eusc-"):
		c.url, c.region = "https://api.pricing.eusc-de-east-1.amazonaws.eu/", "eusc-de-east-1"
	case strings.HasPrefix(cfg.Region, "us-gov-"), strings.Contains(cfg.Region, "-iso"):
		return nil
	default:
		c.url, c.region = "https://api.pricing.us-east-1.amazonaws.com/", "us-east-1"
	}
	return c
}

// Prices implements cloud.Priced, with one list for each flavor.
func (l *priceList) Prices(ctx context.Context, flavors []string) (map[string]cloud.Price, error) {
	out := map[string]cloud.Price{}
	if l.pricing == nil {
		return out, nil
	}
	for _, flavor := range flavors {
		products, err := l.products(ctx, flavor)
		if err != nil {
			return out, err
		}
		if price, ok := hourlyPrice(products); ok {
			out[flavor] = price
		}
	}
	return out, nil
}

// productQuery is the input of GetProducts.
type productQuery struct {
	ServiceCode string
	Filters     []productFilter
	NextToken   string `json:",omitempty"`
}

type productFilter struct{ Type, Field, Value string }

// products returns the entries for on-demand Linux instances of a type, each a JSON document. The filters are those of Karpenter's
// provider for AWS.
func (l *priceList) products(ctx context.Context, flavor string) ([]string, error) {
	query := productQuery{ServiceCode: "AmazonEC2"}
	for _, f := range [][2]string{
		{"regionCode", l.region},
		{"instanceType", flavor},
		{"operatingSystem", "Linux"},
		{"preInstalledSw", "NA"},
		{"tenancy", "Shared"},
		{"capacitystatus", "Used"},
		{"marketoption", "OnDemand"},
	} {
		query.Filters = append(query.Filters, productFilter{"TERM_MATCH", f[0], f[1]})
	}
	var all []string
	for {
		var page []string
		var next string
		err := l.calls.Call(ctx, httpcall.Request{Op: "read the price list", Action: "GetProducts"}, func(ctx context.Context) (err error) {
			page, next, err = l.page(ctx, query)
			return err
		})
		if err != nil {
			return nil, err
		}
		all = append(all, page...)
		if next == "" {
			return all, nil
		}
		query.NextToken = next
	}
}

// page sends one request. next is empty on the last page.
func (l *priceList) page(ctx context.Context, query productQuery) (products []string, next string, err error) {
	body, err := json.Marshal(query)
	if err != nil {
		return nil, "", err
	}
	header := http.Header{"Content-Type": {"application/x-amz-json-1.1"}, "X-Amz-Target": {"AWSPriceListService.GetProducts"}}
	resp, answer, err := l.pricing.post(ctx, "GetProducts", header, string(body))
	if resp == nil {
		return nil, "", err
	}
	var got struct {
		PriceList []string
		NextToken string
		Type      string `json:"__type"`
		Message   string
	}
	if err == nil {
		err = json.Unmarshal(answer, &got)
	}
	if err == nil && resp.StatusCode == http.StatusOK {
		return got.PriceList, got.NextToken, nil
	}
	if err == nil { // the type of an error may begin with a namespace
		err = &smithy.GenericAPIError{Code: got.Type[strings.LastIndexByte(got.Type, '#')+1:], Message: got.Message}
	}
	return nil, "", resp.wrap(resp.Header.Get("X-Amzn-Requestid"), err)
}

// hourlyPrice returns the on-demand price in products. It is false if they have none, or several.
func hourlyPrice(products []string) (price cloud.Price, ok bool) {
	found := map[cloud.Price]bool{}
	for _, text := range products {
		var product struct {
			Terms struct {
				OnDemand map[string]struct {
					PriceDimensions map[string]struct {
						Unit         string
						PricePerUnit map[string]string
					}
				}
			}
		}
		if json.Unmarshal([]byte(text), &product) != nil {
			return cloud.Price{}, false
		}
		for _, term := range product.Terms.OnDemand {
			for _, d := range term.PriceDimensions {
				for currency, amount := range d.PricePerUnit {
					if hourly, err := strconv.ParseFloat(amount, 64); err == nil && hourly > 0 && d.Unit == "Hrs" {
						price = cloud.Price{Hourly: hourly, Currency: currency}
						found[price] = true
					}
				}
			}
		}
	}
	return price, len(found) == 1
}
