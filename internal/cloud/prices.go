package cloud

import "context"

// Priced is implemented by clouds whose API has a price list.
type Priced interface {
	// Prices returns the on-demand list prices of flavors by name. Flavors that the list lacks are left out. With an error it returns
	// the prices that it has read so far.
	Prices(ctx context.Context, flavors []string) (map[string]Price, error)
}

// Price is the list price of one machine, without its disk, addresses, traffic and taxes.
type Price struct {
	Hourly float64 `json:"hourly"`
	// Currency is a code of ISO 4217, such as USD.
	Currency string `json:"currency"`
}

// hoursPerMonth is a twelfth of a year.
const hoursPerMonth = 730

// Monthly returns the price of an average month.
func (p Price) Monthly() float64 { return p.Hourly * hoursPerMonth }
