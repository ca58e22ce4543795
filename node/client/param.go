package client

import "context"

// Parameter is a system parameter.
type Parameter struct {
	Name       string   `json:"name" doc:"Name of the parameter"`
	Value      string   `json:"value" doc:"The value in force"`
	Default    string   `json:"default" doc:"The value that applies until the parameter is changed"`
	Changed    bool     `json:"changed" doc:"True if the value differs from the default"`
	VOSDefault string   `json:"vos3000_default,omitempty" doc:"Default value in VOS3000"`
	Group      string   `json:"group" doc:"Topic under which the parameter is listed"`
	Kind       string   `json:"kind" enum:"flag,count,time,money,choice,lengths,networks,zone,name,order,text" doc:"Type of the value"`
	Unit       string   `json:"unit,omitempty" doc:"Unit of the value"`
	Range      string   `json:"range" doc:"Allowed values"`
	Label      string   `json:"label" doc:"Caption in forms"`
	Example    string   `json:"example,omitempty" doc:"A valid value"`
	Level      string   `json:"level" enum:"basic,advanced" doc:"Forms show basic parameters first"`
	Choices    []string `json:"choices,omitempty" nullable:"false" doc:"The valid values of a choice"`
	About      string   `json:"about" doc:"What the parameter changes"`
	Aliases    []string `json:"aliases,omitempty" nullable:"false" doc:"Other names that are accepted for the parameter"`

	Provisional bool `json:"provisional,omitempty" doc:"True if the parameter is unset, and setting it to the value in force makes a difference, now or after an upgrade"`
}

// Has reports whether setting the parameter to a value would change nothing.
func (p Parameter) Has(value string) bool { return p.Value == value && !p.Provisional }

// Setting returns the value for a report of changes. It tells a provisional value from one that was set.
func (p Parameter) Setting() string {
	if p.Provisional {
		return p.Value + " (unset)"
	}
	return p.Value
}

// ParameterValue is the new value of a parameter.
type ParameterValue struct {
	Value   string `json:"value" maxLength:"4096" doc:"The new value, as text"`
	Confirm bool   `json:"confirm,omitempty" doc:"Required for a value that removes stored CDRs or parts of them"`
}

// Parameters returns all system parameters, sorted by name.
func (c *Client) Parameters(ctx context.Context) (List[Parameter], error) {
	return fetch[Parameter](ctx, c, "/params", Page{}.values())
}

// Parameter returns a system parameter by its name or an alias.
func (c *Client) Parameter(ctx context.Context, name string) (p Parameter, r Receipt, err error) {
	r, err = c.get(ctx, path("params", name), nil, &p)
	return p, r, err
}

// SetParameter changes a system parameter by its name or an alias.
func (c *Client) SetParameter(ctx context.Context, name, value string) (p Parameter, r Receipt, err error) {
	r, err = c.put(ctx, path("params", name), ParameterValue{Value: value}, &p)
	return p, r, err
}

// ConfirmParameter is like [Client.SetParameter], but also accepts a value that removes a part of the history.
func (c *Client) ConfirmParameter(ctx context.Context, name, value string) (p Parameter, r Receipt, err error) {
	r, err = c.put(ctx, path("params", name), ParameterValue{Value: value, Confirm: true}, &p)
	return p, r, err
}
