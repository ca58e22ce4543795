// Code generated from the descriptions in package fsm; DO NOT EDIT.

package client

import (
	"context"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
)

// NumberTableSettings is what operators decide about number tables.
type NumberTableSettings struct {
	Note string `json:"note,omitzero" maxLength:"256" doc:"Free text for people"`
}

// Entity implements [Settings].
func (NumberTableSettings) Entity() *core.Entity { return fsm.EntityNamed("number table") }

// NumberTables returns a page of number tables in the order of their names.
func (c *Client) NumberTables(ctx context.Context, q ObjectQuery) (List[NumberTable], error) {
	return fetch[NumberTable](ctx, c, "/number-tables", q.values())
}

// NumberTable returns the number table of a name.
func (c *Client) NumberTable(ctx context.Context, id string) (out NumberTable, r Receipt, err error) {
	r, err = c.get(ctx, "/number-tables"+path(id), nil, &out)
	return out, r, err
}

// PutNumberTable creates the number table of a name, or replaces all its settings.
func (c *Client) PutNumberTable(ctx context.Context, id string, s NumberTableSettings, on ...Condition) (out NumberTable, r Receipt, err error) {
	r, err = c.replace(ctx, "/number-tables"+path(id), s, &out, on...)
	return out, r, err
}

// PatchNumberTable changes some settings of the number table of a name.
func (c *Client) PatchNumberTable(ctx context.Context, id string, p Patch, on ...Condition) (out NumberTable, r Receipt, err error) {
	r, err = c.patch(ctx, "/number-tables"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteNumberTable removes the number table of a name, unless it is in use.
func (c *Client) DeleteNumberTable(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("number table"), id)
}

// AreaSettings is what operators decide about areas.
type AreaSettings struct {
	Prefixes  []string `json:"prefixes" nullable:"false" maxItems:"4096" doc:"What its numbers begin with, from the country code on; of an emergency area, the whole numbers"`
	Type      string   `json:"type,omitzero" enum:"fixed,mobile,toll-free,premium,satellite,emergency" doc:"Kind of service"`
	Country   string   `json:"country,omitzero" maxLength:"64" doc:"Tells countries apart that share a country code, such as CA; default: its country code"`
	Locations string   `json:"locations,omitzero" maxLength:"64" doc:"Number table that gives its numbers a prefix of the area where they are at home"`
	Note      string   `json:"note,omitzero" maxLength:"256" doc:"Free text for people"`
}

// Entity implements [Settings].
func (AreaSettings) Entity() *core.Entity { return fsm.EntityNamed("area") }

// Areas returns a page of areas in the order of their names.
func (c *Client) Areas(ctx context.Context, q ObjectQuery) (List[Area], error) {
	return fetch[Area](ctx, c, "/areas", q.values())
}

// Area returns the area of a name.
func (c *Client) Area(ctx context.Context, id string) (out Area, r Receipt, err error) {
	r, err = c.get(ctx, "/areas"+path(id), nil, &out)
	return out, r, err
}

// PutArea creates the area of a name, or replaces all its settings.
func (c *Client) PutArea(ctx context.Context, id string, s AreaSettings, on ...Condition) (out Area, r Receipt, err error) {
	r, err = c.replace(ctx, "/areas"+path(id), s, &out, on...)
	return out, r, err
}

// PatchArea changes some settings of the area of a name.
func (c *Client) PatchArea(ctx context.Context, id string, p Patch, on ...Condition) (out Area, r Receipt, err error) {
	r, err = c.patch(ctx, "/areas"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteArea removes the area of a name, unless it is in use.
func (c *Client) DeleteArea(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("area"), id)
}

// NumberGroupSettings is what operators decide about number groups.
type NumberGroupSettings struct {
	Numbers  []string `json:"numbers,omitzero" nullable:"false" maxItems:"24576" doc:"Whole numbers"`
	Prefixes []string `json:"prefixes,omitzero" nullable:"false" maxItems:"4096" doc:"All numbers that begin with one of these"`
	Ranges   []string `json:"ranges,omitzero" nullable:"false" maxItems:"4096" doc:"All numbers from one to another, such as 4420700-4420799"`
	Table    string   `json:"table,omitzero" maxLength:"64" doc:"Number table whose rows are members, too: for millions of them"`
	Note     string   `json:"note,omitzero" maxLength:"256" doc:"Free text for people"`
}

// Entity implements [Settings].
func (NumberGroupSettings) Entity() *core.Entity { return fsm.EntityNamed("number group") }

// NumberGroups returns a page of number groups in the order of their names.
func (c *Client) NumberGroups(ctx context.Context, q ObjectQuery) (List[NumberGroup], error) {
	return fetch[NumberGroup](ctx, c, "/number-groups", q.values())
}

// NumberGroup returns the number group of a name.
func (c *Client) NumberGroup(ctx context.Context, id string) (out NumberGroup, r Receipt, err error) {
	r, err = c.get(ctx, "/number-groups"+path(id), nil, &out)
	return out, r, err
}

// PutNumberGroup creates the number group of a name, or replaces all its settings.
func (c *Client) PutNumberGroup(ctx context.Context, id string, s NumberGroupSettings, on ...Condition) (out NumberGroup, r Receipt, err error) {
	r, err = c.replace(ctx, "/number-groups"+path(id), s, &out, on...)
	return out, r, err
}

// PatchNumberGroup changes some settings of the number group of a name.
func (c *Client) PatchNumberGroup(ctx context.Context, id string, p Patch, on ...Condition) (out NumberGroup, r Receipt, err error) {
	r, err = c.patch(ctx, "/number-groups"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteNumberGroup removes the number group of a name, unless it is in use.
func (c *Client) DeleteNumberGroup(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("number group"), id)
}

// NumberListSettings is what operators decide about number lists.
type NumberListSettings struct {
	Numbers []string `json:"numbers,omitzero" nullable:"false" maxItems:"24576" doc:"Whole numbers"`
	Groups  []string `json:"groups,omitzero" nullable:"false" maxItems:"16" doc:"Number groups whose members are on the list, too"`
	Memo    string   `json:"memo,omitzero" maxLength:"256" doc:"Free text for people"`
}

// Entity implements [Settings].
func (NumberListSettings) Entity() *core.Entity { return fsm.EntityNamed("number list") }

// NumberLists returns a page of number lists in the order of their names.
func (c *Client) NumberLists(ctx context.Context, q ObjectQuery) (List[NumberList], error) {
	return fetch[NumberList](ctx, c, "/number-lists", q.values())
}

// NumberList returns the number list of a name.
func (c *Client) NumberList(ctx context.Context, id string) (out NumberList, r Receipt, err error) {
	r, err = c.get(ctx, "/number-lists"+path(id), nil, &out)
	return out, r, err
}

// PutNumberList creates the number list of a name, or replaces all its settings.
func (c *Client) PutNumberList(ctx context.Context, id string, s NumberListSettings, on ...Condition) (out NumberList, r Receipt, err error) {
	r, err = c.replace(ctx, "/number-lists"+path(id), s, &out, on...)
	return out, r, err
}

// PatchNumberList changes some settings of the number list of a name.
func (c *Client) PatchNumberList(ctx context.Context, id string, p Patch, on ...Condition) (out NumberList, r Receipt, err error) {
	r, err = c.patch(ctx, "/number-lists"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteNumberList removes the number list of a name, unless it is in use.
func (c *Client) DeleteNumberList(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("number list"), id)
}

// Period is a value of "periods".
type Period struct {
	Name  string `json:"name" maxLength:"64" doc:"Name of the period"`
	Hours string `json:"hours" maxLength:"256" doc:"Such as mon-fri 08:00-18:00; sat 08:00-13:00"`
}

// SpecialDay is a value of "special".
type SpecialDay struct {
	Date string `json:"date" doc:"Such as 2026-12-25"`
	As   string `json:"as,omitzero" enum:"mon,tue,wed,thu,fri,sat,sun" doc:"The day that it counts as; default: sun"`
	Name string `json:"name,omitzero" maxLength:"64" doc:"Name for people"`
}

// CalendarSettings is what operators decide about calendars.
type CalendarSettings struct {
	Zone    string       `json:"zone,omitzero" doc:"Time zone such as Europe/Berlin, or an offset such as +01:00; default: that of TIME_ZONE"`
	Periods []Period     `json:"periods,omitzero" nullable:"false" maxItems:"16" doc:"Names for hours of the week, such as peak=mon-fri 08:00-18:00"`
	Special []SpecialDay `json:"special,omitzero" nullable:"false" maxItems:"1000" doc:"Days that count as another day of the week, such as 2026-12-25,2026-12-26=sat"`
}

// Entity implements [Settings].
func (CalendarSettings) Entity() *core.Entity { return fsm.EntityNamed("calendar") }

// Calendars returns a page of calendars in the order of their names.
func (c *Client) Calendars(ctx context.Context, q ObjectQuery) (List[Calendar], error) {
	return fetch[Calendar](ctx, c, "/calendars", q.values())
}

// Calendar returns the calendar of a name.
func (c *Client) Calendar(ctx context.Context, id string) (out Calendar, r Receipt, err error) {
	r, err = c.get(ctx, "/calendars"+path(id), nil, &out)
	return out, r, err
}

// PutCalendar creates the calendar of a name, or replaces all its settings.
func (c *Client) PutCalendar(ctx context.Context, id string, s CalendarSettings, on ...Condition) (out Calendar, r Receipt, err error) {
	r, err = c.replace(ctx, "/calendars"+path(id), s, &out, on...)
	return out, r, err
}

// PatchCalendar changes some settings of the calendar of a name.
func (c *Client) PatchCalendar(ctx context.Context, id string, p Patch, on ...Condition) (out Calendar, r Receipt, err error) {
	r, err = c.patch(ctx, "/calendars"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteCalendar removes the calendar of a name, unless it is in use.
func (c *Client) DeleteCalendar(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("calendar"), id)
}

// ChannelSettings is what operators decide about channels.
type ChannelSettings struct {
	URL        string   `json:"url" maxLength:"1024" doc:"smtp://HOST (STARTTLS), smtps://HOST, smtp+plain://HOST, or the http(s) URL of a webhook"`
	Username   string   `json:"username,omitzero" maxLength:"256" doc:"Account at the mail server"`
	Password   string   `json:"password,omitzero" writeOnly:"true" maxLength:"128" doc:"Of that account; for a webhook the signing key, or what {password} in its path stands for"`
	From       string   `json:"from,omitzero" maxLength:"256" doc:"Sender of mail"`
	To         []string `json:"to,omitzero" nullable:"false" maxItems:"32" doc:"Recipients of alarms"`
	Alarms     string   `json:"alarms,omitzero" enum:"critical,major,minor,warning" doc:"It gets all alarms that are at least this severe; default: only those of rules that name it"`
	SendClosed bool     `json:"send_closed,omitzero" doc:"It also gets a message when an alarm closes"`
	Delay      Seconds  `json:"delay,omitzero" minimum:"1" maximum:"3600" doc:"How long a message waits for more symptoms of the same alarm; default: 45 s"`
	Format     string   `json:"format,omitzero" enum:"json,text,slack,discord,telegram,dingtalk,wecom,feishu" doc:"Body of a webhook; default: json"`
	Template   string   `json:"template,omitzero" maxLength:"4096" doc:"A body of your own, with placeholders such as {summary} and {next}"`
}

// Entity implements [Settings].
func (ChannelSettings) Entity() *core.Entity { return fsm.EntityNamed("channel") }

// Channels returns a page of channels in the order of their names.
func (c *Client) Channels(ctx context.Context, q ObjectQuery) (List[Channel], error) {
	return fetch[Channel](ctx, c, "/channels", q.values())
}

// Channel returns the channel of a name.
func (c *Client) Channel(ctx context.Context, id string) (out Channel, r Receipt, err error) {
	r, err = c.get(ctx, "/channels"+path(id), nil, &out)
	return out, r, err
}

// PutChannel creates the channel of a name, or replaces all its settings.
func (c *Client) PutChannel(ctx context.Context, id string, s ChannelSettings, on ...Condition) (out Channel, r Receipt, err error) {
	r, err = c.replace(ctx, "/channels"+path(id), s, &out, on...)
	return out, r, err
}

// PatchChannel changes some settings of the channel of a name.
func (c *Client) PatchChannel(ctx context.Context, id string, p Patch, on ...Condition) (out Channel, r Receipt, err error) {
	r, err = c.patch(ctx, "/channels"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteChannel removes the channel of a name, unless it is in use.
func (c *Client) DeleteChannel(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("channel"), id)
}

// AlarmRuleSettings is what operators decide about alarm rules.
type AlarmRuleSettings struct {
	Disabled   bool     `json:"disabled,omitzero" doc:"It opens no alarms"`
	Metric     string   `json:"metric,omitzero" enum:"egress-asr,egress-acd,egress-pdd,egress-failures,egress-drop,egress-rise,ingress-asr,ingress-acd,ingress-drop,ingress-rise,call-duration,spend,illegal-calls,cpu,memory,disk-usage,rx-packets,tx-packets,rx-bandwidth,tx-bandwidth,sign-ins,pending-cdrs,replica-lag,restart,failover,backup-age,undelivered" doc:"What is measured; default: the built-in check of the rule's name"`
	Subjects   []string `json:"subjects,omitzero" nullable:"false" maxItems:"256" doc:"Gateways, accounts or nodes that it watches; default: all"`
	Except     []string `json:"except,omitzero" nullable:"false" maxItems:"256" doc:"Those that it does not watch"`
	Threshold  uint32   `json:"threshold,omitzero" minimum:"0" maximum:"4294967295" doc:"In the metric's unit: ASR and ACD are bad below it, all others from it on"`
	ClearAt    uint32   `json:"clear_at,omitzero" minimum:"0" maximum:"4294967295" doc:"What the metric has to pass to be good again; default: a tenth better than the threshold"`
	Window     Seconds  `json:"window,omitzero" minimum:"60" maximum:"86400" doc:"The calls that ended within this time are measured; default: 15 minutes"`
	MinCalls   uint32   `json:"min_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"Fewer calls are not judged; default: 20"`
	For        Seconds  `json:"for,omitzero" minimum:"1" maximum:"86400" doc:"How long it has to be bad before an alarm opens; default: at once"`
	ClearAfter Seconds  `json:"clear_after,omitzero" minimum:"1" maximum:"86400" doc:"How long it has to be good before the alarm closes; default: 2 minutes"`
	Hours      string   `json:"hours,omitzero" maxLength:"256" doc:"When it applies: such as mon-fri 08:00-18:00, or a period of the calendar; default: always"`
	QuietHours string   `json:"quiet_hours,omitzero" maxLength:"256" doc:"When it does not apply, written likewise"`
	Calendar   string   `json:"calendar,omitzero" maxLength:"64" doc:"Has the time zone, holidays and periods; default: TIME_ZONE, no holidays"`
	Severity   string   `json:"severity,omitzero" enum:"critical,major,minor,warning" doc:"How urgent its alarms are; default: that of the metric or check"`
	Channels   []string `json:"channels,omitzero" nullable:"false" maxItems:"64" doc:"Channels that get its alarms whatever their severity"`
	Remind     Seconds  `json:"remind,omitzero" minimum:"60" maximum:"604800" doc:"An alarm that nobody acknowledges is sent again after this time; default: never"`
	Next       string   `json:"next,omitzero" maxLength:"256" doc:"What to do; NAME stands for the subject; default: that of the metric or check"`
}

// Entity implements [Settings].
func (AlarmRuleSettings) Entity() *core.Entity { return fsm.EntityNamed("alarm rule") }

// AlarmRules returns a page of alarm rules in the order of their names.
func (c *Client) AlarmRules(ctx context.Context, q ObjectQuery) (List[AlarmRule], error) {
	return fetch[AlarmRule](ctx, c, "/alarm-rules", q.values())
}

// AlarmRule returns the alarm rule of a name.
func (c *Client) AlarmRule(ctx context.Context, id string) (out AlarmRule, r Receipt, err error) {
	r, err = c.get(ctx, "/alarm-rules"+path(id), nil, &out)
	return out, r, err
}

// PutAlarmRule creates the alarm rule of a name, or replaces all its settings.
func (c *Client) PutAlarmRule(ctx context.Context, id string, s AlarmRuleSettings, on ...Condition) (out AlarmRule, r Receipt, err error) {
	r, err = c.replace(ctx, "/alarm-rules"+path(id), s, &out, on...)
	return out, r, err
}

// PatchAlarmRule changes some settings of the alarm rule of a name.
func (c *Client) PatchAlarmRule(ctx context.Context, id string, p Patch, on ...Condition) (out AlarmRule, r Receipt, err error) {
	r, err = c.patch(ctx, "/alarm-rules"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteAlarmRule removes the alarm rule of a name, unless it is in use.
func (c *Client) DeleteAlarmRule(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("alarm rule"), id)
}

// Rounding is a value of "rounding".
type Rounding struct {
	ThresholdMs uint16 `json:"threshold_ms,omitzero" minimum:"0" maximum:"999" doc:"Fraction of a second from which a duration is rounded up; 1 bills every started second; default: 50"`
	Decimals    uint8  `json:"decimals" minimum:"0" maximum:"6" doc:"Decimals of fees"`
	Mode        string `json:"mode" enum:"half-up,up,down,half-even" doc:"What becomes of further decimals"`
}

// RateTableSettings is what operators decide about rate tables.
type RateTableSettings struct {
	Currency string      `json:"currency" maxLength:"64" doc:"Currency of its prices (ISO 4217), such as USD"`
	Rounding *Rounding   `json:"rounding,omitzero" doc:"How durations and fees are rounded; default: as the system's parameters say"`
	Calendar string      `json:"calendar,omitzero" maxLength:"64" doc:"Calendar that names periods and has the time zone; default: TIME_ZONE, no names"`
	Split    bool        `json:"split,omitzero" doc:"Calls that go on into other hours are charged by parts, not by their start"`
	Agent    string      `json:"agent,omitzero" maxLength:"64" doc:"The reseller that sets its prices, for its customers; default: none"`
	Deck     *DeckLayout `json:"deck,omitzero" doc:"How its files are read, where they do not say it themselves"`
}

// Entity implements [Settings].
func (RateTableSettings) Entity() *core.Entity { return fsm.EntityNamed("rate table") }

// RateTables returns a page of rate tables in the order of their names.
func (c *Client) RateTables(ctx context.Context, q ObjectQuery) (List[RateTable], error) {
	return fetch[RateTable](ctx, c, "/rate-tables", q.values())
}

// RateTable returns the rate table of a name.
func (c *Client) RateTable(ctx context.Context, id string) (out RateTable, r Receipt, err error) {
	r, err = c.get(ctx, "/rate-tables"+path(id), nil, &out)
	return out, r, err
}

// PutRateTable creates the rate table of a name, or replaces all its settings.
func (c *Client) PutRateTable(ctx context.Context, id string, s RateTableSettings, on ...Condition) (out RateTable, r Receipt, err error) {
	r, err = c.replace(ctx, "/rate-tables"+path(id), s, &out, on...)
	return out, r, err
}

// PatchRateTable changes some settings of the rate table of a name.
func (c *Client) PatchRateTable(ctx context.Context, id string, p Patch, on ...Condition) (out RateTable, r Receipt, err error) {
	r, err = c.patch(ctx, "/rate-tables"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteRateTable removes the rate table of a name, unless it is in use.
func (c *Client) DeleteRateTable(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("rate table"), id)
}

// Tax is a value of "taxes".
type Tax struct {
	Percent billing.Percent `json:"percent,omitzero" doc:"Rate of the tax"`
	Calls   string          `json:"calls,omitzero" maxLength:"63" doc:"A prefix of callees, or net for calls to our phones; default: all others, and rents"`
}

// AccountSettings is what operators decide about accounts.
type AccountSettings struct {
	Name          string          `json:"name,omitzero" maxLength:"64" doc:"Name for people"`
	Type          string          `json:"type" enum:"client,vendor" doc:"A client pays us; a vendor is paid, as the clearing account of routing gateways"`
	Currency      string          `json:"currency" maxLength:"64" doc:"Currency of its money (ISO 4217), such as USD"`
	Language      string          `json:"language,omitzero" enum:"en,de,es,fr,ru,zh" doc:"Language of its statements; default: en"`
	TimeZone      string          `json:"time_zone,omitzero" maxLength:"64" doc:"Time zone of its statements, such as Europe/Berlin; default: that of TIME_ZONE"`
	Address       string          `json:"address,omitzero" maxLength:"256" doc:"Postal address, with semicolons between its lines"`
	Email         []string        `json:"email,omitzero" nullable:"false" maxItems:"32" doc:"Where scheduled statements are sent"`
	Note          string          `json:"note,omitzero" maxLength:"256" doc:"Free text for people"`
	Credit        billing.Amount  `json:"credit,omitzero" doc:"How far the balance may go below zero"`
	AllowDebt     bool            `json:"allow_debt,omitzero" doc:"Calls go on when the money is used up: anti-overdraft is off"`
	RateTable     string          `json:"rate_table,omitzero" maxLength:"64" doc:"What its calls cost; of a vendor, what we pay"`
	Advance       Seconds         `json:"advance,omitzero" minimum:"0" maximum:"3162240000" doc:"Talk time that a call has to be able to pay for before it starts"`
	MaxSpend      billing.Amount  `json:"max_spend,omitzero" doc:"Most that may be spent in a day; default: no limit"`
	LowBalance    billing.Amount  `json:"low_balance,omitzero" doc:"Balance below which the account is reported; of a vendor, what calls may still cost"`
	Prepaid       bool            `json:"prepaid,omitzero" doc:"We pay this vendor ahead: its gateways are skipped when that is used up"`
	MaxOwed       billing.Amount  `json:"max_owed,omitzero" doc:"The gateways of this vendor are skipped when we owe it so much; default: no limit"`
	Taxes         []Tax           `json:"taxes,omitzero" nullable:"false" maxItems:"64" doc:"Taxes on top of its prices, as PERCENT or PERCENT:CALLS"`
	Agent         string          `json:"agent,omitzero" maxLength:"64" doc:"The agent whose customer it is; default: none"`
	IsAgent       bool            `json:"is_agent,omitzero" doc:"It may have customers, and pays for their calls by its own rate table"`
	Commission    billing.Percent `json:"commission,omitzero" doc:"The agent does not pay for its customers' calls, but earns so many percent of their fees"`
	AgentNumbers  []string        `json:"agent_numbers,omitzero" nullable:"false" maxItems:"4096" doc:"Prefixes of the numbers for which the reseller may create phones; default: none"`
	AgentNetworks []string        `json:"agent_networks,omitzero" nullable:"false" maxItems:"32" doc:"Networks in which the reseller may create mapping gateways; default: none"`
	AgentChanges  uint32          `json:"agent_changes,omitzero" minimum:"0" maximum:"4294967295" doc:"Most changes and payments that the reseller may make in a day; default: 1000"`
	Locked        bool            `json:"locked,omitzero" doc:"All its calls are refused"`
	Expiry        Time            `json:"expiry,omitzero" doc:"Its calls are refused from then on; default: never"`
	AccessIPs     []string        `json:"access_ips,omitzero" nullable:"false" maxItems:"32" doc:"Networks that calls may come from, when SS_ACCESS_IP_CHECK is 1; default: any"`
	MaxCalls      uint32          `json:"max_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"Most calls at once; default: no limit"`
	MaxCPS        uint32          `json:"max_cps,omitzero" minimum:"0" maximum:"4294967295" doc:"Most new calls in a second, over the whole cluster; default: no limit"`
	MaxDuration   Seconds         `json:"max_duration,omitzero" minimum:"0" maximum:"3162240000" doc:"Longest call; default: that of the system"`
	AllowCallee   []string        `json:"allow_callee,omitzero" nullable:"false" maxItems:"4096" doc:"Prefixes that may be called; default: all"`
	BlockCallee   []string        `json:"block_callee,omitzero" nullable:"false" maxItems:"4096" doc:"Prefixes that may not be called"`
	Reach         string          `json:"reach,omitzero" enum:"international,domestic,local,internal" doc:"How far from the home area calls may go; internal is to phones of this switch"`
	HomeArea      string          `json:"home_area,omitzero" maxLength:"64" doc:"Area from which local and domestic are reckoned"`
	DenyTypes     []string        `json:"deny_types,omitzero" nullable:"false" maxItems:"5" enum:"fixed,mobile,toll-free,premium,satellite" doc:"Types of areas that may not be called, such as premium,satellite"`
}

// Entity implements [Settings].
func (AccountSettings) Entity() *core.Entity { return fsm.EntityNamed("account") }

// Accounts returns a page of accounts in the order of their names.
func (c *Client) Accounts(ctx context.Context, q ObjectQuery) (List[Account], error) {
	return fetch[Account](ctx, c, "/accounts", q.values())
}

// Account returns the account of a name.
func (c *Client) Account(ctx context.Context, id string) (out Account, r Receipt, err error) {
	r, err = c.get(ctx, "/accounts"+path(id), nil, &out)
	return out, r, err
}

// PutAccount creates the account of a name, or replaces all its settings.
func (c *Client) PutAccount(ctx context.Context, id string, s AccountSettings, on ...Condition) (out Account, r Receipt, err error) {
	r, err = c.replace(ctx, "/accounts"+path(id), s, &out, on...)
	return out, r, err
}

// PatchAccount changes some settings of the account of a name.
func (c *Client) PatchAccount(ctx context.Context, id string, p Patch, on ...Condition) (out Account, r Receipt, err error) {
	r, err = c.patch(ctx, "/accounts"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteAccount removes the account of a name, unless it is in use.
func (c *Client) DeleteAccount(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("account"), id)
}

// ExchangeChange is a value of "changes".
type ExchangeChange struct {
	From  Time          `json:"from" doc:"When it takes effect"`
	Value billing.Price `json:"value" doc:"One unit in BASE_CURRENCY"`
}

// ExchangeRateSettings is what operators decide about exchange rates.
type ExchangeRateSettings struct {
	Value   billing.Price    `json:"value" doc:"One unit of it in BASE_CURRENCY, until the first change"`
	Changes []ExchangeChange `json:"changes,omitzero" nullable:"false" maxItems:"400" doc:"Later values, each with the time from which it counts"`
}

// Entity implements [Settings].
func (ExchangeRateSettings) Entity() *core.Entity { return fsm.EntityNamed("exchange rate") }

// ExchangeRates returns a page of exchange rates in the order of their names.
func (c *Client) ExchangeRates(ctx context.Context, q ObjectQuery) (List[ExchangeRate], error) {
	return fetch[ExchangeRate](ctx, c, "/exchange-rates", q.values())
}

// ExchangeRate returns the exchange rate of a name.
func (c *Client) ExchangeRate(ctx context.Context, id string) (out ExchangeRate, r Receipt, err error) {
	r, err = c.get(ctx, "/exchange-rates"+path(id), nil, &out)
	return out, r, err
}

// PutExchangeRate creates the exchange rate of a name, or replaces all its settings.
func (c *Client) PutExchangeRate(ctx context.Context, id string, s ExchangeRateSettings, on ...Condition) (out ExchangeRate, r Receipt, err error) {
	r, err = c.replace(ctx, "/exchange-rates"+path(id), s, &out, on...)
	return out, r, err
}

// PatchExchangeRate changes some settings of the exchange rate of a name.
func (c *Client) PatchExchangeRate(ctx context.Context, id string, p Patch, on ...Condition) (out ExchangeRate, r Receipt, err error) {
	r, err = c.patch(ctx, "/exchange-rates"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteExchangeRate removes the exchange rate of a name, unless it is in use.
func (c *Client) DeleteExchangeRate(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("exchange rate"), id)
}

// FraudRuleSettings is what operators decide about fraud rules.
type FraudRuleSettings struct {
	Disabled      bool           `json:"disabled,omitzero" doc:"It has no effect, but can be tried on past calls"`
	Accounts      []string       `json:"accounts,omitzero" nullable:"false" maxItems:"256" doc:"Customers that it watches; default: all"`
	Except        []string       `json:"except,omitzero" nullable:"false" maxItems:"256" doc:"Customers that it does not watch"`
	Prefixes      []string       `json:"prefixes,omitzero" nullable:"false" maxItems:"4096" doc:"It watches callees with these prefixes; any is every callee"`
	List          string         `json:"list,omitzero" maxLength:"64" doc:"It watches the callees of this number list"`
	MinPrice      billing.Price  `json:"min_price,omitzero" doc:"It watches callees whose first minute costs the customer at least this"`
	HighRisk      bool           `json:"high_risk,omitzero" doc:"It watches the built-in high-risk codes, as does a rule that names no callees"`
	Types         []string       `json:"types,omitzero" nullable:"false" maxItems:"5" enum:"fixed,mobile,toll-free,premium,satellite" doc:"It watches callees in areas of these types"`
	Hours         string         `json:"hours,omitzero" maxLength:"256" doc:"When it applies: such as mon-fri 08:00-18:00, or a period of the calendar; default: always"`
	Calendar      string         `json:"calendar,omitzero" maxLength:"64" doc:"Has the time zone, holidays and periods; default: TIME_ZONE, no holidays"`
	Window        Seconds        `json:"window,omitzero" minimum:"60" maximum:"2678400" doc:"Sliding window of the limits; default: an hour"`
	MaxParallel   uint32         `json:"max_parallel,omitzero" minimum:"0" maximum:"4294967295" doc:"Most calls at once; default: 10 if no limit is set"`
	MaxAttempts   uint32         `json:"max_attempts,omitzero" minimum:"0" maximum:"4294967295" doc:"Most calls in the window; default: 100 if no limit is set"`
	MaxSpend      billing.Amount `json:"max_spend,omitzero" doc:"Most money in the window, in the customer's currency; default: 25 if no limit is set"`
	MaxShort      uint32         `json:"max_short,omitzero" minimum:"0" maximum:"4294967295" doc:"Most calls shorter than 10 s in the window"`
	MaxUnanswered uint32         `json:"max_unanswered,omitzero" minimum:"0" maximum:"100" doc:"Highest share of unanswered calls in the window, from 20 calls on"`
	MaxSequential uint32         `json:"max_sequential,omitzero" minimum:"0" maximum:"4294967295" doc:"Most calls in a row to numbers that differ only in their last two digits"`
	Learn         Seconds        `json:"learn,omitzero" minimum:"0" maximum:"3162240000" doc:"After watching a customer for so long, a destination that it has never called breaks the rule"`
	Action        string         `json:"action,omitzero" enum:"block,alarm,limit,block-account,forbid" doc:"What follows from a broken limit; forbid refuses every call"`
	Lasts         Seconds        `json:"lasts,omitzero" minimum:"0" maximum:"3162240000" doc:"How long a block and its alarm last; default: a day"`
}

// Entity implements [Settings].
func (FraudRuleSettings) Entity() *core.Entity { return fsm.EntityNamed("fraud rule") }

// FraudRules returns a page of fraud rules in the order of their names.
func (c *Client) FraudRules(ctx context.Context, q ObjectQuery) (List[FraudRule], error) {
	return fetch[FraudRule](ctx, c, "/fraud-rules", q.values())
}

// FraudRule returns the fraud rule of a name.
func (c *Client) FraudRule(ctx context.Context, id string) (out FraudRule, r Receipt, err error) {
	r, err = c.get(ctx, "/fraud-rules"+path(id), nil, &out)
	return out, r, err
}

// PutFraudRule creates the fraud rule of a name, or replaces all its settings.
func (c *Client) PutFraudRule(ctx context.Context, id string, s FraudRuleSettings, on ...Condition) (out FraudRule, r Receipt, err error) {
	r, err = c.replace(ctx, "/fraud-rules"+path(id), s, &out, on...)
	return out, r, err
}

// PatchFraudRule changes some settings of the fraud rule of a name.
func (c *Client) PatchFraudRule(ctx context.Context, id string, p Patch, on ...Condition) (out FraudRule, r Receipt, err error) {
	r, err = c.patch(ctx, "/fraud-rules"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteFraudRule removes the fraud rule of a name, unless it is in use.
func (c *Client) DeleteFraudRule(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("fraud rule"), id)
}

// NetworkListSettings is what operators decide about network lists.
type NetworkListSettings struct {
	Networks []string `json:"networks" nullable:"false" maxItems:"16384" doc:"Addresses and networks, such as 203.0.113.0/24"`
	Allow    bool     `json:"allow,omitzero" doc:"It is a geofence: what is on no such list is refused"`
	Accounts []string `json:"accounts,omitzero" nullable:"false" maxItems:"256" doc:"Customers that it watches; default: all"`
	Expires  Time     `json:"expires,omitzero" doc:"It has no effect from then on; default: never"`
}

// Entity implements [Settings].
func (NetworkListSettings) Entity() *core.Entity { return fsm.EntityNamed("network list") }

// NetworkLists returns a page of network lists in the order of their names.
func (c *Client) NetworkLists(ctx context.Context, q ObjectQuery) (List[NetworkList], error) {
	return fetch[NetworkList](ctx, c, "/network-lists", q.values())
}

// NetworkList returns the network list of a name.
func (c *Client) NetworkList(ctx context.Context, id string) (out NetworkList, r Receipt, err error) {
	r, err = c.get(ctx, "/network-lists"+path(id), nil, &out)
	return out, r, err
}

// PutNetworkList creates the network list of a name, or replaces all its settings.
func (c *Client) PutNetworkList(ctx context.Context, id string, s NetworkListSettings, on ...Condition) (out NetworkList, r Receipt, err error) {
	r, err = c.replace(ctx, "/network-lists"+path(id), s, &out, on...)
	return out, r, err
}

// PatchNetworkList changes some settings of the network list of a name.
func (c *Client) PatchNetworkList(ctx context.Context, id string, p Patch, on ...Condition) (out NetworkList, r Receipt, err error) {
	r, err = c.patch(ctx, "/network-lists"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteNetworkList removes the network list of a name, unless it is in use.
func (c *Client) DeleteNetworkList(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("network list"), id)
}

// GatewayGroupSettings is what operators decide about gateway groups.
type GatewayGroupSettings struct {
	MaxCalls uint32 `json:"max_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"Most calls at once; default: no limit"`
	MaxCPS   uint32 `json:"max_cps,omitzero" minimum:"0" maximum:"4294967295" doc:"Most new calls in a second; default: no limit"`
}

// Entity implements [Settings].
func (GatewayGroupSettings) Entity() *core.Entity { return fsm.EntityNamed("gateway group") }

// GatewayGroups returns a page of gateway groups in the order of their names.
func (c *Client) GatewayGroups(ctx context.Context, q ObjectQuery) (List[GatewayGroup], error) {
	return fetch[GatewayGroup](ctx, c, "/gateway-groups", q.values())
}

// GatewayGroup returns the gateway group of a name.
func (c *Client) GatewayGroup(ctx context.Context, id string) (out GatewayGroup, r Receipt, err error) {
	r, err = c.get(ctx, "/gateway-groups"+path(id), nil, &out)
	return out, r, err
}

// PutGatewayGroup creates the gateway group of a name, or replaces all its settings.
func (c *Client) PutGatewayGroup(ctx context.Context, id string, s GatewayGroupSettings, on ...Condition) (out GatewayGroup, r Receipt, err error) {
	r, err = c.replace(ctx, "/gateway-groups"+path(id), s, &out, on...)
	return out, r, err
}

// PatchGatewayGroup changes some settings of the gateway group of a name.
func (c *Client) PatchGatewayGroup(ctx context.Context, id string, p Patch, on ...Condition) (out GatewayGroup, r Receipt, err error) {
	r, err = c.patch(ctx, "/gateway-groups"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteGatewayGroup removes the gateway group of a name, unless it is in use.
func (c *Client) DeleteGatewayGroup(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("gateway group"), id)
}

// Transform is a value of "caller_plan".
type Transform struct {
	From string `json:"from,omitzero" maxLength:"256" doc:"What the number begins with"`
	To   string `json:"to,omitzero" maxLength:"256" doc:"What replaces it"`
}

// Pair is a value of "deny_pairs".
type Pair struct {
	Caller string `json:"caller,omitzero" maxLength:"63" doc:"What the caller begins with"`
	Callee string `json:"callee,omitzero" maxLength:"63" doc:"What the callee begins with"`
}

// NumberRules is the settings under "rules".
type NumberRules struct {
	AllowCaller    []string    `json:"allow_caller,omitzero" nullable:"false" maxItems:"4096" doc:"Prefixes of the callers that pass; default: all"`
	DenyCaller     []string    `json:"deny_caller,omitzero" nullable:"false" maxItems:"4096" doc:"Prefixes of callers that are refused"`
	AllowCallee    []string    `json:"allow_callee,omitzero" nullable:"false" maxItems:"4096" doc:"Prefixes of the callees that pass; default: all"`
	DenyCallee     []string    `json:"deny_callee,omitzero" nullable:"false" maxItems:"4096" doc:"Prefixes of callees that are refused"`
	CallerPlan     []Transform `json:"caller_plan,omitzero" nullable:"false" maxItems:"1024" doc:"How the caller is rewritten, such as 00:,0:44"`
	CalleePlan     []Transform `json:"callee_plan,omitzero" nullable:"false" maxItems:"1024" doc:"How the callee is rewritten, such as 00:,0:44"`
	CallerWhite    string      `json:"caller_white,omitzero" maxLength:"64" doc:"Number list: these callers only"`
	CallerBlack    string      `json:"caller_black,omitzero" maxLength:"64" doc:"Number list: not these callers"`
	CalleeWhite    string      `json:"callee_white,omitzero" maxLength:"64" doc:"Number list: these callees only"`
	CalleeBlack    string      `json:"callee_black,omitzero" maxLength:"64" doc:"Number list: not these callees"`
	Lengths        string      `json:"lengths,omitzero" doc:"Allowed lengths of the callee, such as 3-15,17; default: all"`
	Reach          string      `json:"reach,omitzero" enum:"international,domestic,local,internal" doc:"How far from the home area calls may go; internal is to phones of this switch"`
	HomeArea       string      `json:"home_area,omitzero" maxLength:"64" doc:"Area from which local and domestic are reckoned"`
	DenyTypes      []string    `json:"deny_types,omitzero" nullable:"false" maxItems:"5" enum:"fixed,mobile,toll-free,premium,satellite" doc:"Types of areas that may not be called, such as premium,satellite"`
	SameArea       string      `json:"same_area,omitzero" enum:"any,only,never" doc:"Calls whose caller and callee are at home in one area"`
	ToPhones       string      `json:"to_phones,omitzero" enum:"any,only,never" doc:"Calls to phones of this switch"`
	DenyPairs      []Pair      `json:"deny_pairs,omitzero" nullable:"false" maxItems:"1024" doc:"Prefixes of callers with those of the callees that they may not call, such as 8625:8610"`
	AllowForwarder []string    `json:"allow_forwarder,omitzero" nullable:"false" maxItems:"4096" doc:"Prefixes of the numbers whose forwarded calls pass; default: all"`
	DenyForwarder  []string    `json:"deny_forwarder,omitzero" nullable:"false" maxItems:"4096" doc:"Prefixes of numbers whose forwarded calls are refused"`
	CallerTable    string      `json:"caller_table,omitzero" maxLength:"64" doc:"Number table: a caller in it is replaced by its value"`
	CalleeTable    string      `json:"callee_table,omitzero" maxLength:"64" doc:"Number table: a callee in it is replaced by its value"`
}

// TimeRuleSettings is what operators decide about time rules.
type TimeRuleSettings struct {
	Hours    string      `json:"hours" maxLength:"256" doc:"When it applies: such as mon-fri 08:00-18:00, or a period of the calendar"`
	Calendar string      `json:"calendar,omitzero" maxLength:"64" doc:"Has the time zone, holidays and periods; default: TIME_ZONE, no holidays"`
	Closed   bool        `json:"closed,omitzero" doc:"The gateway takes no new calls"`
	MaxCalls uint32      `json:"max_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"Most calls at once; default: the gateway's"`
	Priority int32       `json:"priority,omitzero" minimum:"-2147483648" maximum:"2147483647" doc:"Smaller is tried first; default: the gateway's"`
	Rules    NumberRules `json:"rules,omitzero"`
}

// Entity implements [Settings].
func (TimeRuleSettings) Entity() *core.Entity { return fsm.EntityNamed("time rule") }

// TimeRules returns a page of time rules in the order of their names.
func (c *Client) TimeRules(ctx context.Context, q ObjectQuery) (List[TimeRule], error) {
	return fetch[TimeRule](ctx, c, "/time-rules", q.values())
}

// TimeRule returns the time rule of a name.
func (c *Client) TimeRule(ctx context.Context, id string) (out TimeRule, r Receipt, err error) {
	r, err = c.get(ctx, "/time-rules"+path(id), nil, &out)
	return out, r, err
}

// PutTimeRule creates the time rule of a name, or replaces all its settings.
func (c *Client) PutTimeRule(ctx context.Context, id string, s TimeRuleSettings, on ...Condition) (out TimeRule, r Receipt, err error) {
	r, err = c.replace(ctx, "/time-rules"+path(id), s, &out, on...)
	return out, r, err
}

// PatchTimeRule changes some settings of the time rule of a name.
func (c *Client) PatchTimeRule(ctx context.Context, id string, p Patch, on ...Condition) (out TimeRule, r Receipt, err error) {
	r, err = c.patch(ctx, "/time-rules"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteTimeRule removes the time rule of a name, unless it is in use.
func (c *Client) DeleteTimeRule(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("time rule"), id)
}

// Profile is the settings under "profile".
type Profile struct {
	Trusted        bool    `json:"trusted,omitzero" doc:"It may say who calls, and learns it (RFC 3325)"`
	CallerFrom     string  `json:"caller_from,omitzero" enum:"auto,from,display,rpid,pai,ppi" doc:"Where an ingress has the caller; default: From, or P-Asserted-Identity where From is anonymous"`
	CalleeFrom     string  `json:"callee_from,omitzero" enum:"uri,to,diversion" doc:"Where an ingress has the callee; default: the Request-URI"`
	PAI            string  `json:"pai,omitzero" enum:"auto,none,pass,caller" doc:"P-Asserted-Identity that an egress gets; default: between trusted gateways, as it came"`
	PPI            string  `json:"ppi,omitzero" enum:"auto,none,pass,caller" doc:"P-Preferred-Identity that an egress gets; default: none"`
	RPID           string  `json:"rpid,omitzero" enum:"auto,none,pass,caller" doc:"Remote-Party-ID that an egress gets; default: none"`
	Privacy        string  `json:"privacy,omitzero" enum:"honour,pass,id,none" doc:"What becomes of a caller's wish to stay anonymous; default: an untrusted egress learns no caller"`
	CallerName     string  `json:"caller_name,omitzero" enum:"auto,none,pass" doc:"The caller's name that an egress gets; default: between trusted gateways"`
	Contexts       string  `json:"contexts,omitzero" maxLength:"256" doc:"Prefixes for local numbers by their phone-context (RFC 3966), such as pbx.example=4420; default: +44 gives 44, a name is refused"`
	RoutingNumber  string  `json:"routing_number,omitzero" enum:"system,on,off" doc:"Route and price follow the routing number (rn, RFC 4694); an egress gets it; default: CALL_ROUTING_NUMBER"`
	Diversion      bool    `json:"diversion,omitzero" doc:"Diversion is passed on"`
	Reliable       string  `json:"reliable,omitzero" enum:"auto,off,required" doc:"Reliable provisional responses (100rel, RFC 3262); default: where the other side wants them"`
	Timer          string  `json:"timer,omitzero" enum:"auto,off,required" doc:"Session timers (RFC 4028); default: where the other side wants them"`
	SessionExpires Seconds `json:"session_expires,omitzero" minimum:"90" maximum:"3162240000" doc:"Session interval, at least 90 s; default: that of the system"`
	Redirect       string  `json:"redirect,omitzero" enum:"fail,recurse,pass" doc:"What a 3xx of an egress means; default: it has failed"`
	Progress       Seconds `json:"progress,omitzero" minimum:"0" maximum:"3162240000" doc:"Longest wait for a 18x after the 100 of an egress; default: that for ringing"`
	Resend         string  `json:"resend,omitzero" maxLength:"256" doc:"Pauses between retransmissions over UDP in ms, such as 500,1000,2000; default: those of RFC 3261"`
	Causes         string  `json:"causes,omitzero" maxLength:"256" doc:"What failures become, such as 503=480,486=486;17,;34=503"`
	OurName        string  `json:"our_name,omitzero" maxLength:"256" doc:"What our name is in Contact, From and Via, such as that of our certificate; default: the service address"`
	Codecs         string  `json:"codecs,omitzero" maxLength:"256" doc:"Allowed codecs, such as PCMA,G729; default: all"`
	DTMF           string  `json:"dtmf,omitzero" enum:"auto,rtp,info" doc:"The form in which it gets digits; default: as they come"`
	SRTP           string  `json:"srtp,omitzero" enum:"pass,off,on" doc:"Whether its media is SRTP, whose keys are sent over TLS alone; default: as the other leg has it"`
	NoFax          bool    `json:"no_fax,omitzero" doc:"T.38 is refused"`
	Interrupt      string  `json:"interrupt,omitzero" enum:"both,none,here,there,either" doc:"Which missing RTP ends a call after RTP_TIMEOUT; default: that of both sides"`
	AfterRing      string  `json:"after_ring,omitzero" enum:"system,on,off" doc:"Hunting goes on after it has rung"`
	AfterSDP       string  `json:"after_sdp,omitzero" enum:"system,on,off" doc:"Hunting goes on after it has sent SDP"`
	AfterRTP       string  `json:"after_rtp,omitzero" enum:"system,on,off" doc:"Hunting goes on after RTP has come from it"`
	AfterBusy      string  `json:"after_busy,omitzero" enum:"system,on,off" doc:"Hunting goes on when it says busy"`
	AfterTimeout   string  `json:"after_timeout,omitzero" enum:"system,on,off" doc:"Hunting goes on when it says nothing at all"`
	ErrorCodes     string  `json:"error_codes,omitzero" maxLength:"256" doc:"Further final answers on which hunting goes on, or with a minus not, such as 404,-503"`
}

// RoutingSettings is what operators decide about routing gateways.
type RoutingSettings struct {
	Account        string        `json:"account" maxLength:"64" doc:"The vendor that is paid for its calls"`
	Addrs          []string      `json:"addrs,omitzero" nullable:"false" maxItems:"32" doc:"IP addresses with port, tried in order"`
	Host           string        `json:"host,omitzero" maxLength:"256" doc:"Name that calls are sent to; nodes resolve it when there are no addresses"`
	Via            string        `json:"via,omitzero" enum:"udp,tcp,tls" doc:"Transport of its signalling; default: udp"`
	Check          string        `json:"check,omitzero" doc:"Where OPTIONS go; default: to its addresses"`
	NoCheck        bool          `json:"no_check,omitzero" doc:"It is never checked by OPTIONS"`
	Sources        []string      `json:"sources,omitzero" nullable:"false" maxItems:"32" doc:"Further networks that its requests come from; no calls are sent there"`
	Note           string        `json:"note,omitzero" maxLength:"256" doc:"Free text for people"`
	Disabled       bool          `json:"disabled,omitzero" doc:"It gets no new calls; live ones go on"`
	MaxCalls       uint32        `json:"max_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"Most calls at once; default: no limit"`
	MaxCPS         uint32        `json:"max_cps,omitzero" minimum:"0" maximum:"4294967295" doc:"Most new calls in cps_period; default: no limit"`
	CPSPeriod      Seconds       `json:"cps_period,omitzero" minimum:"0" maximum:"3162240000" doc:"Period of max_cps; default: a second"`
	MaxDuration    Seconds       `json:"max_duration,omitzero" minimum:"0" maximum:"3162240000" doc:"Longest call; default: that of the system"`
	Ring           Seconds       `json:"ring,omitzero" minimum:"0" maximum:"3162240000" doc:"Longest ringing; default: that of the system"`
	FirstTry       Seconds       `json:"first_try,omitzero" minimum:"0" maximum:"3162240000" doc:"Longest wait for a first provisional response; default: that of the system"`
	Group          string        `json:"group,omitzero" maxLength:"64" doc:"Gateway group whose limits it shares"`
	Reserve        uint32        `json:"reserve,omitzero" minimum:"0" maximum:"4294967295" doc:"Lines of its group that it leaves free for the other gateways"`
	TimeRules      []string      `json:"time_rules,omitzero" nullable:"false" maxItems:"8" doc:"What is different at some hours; the first that applies counts"`
	DurationSpread Seconds       `json:"duration_spread,omitzero" minimum:"0" maximum:"3162240000" doc:"Calls are cut at a random time up to so long before max_duration"`
	Prefixes       []string      `json:"prefixes,omitzero" nullable:"false" maxItems:"4096" doc:"Callees that it takes; the empty prefix (any) is every callee"`
	Mode           string        `json:"mode,omitzero" enum:"continue,terminate" doc:"Whether shorter prefixes are tried when this one cannot deliver"`
	Priority       int32         `json:"priority,omitzero" minimum:"-2147483648" maximum:"2147483647" doc:"Smaller is tried first"`
	Standalone     bool          `json:"standalone,omitzero" doc:"It has a dynamic blacklist of its own"`
	CheckRate      bool          `json:"check_rate,omitzero" doc:"Skipped for numbers without a clearing rate"`
	MinProfit      billing.Price `json:"min_profit,omitzero" doc:"Skipped below this margin per minute, which may be negative"`
	MaxRate        billing.Price `json:"max_rate,omitzero" doc:"Skipped above this clearing rate; default: no limit"`
	MinMargin      int32         `json:"min_margin,omitzero" minimum:"-10000" maximum:"100" doc:"Skipped below this margin in percent of the selling price, which may be negative"`
	AllowLoss      bool          `json:"allow_loss,omitzero" doc:"It also takes calls that cost more than the customer pays"`
	Weight         uint32        `json:"weight,omitzero" minimum:"0" maximum:"1000000" doc:"Its share of the calls among gateways of equal rank; default: 1"`
	MinASR         uint32        `json:"min_asr,omitzero" minimum:"0" maximum:"100" doc:"Demoted while fewer of its calls are answered"`
	MinACD         Seconds       `json:"min_acd,omitzero" minimum:"0" maximum:"3162240000" doc:"Demoted while its calls are shorter on average"`
	SuspendPoor    bool          `json:"suspend_poor,omitzero" doc:"Below min_asr or min_acd it is skipped, and not tried last"`
	CallerPool     string        `json:"caller_pool,omitzero" maxLength:"64" doc:"Number list whose numbers are sent in place of the caller's"`
	PoolRandom     bool          `json:"pool_random,omitzero" doc:"Numbers of the pool are drawn at random, not in turn"`
	PoolMaxCalls   uint32        `json:"pool_max_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"Most calls at once with one number of the pool; default: no limit"`
	Username       string        `json:"username,omitzero" maxLength:"256" doc:"Whom we authenticate and register as; default: we do not"`
	Password       string        `json:"password,omitzero" writeOnly:"true" maxLength:"128" doc:"Password of that user; never shown again"`
	Realm          string        `json:"realm,omitzero" maxLength:"256" doc:"The only realm that gets an answer; default: the first that asks"`
	Register       bool          `json:"register,omitzero" doc:"We register there"`
	Expires        Seconds       `json:"expires,omitzero" minimum:"20" maximum:"7200" doc:"Length of a registration; default: an hour"`
	ServiceAddress string        `json:"service_address,omitzero" maxLength:"64" doc:"Service address that registers, and that calls it; default: any"`
	Ingress        string        `json:"ingress,omitzero" maxLength:"64" doc:"Mapping gateway of the calls that come over the registration; default: by their source"`
	Anywhere       bool          `json:"anywhere,omitzero" doc:"Calls over the registration may come from anyone who has seen our Contact"`
	Transit        bool          `json:"transit,omitzero" doc:"Calls over the registration may go on to gateways, not only to phones"`
	Media          string        `json:"media,omitzero" enum:"auto,on,off,must-on" doc:"Whether RTP passes through us"`
	Source         string        `json:"source,omitzero" enum:"auto,strict,any" doc:"Which senders of RTP are believed"`
	NAT            bool          `json:"nat,omitzero" doc:"Requests within a dialog go to where its messages come from"`
	Rules          NumberRules   `json:"rules,omitzero"`
	Profile        Profile       `json:"profile,omitzero"`
}

// Entity implements [Settings].
func (RoutingSettings) Entity() *core.Entity { return fsm.EntityNamed("routing gateway") }

// RoutingGateways returns a page of routing gateways in the order of their names.
func (c *Client) RoutingGateways(ctx context.Context, q ObjectQuery) (List[RoutingGateway], error) {
	return fetch[RoutingGateway](ctx, c, "/gateways/routing", q.values())
}

// RoutingGateway returns the routing gateway of a name.
func (c *Client) RoutingGateway(ctx context.Context, id string) (out RoutingGateway, r Receipt, err error) {
	r, err = c.get(ctx, "/gateways/routing"+path(id), nil, &out)
	return out, r, err
}

// PutRoutingGateway creates the routing gateway of a name, or replaces all its settings.
func (c *Client) PutRoutingGateway(ctx context.Context, id string, s RoutingSettings, on ...Condition) (out RoutingGateway, r Receipt, err error) {
	r, err = c.replace(ctx, "/gateways/routing"+path(id), s, &out, on...)
	return out, r, err
}

// PatchRoutingGateway changes some settings of the routing gateway of a name.
func (c *Client) PatchRoutingGateway(ctx context.Context, id string, p Patch, on ...Condition) (out RoutingGateway, r Receipt, err error) {
	r, err = c.patch(ctx, "/gateways/routing"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteRoutingGateway removes the routing gateway of a name, unless it is in use.
func (c *Client) DeleteRoutingGateway(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("routing gateway"), id)
}

// MappingSettings is what operators decide about mapping gateways.
type MappingSettings struct {
	Account          string      `json:"account" maxLength:"64" doc:"The client that pays for its calls"`
	RateTable        string      `json:"rate_table,omitzero" maxLength:"64" doc:"What its calls cost; default: the account's"`
	Addrs            []string    `json:"addrs,omitzero" nullable:"false" maxItems:"32" doc:"Networks that its signalling comes from; default: any, with a password"`
	Port             uint16      `json:"port,omitzero" minimum:"0" maximum:"65535" doc:"Port that its signalling comes from; default: any"`
	Username         string      `json:"username,omitzero" maxLength:"64" doc:"It has to authenticate as this user; default: its address says who calls"`
	Password         string      `json:"password,omitzero" writeOnly:"true" maxLength:"128" doc:"Password of that user; never shown again"`
	TechPrefix       string      `json:"tech_prefix,omitzero" maxLength:"63" doc:"Stripped from the callee; tells gateways on one address apart"`
	Note             string      `json:"note,omitzero" maxLength:"256" doc:"Free text for people"`
	Disabled         bool        `json:"disabled,omitzero" doc:"It gets no new calls; live ones go on"`
	MaxCalls         uint32      `json:"max_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"Most calls at once; default: no limit"`
	MaxCPS           uint32      `json:"max_cps,omitzero" minimum:"0" maximum:"4294967295" doc:"Most new calls in a second; default: 200 on each node"`
	MaxCPSByIp       uint32      `json:"max_cps_by_ip,omitzero" minimum:"0" maximum:"4294967295" doc:"Most new calls in a second from one of its addresses; default: no limit"`
	TimeRules        []string    `json:"time_rules,omitzero" nullable:"false" maxItems:"8" doc:"What is different at some hours; the first that applies counts"`
	Routes           []string    `json:"routes,omitzero" nullable:"false" maxItems:"4096" doc:"Routing gateways that it may use; default: all"`
	DenyRoutes       bool        `json:"deny_routes,omitzero" doc:"Routes names those that it may not use"`
	RouteGroups      []string    `json:"route_groups,omitzero" nullable:"false" maxItems:"4096" doc:"Gateway groups whose members count as named in routes"`
	RouteOrder       string      `json:"route_order,omitzero" doc:"Keys by which its gateways are ranked: cost, asr, acd, pdd, load, prefix, priority, share; default: ROUTE_ORDER"`
	SameAreaRates    string      `json:"same_area_rates,omitzero" maxLength:"64" doc:"Rate table for calls within one area, such as intrastate ones"`
	UnknownAreaRates string      `json:"unknown_area_rates,omitzero" maxLength:"64" doc:"Rate table for calls whose caller or callee is in no area"`
	Media            string      `json:"media,omitzero" enum:"auto,on,off,must-on" doc:"Whether RTP passes through us"`
	Source           string      `json:"source,omitzero" enum:"auto,strict,any" doc:"Which senders of RTP are believed"`
	NAT              bool        `json:"nat,omitzero" doc:"Requests within a dialog go to where its messages come from"`
	Rules            NumberRules `json:"rules,omitzero"`
	Profile          Profile     `json:"profile,omitzero"`
}

// Entity implements [Settings].
func (MappingSettings) Entity() *core.Entity { return fsm.EntityNamed("mapping gateway") }

// MappingGateways returns a page of mapping gateways in the order of their names.
func (c *Client) MappingGateways(ctx context.Context, q ObjectQuery) (List[MappingGateway], error) {
	return fetch[MappingGateway](ctx, c, "/gateways/mapping", q.values())
}

// MappingGateway returns the mapping gateway of a name.
func (c *Client) MappingGateway(ctx context.Context, id string) (out MappingGateway, r Receipt, err error) {
	r, err = c.get(ctx, "/gateways/mapping"+path(id), nil, &out)
	return out, r, err
}

// PutMappingGateway creates the mapping gateway of a name, or replaces all its settings.
func (c *Client) PutMappingGateway(ctx context.Context, id string, s MappingSettings, on ...Condition) (out MappingGateway, r Receipt, err error) {
	r, err = c.replace(ctx, "/gateways/mapping"+path(id), s, &out, on...)
	return out, r, err
}

// PatchMappingGateway changes some settings of the mapping gateway of a name.
func (c *Client) PatchMappingGateway(ctx context.Context, id string, p Patch, on ...Condition) (out MappingGateway, r Receipt, err error) {
	r, err = c.patch(ctx, "/gateways/mapping"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteMappingGateway removes the mapping gateway of a name, unless it is in use.
func (c *Client) DeleteMappingGateway(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("mapping gateway"), id)
}

// LookupSettings is what operators decide about lookups.
type LookupSettings struct {
	Disabled  bool     `json:"disabled,omitzero" doc:"It has no effect"`
	Ingresses []string `json:"ingresses,omitzero" nullable:"false" maxItems:"256" doc:"Mapping gateways whose calls are looked up; default: all, and phones"`
	Prefixes  []string `json:"prefixes,omitzero" nullable:"false" maxItems:"4096" doc:"Prefixes of the callees that are looked up; default: all"`
	Table     string   `json:"table,omitzero" maxLength:"64" doc:"Number table of ported numbers with their routing numbers"`
	URL       string   `json:"url,omitzero" maxLength:"256" doc:"Server for what the table lacks: https://HOST/PATH with {callee} or {caller}, or enum://HOST/SUFFIX"`
	Password  string   `json:"password,omitzero" writeOnly:"true" maxLength:"128" doc:"Bearer token, or what stands for {password} in the URL; never shown again"`
	Timeout   Seconds  `json:"timeout,omitzero" minimum:"0" maximum:"2" doc:"Longest wait for the server; default: 500ms"`
	Cache     Seconds  `json:"cache,omitzero" minimum:"0" maximum:"2678400" doc:"How long a node keeps an answer; default: an hour"`
	Required  bool     `json:"required,omitzero" doc:"Without an answer the call is refused, and not routed as dialled"`
}

// Entity implements [Settings].
func (LookupSettings) Entity() *core.Entity { return fsm.EntityNamed("lookup") }

// Lookups returns a page of lookups in the order of their names.
func (c *Client) Lookups(ctx context.Context, q ObjectQuery) (List[Lookup], error) {
	return fetch[Lookup](ctx, c, "/lookups", q.values())
}

// Lookup returns the lookup of a name.
func (c *Client) Lookup(ctx context.Context, id string) (out Lookup, r Receipt, err error) {
	r, err = c.get(ctx, "/lookups"+path(id), nil, &out)
	return out, r, err
}

// PutLookup creates the lookup of a name, or replaces all its settings.
func (c *Client) PutLookup(ctx context.Context, id string, s LookupSettings, on ...Condition) (out Lookup, r Receipt, err error) {
	r, err = c.replace(ctx, "/lookups"+path(id), s, &out, on...)
	return out, r, err
}

// PatchLookup changes some settings of the lookup of a name.
func (c *Client) PatchLookup(ctx context.Context, id string, p Patch, on ...Condition) (out Lookup, r Receipt, err error) {
	r, err = c.patch(ctx, "/lookups"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteLookup removes the lookup of a name, unless it is in use.
func (c *Client) DeleteLookup(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("lookup"), id)
}

// PhoneSettings is what operators decide about phones.
type PhoneSettings struct {
	Account           string         `json:"account" maxLength:"64" doc:"The client that pays for its calls"`
	RateTable         string         `json:"rate_table,omitzero" maxLength:"64" doc:"What its calls cost; default: the account's"`
	User              string         `json:"user,omitzero" maxLength:"64" doc:"Whom it authenticates as; default: its number"`
	Password          string         `json:"password,omitzero" writeOnly:"true" maxLength:"128" doc:"At least 8 characters, and not its number; only digests for SIP_REALM are kept"`
	Aliases           []string       `json:"aliases,omitzero" nullable:"false" maxItems:"1000" doc:"Further numbers (DID) that ring it, and that it may show as caller"`
	MonthlyFee        billing.Amount `json:"monthly_fee,omitzero" doc:"Charged at the start of each month"`
	MonthlyMin        billing.Amount `json:"monthly_min,omitzero" doc:"What its calls of a whole month fall short of it is charged at the end"`
	MonthlyMax        billing.Amount `json:"monthly_max,omitzero" doc:"Most that its calls may cost in a month, before tax; default: no limit"`
	LockIn            bool           `json:"lock_in,omitzero" doc:"It cannot be called"`
	LockOut           bool           `json:"lock_out,omitzero" doc:"It cannot call"`
	MaxIn             uint32         `json:"max_in,omitzero" minimum:"0" maximum:"4294967295" doc:"Most calls to it at once; default: no limit"`
	MaxOut            uint32         `json:"max_out,omitzero" minimum:"0" maximum:"4294967295" doc:"Most calls from it at once; default: no limit"`
	MaxCalls          uint32         `json:"max_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"Most calls of both kinds; default: no limit"`
	MaxContacts       uint8          `json:"max_contacts,omitzero" minimum:"0" maximum:"32" doc:"Most registered contacts; default: 10"`
	TimeRules         []string       `json:"time_rules,omitzero" nullable:"false" maxItems:"8" doc:"What is different at some hours; the first that applies counts"`
	Routes            []string       `json:"routes,omitzero" nullable:"false" maxItems:"4096" doc:"Routing gateways that it may use; default: all"`
	DenyRoutes        bool           `json:"deny_routes,omitzero" doc:"Routes names those that it may not use"`
	RouteGroups       []string       `json:"route_groups,omitzero" nullable:"false" maxItems:"4096" doc:"Gateway groups whose members count as named in routes"`
	RouteOrder        string         `json:"route_order,omitzero" doc:"Keys by which its gateways are ranked: cost, asr, acd, pdd, load, prefix, priority, share; default: ROUTE_ORDER"`
	InboundCallerPlan []Transform    `json:"inbound_caller_plan,omitzero" nullable:"false" maxItems:"1024" doc:"How the caller is rewritten in calls to it, such as 44:0"`
	InboundCalleePlan []Transform    `json:"inbound_callee_plan,omitzero" nullable:"false" maxItems:"1024" doc:"How the callee is rewritten in calls to it"`
	Media             string         `json:"media,omitzero" enum:"auto,on,off,must-on" doc:"Whether RTP passes through us"`
	Source            string         `json:"source,omitzero" enum:"auto,strict,any" doc:"Which senders of RTP are believed"`
	NAT               bool           `json:"nat,omitzero" doc:"Requests within a dialog go to where its messages come from"`
	Rules             NumberRules    `json:"rules,omitzero"`
	Profile           Profile        `json:"profile,omitzero"`
}

// Entity implements [Settings].
func (PhoneSettings) Entity() *core.Entity { return fsm.EntityNamed("phone") }

// Phones returns a page of phones in the order of their names.
func (c *Client) Phones(ctx context.Context, q ObjectQuery) (List[Phone], error) {
	return fetch[Phone](ctx, c, "/phones", q.values())
}

// Phone returns the phone of a name.
func (c *Client) Phone(ctx context.Context, id string) (out Phone, r Receipt, err error) {
	r, err = c.get(ctx, "/phones"+path(id), nil, &out)
	return out, r, err
}

// PutPhone creates the phone of a name, or replaces all its settings.
func (c *Client) PutPhone(ctx context.Context, id string, s PhoneSettings, on ...Condition) (out Phone, r Receipt, err error) {
	r, err = c.replace(ctx, "/phones"+path(id), s, &out, on...)
	return out, r, err
}

// PatchPhone changes some settings of the phone of a name.
func (c *Client) PatchPhone(ctx context.Context, id string, p Patch, on ...Condition) (out Phone, r Receipt, err error) {
	r, err = c.patch(ctx, "/phones"+path(id), p, &out, on...)
	return out, r, err
}

// DeletePhone removes the phone of a name, unless it is in use.
func (c *Client) DeletePhone(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("phone"), id)
}

// PackageSettings is what operators decide about packages.
type PackageSettings struct {
	Name      string         `json:"name,omitzero" maxLength:"64" doc:"Name for people"`
	Currency  string         `json:"currency" maxLength:"64" doc:"Currency (ISO 4217) of the accounts that can buy it"`
	Price     billing.Amount `json:"price,omitzero" doc:"Price of one purchase, or rent of one period; default: a gift"`
	Time      Seconds        `json:"time,omitzero" minimum:"1" maximum:"360000000" doc:"Talk time of one purchase or period, in whole seconds"`
	Prefixes  []string       `json:"prefixes,omitzero" nullable:"false" maxItems:"4096" doc:"Callees that it is for; default: all"`
	Validity  Seconds        `json:"validity,omitzero" minimum:"0" maximum:"3162240000" doc:"Time from the purchase in which it has to be used; default: no end"`
	Priority  int32          `json:"priority,omitzero" minimum:"-2147483648" maximum:"2147483647" doc:"Smaller is used first; then what ends first, then what was bought first"`
	Hours     string         `json:"hours,omitzero" maxLength:"256" doc:"When its talk time may be used, such as mon-fri 18:00-08:00; sat,sun; default: always"`
	Period    string         `json:"period,omitzero" enum:"once,day,month,year" doc:"How often a subscription pays the price and gets time and gift anew"`
	Gift      billing.Amount `json:"gift,omitzero" doc:"Money for calls in each period; what is not used lapses"`
	MinSpend  billing.Amount `json:"min_spend,omitzero" doc:"What the calls of a period fall short of it is charged at its end"`
	RateTable string         `json:"rate_table,omitzero" maxLength:"64" doc:"Prices that go before the subscriber's own, where it has one for the number"`
}

// Entity implements [Settings].
func (PackageSettings) Entity() *core.Entity { return fsm.EntityNamed("package") }

// Packages returns a page of packages in the order of their names.
func (c *Client) Packages(ctx context.Context, q ObjectQuery) (List[Package], error) {
	return fetch[Package](ctx, c, "/packages", q.values())
}

// Package returns the package of a name.
func (c *Client) Package(ctx context.Context, id string) (out Package, r Receipt, err error) {
	r, err = c.get(ctx, "/packages"+path(id), nil, &out)
	return out, r, err
}

// PutPackage creates the package of a name, or replaces all its settings.
func (c *Client) PutPackage(ctx context.Context, id string, s PackageSettings, on ...Condition) (out Package, r Receipt, err error) {
	r, err = c.replace(ctx, "/packages"+path(id), s, &out, on...)
	return out, r, err
}

// PatchPackage changes some settings of the package of a name.
func (c *Client) PatchPackage(ctx context.Context, id string, p Patch, on ...Condition) (out Package, r Receipt, err error) {
	r, err = c.patch(ctx, "/packages"+path(id), p, &out, on...)
	return out, r, err
}

// DeletePackage removes the package of a name, unless it is in use.
func (c *Client) DeletePackage(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("package"), id)
}

// SubscriptionSettings is what operators decide about subscriptions.
type SubscriptionSettings struct {
	Account  string          `json:"account" maxLength:"64" doc:"The client that pays the rent"`
	Package  string          `json:"package" maxLength:"64" doc:"What it rents"`
	Start    Time            `json:"start,omitzero" doc:"The first period begins then, but never in the past; default: at once"`
	Until    Time            `json:"until,omitzero" doc:"No period begins from then on; one that is paid for runs to its end; default: no end"`
	Priority int32           `json:"priority,omitzero" minimum:"-2147483648" maximum:"2147483647" doc:"Prices, gift money and talk time of the smaller are used first"`
	Discount billing.Percent `json:"discount,omitzero" doc:"Percent off the rent"`
	Unpaid   string          `json:"unpaid,omitzero" enum:"wait,skip,cancel" doc:"When the rent cannot be paid: wait for money, skip the period, or cancel"`
}

// Entity implements [Settings].
func (SubscriptionSettings) Entity() *core.Entity { return fsm.EntityNamed("subscription") }

// Subscriptions returns a page of subscriptions in the order of their names.
func (c *Client) Subscriptions(ctx context.Context, q ObjectQuery) (List[Subscription], error) {
	return fetch[Subscription](ctx, c, "/subscriptions", q.values())
}

// Subscription returns the subscription of a name.
func (c *Client) Subscription(ctx context.Context, id string) (out Subscription, r Receipt, err error) {
	r, err = c.get(ctx, "/subscriptions"+path(id), nil, &out)
	return out, r, err
}

// PutSubscription creates the subscription of a name, or replaces all its settings.
func (c *Client) PutSubscription(ctx context.Context, id string, s SubscriptionSettings, on ...Condition) (out Subscription, r Receipt, err error) {
	r, err = c.replace(ctx, "/subscriptions"+path(id), s, &out, on...)
	return out, r, err
}

// PatchSubscription changes some settings of the subscription of a name.
func (c *Client) PatchSubscription(ctx context.Context, id string, p Patch, on ...Condition) (out Subscription, r Receipt, err error) {
	r, err = c.patch(ctx, "/subscriptions"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteSubscription removes the subscription of a name, unless it is in use.
func (c *Client) DeleteSubscription(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("subscription"), id)
}

// SinkSettings is what operators decide about sinks.
type SinkSettings struct {
	Type     string   `json:"type" enum:"file,postgres,clickhouse,webhook,radius,nats,otlp,events,hep" doc:"What it is; events is a webhook for events, otlp gets traces, hep gets SIP messages"`
	URL      string   `json:"url,omitzero" maxLength:"256" doc:"Where it is, such as postgres://db.example.com/billing; without a password"`
	Username string   `json:"username,omitzero" maxLength:"64" doc:"User at the target"`
	Password string   `json:"password,omitzero" writeOnly:"true" maxLength:"128" doc:"Password, token, shared secret or signing key; never shown again"`
	Node     string   `json:"node,omitzero" maxLength:"64" doc:"The only node that delivers; files need one; default: any"`
	Paused   bool     `json:"paused,omitzero" doc:"Nothing is sent; CDRs wait"`
	Note     string   `json:"note,omitzero" maxLength:"256" doc:"Free text for people"`
	Table    string   `json:"table,omitzero" maxLength:"48" doc:"Table in PostgreSQL or ClickHouse; created if it is not there; default: tandem_cdr"`
	Subject  string   `json:"subject,omitzero" maxLength:"64" doc:"Subject in NATS JetStream; default: tandem.cdr"`
	Format   string   `json:"format,omitzero" enum:"csv,jsonl,pipe" doc:"Format of the hourly files; default: csv"`
	Backfill bool     `json:"backfill,omitzero" doc:"A new sink begins with the oldest CDR that is kept, not with the next one"`
	Accounts []string `json:"accounts,omitzero" nullable:"false" maxItems:"256" doc:"Only what concerns these accounts; default: all"`
	Answered bool     `json:"answered,omitzero" doc:"Only CDRs of answered calls"`
	Slow     Seconds  `json:"slow,omitzero" minimum:"0" maximum:"3162240000" doc:"Calls with this post-dial delay or more are traced, besides failed ones; default: 5s"`
	Topics   []string `json:"topics,omitzero" nullable:"false" maxItems:"5" enum:"call,balance,charge,phone,alarm" doc:"Only events of these topics; default: all"`
}

// Entity implements [Settings].
func (SinkSettings) Entity() *core.Entity { return fsm.EntityNamed("sink") }

// Sinks returns a page of sinks in the order of their names.
func (c *Client) Sinks(ctx context.Context, q ObjectQuery) (List[Sink], error) {
	return fetch[Sink](ctx, c, "/sinks", q.values())
}

// Sink returns the sink of a name.
func (c *Client) Sink(ctx context.Context, id string) (out Sink, r Receipt, err error) {
	r, err = c.get(ctx, "/sinks"+path(id), nil, &out)
	return out, r, err
}

// PutSink creates the sink of a name, or replaces all its settings.
func (c *Client) PutSink(ctx context.Context, id string, s SinkSettings, on ...Condition) (out Sink, r Receipt, err error) {
	r, err = c.replace(ctx, "/sinks"+path(id), s, &out, on...)
	return out, r, err
}

// PatchSink changes some settings of the sink of a name.
func (c *Client) PatchSink(ctx context.Context, id string, p Patch, on ...Condition) (out Sink, r Receipt, err error) {
	r, err = c.patch(ctx, "/sinks"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteSink removes the sink of a name, unless it is in use.
func (c *Client) DeleteSink(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("sink"), id)
}

// UserSettings is what operators decide about users.
type UserSettings struct {
	Name         string   `json:"name,omitzero" maxLength:"64" doc:"Full name"`
	Role         string   `json:"role" enum:"viewer,auditor,operator,billing,routing,chaos,admin,portal,agent" doc:"What the user may do; portal: see one account and nothing else; agent: manage the customers of one"`
	Account      string   `json:"account,omitzero" maxLength:"64" doc:"With the role portal or agent: the customer, carrier or agent that the user belongs to"`
	Password     string   `json:"password,omitzero" writeOnly:"true" maxLength:"128" doc:"At least 12 characters; a new one ends the user's sessions"`
	Disabled     bool     `json:"disabled,omitzero" doc:"The user cannot sign in"`
	Networks     []string `json:"networks,omitzero" nullable:"false" maxItems:"32" doc:"Addresses or networks that the user may come from; default: anywhere"`
	IdleLimit    Seconds  `json:"idle_limit,omitzero" minimum:"300" maximum:"2592000" doc:"A session ends after so long without a key or a click; default: 30m"`
	SessionLimit Seconds  `json:"session_limit,omitzero" minimum:"300" maximum:"2592000" doc:"A session ends after so long in any case; default: 12h"`
}

// Entity implements [Settings].
func (UserSettings) Entity() *core.Entity { return fsm.EntityNamed("user") }

// Users returns a page of users in the order of their names.
func (c *Client) Users(ctx context.Context, q ObjectQuery) (List[User], error) {
	return fetch[User](ctx, c, "/users", q.values())
}

// User returns the user of a name.
func (c *Client) User(ctx context.Context, id string) (out User, r Receipt, err error) {
	r, err = c.get(ctx, "/users"+path(id), nil, &out)
	return out, r, err
}

// PutUser creates the user of a name, or replaces all its settings.
func (c *Client) PutUser(ctx context.Context, id string, s UserSettings, on ...Condition) (out User, r Receipt, err error) {
	r, err = c.replace(ctx, "/users"+path(id), s, &out, on...)
	return out, r, err
}

// PatchUser changes some settings of the user of a name.
func (c *Client) PatchUser(ctx context.Context, id string, p Patch, on ...Condition) (out User, r Receipt, err error) {
	r, err = c.patch(ctx, "/users"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteUser removes the user of a name, unless it is in use.
func (c *Client) DeleteUser(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("user"), id)
}

// LetterheadSettings is what operators decide about letterheads.
type LetterheadSettings struct {
	Name    string `json:"name" maxLength:"64" doc:"Name of the company"`
	Address string `json:"address,omitzero" maxLength:"256" doc:"Postal address, with semicolons between its lines"`
	Footer  string `json:"footer,omitzero" maxLength:"256" doc:"Text at the foot of each page, such as tax number and bank account"`
	Logo    string `json:"logo,omitzero" maxLength:"131072" doc:"A PNG or JPEG file in base64"`
}

// Entity implements [Settings].
func (LetterheadSettings) Entity() *core.Entity { return fsm.EntityNamed("letterhead") }

// Letterheads returns a page of letterheads in the order of their names.
func (c *Client) Letterheads(ctx context.Context, q ObjectQuery) (List[Letterhead], error) {
	return fetch[Letterhead](ctx, c, "/letterheads", q.values())
}

// Letterhead returns the letterhead of a name.
func (c *Client) Letterhead(ctx context.Context, id string) (out Letterhead, r Receipt, err error) {
	r, err = c.get(ctx, "/letterheads"+path(id), nil, &out)
	return out, r, err
}

// PutLetterhead creates the letterhead of a name, or replaces all its settings.
func (c *Client) PutLetterhead(ctx context.Context, id string, s LetterheadSettings, on ...Condition) (out Letterhead, r Receipt, err error) {
	r, err = c.replace(ctx, "/letterheads"+path(id), s, &out, on...)
	return out, r, err
}

// PatchLetterhead changes some settings of the letterhead of a name.
func (c *Client) PatchLetterhead(ctx context.Context, id string, p Patch, on ...Condition) (out Letterhead, r Receipt, err error) {
	r, err = c.patch(ctx, "/letterheads"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteLetterhead removes the letterhead of a name, unless it is in use.
func (c *Client) DeleteLetterhead(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("letterhead"), id)
}

// ReportScheduleSettings is what operators decide about report schedules.
type ReportScheduleSettings struct {
	Report   string   `json:"report" enum:"morning,statement,bill,settlement,balance,profit,traffic,causes,distribution,fraud,top,worst" doc:"What is sent"`
	By       string   `json:"by,omitzero" enum:"customer,carrier,ingress,gateway,destination,caller-country,callee-country,day,hour" doc:"What its rows are; default: as usual for the report"`
	Account  string   `json:"account,omitzero" maxLength:"64" doc:"Only this customer or carrier; default: all; statements for each customer with an email"`
	Format   string   `json:"format,omitzero" enum:"pdf,xlsx,csv" doc:"Of the attachment; default: pdf"`
	To       []string `json:"to,omitzero" nullable:"false" maxItems:"32" doc:"Mail addresses; default: for a statement, the email of its account"`
	Channel  string   `json:"channel" maxLength:"64" doc:"The mail server"`
	Every    string   `json:"every" enum:"day,week,month" doc:"The period that is reported when it is over; weeks begin on Monday"`
	At       string   `json:"at,omitzero" maxLength:"64" doc:"Time of day at which it is sent; default: 07:00"`
	Calendar string   `json:"calendar,omitzero" maxLength:"64" doc:"Gives the time zone and the holidays; default: TIME_ZONE, no holidays"`
	Workdays bool     `json:"workdays,omitzero" doc:"Mail waits for a day that counts as Monday to Friday"`
	Paused   bool     `json:"paused,omitzero" doc:"Nothing is sent, now or later, of what comes due meanwhile"`
}

// Entity implements [Settings].
func (ReportScheduleSettings) Entity() *core.Entity { return fsm.EntityNamed("report schedule") }

// ReportSchedules returns a page of report schedules in the order of their names.
func (c *Client) ReportSchedules(ctx context.Context, q ObjectQuery) (List[ReportSchedule], error) {
	return fetch[ReportSchedule](ctx, c, "/report-schedules", q.values())
}

// ReportSchedule returns the report schedule of a name.
func (c *Client) ReportSchedule(ctx context.Context, id string) (out ReportSchedule, r Receipt, err error) {
	r, err = c.get(ctx, "/report-schedules"+path(id), nil, &out)
	return out, r, err
}

// PutReportSchedule creates the report schedule of a name, or replaces all its settings.
func (c *Client) PutReportSchedule(ctx context.Context, id string, s ReportScheduleSettings, on ...Condition) (out ReportSchedule, r Receipt, err error) {
	r, err = c.replace(ctx, "/report-schedules"+path(id), s, &out, on...)
	return out, r, err
}

// PatchReportSchedule changes some settings of the report schedule of a name.
func (c *Client) PatchReportSchedule(ctx context.Context, id string, p Patch, on ...Condition) (out ReportSchedule, r Receipt, err error) {
	r, err = c.patch(ctx, "/report-schedules"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteReportSchedule removes the report schedule of a name, unless it is in use.
func (c *Client) DeleteReportSchedule(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, fsm.EntityNamed("report schedule"), id)
}
