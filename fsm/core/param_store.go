package core

import (
	"maps"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/schema"
)

// SetParameter changes a system parameter, identified by its name or an alias.
type SetParameter struct{ Name, Value string }

// Kind returns [KindSetParameter].
func (*SetParameter) Kind() Kind { return KindSetParameter }

// Fields implements [Encodable].
func (b *SetParameter) Fields(c *wire.Codec) {
	WireName(c, &b.Name)
	WireDetail(c, &b.Value)
	c.Extra().End()
}

// Subject implements [Record]. It identifies the parameter by its canonical name, even if the command uses an alias.
func (b *SetParameter) Subject() Subject {
	if p, err := LookupParameter(b.Name); err == nil {
		return Subject{SubjectParameter, p.Name}
	}
	return Subject{SubjectParameter, b.Name}
}

var parameterValue = schema.Text(MaxDetail)

// Describe implements [Record], for the audit trail.
func (b *SetParameter) Describe(d *schema.Description) {
	schema.Add(d, 1, "value", &b.Value, parameterValue,
		"The value of the system parameter").
		Label("Parameter value")
}

// SetParameter changes a system parameter with immediate effect. It returns [Invalid] for an unknown name or an
// invalid value.
func (s *Env) SetParameter(tx *Tx, b *SetParameter) Outcome {
	key, value, err := ParseParameter(b.Name, b.Value)
	if p, unknown := LookupParameter(b.Name); unknown == nil && !s.Since(p.Since) {
		err = unknownParameter(b.Name) // the result of the previous release
	}
	if err != nil {
		return Reject(Invalid, err.Error())
	}
	s.params.Put(key, parameter{value})
	s.ResolveParameters()
	tx.Changed(Subject{SubjectParameter, key})
	return Outcome{}
}

// DefaultOf returns the default value of a parameter at the cluster's feature level.
func (s *Env) DefaultOf(p *Parameter) string {
	if p.former != "" && !s.Since(LevelNoSecondSwitch) {
		return p.former
	}
	return p.Default
}

// sideTimeout is the value of Params.SideTimeout while the parameter rtpTimeout is unset.
const (
	sideTimeout = time.Minute
	rtpTimeout  = "RTP_TIMEOUT"
)

// DefaultIsProvisional reports whether storing a parameter's default differs from leaving the parameter unset, now or at a
// later feature level. No command can then restore the unset state.
func (s *Env) DefaultIsProvisional(p *Parameter) bool {
	return s.DefaultOf(p) != p.Default || p.Name == rtpTimeout
}

// ResolveParameters rebuilds the parsed parameters from the stored parameter records and the feature level.
func (s *Env) ResolveParameters() {
	values := map[string]string{}
	for _, p := range registry {
		if p.former != "" {
			values[p.Name] = s.DefaultOf(&p)
		}
	}
	s.params.Each(func(name string, p *parameter) { values[name] = p.Value })
	p, err := ParamsOf(maps.All(values)) // the order is irrelevant, because each parameter has its own field
	if err != nil {
		panic("fsm: stored parameters: " + err.Error())
	}
	if _, set := values[rtpTimeout]; !set && s.Since(LevelNoSecondSwitch) {
		p.SideTimeout = sideTimeout
	}
	s.Params, s.Rounding = p, p.Rounding()
}

// parameter is the stored value of a system parameter that overrides its default.
type parameter struct{ Value string }

// Fields implements [Encodable].
func (p *parameter) Fields(c *wire.Codec) {
	WireDetail(c, &p.Value)
	c.Extra().End()
}
