package ledger

import (
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// Layer holds the restrictions that the operator or one reseller has set on an account, a mapping gateway or a phone
// below a reseller. All layers apply, and a reseller cannot loosen the layers of those above it.
type Layer struct {
	By                       string   // the reseller; empty: the operator
	AllowCallee, BlockCallee []string // as in [lists.Policy]
	AccessIPs                []core.Prefix
	Limits                   []Limit
}

// Limit is the value of a setting for which 0 means no limit, and a lower value is stricter. A lock has the value 1.
type Limit struct {
	Setting string
	Value   int64
}

// Layers holds the layers of one record. The slices are shared with snapshots, and must not be modified in place.
type Layers []Layer

const maxLimits = 16

// AddTo adds the layers to the optional fields of a record.
func (all *Layers) AddTo(x *wire.Extra, number uint16) {
	wire.AddSlice(x, number, (*[]Layer)(all), MaxResellers+2, func(c *wire.Codec, l *Layer) {
		core.WireName(c, &l.By)
		wire.Slice(c, &l.AllowCallee, core.MaxPrefixes, core.WireDigits)
		wire.Slice(c, &l.BlockCallee, core.MaxPrefixes, core.WireDigits)
		wire.Slice(c, &l.AccessIPs, core.MaxAddrs, core.WireEach[core.Prefix])
		wire.Slice(c, &l.Limits, maxLimits, func(c *wire.Codec, m *Limit) {
			core.WireName(c, &m.Setting)
			c.Int(&m.Value)
		})
		c.Extra().End()
	})
}

// MaxFormerDevices is the highest number of entries in Account.FormerDevices.
const MaxFormerDevices = 100

// FormerDevice is the number of a phone, or one network of a mapping gateway, that a reseller has deleted while the
// account was restricted. The reseller cannot give it to a customer without that restriction.
type FormerDevice struct {
	Phone   string
	Network core.Prefix // used if Phone is empty
}

// Fields implements [core.Encodable].
func (f *FormerDevice) Fields(c *wire.Codec) {
	core.WireDigits(c, &f.Phone)
	f.Network.Fields(c)
}

// SetFormerDevices replaces the former devices of an existing account.
func (s *State) SetFormerDevices(tx *core.Tx, account string, all []FormerDevice) {
	s.EditAccount(tx, account).FormerDevices = all
	s.ix.remembering[account] = true
	if len(all) == 0 {
		delete(s.ix.remembering, account)
	}
}

// WithFormerDevices yields the accounts that have former devices. The order is unspecified.
func (s *State) WithFormerDevices(yield func(*Account) bool) {
	for id := range s.ix.remembering {
		if a := s.accounts.Get(id); a != nil && len(a.FormerDevices) > 0 && !yield(a) {
			return
		}
	}
}
