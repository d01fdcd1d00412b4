package prices

import (
	"fmt"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/aws"

	"github.com/ichor-project/ichor/internal/cloud"
)

func TestOnlyAnUnambiguousPriceCounts(t *testing.T) {
	product := func(term, unit, amount string) string {
		return fmt.Sprintf(`{"terms":{%q:{"a":{"priceDimensions":{"b":{"unit":%q,"pricePerUnit":{"CNY":%q}}}}}}}`, term, unit, amount)
	}
	good := product("OnDemand", "Hrs", "0.2500000000")
	for name, tc := range map[string]struct {
		products []string
		ok       bool
	}{
		"one":           {[]string{good}, true},
		"beside a zero": {[]string{product("OnDemand", "Hrs", "0.0"), good}, true},
		"none":          {},
		"two":           {products: []string{good, product("OnDemand", "Hrs", "0.5")}},
		"reserved":      {products: []string{product("Reserved", "Hrs", "0.25")}},
		"another unit":  {products: []string{product("OnDemand", "Quantity", "0.25")}},
		"damaged":       {products: []string{good, "{"}},
	} {
		if got, ok := hourlyPrice(tc.products); ok != tc.ok || ok && got != (cloud.Price{Hourly: 0.25, Currency: "CNY"}) {
			t.Errorf("%s: %v, %t", name, got, ok)
		}
	}
}

func TestPriceListOfEachPartition(t *testing.T) {
	for region, want := range map[string]string{
		"eu-central-1":   "https://api.pricing.us-east-1.amazonaws.com/ us-east-1",
		"cn-north-1":     "https://api.pricing.cn-northwest-1.amazonaws.com.cn/ cn-northwest-1",
		"eusc-de-east-1": "https://api.pricing.eusc-de-east-1.amazonaws.eu/ eusc-de-east-1",
		"us-gov-west-1":  "",
		"us-isob-east-1": "",
		"eu-isoe-west-1": "",
	} {
		got := ""
		if c := NewClient(sdk.Config{Region: region}, nil, nil); c != nil {
			got = c.URL + " " + c.Region
		}
		if got != want {
			t.Errorf("%s: %q, want %q", region, got, want)
		}
	}
}

func TestConfiguredPriceListIsSignedForItsRegion(t *testing.T) {
	for url, want := range map[string]string{
		"https://api.pricing.eu-central-1.amazonaws.com":             "eu-central-1",
		"https://vpce-1-a.api.pricing.us-east-1.vpce.amazonaws.com/": "us-east-1",
		"http://127.0.0.1:1/pricing/":                                "eu-west-1",
	} {
		if got := NewClient(sdk.Config{Region: "eu-west-1"}, &url, nil).Region; got != want {
			t.Errorf("%s: signed for %s, want %s", url, got, want)
		}
	}
}
