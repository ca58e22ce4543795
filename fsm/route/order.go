package route

import (
	"fmt"
	"slices"
	"strings"

	"tandem/cluster/wire"
)

// Key is one criterion by which gateways are ranked.
type Key uint8

// The keys.
const (
	ByShare    Key = iota // divides calls by weight; it leaves no ties, so it is always the last key
	ByPrefix              // longest matching prefix first
	ByPriority            // smallest number first
	ByCost                // cheapest first
	ByASR                 // highest answer-seizure ratio first
	ByACD                 // longest average call duration first
	ByPDD                 // shortest post-dial delay first
	ByLoad                // smallest fraction of busy lines first
	keyCount
)

// KeyNames returns the names of the keys, indexed by [Key].
func KeyNames() []string {
	return []string{"share", "prefix", "priority", "cost", "asr", "acd", "pdd", "load"}
}

// Order is a sequence of keys, each of which breaks the ties that the previous keys leave. [ParseOrder] never returns
// the zero Order on success, so the zero value can mean "not set".
type Order [keyCount]Key

// ParseOrder parses keys separated by commas, such as "cost,asr". Remaining ties are broken by prefix, priority and
// share. An empty text selects just these three keys.
func ParseOrder(text string) (Order, error) {
	var keys []Key
	for _, name := range strings.Fields(strings.ReplaceAll(strings.ToLower(text), ",", " ")) {
		i := slices.Index(KeyNames(), name)
		switch {
		case i < 0:
			return Order{}, fmt.Errorf("%.32q is no key: %s are possible", name, strings.Join(KeyNames(), ", "))
		case slices.Contains(keys, Key(i)):
			return Order{}, fmt.Errorf("%s is named twice", name)
		case slices.Contains(keys, ByShare):
			return Order{}, fmt.Errorf("%s has no effect behind share, which leaves no ties", name)
		}
		keys = append(keys, Key(i))
	}
	for _, k := range [...]Key{ByPrefix, ByPriority} {
		if !slices.Contains(keys, k) {
			keys = append(keys, k)
		}
	}
	var o Order
	copy(o[:], keys)
	return o, nil
}

// String returns all keys, including the implied keys, in the syntax of [ParseOrder].
func (o Order) String() string {
	if o == (Order{}) {
		return ""
	}
	var names []string
	for _, k := range o {
		if names = append(names, KeyNames()[k]); k == ByShare {
			break
		}
	}
	return strings.Join(names, ",")
}

// WireOrder encodes or decodes an order.
func WireOrder(c *wire.Codec, o *Order) {
	for i := range o {
		wire.Enum(c, &o[i], keyCount-1)
	}
}
