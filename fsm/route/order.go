package route

import (
	"fmt"
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/unicode15"
)

// Key is one criterion by which gateways are ranked.
type Key uint8

// The keys by which routing gateways can be ranked.
const (
	ByShare    Key = iota // shares calls by weight; always the last key, because it leaves no ties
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

// ParseOrder parses a comma-separated list of route sort keys, such as "cost,asr". The keys prefix, priority and share
// are added to break ties, so an empty list sorts by those three.
func ParseOrder(text string) (Order, error) {
	var keys []Key
	for name := range strings.FieldsSeq(strings.ReplaceAll(unicode15.ToLower(text), ",", " ")) {
		i := slices.Index(KeyNames(), name)
		switch {
		case i < 0:
			return Order{}, fmt.Errorf("unknown sort key %.32q: use one of %s", name, strings.Join(KeyNames(), ", "))
		case slices.Contains(keys, Key(i)):
			return Order{}, fmt.Errorf("%s is listed twice", name)
		case slices.Contains(keys, ByShare):
			return Order{}, fmt.Errorf(`the sort key %s has no effect because it comes after "share": move "share" to the end of the route order`, name)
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
		names = append(names, KeyNames()[k])
		if k == ByShare {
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
