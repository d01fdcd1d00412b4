// Package prices reads the prices of instance types from the Price List Query API of AWS.
package prices

import (
	"context"
	"encoding/json"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/aws/query"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

// List has the prices in one region.
type List struct {
	// Client is that of NewClient. Without one there are no prices.
	Client *query.Client
	Calls  *httpcall.Caller
	Region string
}

// pricingRegion finds the region in the URL of a price list or of its interface endpoint. Few regions have a price list, and each
// refuses a signature for another region.
var pricingRegion = regexp.MustCompile(`\bapi\.pricing\.([a-z]+(?:-[a-z]+)+-\d+)\.`)

// NewClient returns a client for the configured URL, or else for the price list of the region's partition, which has the prices of
// all its regions. It is nil for GovCloud, which has none, and for the isolated partitions.
func NewClient(cfg sdk.Config, configured *string, client *http.Client) *query.Client {
	c := &query.Client{
		Service: "pricing", Version: "AWSPriceListService", HTTP: client, Credentials: cfg.Credentials, URL: sdk.ToString(configured), Region: cfg.Region,
	}
	switch {
	case c.URL != "":
		if m := pricingRegion.FindStringSubmatch(c.URL); m != nil {
			c.Region = m[1]
		}
	case strings.HasPrefix(cfg.Region, "cn-"):
		c.URL, c.Region = "https://api.pricing.cn-northwest-1.amazonaws.com.cn/", "cn-northwest-1"
	case strings.HasPrefix(cfg.Region, "eusc-"):
		c.URL, c.Region = "https://api.pricing.eusc-de-east-1.amazonaws.eu/", "eusc-de-east-1"
	case strings.HasPrefix(cfg.Region, "us-gov-"), strings.Contains(cfg.Region, "-iso"):
		return nil
	default:
		c.URL, c.Region = "https://api.pricing.us-east-1.amazonaws.com/", "us-east-1"
	}
	return c
}

// Prices implements cloud.Priced, with one list for each flavor.
func (l *List) Prices(ctx context.Context, flavors []string) (map[string]cloud.Price, error) {
	out := map[string]cloud.Price{}
	if l.Client == nil {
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
func (l *List) products(ctx context.Context, flavor string) ([]string, error) {
	in := productQuery{ServiceCode: "AmazonEC2"}
	for _, f := range [][2]string{
		{"regionCode", l.Region},
		{"instanceType", flavor},
		{"operatingSystem", "Linux"},
		{"preInstalledSw", "NA"},
		{"tenancy", "Shared"},
		{"capacitystatus", "Used"},
		{"marketoption", "OnDemand"},
	} {
		in.Filters = append(in.Filters, productFilter{"TERM_MATCH", f[0], f[1]})
	}
	var all []string
	for {
		var page struct {
			PriceList []string
			NextToken string
		}
		err := l.Calls.Call(ctx, httpcall.Request{Op: "read the price list", Action: "GetProducts"}, func(ctx context.Context) error {
			return l.Client.DoJSON(ctx, &page, "GetProducts", in)
		})
		if err != nil {
			return nil, err
		}
		if all, in.NextToken = append(all, page.PriceList...), page.NextToken; in.NextToken == "" {
			return all, nil
		}
	}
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
