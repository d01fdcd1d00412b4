package aws

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

func TestPriceListWithoutPermission(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"__type":"com.amazon.coral.service#AccessDeniedException","Message":"not authorized"}`, http.StatusBadRequest)
	}))
	defer server.Close()
	p, err := New(t.Context(), Options{
		Region: "eu-central-1", Endpoints: map[string]string{"pricing": server.URL},
		Credentials: secrets.NewValue([]byte(`{"accessKeyId":"a","secretAccessKey":"b"}`)),
	})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := p.Prices(t.Context(), []string{"t3.medium"}); !fault.Is(err, fault.Unauthorized) || len(got) > 0 {
		t.Errorf("%v, %v", got, err)
	}
}
