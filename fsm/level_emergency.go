package fsm

import (
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/rates"
)

// emergencyPrices lists a rate table that prices a short emergency number by a row that is not meant for it.
func (c *numberChanges) emergencyPrices(t *rates.RateTable) {
	c.emergencies("are no longer priced by a row for international numbers", t.ID, func(n string) bool {
		p, priced := c.prices.Price(t.ID, nil, rates.QueryFor(number.Plain(n), ""), c.state.At())
		return priced && !rates.MeantFor(n, p.Prefix, p.Area)
	})
}

// emergencyForms lists a device whose emergency calls are priced with other digits than it has dialled.
func (c *numberChanges) emergencyForms(g *directory.MappingGateway) {
	tech := g.TechPrefix != "" && !c.state.Params().StripTechPrefix
	c.emergencies("are priced only by a row for the whole number, as its tech prefix, dial plans and number tables make it", "TABLE", func(n string) bool {
		return slices.ContainsFunc(c.state.Directory.ReceivedAs(g, n), func(callee string) bool {
			return (tech || callee != n) && number.Plain(callee).Marked(true).ShortEmergency()
		})
	})
}

// emergencies adds a change that names the first short emergency numbers that are affected, if there are any.
func (c *numberChanges) emergencies(change, table string, affected func(string) bool) {
	const named = 5
	numbers := slices.DeleteFunc(slices.Clone(c.short), func(n string) bool { return !affected(n) })
	if len(numbers) == 0 {
		return
	} else if len(numbers) > named {
		numbers = append(numbers[:named], "and others")
	}
	c.add(core.LevelEmergencyPrices, "emergency calls to "+strings.Join(numbers, ", ")+" "+change,
		"none, if the calls may be free; a rate for a NUMBER that does not start with 0, 10 or 11 also prices ordinary calls, so first give "+
			"NUMBER0 to NUMBER9 their own rates at their present prices, and then run tandem rate set "+table+" NUMBER PRICE --area Emergency")
}
