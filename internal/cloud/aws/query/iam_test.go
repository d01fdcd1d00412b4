package query

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/config"
)

// Each partition has one IAM, which expects signatures for its region. Who sets a URL gets the region of the account, as with
// the SDK's clients.
func TestIAMEndpoint(t *testing.T) {
	for name, tc := range map[string]struct{ region, configured, url, signed string }{
		"commercial": {"eu-central-1", "", "https://iam.amazonaws.com/", "us-east-1"},
		"GovCloud":   {"us-gov-east-1", "", "https://iam.us-gov.amazonaws.com/", "us-gov-west-1"},
		"China":      {"cn-northwest-1", "", "https://iam.cn-north-1.amazonaws.com.cn/", "cn-north-1"},
		"configured": {"eu-central-1", "http://127.0.0.1:1/iam/", "http://127.0.0.1:1/iam/", "eu-central-1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("AWS_ENDPOINT_URL_IAM", tc.configured)
			cfg, err := config.LoadDefaultConfig(t.Context(), config.WithRegion(tc.region))
			if err != nil {
				t.Fatal(err)
			}
			if c := IAM(cfg, ConfiguredEndpoint(cfg, "IAM"), nil); c.URL != tc.url || c.Region != tc.signed {
				t.Errorf("%s, signed for %s; want %s, %s", c.URL, c.Region, tc.url, tc.signed)
			}
		})
	}
}
