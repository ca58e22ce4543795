// Code generated from the descriptions in package fsm; DO NOT EDIT.

package client

import (
	"context"

	"tandem/billing"
)

// NumberTableSettings is what operators decide about number tables.
type NumberTableSettings struct {
	Note string `json:"note,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
}

// Entity implements [Settings].
func (NumberTableSettings) Entity() string { return "number table" }

// NumberTables returns a page of number tables in the order of their names.
func (c *Client) NumberTables(ctx context.Context, q ObjectQuery) (List[NumberTable], error) {
	return fetch[NumberTable](ctx, c, "/number-tables", q.values())
}

// NumberTable returns the number table with the given name.
func (c *Client) NumberTable(ctx context.Context, id string) (out NumberTable, r Receipt, err error) {
	r, err = c.get(ctx, "/number-tables"+path(id), nil, &out)
	return out, r, err
}

// PutNumberTable creates the number table with the given name, or replaces all its settings.
func (c *Client) PutNumberTable(ctx context.Context, id string, s NumberTableSettings, on ...Condition) (out NumberTable, r Receipt, err error) {
	r, err = c.replace(ctx, "/number-tables"+path(id), s, &out, on...)
	return out, r, err
}

// PatchNumberTable changes some settings of the number table with the given name.
func (c *Client) PatchNumberTable(ctx context.Context, id string, p Patch, on ...Condition) (out NumberTable, r Receipt, err error) {
	r, err = c.patch(ctx, "/number-tables"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteNumberTable removes the number table with the given name, unless it is in use.
func (c *Client) DeleteNumberTable(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/number-tables", id)
}

// AreaSettings is what operators decide about areas.
type AreaSettings struct {
	Prefixes  []string `json:"prefixes" nullable:"false" maxItems:"4096" doc:"The prefixes of the area's numbers, including the country code. For an emergency area, enter the complete numbers; example: 4420,4421"`
	Type      string   `json:"type,omitzero" enum:"fixed,mobile,toll-free,premium,satellite,emergency" doc:"The kind of service that these numbers provide. Accounts and gateways can block calls by type; default: fixed"`
	Country   string   `json:"country,omitzero" maxLength:"64" doc:"A label for the area's country. It tells apart countries that share a country code, such as Canada and the United States; example: CA; default: the country code"`
	Locations string   `json:"locations,omitzero" maxLength:"64" doc:"For mobile numbers: a number table that gives the home location of each number in this area. For example, the row 861380010*,8610 places numbers that start with 861380010 in the geographic area with the prefix 8610"`
	Name      string   `json:"name,omitzero" maxLength:"64" doc:"Name that CDRs and reports show for calls to this area; example: New York, USA"`
	Note      string   `json:"note,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
	State     string   `json:"state,omitzero" maxLength:"64" doc:"The US state that the area lies in. A call between two areas with the same state is priced as intrastate; example: NJ; default: the ID of the area"`
}

// Entity implements [Settings].
func (AreaSettings) Entity() string { return "area" }

// Areas returns a page of areas in the order of their names.
func (c *Client) Areas(ctx context.Context, q ObjectQuery) (List[Area], error) {
	return fetch[Area](ctx, c, "/areas", q.values())
}

// Area returns the area with the given name.
func (c *Client) Area(ctx context.Context, id string) (out Area, r Receipt, err error) {
	r, err = c.get(ctx, "/areas"+path(id), nil, &out)
	return out, r, err
}

// PutArea creates the area with the given name, or replaces all its settings.
func (c *Client) PutArea(ctx context.Context, id string, s AreaSettings, on ...Condition) (out Area, r Receipt, err error) {
	r, err = c.replace(ctx, "/areas"+path(id), s, &out, on...)
	return out, r, err
}

// PatchArea changes some settings of the area with the given name.
func (c *Client) PatchArea(ctx context.Context, id string, p Patch, on ...Condition) (out Area, r Receipt, err error) {
	r, err = c.patch(ctx, "/areas"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteArea removes the area with the given name, unless it is in use.
func (c *Client) DeleteArea(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/areas", id)
}

// NumberGroupSettings is what operators decide about number groups.
type NumberGroupSettings struct {
	Numbers  []string `json:"numbers,omitzero" nullable:"false" maxItems:"24576" doc:"Numbers that must match exactly; example: 442079460001,442079460002"`
	Prefixes []string `json:"prefixes,omitzero" nullable:"false" maxItems:"4096" doc:"The group contains all numbers that start with these prefixes; example: 4470,449"`
	Ranges   []string `json:"ranges,omitzero" nullable:"false" maxItems:"4096" doc:"The group contains all numbers in these ranges, including both ends; example: 4420700-4420799"`
	Table    string   `json:"table,omitzero" maxLength:"64" doc:"The group also contains all numbers in this table. Use a table for millions of numbers"`
	Note     string   `json:"note,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
}

// Entity implements [Settings].
func (NumberGroupSettings) Entity() string { return "number group" }

// NumberGroups returns a page of number groups in the order of their names.
func (c *Client) NumberGroups(ctx context.Context, q ObjectQuery) (List[NumberGroup], error) {
	return fetch[NumberGroup](ctx, c, "/number-groups", q.values())
}

// NumberGroup returns the number group with the given name.
func (c *Client) NumberGroup(ctx context.Context, id string) (out NumberGroup, r Receipt, err error) {
	r, err = c.get(ctx, "/number-groups"+path(id), nil, &out)
	return out, r, err
}

// PutNumberGroup creates the number group with the given name, or replaces all its settings.
func (c *Client) PutNumberGroup(ctx context.Context, id string, s NumberGroupSettings, on ...Condition) (out NumberGroup, r Receipt, err error) {
	r, err = c.replace(ctx, "/number-groups"+path(id), s, &out, on...)
	return out, r, err
}

// PatchNumberGroup changes some settings of the number group with the given name.
func (c *Client) PatchNumberGroup(ctx context.Context, id string, p Patch, on ...Condition) (out NumberGroup, r Receipt, err error) {
	r, err = c.patch(ctx, "/number-groups"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteNumberGroup removes the number group with the given name, unless it is in use.
func (c *Client) DeleteNumberGroup(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/number-groups", id)
}

// NumberListSettings is what operators decide about number lists.
type NumberListSettings struct {
	Numbers []string `json:"numbers,omitzero" nullable:"false" maxItems:"24576" doc:"Complete numbers and ranges. In a blacklist, an entry such as 4490* blocks all numbers that start with its digits; example: 442079460001,442079460002"`
	Groups  []string `json:"groups,omitzero" nullable:"false" maxItems:"16" doc:"The list also contains all members of these number groups"`
	Memo    string   `json:"memo,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
}

// Entity implements [Settings].
func (NumberListSettings) Entity() string { return "number list" }

// NumberLists returns a page of number lists in the order of their names.
func (c *Client) NumberLists(ctx context.Context, q ObjectQuery) (List[NumberList], error) {
	return fetch[NumberList](ctx, c, "/number-lists", q.values())
}

// NumberList returns the number list with the given name.
func (c *Client) NumberList(ctx context.Context, id string) (out NumberList, r Receipt, err error) {
	r, err = c.get(ctx, "/number-lists"+path(id), nil, &out)
	return out, r, err
}

// PutNumberList creates the number list with the given name, or replaces all its settings.
func (c *Client) PutNumberList(ctx context.Context, id string, s NumberListSettings, on ...Condition) (out NumberList, r Receipt, err error) {
	r, err = c.replace(ctx, "/number-lists"+path(id), s, &out, on...)
	return out, r, err
}

// PatchNumberList changes some settings of the number list with the given name.
func (c *Client) PatchNumberList(ctx context.Context, id string, p Patch, on ...Condition) (out NumberList, r Receipt, err error) {
	r, err = c.patch(ctx, "/number-lists"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteNumberList removes the number list with the given name, unless it is in use.
func (c *Client) DeleteNumberList(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/number-lists", id)
}

// SigningKeySettings is what operators decide about signing keys.
type SigningKeySettings struct {
	PrivateKey  string `json:"private_key,omitzero" writeOnly:"true" maxLength:"4096" doc:"The unencrypted P-256 private key, in PEM format. It cannot be displayed after it is saved"`
	Certificate string `json:"certificate" maxLength:"16384" doc:"The STI certificate for the private key, in PEM format. An alarm is raised 30 days before it expires; example: -----BEGIN CERTIFICATE-----MIIB...-----END CERTIFICATE-----"`
	URL         string `json:"url" maxLength:"256" doc:"The public HTTPS address from which other carriers download the certificate (x5u); example: https://cr.example.com/1234.pem"`
	Disabled    bool   `json:"disabled,omitzero" doc:"Stop signing with this key. The calls that would use it are sent unsigned"`
	Note        string `json:"note,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
}

// Entity implements [Settings].
func (SigningKeySettings) Entity() string { return "signing key" }

// SigningKeys returns a page of signing keys in the order of their names.
func (c *Client) SigningKeys(ctx context.Context, q ObjectQuery) (List[SigningKey], error) {
	return fetch[SigningKey](ctx, c, "/signing-keys", q.values())
}

// SigningKey returns the signing key with the given name.
func (c *Client) SigningKey(ctx context.Context, id string) (out SigningKey, r Receipt, err error) {
	r, err = c.get(ctx, "/signing-keys"+path(id), nil, &out)
	return out, r, err
}

// PutSigningKey creates the signing key with the given name, or replaces all its settings.
func (c *Client) PutSigningKey(ctx context.Context, id string, s SigningKeySettings, on ...Condition) (out SigningKey, r Receipt, err error) {
	r, err = c.replace(ctx, "/signing-keys"+path(id), s, &out, on...)
	return out, r, err
}

// PatchSigningKey changes some settings of the signing key with the given name.
func (c *Client) PatchSigningKey(ctx context.Context, id string, p Patch, on ...Condition) (out SigningKey, r Receipt, err error) {
	r, err = c.patch(ctx, "/signing-keys"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteSigningKey removes the signing key with the given name, unless it is in use.
func (c *Client) DeleteSigningKey(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/signing-keys", id)
}

// TrustListSettings is what operators decide about trust lists.
type TrustListSettings struct {
	Certificates string   `json:"certificates" maxLength:"98304" doc:"The root certificates of the STI certificate authorities, in PEM format; example: -----BEGIN CERTIFICATE-----MIIB...-----END CERTIFICATE-----"`
	Crls         []string `json:"crls,omitzero" nullable:"false" maxItems:"8" doc:"The HTTPS addresses of the certificate revocation lists (CRLs) for these authorities. A signature fails verification if its certificate is on one of the lists; example: https://pa.example.com/sti.crl; default: no revocation check"`
	Disabled     bool     `json:"disabled,omitzero" doc:"Stop trusting these authorities"`
	Note         string   `json:"note,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
}

// Entity implements [Settings].
func (TrustListSettings) Entity() string { return "trust list" }

// TrustLists returns a page of trust lists in the order of their names.
func (c *Client) TrustLists(ctx context.Context, q ObjectQuery) (List[TrustList], error) {
	return fetch[TrustList](ctx, c, "/trust-lists", q.values())
}

// TrustList returns the trust list with the given name.
func (c *Client) TrustList(ctx context.Context, id string) (out TrustList, r Receipt, err error) {
	r, err = c.get(ctx, "/trust-lists"+path(id), nil, &out)
	return out, r, err
}

// PutTrustList creates the trust list with the given name, or replaces all its settings.
func (c *Client) PutTrustList(ctx context.Context, id string, s TrustListSettings, on ...Condition) (out TrustList, r Receipt, err error) {
	r, err = c.replace(ctx, "/trust-lists"+path(id), s, &out, on...)
	return out, r, err
}

// PatchTrustList changes some settings of the trust list with the given name.
func (c *Client) PatchTrustList(ctx context.Context, id string, p Patch, on ...Condition) (out TrustList, r Receipt, err error) {
	r, err = c.patch(ctx, "/trust-lists"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteTrustList removes the trust list with the given name, unless it is in use.
func (c *Client) DeleteTrustList(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/trust-lists", id)
}

// Period is a value of "periods".
type Period struct {
	Name  string `json:"name" maxLength:"64" doc:"The name by which rates and rules refer to the period; example: peak"`
	Hours string `json:"hours" maxLength:"256" doc:"The days and hours that belong to the period; example: mon-fri 08:00-18:00; sat 08:00-13:00"`
}

// SpecialDay is a value of "special".
type SpecialDay struct {
	Date string `json:"date" doc:"The date of the holiday or special day; example: 2026-12-25"`
	As   string `json:"as,omitzero" enum:"mon,tue,wed,thu,fri,sat,sun" doc:"The day of the week whose hours apply on this date; default: sun"`
	Name string `json:"name,omitzero" maxLength:"64" doc:"A name for your own use"`
}

// CalendarSettings is what operators decide about calendars.
type CalendarSettings struct {
	Zone    string       `json:"zone,omitzero" doc:"The time zone of the calendar's hours and dates: a name, or an offset such as +01:00; example: Europe/Berlin; default: UTC (parameter TIME_ZONE)"`
	Periods []Period     `json:"periods,omitzero" nullable:"false" maxItems:"16" doc:"Named periods of the week, such as peak and off-peak. Rates and rules can refer to a period by its name; example: peak=mon-fri 08:00-18:00"`
	Special []SpecialDay `json:"special,omitzero" nullable:"false" maxItems:"1000" doc:"Holidays and other dates that are treated as a different day of the week. Each date is treated as a Sunday unless you name another day; example: 2026-12-25,2026-12-26=sat"`
}

// Entity implements [Settings].
func (CalendarSettings) Entity() string { return "calendar" }

// Calendars returns a page of calendars in the order of their names.
func (c *Client) Calendars(ctx context.Context, q ObjectQuery) (List[Calendar], error) {
	return fetch[Calendar](ctx, c, "/calendars", q.values())
}

// Calendar returns the calendar with the given name.
func (c *Client) Calendar(ctx context.Context, id string) (out Calendar, r Receipt, err error) {
	r, err = c.get(ctx, "/calendars"+path(id), nil, &out)
	return out, r, err
}

// PutCalendar creates the calendar with the given name, or replaces all its settings.
func (c *Client) PutCalendar(ctx context.Context, id string, s CalendarSettings, on ...Condition) (out Calendar, r Receipt, err error) {
	r, err = c.replace(ctx, "/calendars"+path(id), s, &out, on...)
	return out, r, err
}

// PatchCalendar changes some settings of the calendar with the given name.
func (c *Client) PatchCalendar(ctx context.Context, id string, p Patch, on ...Condition) (out Calendar, r Receipt, err error) {
	r, err = c.patch(ctx, "/calendars"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteCalendar removes the calendar with the given name, unless it is in use.
func (c *Client) DeleteCalendar(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/calendars", id)
}

// ChannelSettings is what operators decide about channels.
type ChannelSettings struct {
	URL        string   `json:"url" maxLength:"1024" doc:"For mail, enter smtp://HOST (STARTTLS), smtps://HOST or smtp+plain://HOST. For a webhook or chat, enter its http or https URL. For the CDRs of a customer, you can also enter sftp://HOST/DIRECTORY; example: smtp://mail.example.com:587"`
	Username   string   `json:"username,omitzero" maxLength:"256" doc:"The user name for signing in to the mail server or the SFTP server; example: alarms@example.com"`
	Password   string   `json:"password,omitzero" writeOnly:"true" maxLength:"128" doc:"For mail and SFTP, the password. For a webhook, the key that signs each request. If the URL contains {password}, this value replaces it"`
	HostKey    string   `json:"host_key,omitzero" maxLength:"256" doc:"The fingerprint of the SFTP server's host key. Nothing is sent to a server that has another key; example: SHA256:47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU"`
	From       string   `json:"from,omitzero" maxLength:"256" doc:"The From address of all mail sent through this channel; example: switch@example.com"`
	To         []string `json:"to,omitzero" nullable:"false" maxItems:"32" doc:"The mail addresses that receive alarms; example: noc@example.com"`
	ResetURL   string   `json:"reset_url,omitzero" maxLength:"256" doc:"The URL of the console, which is used in password reset links. Reset mails are sent only through the channel named \"default\" and through channels that are named after a reseller; example: https://switch.example.com:8443; default: no password resets"`
	Alarms     string   `json:"alarms,omitzero" enum:"critical,major,minor,warning" doc:"Send all alarms of this severity or higher to this channel; default: only alarms whose rule names this channel"`
	SendClosed bool     `json:"send_closed,omitzero" doc:"Also send a message when an alarm closes"`
	Delay      Seconds  `json:"delay,omitzero" minimum:"1" maximum:"3600" doc:"Wait this long before sending, so that related problems arrive in one message; default: 45 s"`
	Format     string   `json:"format,omitzero" enum:"json,text,slack,discord,telegram,dingtalk,wecom,feishu" doc:"The format of webhook messages. Choose your chat service, or json for your own program; default: json"`
	Template   string   `json:"template,omitzero" maxLength:"4096" doc:"Send this text as the body of the webhook request. Placeholders are replaced by details of the alarm, such as {summary} for its summary and {next} for the advice on what to do; example: {severity}: {summary}"`
}

// Entity implements [Settings].
func (ChannelSettings) Entity() string { return "channel" }

// Channels returns a page of channels in the order of their names.
func (c *Client) Channels(ctx context.Context, q ObjectQuery) (List[Channel], error) {
	return fetch[Channel](ctx, c, "/channels", q.values())
}

// Channel returns the channel with the given name.
func (c *Client) Channel(ctx context.Context, id string) (out Channel, r Receipt, err error) {
	r, err = c.get(ctx, "/channels"+path(id), nil, &out)
	return out, r, err
}

// PutChannel creates the channel with the given name, or replaces all its settings.
func (c *Client) PutChannel(ctx context.Context, id string, s ChannelSettings, on ...Condition) (out Channel, r Receipt, err error) {
	r, err = c.replace(ctx, "/channels"+path(id), s, &out, on...)
	return out, r, err
}

// PatchChannel changes some settings of the channel with the given name.
func (c *Client) PatchChannel(ctx context.Context, id string, p Patch, on ...Condition) (out Channel, r Receipt, err error) {
	r, err = c.patch(ctx, "/channels"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteChannel removes the channel with the given name, unless it is in use.
func (c *Client) DeleteChannel(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/channels", id)
}

// AlarmRuleSettings is what operators decide about alarm rules.
type AlarmRuleSettings struct {
	Disabled   bool     `json:"disabled,omitzero" doc:"Turn this rule off, so that it opens no alarms"`
	Metric     string   `json:"metric,omitzero" enum:"routing-asr,routing-acd,routing-pdd,routing-failures,routing-drop,routing-rise,mapping-asr,mapping-acd,mapping-drop,mapping-rise,call-duration,spend,illegal-calls,cpu,memory,disk-usage,rx-packets,tx-packets,rx-bandwidth,tx-bandwidth,sign-ins,pending-cdrs,replica-lag,restart,failover,backup-age,undelivered,carrier-audio,customer-audio" doc:"The measurement that the rule compares with its threshold. You cannot change the metric later; default: the built-in check with this rule's name"`
	Subjects   []string `json:"subjects,omitzero" nullable:"false" maxItems:"256" doc:"The names of the gateways, accounts or nodes that the rule watches; example: carrier-a,carrier-b; default: all"`
	Except     []string `json:"except,omitzero" nullable:"false" maxItems:"256" doc:"The names of the gateways, accounts or nodes that the rule ignores; example: test-trunk"`
	Threshold  uint32   `json:"threshold,omitzero" minimum:"0" maximum:"4294967295" doc:"The value at which an alarm opens, in the metric's unit. For ASR and ACD, the alarm opens below this value. For other metrics, it opens at or above this value"`
	ClearAt    uint32   `json:"clear_at,omitzero" minimum:"0" maximum:"4294967295" doc:"An open alarm closes only when the metric has recovered beyond this value; default: 10 % better than the threshold"`
	Window     Seconds  `json:"window,omitzero" minimum:"60" maximum:"86400" doc:"Compute the metric from the calls that ended within this time; default: 900 s"`
	MinCalls   uint32   `json:"min_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"Raise no alarm if fewer calls than this were measured in the time window; default: 20"`
	For        Seconds  `json:"for,omitzero" minimum:"1" maximum:"86400" doc:"Open an alarm only if the problem lasts this long; default: immediately"`
	ClearAfter Seconds  `json:"clear_after,omitzero" minimum:"1" maximum:"86400" doc:"Close the alarm after the problem has been gone for this long; default: 120 s"`
	Hours      string   `json:"hours,omitzero" maxLength:"256" doc:"Apply the rule only during these hours. Enter days and times, or the name of a period in the calendar; example: mon-fri 08:00-18:00; default: always"`
	QuietHours string   `json:"quiet_hours,omitzero" maxLength:"256" doc:"Do not apply the rule during these hours. Enter days and times, or the name of a period in the calendar; example: sun 02:00-04:00"`
	Calendar   string   `json:"calendar,omitzero" maxLength:"64" doc:"The calendar that supplies the time zone, holidays and named periods; default: the system time zone, no holidays"`
	Severity   string   `json:"severity,omitzero" enum:"critical,major,minor,warning" doc:"The severity of the alarms that this rule opens; default: the severity built into the metric or check"`
	Channels   []string `json:"channels,omitzero" nullable:"false" maxItems:"64" doc:"Send this rule's alarms to these channels, regardless of severity"`
	Remind     Seconds  `json:"remind,omitzero" minimum:"60" maximum:"604800" doc:"Send the alarm again after this time if nobody has acknowledged it; default: never"`
	Next       string   `json:"next,omitzero" maxLength:"256" doc:"The advice that is shown with the alarm. If the text contains the word NAME, it is replaced by the name of the affected gateway, account or node; example: Call the NOC of NAME; default: the advice built into the metric or check"`
}

// Entity implements [Settings].
func (AlarmRuleSettings) Entity() string { return "alarm rule" }

// AlarmRules returns a page of alarm rules in the order of their names.
func (c *Client) AlarmRules(ctx context.Context, q ObjectQuery) (List[AlarmRule], error) {
	return fetch[AlarmRule](ctx, c, "/alarm-rules", q.values())
}

// AlarmRule returns the alarm rule with the given name.
func (c *Client) AlarmRule(ctx context.Context, id string) (out AlarmRule, r Receipt, err error) {
	r, err = c.get(ctx, "/alarm-rules"+path(id), nil, &out)
	return out, r, err
}

// PutAlarmRule creates the alarm rule with the given name, or replaces all its settings.
func (c *Client) PutAlarmRule(ctx context.Context, id string, s AlarmRuleSettings, on ...Condition) (out AlarmRule, r Receipt, err error) {
	r, err = c.replace(ctx, "/alarm-rules"+path(id), s, &out, on...)
	return out, r, err
}

// PatchAlarmRule changes some settings of the alarm rule with the given name.
func (c *Client) PatchAlarmRule(ctx context.Context, id string, p Patch, on ...Condition) (out AlarmRule, r Receipt, err error) {
	r, err = c.patch(ctx, "/alarm-rules"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteAlarmRule removes the alarm rule with the given name, unless it is in use.
func (c *Client) DeleteAlarmRule(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/alarm-rules", id)
}

// Rounding is a value of "rounding".
type Rounding struct {
	ThresholdMs uint16         `json:"threshold_ms,omitzero" minimum:"0" maximum:"999" doc:"Round a partial second up to a full second if it has at least this many milliseconds. Enter 1 to bill every started second; default: 50"`
	Decimals    uint8          `json:"decimals" minimum:"0" maximum:"6" doc:"Fees are rounded to this many decimal places"`
	Mode        string         `json:"mode" enum:"half-up,up,down,half-even" doc:"The direction in which fees are rounded"`
	Unit        billing.Amount `json:"unit,omitzero" doc:"Round fees to a multiple of this amount, instead of to a number of decimal places; example: 0.05"`
}

// RateTableSettings is what operators decide about rate tables.
type RateTableSettings struct {
	Currency     string      `json:"currency" maxLength:"64" doc:"The ISO 4217 currency of all rates in the table; example: USD"`
	Rounding     *Rounding   `json:"rounding,omitzero" doc:"How this table rounds talk time and fees. For example, 50/4/up means that a partial second of at least 50 ms is billed as a full second, that fees have 4 decimals, and that fees are rounded up; example: 50/4/up; default: the system's billing parameters"`
	Calendar     string      `json:"calendar,omitzero" maxLength:"64" doc:"The calendar that supplies the time zone and named periods, such as peak and off-peak; default: the system time zone, no named periods"`
	Split        bool        `json:"split,omitzero" doc:"If a call spans several periods, such as peak and off-peak, charge each part at the rate of its period. Otherwise, the rate at the start applies to the whole call"`
	Reseller     string      `json:"reseller,omitzero" maxLength:"64" doc:"The reseller that may edit this table and assign it to its customers"`
	Deck         *DeckLayout `json:"deck,omitzero" doc:"The import profile, in JSON. It stores how to read the columns and notes of this table's rate decks, and each import updates it; example: {\"increments\":\"60/60\"}"`
	PricedCaller string      `json:"priced_caller,omitzero" enum:"pai,from" doc:"In a carrier's rate table: the header from which the carrier reads the caller when it charges by origin or jurisdiction. The value \"pai\" uses P-Asserted-Identity if we send that header, and otherwise From; default: pai"`
	Jurisdiction string      `json:"jurisdiction,omitzero" enum:"lrn,dialled" doc:"Which number decides the US state of a ported callee: its routing number (LRN) or the dialled number; default: lrn"`
	NoticeDays   uint16      `json:"notice_days,omitzero" minimum:"0" maximum:"365" doc:"Reject any change of rates that would make a call more expensive within this many days. Decreases can still take effect at once; example: 7; default: no notice period"`
}

// Entity implements [Settings].
func (RateTableSettings) Entity() string { return "rate table" }

// RateTables returns a page of rate tables in the order of their names.
func (c *Client) RateTables(ctx context.Context, q ObjectQuery) (List[RateTable], error) {
	return fetch[RateTable](ctx, c, "/rate-tables", q.values())
}

// RateTable returns the rate table with the given name.
func (c *Client) RateTable(ctx context.Context, id string) (out RateTable, r Receipt, err error) {
	r, err = c.get(ctx, "/rate-tables"+path(id), nil, &out)
	return out, r, err
}

// PutRateTable creates the rate table with the given name, or replaces all its settings.
func (c *Client) PutRateTable(ctx context.Context, id string, s RateTableSettings, on ...Condition) (out RateTable, r Receipt, err error) {
	r, err = c.replace(ctx, "/rate-tables"+path(id), s, &out, on...)
	return out, r, err
}

// PatchRateTable changes some settings of the rate table with the given name.
func (c *Client) PatchRateTable(ctx context.Context, id string, p Patch, on ...Condition) (out RateTable, r Receipt, err error) {
	r, err = c.patch(ctx, "/rate-tables"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteRateTable removes the rate table with the given name, unless it is in use.
func (c *Client) DeleteRateTable(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/rate-tables", id)
}

// Tax is a value of "taxes".
type Tax struct {
	Percent billing.Percent `json:"percent,omitzero" doc:"The tax rate; example: 19"`
	Calls   string          `json:"calls,omitzero" maxLength:"63" doc:"The tax applies to calls to numbers with this prefix. Enter \"net\" to tax on-net calls, which go to phones on this switch; example: 49; default: all other calls, and fees"`
}

// PhoneBookEntry is a value of "phone_book".
type PhoneBookEntry struct {
	Short  string `json:"short" maxLength:"63" doc:"Number that the caller dials; example: 11"`
	Number string `json:"number" maxLength:"63" doc:"Number that is called instead; example: 442079460000"`
	Name   string `json:"name,omitzero" maxLength:"64" doc:"The name of the person or company that has this number; example: Head office"`
}

// AccountSettings is what operators decide about accounts.
type AccountSettings struct {
	Name               string           `json:"name,omitzero" maxLength:"64" doc:"The name of the company or person, as shown in lists and on statements"`
	Type               string           `json:"type" enum:"customer,carrier" doc:"A customer pays us for calls. A carrier delivers calls through its routing gateways, and we pay it"`
	Currency           string           `json:"currency" maxLength:"64" doc:"The ISO 4217 currency of the balance. The account's rate table must use the same currency; example: USD"`
	Language           string           `json:"language,omitzero" enum:"en,de,es,fr,ru,zh" doc:"The language in which statements are written; default: en"`
	TimeZone           string           `json:"time_zone,omitzero" maxLength:"2000" doc:"The time zone for the dates and periods on statements; example: Europe/Berlin; default: UTC (parameter TIME_ZONE)"`
	Address            string           `json:"address,omitzero" maxLength:"256" doc:"Printed on statements. Separate the lines with semicolons; example: 1 High Street; London"`
	Email              []string         `json:"email,omitzero" nullable:"false" maxItems:"32" doc:"Scheduled statements are sent to these addresses; example: billing@example.com"`
	RateEmail          []string         `json:"rate_email,omitzero" nullable:"false" maxItems:"32" doc:"Notices of changed rates are sent to these addresses; example: rates@example.com; default: the account's email addresses"`
	Note               string           `json:"note,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
	Credit             billing.Amount   `json:"credit,omitzero" doc:"How far the balance may fall below zero. Leave empty for a prepaid customer; example: 500.00; default: 0"`
	AllowDebt          bool             `json:"allow_debt,omitzero" doc:"Allow calls even after the balance and the credit are used up. The debt can then grow without limit. In VOS3000, this corresponds to disabling anti-overdraft"`
	RateTable          string           `json:"rate_table,omitzero" maxLength:"64" doc:"The rate table with the prices that a customer pays us, or that we pay a carrier"`
	AdvanceTime        string           `json:"advance_time,omitzero" maxLength:"64" doc:"Reject a call unless the account can pay for at least this much talk time; example: 3m"`
	MaxSpend           billing.Amount   `json:"max_spend,omitzero" doc:"Reject calls once the account has spent this much in one day; example: 200.00; default: no limit"`
	LowBalance         billing.Amount   `json:"low_balance,omitzero" doc:"Raise an alarm when a customer's balance falls below this amount. For a carrier, the amount is compared with the prepayment or credit that we have left; example: 50.00"`
	CriticalBalance    billing.Amount   `json:"critical_balance,omitzero" doc:"The low balance alarm becomes critical below this amount; example: 10.00"`
	HighBalance        billing.Amount   `json:"high_balance,omitzero" doc:"Raise an alarm when the balance rises above this amount, for example after a mistyped payment; example: 5000.00"`
	AlarmEmail         []string         `json:"alarm_email,omitzero" nullable:"false" maxItems:"32" doc:"Mail these addresses when the balance crosses an alarm threshold. The seller's letterhead must have a mail channel; example: billing@example.com"`
	TestCalls          bool             `json:"test_calls,omitzero" doc:"Allow users with the \"operator\" or \"routing\" role to place test calls that this account pays for"`
	Prepaid            bool             `json:"prepaid,omitzero" doc:"Skip this carrier's gateways when our prepayment is used up"`
	MaxOwed            billing.Amount   `json:"max_owed,omitzero" doc:"Skip this carrier's gateways when we owe it this much; example: 5000.00; default: no limit"`
	Advance            billing.Amount   `json:"advance,omitzero" doc:"Reject a call unless at least this much money is available, after deducting the reservations of live calls; example: 5.00"`
	Taxes              []Tax            `json:"taxes,omitzero" nullable:"false" maxItems:"64" doc:"Taxes that are added to the prices. Write PERCENT for a general tax, or PERCENT:PREFIX for a tax on calls to that prefix; example: 19,7:49"`
	Reseller           string           `json:"reseller,omitzero" maxLength:"64" doc:"The reseller that this customer buys from. Leave empty for a direct customer"`
	IsReseller         bool             `json:"is_reseller,omitzero" doc:"Allow this account to have its own customers. The reseller pays us for their calls at the prices in its own rate table"`
	Commission         billing.Percent  `json:"commission,omitzero" doc:"Pay the reseller this percentage of its customers' call fees. If a commission is set, the reseller is not charged for its customers' calls; example: 12.5"`
	ResellerNumbers    []string         `json:"reseller_numbers,omitzero" nullable:"false" maxItems:"4096" doc:"The reseller may create phones only with numbers that start with these prefixes; example: 4420794; default: none"`
	ResellerNetworks   []string         `json:"reseller_networks,omitzero" nullable:"false" maxItems:"32" doc:"The reseller may create mapping gateways only with addresses in these networks; example: 203.0.113.0/24; default: none"`
	ResellerChanges    uint32           `json:"reseller_changes,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of changes and payments that the reseller or the portal users of this account may make in one day; default: 1000"`
	Locked             bool             `json:"locked,omitzero" doc:"Reject all new calls from this account, and send no new calls to a carrier. Emergency calls still pass"`
	Expiry             Time             `json:"expiry,omitzero" doc:"Treat the account as locked after this time; example: 2030-01-01; default: never"`
	AccessIPs          []string         `json:"access_ips,omitzero" nullable:"false" maxItems:"32" doc:"Accept calls and registrations only from these addresses or networks; example: 203.0.113.0/24; default: any address"`
	MaxCalls           uint32           `json:"max_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of calls in progress at the same time; default: no limit"`
	MaxCPS             uint32           `json:"max_cps,omitzero" minimum:"0" maximum:"4294967295" doc:"Reject new calls above this rate (CPS), counted over the whole cluster; default: no limit"`
	MaxDuration        Seconds          `json:"max_duration,omitzero" minimum:"0" maximum:"3162240000" doc:"Hang up calls that last longer than this; default: 14400 s (parameter CALL_MAX_DURATION)"`
	AllowCallee        []string         `json:"allow_callee,omitzero" nullable:"false" maxItems:"4096" doc:"Accept only calls to numbers that start with one of these prefixes; example: 44,49; default: all numbers"`
	BlockCallee        []string         `json:"block_callee,omitzero" nullable:"false" maxItems:"4096" doc:"Reject calls to numbers that start with one of these prefixes; example: 4470,449"`
	Reach              string           `json:"reach,omitzero" enum:"international,domestic,local,internal" doc:"The farthest destinations that may be called: \"local\", \"domestic\" or \"international\", relative to the home area. The value \"internal\" allows only calls to phones on this switch; default: international"`
	HomeArea           string           `json:"home_area,omitzero" maxLength:"64" doc:"The area that defines which calls are local and which are domestic"`
	DenyTypes          []string         `json:"deny_types,omitzero" nullable:"false" maxItems:"5" enum:"fixed,mobile,toll-free,premium,satellite" doc:"Reject calls to numbers of these types. The numbering plans say which type a number has, and areas override them"`
	CallerWhitelist    string           `json:"caller_whitelist,omitzero" maxLength:"64" doc:"Accept only callers that are on this number list"`
	CallerBlacklist    string           `json:"caller_blacklist,omitzero" maxLength:"64" doc:"Reject callers that are on this number list"`
	CalleeWhitelist    string           `json:"callee_whitelist,omitzero" maxLength:"64" doc:"Accept only calls to numbers on this number list"`
	CalleeBlacklist    string           `json:"callee_blacklist,omitzero" maxLength:"64" doc:"Reject calls to numbers on this number list"`
	Routes             []string         `json:"routes,omitzero" nullable:"false" maxItems:"4096" doc:"Send calls only to these routing gateways; default: all gateways"`
	DenyRoutes         bool             `json:"deny_routes,omitzero" doc:"Turn the list of routing gateways and gateway groups into a deny list. Calls may then use every routing gateway except the listed ones"`
	RouteGroups        []string         `json:"route_groups,omitzero" nullable:"false" maxItems:"4096" doc:"Treat all gateways in these groups as if they were in the list of allowed routing gateways"`
	PhoneBook          []PhoneBookEntry `json:"phone_book,omitzero" nullable:"false" maxItems:"200" doc:"Short numbers that the account's phones and gateways can dial, as SHORT:NUMBER or SHORT:NUMBER:NAME; example: 11:442079460000:Head office"`
	SigningKey         string           `json:"signing_key,omitzero" maxLength:"64" doc:"Sign this account's unsigned calls with this key. A reseller's key also signs the calls of its customers; default: the key of the reseller, or else of the routing gateway"`
	Attestation        string           `json:"attestation,omitzero" enum:"auto,A,B,C" doc:"The attestation with which this account's calls are signed. The value \"auto\" gives A to calls from the account's own numbers and phones, and B to all other calls; default: auto"`
	OwnNumbers         string           `json:"own_numbers,omitzero" maxLength:"64" doc:"The number list with the caller numbers that this account is entitled to use. Calls from them get attestation A; default: the numbers of the account's phones"`
	Record             uint32           `json:"record,omitzero" minimum:"0" maximum:"100" doc:"Record this percentage of the answered calls. Enter 100 to record every call. The media of a recorded call is always relayed; example: 100; default: 0"`
	RecordAnnouncement string           `json:"record_announcement,omitzero" enum:"nobody,caller,callee,both" doc:"Tell these parties at the start of a recorded call that the call is recorded; default: nobody"`
	CopyTo             string           `json:"copy_to,omitzero" maxLength:"64" doc:"Send the audio of every answered call live to this SIPREC recorder or WebSocket server. The recording announcement applies. You need the permission to listen to calls to change this setting"`
	MaxDIDs            uint32           `json:"max_dids,omitzero" minimum:"0" maximum:"4294967295" doc:"The customer may pick offered DIDs in the portal until it has this many, and may release its DIDs. A range counts as one; default: the customer cannot pick or release DIDs"`
	RouteDIDs          bool             `json:"route_dids,omitzero" doc:"In the portal, the customer may send its DIDs to its own gateways, phones and voice menus"`
	InvoicePeriod      string           `json:"invoice_period,omitzero" enum:"manual,week,half-month,month" doc:"Issue an invoice at the end of each period, at midnight in the account's time zone. Weeks end on Sunday, and the first half of a month ends on the 15th"`
	PaymentDays        uint16           `json:"payment_days,omitzero" minimum:"0" maximum:"365" doc:"An invoice is due this many days after its date; default: 14"`
	LockOverdue        uint16           `json:"lock_overdue,omitzero" minimum:"0" maximum:"365" doc:"Reject the account's calls while an invoice is overdue by this many days or more. Emergency calls and the portal still work; default: never"`
	Itemised           bool             `json:"itemised,omitzero" doc:"Give each destination and each recurring fee its own line on invoices. This applies to charges that are booked from now on"`
	TaxID              string           `json:"tax_id,omitzero" maxLength:"64" doc:"The VAT identification number or other tax number, as printed on invoices; example: DE123456789"`
	ReverseCharge      bool             `json:"reverse_charge,omitzero" doc:"Print \"Reverse charge\" on invoices, because the customer accounts for the VAT. The account needs a tax number and must have no tax rates"`
	TaxNote            string           `json:"tax_note,omitzero" maxLength:"256" doc:"Printed on invoices, for example to name the law that exempts the customer from tax"`
	NetWith            string           `json:"net_with,omitzero" maxLength:"64" doc:"The carrier account of the same partner. What we owe that carrier is deducted from each invoice"`
}

// Entity implements [Settings].
func (AccountSettings) Entity() string { return "account" }

// Accounts returns a page of accounts in the order of their names.
func (c *Client) Accounts(ctx context.Context, q ObjectQuery) (List[Account], error) {
	return fetch[Account](ctx, c, "/accounts", q.values())
}

// Account returns the account with the given name.
func (c *Client) Account(ctx context.Context, id string) (out Account, r Receipt, err error) {
	r, err = c.get(ctx, "/accounts"+path(id), nil, &out)
	return out, r, err
}

// PutAccount creates the account with the given name, or replaces all its settings.
func (c *Client) PutAccount(ctx context.Context, id string, s AccountSettings, on ...Condition) (out Account, r Receipt, err error) {
	r, err = c.replace(ctx, "/accounts"+path(id), s, &out, on...)
	return out, r, err
}

// PatchAccount changes some settings of the account with the given name.
func (c *Client) PatchAccount(ctx context.Context, id string, p Patch, on ...Condition) (out Account, r Receipt, err error) {
	r, err = c.patch(ctx, "/accounts"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteAccount removes the account with the given name, unless it is in use.
func (c *Client) DeleteAccount(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/accounts", id)
}

// ExchangeChange is a value of "changes".
type ExchangeChange struct {
	From  Time          `json:"from" doc:"The time at which the new exchange rate takes effect; example: 2030-01-01"`
	Value billing.Price `json:"value" doc:"The value of one unit of this currency in the base currency; example: 1.08"`
}

// ExchangeRateSettings is what operators decide about exchange rates.
type ExchangeRateSettings struct {
	Value   billing.Price    `json:"value" doc:"The initial exchange rate: the value of one unit of this currency in the base currency (BASE_CURRENCY). It applies until the first dated change takes effect; example: 1.08"`
	Changes []ExchangeChange `json:"changes,omitzero" nullable:"false" maxItems:"400" doc:"New exchange rates, each with the time at which it takes effect; example: 2030-01-01=1.10"`
}

// Entity implements [Settings].
func (ExchangeRateSettings) Entity() string { return "exchange rate" }

// ExchangeRates returns a page of exchange rates in the order of their names.
func (c *Client) ExchangeRates(ctx context.Context, q ObjectQuery) (List[ExchangeRate], error) {
	return fetch[ExchangeRate](ctx, c, "/exchange-rates", q.values())
}

// ExchangeRate returns the exchange rate with the given name.
func (c *Client) ExchangeRate(ctx context.Context, id string) (out ExchangeRate, r Receipt, err error) {
	r, err = c.get(ctx, "/exchange-rates"+path(id), nil, &out)
	return out, r, err
}

// PutExchangeRate creates the exchange rate with the given name, or replaces all its settings.
func (c *Client) PutExchangeRate(ctx context.Context, id string, s ExchangeRateSettings, on ...Condition) (out ExchangeRate, r Receipt, err error) {
	r, err = c.replace(ctx, "/exchange-rates"+path(id), s, &out, on...)
	return out, r, err
}

// PatchExchangeRate changes some settings of the exchange rate with the given name.
func (c *Client) PatchExchangeRate(ctx context.Context, id string, p Patch, on ...Condition) (out ExchangeRate, r Receipt, err error) {
	r, err = c.patch(ctx, "/exchange-rates"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteExchangeRate removes the exchange rate with the given name, unless it is in use.
func (c *Client) DeleteExchangeRate(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/exchange-rates", id)
}

// FraudRuleSettings is what operators decide about fraud rules.
type FraudRuleSettings struct {
	Disabled      bool           `json:"disabled,omitzero" doc:"The rule has no effect on calls. You can still test it against past calls"`
	Accounts      []string       `json:"accounts,omitzero" nullable:"false" maxItems:"256" doc:"The customers and resellers to watch. For a reseller, the calls of all its customers count together; default: all customers"`
	Except        []string       `json:"except,omitzero" nullable:"false" maxItems:"256" doc:"The rule does not apply to these customers"`
	Prefixes      []string       `json:"prefixes,omitzero" nullable:"false" maxItems:"4096" doc:"Apply the rule to calls to numbers that start with these prefixes. Enter \"any\" for all numbers; example: 882,883"`
	List          string         `json:"list,omitzero" maxLength:"64" doc:"Apply the rule to calls to the numbers on this list"`
	MinPrice      billing.Price  `json:"min_price,omitzero" doc:"Apply the rule to calls whose first minute costs at least this much, either for the customer or for one of its resellers; example: 0.50"`
	HighRisk      bool           `json:"high_risk,omitzero" doc:"Apply the rule to calls to high-risk prefixes, which come from a built-in list. The rule also uses this list if you select no other destinations"`
	Types         []string       `json:"types,omitzero" nullable:"false" maxItems:"5" enum:"fixed,mobile,toll-free,premium,satellite" doc:"Apply the rule to calls to these types of number, such as mobile numbers"`
	Hours         string         `json:"hours,omitzero" maxLength:"256" doc:"Apply the rule only during these hours. Enter days and times, or the name of a period in the calendar; example: mon-fri 08:00-18:00; default: always"`
	Calendar      string         `json:"calendar,omitzero" maxLength:"64" doc:"The calendar that supplies the time zone, holidays and named periods; default: the system time zone, no holidays"`
	Window        Seconds        `json:"window,omitzero" minimum:"60" maximum:"2678400" doc:"Calls and spending are counted over this sliding window; default: 3600 s"`
	MaxParallel   uint32         `json:"max_parallel,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of concurrent calls from one customer to the destinations that this rule applies to; default: 10 with high_risk or if no limit is set"`
	MaxAttempts   uint32         `json:"max_attempts,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of call attempts that one customer may make in the time window; default: 100 with high_risk or if no limit is set"`
	MaxSpend      billing.Amount `json:"max_spend,omitzero" doc:"The most that one customer may spend in the time window on the calls that this rule applies to, in the customer's currency. Each call counts with the highest of three amounts: the customer's fee, the reseller's fee and the carrier's cost; example: 50.00; default: 25 with high_risk or if no limit is set"`
	MaxShort      uint32         `json:"max_short,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of calls shorter than 10 seconds that one customer may make in the time window; default: no limit"`
	MaxUnanswered uint32         `json:"max_unanswered,omitzero" minimum:"0" maximum:"100" doc:"The highest percentage of a customer's calls that may go unanswered in the time window. The limit applies once the customer has made 20 calls; default: no limit"`
	MaxSequential uint32         `json:"max_sequential,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of consecutive calls to numbers that differ only in their last two digits; default: no limit"`
	Learn         Seconds        `json:"learn,omitzero" minimum:"0" maximum:"3162240000" doc:"Learn each customer's usual destinations for this long. After that, a call to a destination that the customer has never called violates the rule"`
	Action        string         `json:"action,omitzero" enum:"block,alarm,limit,block-account,forbid" doc:"What happens when a customer exceeds a limit. The value \"forbid\" is an exception: it rejects every call that this rule applies to, even if no limit is exceeded; default: block"`
	Lasts         Seconds        `json:"lasts,omitzero" minimum:"0" maximum:"3162240000" doc:"How long a customer stays blocked after exceeding a limit. The alarm stays open for the same time; default: 24h"`
	Identity      []string       `json:"identity,omitzero" nullable:"false" maxItems:"5" enum:"unverified,A,B,C,failed" doc:"Apply the rule only to calls whose STIR/SHAKEN verification has one of these outcomes. If you select no destinations, the rule then covers all destinations; example: failed,C; default: all calls"`
}

// Entity implements [Settings].
func (FraudRuleSettings) Entity() string { return "fraud rule" }

// FraudRules returns a page of fraud rules in the order of their names.
func (c *Client) FraudRules(ctx context.Context, q ObjectQuery) (List[FraudRule], error) {
	return fetch[FraudRule](ctx, c, "/fraud-rules", q.values())
}

// FraudRule returns the fraud rule with the given name.
func (c *Client) FraudRule(ctx context.Context, id string) (out FraudRule, r Receipt, err error) {
	r, err = c.get(ctx, "/fraud-rules"+path(id), nil, &out)
	return out, r, err
}

// PutFraudRule creates the fraud rule with the given name, or replaces all its settings.
func (c *Client) PutFraudRule(ctx context.Context, id string, s FraudRuleSettings, on ...Condition) (out FraudRule, r Receipt, err error) {
	r, err = c.replace(ctx, "/fraud-rules"+path(id), s, &out, on...)
	return out, r, err
}

// PatchFraudRule changes some settings of the fraud rule with the given name.
func (c *Client) PatchFraudRule(ctx context.Context, id string, p Patch, on ...Condition) (out FraudRule, r Receipt, err error) {
	r, err = c.patch(ctx, "/fraud-rules"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteFraudRule removes the fraud rule with the given name, unless it is in use.
func (c *Client) DeleteFraudRule(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/fraud-rules", id)
}

// NetworkListSettings is what operators decide about network lists.
type NetworkListSettings struct {
	Networks []string `json:"networks,omitzero" nullable:"false" maxItems:"16384" doc:"Calls and registrations from these addresses or networks are rejected, unless this is an allow list; example: 203.0.113.0/24"`
	Allow    bool     `json:"allow,omitzero" doc:"Allow these networks instead of blocking them (a geofence). The affected customers can then call and register only from networks on an allow list"`
	Accounts []string `json:"accounts,omitzero" nullable:"false" maxItems:"256" doc:"The list applies only to these customers; default: all customers"`
	Expires  Time     `json:"expires,omitzero" doc:"The list has no effect after this time; example: 2030-01-01; default: never"`
	Table    string   `json:"table,omitzero" maxLength:"64" doc:"The list also contains the IP networks that were imported into this number table. Use it for more than 16,384 networks"`
}

// Entity implements [Settings].
func (NetworkListSettings) Entity() string { return "network list" }

// NetworkLists returns a page of network lists in the order of their names.
func (c *Client) NetworkLists(ctx context.Context, q ObjectQuery) (List[NetworkList], error) {
	return fetch[NetworkList](ctx, c, "/network-lists", q.values())
}

// NetworkList returns the network list with the given name.
func (c *Client) NetworkList(ctx context.Context, id string) (out NetworkList, r Receipt, err error) {
	r, err = c.get(ctx, "/network-lists"+path(id), nil, &out)
	return out, r, err
}

// PutNetworkList creates the network list with the given name, or replaces all its settings.
func (c *Client) PutNetworkList(ctx context.Context, id string, s NetworkListSettings, on ...Condition) (out NetworkList, r Receipt, err error) {
	r, err = c.replace(ctx, "/network-lists"+path(id), s, &out, on...)
	return out, r, err
}

// PatchNetworkList changes some settings of the network list with the given name.
func (c *Client) PatchNetworkList(ctx context.Context, id string, p Patch, on ...Condition) (out NetworkList, r Receipt, err error) {
	r, err = c.patch(ctx, "/network-lists"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteNetworkList removes the network list with the given name, unless it is in use.
func (c *Client) DeleteNetworkList(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/network-lists", id)
}

// GatewayGroupSettings is what operators decide about gateway groups.
type GatewayGroupSettings struct {
	MaxCalls uint32 `json:"max_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of concurrent calls on all gateways of the group together; default: no limit"`
	MaxCPS   uint32 `json:"max_cps,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of new calls per second on all gateways of the group together; default: no limit"`
}

// Entity implements [Settings].
func (GatewayGroupSettings) Entity() string { return "gateway group" }

// GatewayGroups returns a page of gateway groups in the order of their names.
func (c *Client) GatewayGroups(ctx context.Context, q ObjectQuery) (List[GatewayGroup], error) {
	return fetch[GatewayGroup](ctx, c, "/gateway-groups", q.values())
}

// GatewayGroup returns the gateway group with the given name.
func (c *Client) GatewayGroup(ctx context.Context, id string) (out GatewayGroup, r Receipt, err error) {
	r, err = c.get(ctx, "/gateway-groups"+path(id), nil, &out)
	return out, r, err
}

// PutGatewayGroup creates the gateway group with the given name, or replaces all its settings.
func (c *Client) PutGatewayGroup(ctx context.Context, id string, s GatewayGroupSettings, on ...Condition) (out GatewayGroup, r Receipt, err error) {
	r, err = c.replace(ctx, "/gateway-groups"+path(id), s, &out, on...)
	return out, r, err
}

// PatchGatewayGroup changes some settings of the gateway group with the given name.
func (c *Client) PatchGatewayGroup(ctx context.Context, id string, p Patch, on ...Condition) (out GatewayGroup, r Receipt, err error) {
	r, err = c.patch(ctx, "/gateway-groups"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteGatewayGroup removes the gateway group with the given name, unless it is in use.
func (c *Client) DeleteGatewayGroup(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/gateway-groups", id)
}

// Transform is a value of "caller_plan".
type Transform struct {
	From string `json:"from,omitzero" maxLength:"256" doc:"The digits with which a number must start for the rule to apply. A question mark (?) matches one digit, and an asterisk (*) matches any digits; example: 0"`
	To   string `json:"to,omitzero" maxLength:"256" doc:"The digits that replace the matched part. If empty, the matched part is removed; example: 44"`
}

// Pair is a value of "deny_pairs".
type Pair struct {
	Caller string `json:"caller,omitzero" maxLength:"63" doc:"This entry applies to calls whose caller number starts with this prefix; example: 8625"`
	Callee string `json:"callee,omitzero" maxLength:"63" doc:"This entry applies to calls whose called number starts with this prefix; example: 8610"`
}

// NumberRules is the settings under "rules".
type NumberRules struct {
	AllowCaller     []string    `json:"allow_caller,omitzero" nullable:"false" maxItems:"4096" doc:"Accept only calls whose caller number starts with one of these prefixes; example: 44,49; default: all numbers"`
	DenyCaller      []string    `json:"deny_caller,omitzero" nullable:"false" maxItems:"4096" doc:"Reject calls whose caller number starts with one of these prefixes; example: 4470,449"`
	AllowCallee     []string    `json:"allow_callee,omitzero" nullable:"false" maxItems:"4096" doc:"Accept only calls to numbers that start with one of these prefixes; example: 44,49; default: all numbers"`
	DenyCallee      []string    `json:"deny_callee,omitzero" nullable:"false" maxItems:"4096" doc:"Reject calls to numbers that start with one of these prefixes; example: 4470,449"`
	CallerPlan      []Transform `json:"caller_plan,omitzero" nullable:"false" maxItems:"1024" doc:"Rules that rewrite the caller number. Each rule replaces a prefix, and the longest match applies; example: 00:,0:44"`
	CalleePlan      []Transform `json:"callee_plan,omitzero" nullable:"false" maxItems:"1024" doc:"Rules that rewrite the called number. Each rule replaces a prefix, and the longest match applies; example: 00:,0:44"`
	CallerWhitelist string      `json:"caller_whitelist,omitzero" maxLength:"64" doc:"Accept only callers that are on this number list"`
	CallerBlacklist string      `json:"caller_blacklist,omitzero" maxLength:"64" doc:"Reject callers that are on this number list"`
	CalleeWhitelist string      `json:"callee_whitelist,omitzero" maxLength:"64" doc:"Accept only calls to numbers on this number list"`
	CalleeBlacklist string      `json:"callee_blacklist,omitzero" maxLength:"64" doc:"Reject calls to numbers on this number list"`
	Lengths         string      `json:"lengths,omitzero" doc:"Accept only called numbers of these lengths; example: 3-15,17; default: any length"`
	Reach           string      `json:"reach,omitzero" enum:"international,domestic,local,internal" doc:"The farthest destinations that may be called: \"local\", \"domestic\" or \"international\", relative to the home area. The value \"internal\" allows only calls to phones on this switch; default: international"`
	HomeArea        string      `json:"home_area,omitzero" maxLength:"64" doc:"The area that defines which calls are local and which are domestic"`
	DenyTypes       []string    `json:"deny_types,omitzero" nullable:"false" maxItems:"5" enum:"fixed,mobile,toll-free,premium,satellite" doc:"Reject calls to numbers of these types. The numbering plans say which type a number has, and areas override them"`
	SameArea        string      `json:"same_area,omitzero" enum:"any,only,never" doc:"Restrict calls whose caller and callee are in the same area. You can accept only these calls, or reject them; default: any"`
	ToPhones        string      `json:"to_phones,omitzero" enum:"any,only,never" doc:"Restrict calls to phones that are registered on this switch. You can accept only these calls, or reject them; default: any"`
	DenyPairs       []Pair      `json:"deny_pairs,omitzero" nullable:"false" maxItems:"1024" doc:"Reject calls by the combination of caller and callee. Each entry has a caller prefix and a callee prefix, and rejects the calls that match both; example: 8625:8610"`
	AllowForwarder  []string    `json:"allow_forwarder,omitzero" nullable:"false" maxItems:"4096" doc:"Accept a forwarded call only if the number that forwarded it starts with one of these prefixes; example: 4420; default: all numbers"`
	DenyForwarder   []string    `json:"deny_forwarder,omitzero" nullable:"false" maxItems:"4096" doc:"Reject a forwarded call if the number that forwarded it starts with one of these prefixes; example: 4470"`
	CallerTable     string      `json:"caller_table,omitzero" maxLength:"64" doc:"If the caller number is in this number table, replace it with the value from the table"`
	CalleeTable     string      `json:"callee_table,omitzero" maxLength:"64" doc:"If the called number is in this number table, replace it with the value from the table"`
	AcceptIdentity  []string    `json:"accept_identity,omitzero" nullable:"false" maxItems:"5" enum:"unverified,A,B,C,failed" doc:"Accept only calls whose STIR/SHAKEN verification has one of these outcomes. A, B and C stand for a valid signature with that attestation; example: A,B; default: all calls"`
}

// TimeRuleSettings is what operators decide about time rules.
type TimeRuleSettings struct {
	Hours    string      `json:"hours" maxLength:"256" doc:"Apply the rule only during these hours. Enter days and times, or the name of a period in the calendar; example: mon-fri 08:00-18:00"`
	Calendar string      `json:"calendar,omitzero" maxLength:"64" doc:"The calendar that supplies the time zone, holidays and named periods; default: the system time zone, no holidays"`
	Closed   bool        `json:"closed,omitzero" doc:"The gateway takes no new calls during these hours"`
	MaxCalls uint32      `json:"max_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"Replaces the gateway's concurrent call limit during these hours; default: the gateway's own value"`
	Priority int32       `json:"priority,omitzero" minimum:"-2147483648" maximum:"2147483647" doc:"Replaces a routing gateway's priority during these hours. A lower number is tried first; default: the gateway's own value"`
	Rules    NumberRules `json:"rules,omitzero" doc:"Rules that filter and rewrite caller and callee numbers"`
}

// Entity implements [Settings].
func (TimeRuleSettings) Entity() string { return "time rule" }

// TimeRules returns a page of time rules in the order of their names.
func (c *Client) TimeRules(ctx context.Context, q ObjectQuery) (List[TimeRule], error) {
	return fetch[TimeRule](ctx, c, "/time-rules", q.values())
}

// TimeRule returns the time rule with the given name.
func (c *Client) TimeRule(ctx context.Context, id string) (out TimeRule, r Receipt, err error) {
	r, err = c.get(ctx, "/time-rules"+path(id), nil, &out)
	return out, r, err
}

// PutTimeRule creates the time rule with the given name, or replaces all its settings.
func (c *Client) PutTimeRule(ctx context.Context, id string, s TimeRuleSettings, on ...Condition) (out TimeRule, r Receipt, err error) {
	r, err = c.replace(ctx, "/time-rules"+path(id), s, &out, on...)
	return out, r, err
}

// PatchTimeRule changes some settings of the time rule with the given name.
func (c *Client) PatchTimeRule(ctx context.Context, id string, p Patch, on ...Condition) (out TimeRule, r Receipt, err error) {
	r, err = c.patch(ctx, "/time-rules"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteTimeRule removes the time rule with the given name, unless it is in use.
func (c *Client) DeleteTimeRule(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/time-rules", id)
}

// HeaderRuleSettings is what operators decide about header rules.
type HeaderRuleSettings struct {
	Direction   string   `json:"direction" enum:"incoming,outgoing" doc:"Incoming rules run before the switch reads a message from the gateway. Outgoing rules run last, just before a message is sent to the gateway"`
	Action      string   `json:"action" enum:"add,set,replace,remove,store,reject" doc:"What the rule does with the header. An outgoing rule that rejects a call makes the switch try the next route"`
	Header      string   `json:"header,omitzero" maxLength:"64" doc:"The name of the header. Use Request-URI or Reason-Phrase for the first line of a message. A rule that removes or rejects accepts a trailing asterisk, as in X-*; example: P-Charge-Info"`
	Part        string   `json:"part,omitzero" enum:"value,display,user,host,port,user-param,uri-param,header-param" doc:"The part of the header that the rule reads or changes; default: value"`
	Param       string   `json:"param,omitzero" maxLength:"64" doc:"The name of the parameter, if the part is a parameter; example: cpc"`
	Match       string   `json:"match,omitzero" maxLength:"256" doc:"Act only on values that match this regular expression (RE2). The new value can use its groups as {1} to {9}; example: ^0(\\d+)$; default: any value"`
	Value       string   `json:"value,omitzero" maxLength:"256" doc:"The new value, or the value to store. It can contain variables such as {caller}, {callee}, {account}, {header.NAME} and {stored.NAME}; example: <sip:+{caller}@example.com>"`
	StoreAs     string   `json:"store_as,omitzero" maxLength:"64" doc:"The name under which the value appears in the CDR. Later rules can use the value as {stored.NAME}; example: ticket"`
	Status      uint16   `json:"status,omitzero" minimum:"400" maximum:"699" doc:"The SIP status with which the rule rejects a call; default: 403"`
	Messages    string   `json:"messages,omitzero" enum:"invite,requests,responses,all" doc:"The messages of a call to which the rule applies; default: invite"`
	Methods     []string `json:"methods,omitzero" nullable:"false" maxItems:"10" enum:"INVITE,ACK,BYE,CANCEL,INFO,UPDATE,PRACK,OPTIONS,REFER,NOTIFY" doc:"Apply the rule only to these requests, or to the responses to them; example: INVITE,BYE; default: all methods"`
	Statuses    []string `json:"statuses,omitzero" nullable:"false" maxItems:"16" doc:"Apply the rule only to responses with these status codes. An x matches any digit; example: 18x,603; default: all status codes"`
	When        string   `json:"when,omitzero" maxLength:"256" doc:"Apply the rule only if this text is not empty after its variables have been replaced; example: {header.Diversion}; default: no condition"`
	WhenMatches string   `json:"when_matches,omitzero" maxLength:"256" doc:"Apply the rule only if the condition text matches this regular expression (RE2); example: ^1800"`
	WhenNot     bool     `json:"when_not,omitzero" doc:"Apply the rule only if the condition is not met"`
	Note        string   `json:"note,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
}

// Entity implements [Settings].
func (HeaderRuleSettings) Entity() string { return "header rule" }

// HeaderRules returns a page of header rules in the order of their names.
func (c *Client) HeaderRules(ctx context.Context, q ObjectQuery) (List[HeaderRule], error) {
	return fetch[HeaderRule](ctx, c, "/header-rules", q.values())
}

// HeaderRule returns the header rule with the given name.
func (c *Client) HeaderRule(ctx context.Context, id string) (out HeaderRule, r Receipt, err error) {
	r, err = c.get(ctx, "/header-rules"+path(id), nil, &out)
	return out, r, err
}

// PutHeaderRule creates the header rule with the given name, or replaces all its settings.
func (c *Client) PutHeaderRule(ctx context.Context, id string, s HeaderRuleSettings, on ...Condition) (out HeaderRule, r Receipt, err error) {
	r, err = c.replace(ctx, "/header-rules"+path(id), s, &out, on...)
	return out, r, err
}

// PatchHeaderRule changes some settings of the header rule with the given name.
func (c *Client) PatchHeaderRule(ctx context.Context, id string, p Patch, on ...Condition) (out HeaderRule, r Receipt, err error) {
	r, err = c.patch(ctx, "/header-rules"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteHeaderRule removes the header rule with the given name, unless it is in use.
func (c *Client) DeleteHeaderRule(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/header-rules", id)
}

// Profile is the settings under "profile".
type Profile struct {
	Trusted            bool     `json:"trusted,omitzero" doc:"Trust the caller identity that this device sends in P-Asserted-Identity, and send that header to the device (RFC 3325)"`
	CallerFrom         string   `json:"caller_from,omitzero" enum:"auto,from,display,rpid,pai,ppi" doc:"Which header of an incoming INVITE supplies the caller number. The value \"auto\" uses the From header. If that header is anonymous, \"auto\" uses P-Asserted-Identity; default: auto"`
	CalleeFrom         string   `json:"callee_from,omitzero" enum:"uri,to,diversion" doc:"The part of an incoming INVITE that holds the called number; default: uri"`
	PAI                string   `json:"pai,omitzero" enum:"auto,none,pass,caller" doc:"What the P-Asserted-Identity header contains in calls to this device. The value \"auto\" passes the header on only if both the calling device and this device are marked as trusted; default: auto"`
	PPI                string   `json:"ppi,omitzero" enum:"auto,none,pass,caller" doc:"Whether calls to this device include a P-Preferred-Identity header, and which number it contains. The default, \"auto\", does not send the header; default: auto"`
	RPID               string   `json:"rpid,omitzero" enum:"auto,none,pass,caller" doc:"Whether calls to this device include a Remote-Party-ID header, and which number it contains. The default, \"auto\", does not send the header; default: auto"`
	Privacy            string   `json:"privacy,omitzero" enum:"honour,pass,id,none" doc:"How the caller's identity is sent to this device if the caller asks for privacy. The value \"honour\" hides the identity unless this device is marked as trusted; default: honour"`
	CallerName         string   `json:"caller_name,omitzero" enum:"auto,none,pass,number" doc:"Whether this device receives the caller's display name. The value \"auto\" sends the name only if both the calling device and this device are marked as trusted. The value \"number\" sends the caller number as the display name; default: auto"`
	Contexts           string   `json:"contexts,omitzero" maxLength:"256" doc:"The prefix to add to local numbers that arrive with a phone-context parameter (RFC 3966), written as CONTEXT=PREFIX. If a call's context is not listed here but is a number, such as +44, that number is used as the prefix. If an unlisted context is not a number, the call is rejected; example: pbx.example=4420"`
	RoutingNumber      string   `json:"routing_number,omitzero" enum:"system,on,off" doc:"Route and price a ported number by its routing number (rn, RFC 4694). On a routing gateway, also send the routing number to the carrier; default: off (parameter CALL_ROUTING_NUMBER)"`
	Diversion          bool     `json:"diversion,omitzero" doc:"Send this device a Diversion header with the number that forwarded the call. This applies only to forwarded calls that come from a trusted device"`
	Prack              string   `json:"prack,omitzero" enum:"auto,off,required" doc:"Whether provisional responses such as 180 Ringing are acknowledged with PRACK (RFC 3262). The value \"auto\" uses PRACK if the device asks for it; default: auto"`
	SessionTimer       string   `json:"session_timer,omitzero" enum:"auto,off,required" doc:"Whether calls are refreshed periodically to detect dead calls (RFC 4028). The value \"auto\" uses session timers if the device asks for them; default: auto"`
	SessionExpires     Seconds  `json:"session_expires,omitzero" minimum:"90" maximum:"3162240000" doc:"A call with session timers ends if it is not refreshed within this time. At least 90 seconds; default: 1800 s (parameter SS_SIP_SESSION_TTL)"`
	Redirect           string   `json:"redirect,omitzero" enum:"fail,recurse,pass" doc:"What happens when this device answers a call with a redirect; default: fail"`
	Progress           Seconds  `json:"progress,omitzero" minimum:"0" maximum:"3162240000" doc:"Give up the call attempt if the device sends 100 Trying but then no ringing response (18x) within this time; default: the ring timeout"`
	Resend             string   `json:"resend,omitzero" maxLength:"256" doc:"The pauses between retransmissions of a request over UDP, in milliseconds; example: 500,1000,2000; default: 500 ms, doubling each time"`
	Causes             string   `json:"causes,omitzero" maxLength:"256" doc:"Replace the SIP status or Q.850 cause of a failed call. Write each rule as OLD=NEW. For example, 503=480 replaces status 503 with 480. A Q.850 cause follows a semicolon, with a status (486;17) or alone (;34). The first matching rule applies; example: 503=480,486=486;17,;34=503"`
	OurName            string   `json:"our_name,omitzero" maxLength:"256" doc:"Use this name instead of our IP address in Contact, From and Via, for example to match our TLS certificate; example: sbc.example.com; default: the service address"`
	Codecs             string   `json:"codecs,omitzero" maxLength:"256" doc:"Allow only these codecs, in this order of preference. If the other side of a call has none of them, the call is transcoded; example: PCMA,G729; default: all codecs"`
	DTMF               string   `json:"dtmf,omitzero" enum:"auto,rtp,info,inband,h245-signal,h245-alphanumeric,q931-keypad" doc:"How key presses (DTMF) are sent to this device. The value \"auto\" uses RFC 4733 if the device has negotiated it. The value \"inband\" sends them as audio tones, and also makes the switch detect the tones that this device sends. The H.245 and Q.931 methods are for H.323 gateways only; default: auto"`
	SRTP               string   `json:"srtp,omitzero" enum:"pass,off,on" doc:"Whether media to and from this device is encrypted. SRTP needs TLS as the SIP transport; default: pass"`
	NoFax              bool     `json:"no_fax,omitzero" doc:"Reject requests to switch a call to T.38"`
	RTPTimeoutSide     string   `json:"rtp_timeout_side,omitzero" enum:"both,none,here,there,either" doc:"Hang up if this side of a call sends no RTP for 60 s, or for the time in the parameter RTP_TIMEOUT. With the value \"both\", a call is hung up only if RTP_TIMEOUT is set; default: both"`
	NoTranscoding      bool     `json:"no_transcoding,omitzero" doc:"Reject a call with 488 instead of transcoding it if the two sides share no codec. This also turns off the conversion of in-band DTMF"`
	G729Annexb         string   `json:"g729_annexb,omitzero" enum:"pass,yes,no,omit" doc:"The annexb parameter in the SDP sent to this device. It controls silence suppression in G.729. The value \"no\" turns silence suppression off on both sides of the call; default: pass"`
	G723Annexa         string   `json:"g723_annexa,omitzero" enum:"pass,yes,no,omit" doc:"The annexa parameter in the SDP sent to this device. It controls silence suppression in G.723.1. The value \"no\" turns silence suppression off on both sides of the call; default: pass"`
	Announce           string   `json:"announce,omitzero" enum:"system,on,off" doc:"Tell callers why a call has failed, for example because of a low balance. The announcement is early media and is not charged; default: off (parameter CALL_ANNOUNCEMENTS)"`
	Language           string   `json:"language,omitzero" maxLength:"64" doc:"The language of the announcements. Prompts that have not been uploaded in this language are played in English; example: de; default: en (parameter CALL_LANGUAGE)"`
	AnnounceTime       bool     `json:"announce_time,omitzero" doc:"Tell callers how long they can talk, before the number is dialled. The announcement is not charged"`
	CutoffWarning      Seconds  `json:"cutoff_warning,omitzero" minimum:"5" maximum:"3600" doc:"Warn the caller this long before the call is cut off because the balance runs out or the maximum duration is reached; default: no warning"`
	Ringback           Seconds  `json:"ringback,omitzero" minimum:"1" maximum:"60" doc:"Play a ringback tone to the caller if a call to this device has been ringing for this long and the device has sent no early media; default: no local ringback"`
	Ringing            string   `json:"ringing,omitzero" enum:"pass,183,180" doc:"Which SIP response tells the caller that the call is ringing. If you choose 183, a 180 response with SDP is sent on as 183. If you choose 180, every 183 response is sent on as 180. If both gateways of a call set this, the caller's gateway takes precedence; default: pass"`
	HoldMusic          string   `json:"hold_music,omitzero" maxLength:"64" doc:"The sound that the other party hears while this device has put a call on hold. A sound named \"hold-music\" is built in; example: hold-music; default: none"`
	Record             uint32   `json:"record,omitzero" minimum:"0" maximum:"100" doc:"Record this percentage of the answered calls. Enter 100 to record every call. The media of a recorded call is always relayed; example: 100; default: 0"`
	RecordAnnouncement string   `json:"record_announcement,omitzero" enum:"nobody,caller,callee,both" doc:"Tell these parties at the start of a recorded call that the call is recorded; default: nobody"`
	CopyTo             string   `json:"copy_to,omitzero" maxLength:"64" doc:"Send the audio of every answered call live to this SIPREC recorder or WebSocket server. The recording announcement applies. You need the permission to listen to calls to change this setting"`
	AfterRing          string   `json:"after_ring,omitzero" enum:"system,on,off" doc:"Try the next route if a call rang at this gateway and was then declined or not answered; default: off (parameter SS_GATEWAY_SWITCH_UNTIL_CONNECT)"`
	AfterSDP           string   `json:"after_sdp,omitzero" enum:"system,on,off" doc:"Allow trying the next route after this gateway has sent SDP; default: on (parameter SS_SIP_STOP_SWITCH_AFTER_SDP)"`
	AfterRTP           string   `json:"after_rtp,omitzero" enum:"system,on,off" doc:"Allow trying the next route after this gateway has sent early media; default: off (parameter SS_GATEWAY_SWITCH_STOP_AFTER_RTP_START)"`
	AfterBusy          string   `json:"after_busy,omitzero" enum:"system,on,off" doc:"Try the next route if this gateway reports that the callee is busy; default: off (parameter SS_GATEWAY_SWITCH_UNTIL_CONNECT)"`
	AfterTimeout       string   `json:"after_timeout,omitzero" enum:"system,on,off" doc:"Try the next route if this gateway does not respond to the INVITE; default: on (parameter SS_SIP_USER_AGENT_STOP_SWITCH_AFTER_INVITE_TIMEOUT)"`
	ErrorCodes         string   `json:"error_codes,omitzero" maxLength:"256" doc:"Additional SIP status codes after which the next route is tried. To prevent failover after a status code, write it with a minus sign, such as -503; example: 404,-503"`
	PassHeaders        []string `json:"pass_headers,omitzero" nullable:"false" maxItems:"32" doc:"Headers from the other side of a call that this device receives, in requests and responses. A trailing asterisk matches any text. Headers with credentials or routing information never pass; example: User-to-User,X-*; default: only the standard set"`
	BlockHeaders       []string `json:"block_headers,omitzero" nullable:"false" maxItems:"32" doc:"Headers that never pass to or from this device, even if a pass list matches them; example: X-Internal-*,Subject"`
	PassBodies         []string `json:"pass_bodies,omitzero" nullable:"false" maxItems:"32" doc:"Pass body parts of these media types to this device from the other side of a call. The device may also send these types; example: application/xml,text/*"`
	PassParams         []string `json:"pass_params,omitzero" nullable:"false" maxItems:"32" doc:"Parameters of the caller's Request-URI, From and P-Asserted-Identity that this device receives; example: isub,cic"`
	AddHeader          []string `json:"add_header,omitzero" nullable:"false" maxItems:"8" doc:"Headers that are added to the requests and responses that this device receives in a call. They replace other headers of the same name; example: X-Trunk-Id: blue-7"`
	HeaderRules        []string `json:"header_rules,omitzero" nullable:"false" maxItems:"32" doc:"Rules that change the SIP messages to and from this device. They run in this order"`
	UserPhone          bool     `json:"user_phone,omitzero" doc:"Add user=phone to the Request-URI, From, To and the caller ID headers if they contain a telephone number"`
	E164Plus           bool     `json:"e164_plus,omitzero" doc:"Write a plus before the numbers in the Request-URI, From, To and the caller ID headers. Numbers that start with 0 or have fewer than 7 digits get no plus"`
	FromDomain         string   `json:"from_domain,omitzero" maxLength:"256" doc:"Use this domain in From and the caller ID headers. Contact and Via keep our address; example: trunk.example.com; default: our address"`
	TrunkGroup         string   `json:"trunk_group,omitzero" maxLength:"64" doc:"Send this trunk group in the parameter tgrp (RFC 4904); example: tg-1"`
	TrunkContext       string   `json:"trunk_context,omitzero" maxLength:"256" doc:"The domain or number prefix in which the trunk group is defined. It is sent in the parameter trunk-context; example: carrier.example.com; default: the host of the URI"`
	TrunkGroupIn       string   `json:"trunk_group_in,omitzero" enum:"uri,contact,both" doc:"Where the trunk group is sent. The Request-URI names the destination trunk group, and Contact names the originating trunk group; default: uri"`
	Isup               string   `json:"isup,omitzero" enum:"drop,pass,reject" doc:"What happens to the ISUP part of a SIP-I message. It passes only if both gateways of the call are set to \"pass\"; default: drop"`
	SosNumbers         []string `json:"sos_numbers,omitzero" nullable:"false" maxItems:"32" doc:"Route this device's calls to urn:service:sos and its sub-services to these emergency numbers. Write each entry as SERVICE=NUMBER; example: sos=112,sos.police=110; default: an emergency number of the switch"`
	SosUrn             bool     `json:"sos_urn,omitzero" doc:"Send emergency calls to this gateway with urn:service:sos in the Request-URI instead of the number (RFC 5031)"`
	VerifyIdentity     string   `json:"verify_identity,omitzero" enum:"off,mark,reject,require" doc:"Verify the signatures of this gateway's calls. The value \"mark\" only reports the result in verstat and in the CDR. The value \"reject\" also rejects calls that fail. The value \"require\" rejects unsigned calls too; default: off"`
	Attestation        string   `json:"attestation,omitzero" enum:"auto,A,B,C" doc:"The attestation with which we sign the unsigned calls from this device. The value \"auto\" uses the account's setting; default: auto"`
	Foreign            bool     `json:"foreign,omitzero" doc:"This gateway brings calls from other countries. Its calls get attestation C by default, and the system parameter CALLER_HOME_COUNTRY applies to them"`
	SigningKey         string   `json:"signing_key,omitzero" maxLength:"64" doc:"Sign the unsigned calls to this gateway with this key, unless the customer or its reseller has its own key; default: no key"`
	SendIdentity       string   `json:"send_identity,omitzero" enum:"disclosed,pass,none" doc:"Whether this device receives Identity headers. They contain the caller's number, so choose \"disclosed\" for a gateway that must not learn withheld numbers. The value \"none\" also turns signing off; default: disclosed"`
	NoVerstat          bool     `json:"no_verstat,omitzero" doc:"Do not tell this device the result of verification in the URI parameter verstat"`
	LocalPort          uint16   `json:"local_port,omitzero" minimum:"0" maximum:"65535" doc:"An additional UDP port on which all service addresses accept SIP. Calls, registrations and health checks to a routing gateway are sent from this port. The port must be outside the range of media ports; example: 5080; default: the usual SIP port"`
	ReplyTo            string   `json:"reply_to,omitzero" enum:"auto,source,via-port,via" doc:"Where responses go when a request arrives over UDP from one of the gateway's IP addresses. The value \"auto\" uses the source port if the Via header has the rport parameter, and otherwise the port in Via; default: auto"`
	RequestTo          string   `json:"request_to,omitzero" enum:"auto,source,contact-port,contact" doc:"Where requests within a call, such as BYE, are sent. The value \"auto\" uses the Contact header, unless the device seems to be behind NAT; default: auto"`
}

// RoutingSettings is what operators decide about routing gateways.
type RoutingSettings struct {
	Account          string        `json:"account" maxLength:"64" doc:"The carrier that we pay for these calls. Its rate table gives our cost. A gateway without prefixes may belong to a customer, and then receives the calls to that customer's DIDs"`
	Addrs            []string      `json:"addrs,omitzero" nullable:"false" maxItems:"32" doc:"The carrier's signalling addresses, tried in this order. The default port is 5060 for SIP and 1720 for H.323; example: 203.0.113.20,203.0.113.21:5080"`
	Host             string        `json:"host,omitzero" maxLength:"256" doc:"The carrier's host name or SIP domain. It is resolved by DNS if no IP addresses are set; example: sip.example.com"`
	Transport        string        `json:"transport,omitzero" enum:"udp,tcp,tls" doc:"The protocol over which SIP messages are sent to the carrier; default: udp"`
	HealthCheckAddr  string        `json:"health_check_addr,omitzero" doc:"Send the health checks to this address; example: 203.0.113.22:5060; default: the gateway's addresses"`
	NoHealthCheck    bool          `json:"no_health_check,omitzero" doc:"Do not check the gateway with OPTIONS (SIP) or with a TCP connection (H.323). Use this if the carrier does not answer the checks"`
	Protocol         string        `json:"protocol,omitzero" enum:"sip,h323" doc:"The protocol in which calls are sent to the carrier; default: sip"`
	Sources          []string      `json:"sources,omitzero" nullable:"false" maxItems:"32" doc:"Also accept the carrier's requests from these networks. No calls are sent to them. A gateway with a dynamic address may register only from these networks; example: 198.51.100.0/24"`
	URL              string        `json:"url,omitzero" maxLength:"256" doc:"Send the audio to this WebSocket server, such as a voice agent, instead of using SIP. The server must understand the messages of Twilio Media Streams. The gateway password is the key that signs each connection; example: wss://agent.example.com/media"`
	ReceivesCopies   bool          `json:"receives_copies,omitzero" doc:"The gateway takes no calls, but receives the copies of calls that the setting copy_to sends to it. Without a WebSocket URL, it is a SIPREC recorder. This setting cannot be changed later"`
	PlainCopies      bool          `json:"plain_copies,omitzero" doc:"Send this SIPREC recorder the audio of encrypted calls even if it does not use TLS and SRTP. Otherwise these calls are not copied"`
	Note             string        `json:"note,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
	Disabled         bool          `json:"disabled,omitzero" doc:"Stop new calls on this gateway. Calls in progress continue"`
	MaxCalls         uint32        `json:"max_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of calls in progress at the same time; default: no limit"`
	MaxCPS           uint32        `json:"max_cps,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of new calls per second, or per CPS period if you set a different period. Calls above the limit skip this gateway; default: no limit"`
	CPSPeriod        Seconds       `json:"cps_period,omitzero" minimum:"0" maximum:"3162240000" doc:"The interval in which calls are counted for the calls-per-second limit; default: 1 s"`
	MaxDuration      Seconds       `json:"max_duration,omitzero" minimum:"0" maximum:"3162240000" doc:"Hang up calls that last longer than this; default: 14400 s (parameter CALL_MAX_DURATION)"`
	Ring             Seconds       `json:"ring,omitzero" minimum:"0" maximum:"3162240000" doc:"Cancel the attempt if the call rings for this long without an answer; default: 60 s (parameter CALL_RING_TIME)"`
	InviteTimeout    Seconds       `json:"invite_timeout,omitzero" minimum:"0" maximum:"3162240000" doc:"Give up the attempt if the gateway does not respond to the INVITE within this time; default: 4 s (parameter SS_SIP_TIMEOUT_INVITE)"`
	Group            string        `json:"group,omitzero" maxLength:"64" doc:"The gateway shares the call limits of this group with the other members"`
	Reserve          uint32        `json:"reserve,omitzero" minimum:"0" maximum:"4294967295" doc:"Keep this many lines of the gateway group for the group's other gateways. This gateway is skipped when the group has no more than this many free lines"`
	TimeRules        []string      `json:"time_rules,omitzero" nullable:"false" maxItems:"8" doc:"Rules that change limits and number rules during certain hours. The first rule whose hours match applies"`
	DurationSpread   Seconds       `json:"duration_spread,omitzero" minimum:"0" maximum:"3162240000" doc:"Shorten each call's maximum duration by a random time of up to this value, so that long calls do not all end after exactly the same time"`
	Prefixes         []string      `json:"prefixes,omitzero" nullable:"false" maxItems:"4096" doc:"The gateway carries calls to numbers that start with these prefixes. Enter \"any\" for all numbers. Leave empty only if the gateway registers with the carrier just to receive incoming calls; example: 44,49"`
	Mode             string        `json:"mode,omitzero" enum:"continue,terminate" doc:"Whether a call that fails on this gateway may fail over to gateways with a shorter matching prefix, for example from a gateway for 4420 to a gateway for 44; default: continue"`
	Priority         int32         `json:"priority,omitzero" minimum:"-2147483648" maximum:"2147483647" doc:"A lower number is tried first, but only among gateways that are equal in the earlier keys of the route order. By default, a longer matching prefix wins over any priority. For a backup carrier, use the backup setting; default: 0"`
	OwnBlacklist     bool          `json:"own_blacklist,omitzero" doc:"Keep a separate dynamic blacklist for this gateway. A number on that blacklist is blocked only on this gateway"`
	CheckRate        bool          `json:"check_rate,omitzero" doc:"Skip this gateway without an alarm if the carrier has no rate for the called number, or no rate table at all"`
	MinProfit        billing.Price `json:"min_profit,omitzero" doc:"Skip this gateway if the selling price minus the cost is below this amount. A negative amount permits a loss; example: 0.002"`
	MaxRate          billing.Price `json:"max_rate,omitzero" doc:"Skip this gateway if the carrier's rate is above this amount; example: 0.25; default: no limit"`
	MinMargin        int32         `json:"min_margin,omitzero" minimum:"-10000" maximum:"100" doc:"Skip this gateway if the profit is below this percentage of the selling price. A negative value permits a loss"`
	AllowLoss        bool          `json:"allow_loss,omitzero" doc:"Use this gateway even if a call costs more than the customer pays"`
	Weight           uint32        `json:"weight,omitzero" minimum:"0" maximum:"1000000" doc:"Gateways that rank equally in the route order share calls in proportion to their weights; default: 1"`
	MinASR           uint32        `json:"min_asr,omitzero" minimum:"0" maximum:"100" doc:"Try this gateway last while its answer-seizure ratio is below this value"`
	MinACD           Seconds       `json:"min_acd,omitzero" minimum:"0" maximum:"3162240000" doc:"Try this gateway last while its average call duration is below this value"`
	SuspendPoor      bool          `json:"suspend_poor,omitzero" doc:"If this gateway is below its minimum ASR or ACD, or above its limit for bad audio, skip it completely instead of trying it last"`
	AllowUnknownCost bool          `json:"allow_unknown_cost,omitzero" doc:"Use this gateway even if the carrier's rate table has no rate for the called number, or if an exchange rate is missing"`
	MaxBadAudio      uint32        `json:"max_bad_audio,omitzero" minimum:"0" maximum:"100" doc:"Try this gateway last while more than this percentage of its calls have bad audio on the gateway's side; default: no limit"`
	Backup           bool          `json:"backup,omitzero" doc:"Try this gateway only after the other gateways for the number, even if it has a longer prefix or a lower price"`
	CallerPool       string        `json:"caller_pool,omitzero" maxLength:"64" doc:"Replace the caller ID with a number from this number list (the caller ID pool). Number groups in the list also supply numbers"`
	PoolRandom       bool          `json:"pool_random,omitzero" doc:"Pick numbers from the caller ID pool at random instead of in turn"`
	PoolMaxCalls     uint32        `json:"pool_max_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of concurrent calls that may use the same number from the caller ID pool; default: no limit"`
	AuthUsername     string        `json:"auth_username,omitzero" maxLength:"256" doc:"The name with which we answer the carrier's authentication challenges, if it differs from the user name that we register; example: line7@carrier.example; default: the user name"`
	Username         string        `json:"username,omitzero" maxLength:"256" doc:"The user name with which we authenticate and register at the carrier, or with which a gateway with a dynamic address registers with us; example: trunk1"`
	Password         string        `json:"password,omitzero" writeOnly:"true" maxLength:"128" doc:"The password that belongs to the user name. It cannot be displayed after it is saved"`
	Realm            string        `json:"realm,omitzero" maxLength:"256" doc:"Answer authentication challenges only for this realm; example: sip.example.com; default: the realm of the first challenge"`
	Register         bool          `json:"register,omitzero" doc:"Register with the carrier's SIP registrar or H.323 gatekeeper, using the user name and password"`
	Expires          Seconds       `json:"expires,omitzero" minimum:"20" maximum:"7200" doc:"The expiry time that we request when we register; default: 3600 s"`
	ServiceAddress   string        `json:"service_address,omitzero" maxLength:"64" doc:"The service address (one of the cluster's IP addresses) from which we register with the carrier and send it calls; example: 192.0.2.10; default: any service address"`
	MappingGateway   string        `json:"mapping_gateway,omitzero" maxLength:"64" doc:"Handle calls that arrive through our registration with this carrier as if they came from this mapping gateway; default: chosen by source address"`
	AcceptAnySource  bool          `json:"accept_any_source,omitzero" doc:"Accept incoming calls for this registration from any IP address, not only from the carrier. Anyone who learns our registered SIP address can then send calls"`
	Transit          bool          `json:"transit,omitzero" doc:"Allow calls that arrive through our registration with this carrier to go out again through routing gateways. Otherwise, these calls can reach only phones"`
	Dynamic          bool          `json:"dynamic,omitzero" doc:"The gateway has no fixed address, and registers with this switch under the user name. Calls go to the address from which it has registered"`
	GatekeeperPort   uint16        `json:"gatekeeper_port,omitzero" minimum:"0" maximum:"65535" doc:"The UDP port of the carrier's gatekeeper, at the gateway's first IP address; default: 1719"`
	GatekeeperID     string        `json:"gatekeeper_id,omitzero" maxLength:"64" doc:"Register only with the gatekeeper that has this identifier (zone name); example: zone1; default: any gatekeeper"`
	CallContact      bool          `json:"call_contact,omitzero" doc:"Send calls to the unchanged Contact URI that the gateway has registered, with the called number only in the To header. Softphones need this. Otherwise the called number replaces the user part of the URI"`
	Unregister       string        `json:"unregister,omitzero" enum:"own,never,all" doc:"Which contacts we remove from the carrier's registrar. The value \"own\" removes our contact when we stop registering. The value \"all\" also removes all contacts of the user name before we register. With \"never\", contacts only expire; default: own"`
	Publish          Seconds       `json:"publish,omitzero" minimum:"20" maximum:"7200" doc:"While we register with the carrier, also tell it by PUBLISH (RFC 3903) that we are available, and request this expiry time; default: no PUBLISH"`
	NoFastConnect    bool          `json:"no_fast_connect,omitzero" doc:"Negotiate the audio by H.245 (slow start) instead of Fast Connect. Use this if calls with this gateway connect without audio"`
	NoTunnelling     bool          `json:"no_tunnelling,omitzero" doc:"Send H.245 messages on a separate TCP connection instead of inside the call signalling messages"`
	G729Names        string        `json:"g729_names,omitzero" enum:"both,g729,g729a" doc:"The names under which G.729 is offered to this gateway. The audio is the same, but some gateways accept only one of the names; default: both"`
	Media            string        `json:"media,omitzero" enum:"auto,on,off,must-on" doc:"Whether the switch relays the audio (RTP). The audio bypasses the switch only if both gateways of the call are set to \"off\", or if one is set to \"off\" and the other to \"auto\"; default: auto"`
	RTPSource        string        `json:"rtp_source,omitzero" enum:"auto,strict,any" doc:"The addresses from which the switch accepts this device's RTP. The value \"strict\" accepts only the address in the SDP. The value \"auto\" also accepts a device behind NAT. The value \"any\" accepts the first address that sends RTP; default: auto"`
	NAT              bool          `json:"nat,omitzero" doc:"During a call, send SIP requests to the device's source address instead of the address in its Contact header"`
	Rules            NumberRules   `json:"rules,omitzero" doc:"Rules that filter and rewrite caller and callee numbers"`
	Profile          Profile       `json:"profile,omitzero" doc:"Signalling and media options for the device or network on the other side"`
}

// Entity implements [Settings].
func (RoutingSettings) Entity() string { return "routing gateway" }

// RoutingGateways returns a page of routing gateways in the order of their names.
func (c *Client) RoutingGateways(ctx context.Context, q ObjectQuery) (List[RoutingGateway], error) {
	return fetch[RoutingGateway](ctx, c, "/gateways/routing", q.values())
}

// RoutingGateway returns the routing gateway with the given name.
func (c *Client) RoutingGateway(ctx context.Context, id string) (out RoutingGateway, r Receipt, err error) {
	r, err = c.get(ctx, "/gateways/routing"+path(id), nil, &out)
	return out, r, err
}

// PutRoutingGateway creates the routing gateway with the given name, or replaces all its settings.
func (c *Client) PutRoutingGateway(ctx context.Context, id string, s RoutingSettings, on ...Condition) (out RoutingGateway, r Receipt, err error) {
	r, err = c.replace(ctx, "/gateways/routing"+path(id), s, &out, on...)
	return out, r, err
}

// PatchRoutingGateway changes some settings of the routing gateway with the given name.
func (c *Client) PatchRoutingGateway(ctx context.Context, id string, p Patch, on ...Condition) (out RoutingGateway, r Receipt, err error) {
	r, err = c.patch(ctx, "/gateways/routing"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteRoutingGateway removes the routing gateway with the given name, unless it is in use.
func (c *Client) DeleteRoutingGateway(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/gateways/routing", id)
}

// MappingSettings is what operators decide about mapping gateways.
type MappingSettings struct {
	Account          string      `json:"account" maxLength:"64" doc:"The customer that pays for these calls. A gateway that only delivers calls to DIDs may belong to a carrier"`
	RateTable        string      `json:"rate_table,omitzero" maxLength:"64" doc:"Price these calls with this rate table instead of the account's rate table; default: the account's rate table"`
	Addrs            []string    `json:"addrs,omitzero" nullable:"false" maxItems:"32" doc:"The addresses or networks from which the customer sends calls. Leave empty to identify the customer by user name and password only; example: 203.0.113.10,198.51.100.0/24"`
	Port             uint16      `json:"port,omitzero" minimum:"0" maximum:"65535" doc:"Accept calls only from this SIP port; example: 5060; default: any port"`
	Username         string      `json:"username,omitzero" maxLength:"64" doc:"With SIP, require digest authentication with this user name, and let the gateway register. With H.323, require the gateway to register with this H.323 ID. If empty, the IP address alone identifies the customer; example: trunk1"`
	Password         string      `json:"password,omitzero" writeOnly:"true" maxLength:"128" doc:"The password that belongs to the user name. It cannot be displayed after it is saved"`
	TechPrefix       string      `json:"tech_prefix,omitzero" maxLength:"63" doc:"Digits that the customer dials before each number, so that several gateways can share one IP address. The switch removes these digits from the called number; example: 7001"`
	Protocol         string      `json:"protocol,omitzero" enum:"sip,h323" doc:"The protocol in which the customer sends calls. A customer that uses both protocols needs one gateway for each; default: sip"`
	TlsNames         []string    `json:"tls_names,omitzero" nullable:"false" maxItems:"8" doc:"Accept TLS connections from the gateway's IP addresses only if the peer's certificate is valid for one of these names; example: sbc.example.com; default: no name is required"`
	Note             string      `json:"note,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
	Disabled         bool        `json:"disabled,omitzero" doc:"Stop new calls on this gateway. Calls in progress continue"`
	MaxCalls         uint32      `json:"max_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of calls in progress at the same time; default: no limit"`
	MaxCPS           uint32      `json:"max_cps,omitzero" minimum:"0" maximum:"4294967295" doc:"Reject new calls above this rate (CPS); default: 200 on each node"`
	MaxCPSByIp       uint32      `json:"max_cps_by_ip,omitzero" minimum:"0" maximum:"4294967295" doc:"Reject new calls from one IP address above this number per second; default: no limit"`
	TimeRules        []string    `json:"time_rules,omitzero" nullable:"false" maxItems:"8" doc:"Rules that change limits and number rules during certain hours. The first rule whose hours match applies"`
	Routes           []string    `json:"routes,omitzero" nullable:"false" maxItems:"4096" doc:"Send calls only to these routing gateways; default: all gateways"`
	DenyRoutes       bool        `json:"deny_routes,omitzero" doc:"Turn the list of routing gateways and gateway groups into a deny list. Calls may then use every routing gateway except the listed ones"`
	RouteGroups      []string    `json:"route_groups,omitzero" nullable:"false" maxItems:"4096" doc:"Treat all gateways in these groups as if they were in the list of allowed routing gateways"`
	RouteOrder       string      `json:"route_order,omitzero" doc:"The criteria by which routing gateways are sorted, most important first. Choose from \"cost\", \"asr\", \"acd\", \"pdd\", \"load\", \"prefix\", \"priority\" and \"share\". Put \"cost\" first for least-cost routing; example: cost,asr; default: prefix,priority,share (parameter ROUTE_ORDER)"`
	SameAreaRates    string      `json:"same_area_rates,omitzero" maxLength:"64" doc:"Price calls within one area, such as intrastate calls, with this rate table"`
	UnknownAreaRates string      `json:"unknown_area_rates,omitzero" maxLength:"64" doc:"Price a call with this rate table if its caller or callee belongs to no area"`
	AllowTransfer    bool        `json:"allow_transfer,omitzero" doc:"Accept this gateway's requests to transfer a call (SIP REFER). The gateway's account pays for the new call"`
	DeliversDIDs     bool        `json:"delivers_dids,omitzero" doc:"A carrier sends the calls to our DIDs through this gateway. The DID's customer pays for such a call, and the gateway's account does not. If the account is a carrier, the gateway can call only DIDs"`
	OwnCallers       bool        `json:"own_callers,omitzero" doc:"Reject a call unless its caller number is a DID or phone of the gateway's account, or is on the account's list of own numbers"`
	NoFastConnect    bool        `json:"no_fast_connect,omitzero" doc:"Negotiate the audio by H.245 (slow start) instead of Fast Connect. Use this if calls with this gateway connect without audio"`
	NoTunnelling     bool        `json:"no_tunnelling,omitzero" doc:"Send H.245 messages on a separate TCP connection instead of inside the call signalling messages"`
	G729Names        string      `json:"g729_names,omitzero" enum:"both,g729,g729a" doc:"The names under which G.729 is offered to this gateway. The audio is the same, but some gateways accept only one of the names; default: both"`
	Media            string      `json:"media,omitzero" enum:"auto,on,off,must-on" doc:"Whether the switch relays the audio (RTP). The audio bypasses the switch only if both gateways of the call are set to \"off\", or if one is set to \"off\" and the other to \"auto\"; default: auto"`
	RTPSource        string      `json:"rtp_source,omitzero" enum:"auto,strict,any" doc:"The addresses from which the switch accepts this device's RTP. The value \"strict\" accepts only the address in the SDP. The value \"auto\" also accepts a device behind NAT. The value \"any\" accepts the first address that sends RTP; default: auto"`
	NAT              bool        `json:"nat,omitzero" doc:"During a call, send SIP requests to the device's source address instead of the address in its Contact header"`
	Rules            NumberRules `json:"rules,omitzero" doc:"Rules that filter and rewrite caller and callee numbers"`
	Profile          Profile     `json:"profile,omitzero" doc:"Signalling and media options for the device or network on the other side"`
}

// Entity implements [Settings].
func (MappingSettings) Entity() string { return "mapping gateway" }

// MappingGateways returns a page of mapping gateways in the order of their names.
func (c *Client) MappingGateways(ctx context.Context, q ObjectQuery) (List[MappingGateway], error) {
	return fetch[MappingGateway](ctx, c, "/gateways/mapping", q.values())
}

// MappingGateway returns the mapping gateway with the given name.
func (c *Client) MappingGateway(ctx context.Context, id string) (out MappingGateway, r Receipt, err error) {
	r, err = c.get(ctx, "/gateways/mapping"+path(id), nil, &out)
	return out, r, err
}

// PutMappingGateway creates the mapping gateway with the given name, or replaces all its settings.
func (c *Client) PutMappingGateway(ctx context.Context, id string, s MappingSettings, on ...Condition) (out MappingGateway, r Receipt, err error) {
	r, err = c.replace(ctx, "/gateways/mapping"+path(id), s, &out, on...)
	return out, r, err
}

// PatchMappingGateway changes some settings of the mapping gateway with the given name.
func (c *Client) PatchMappingGateway(ctx context.Context, id string, p Patch, on ...Condition) (out MappingGateway, r Receipt, err error) {
	r, err = c.patch(ctx, "/gateways/mapping"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteMappingGateway removes the mapping gateway with the given name, unless it is in use.
func (c *Client) DeleteMappingGateway(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/gateways/mapping", id)
}

// LookupSettings is what operators decide about lookups.
type LookupSettings struct {
	Disabled        bool     `json:"disabled,omitzero" doc:"Turn this lookup off, so that calls are routed without it"`
	MappingGateways []string `json:"mapping_gateways,omitzero" nullable:"false" maxItems:"256" doc:"Look up only the calls from these mapping gateways; default: all mapping gateways and phones"`
	Prefixes        []string `json:"prefixes,omitzero" nullable:"false" maxItems:"4096" doc:"Look up only called numbers that start with these prefixes; example: 1,44; default: all numbers"`
	Table           string   `json:"table,omitzero" maxLength:"64" doc:"The number table that maps ported numbers to their routing numbers"`
	URL             string   `json:"url,omitzero" maxLength:"256" doc:"The server to query for numbers that are not in the table. Enter an HTTPS URL that contains {callee} or {caller}, enum://HOST/SUFFIX for an ENUM server, or sip:HOST:PORT for a SIP redirect server; example: https://lrn.example.com/{callee}"`
	Password        string   `json:"password,omitzero" writeOnly:"true" maxLength:"128" doc:"The secret for the lookup server. It is sent as a bearer token, or replaces {password} in the URL. A SIP server gets it by digest authentication. It cannot be displayed after it is saved"`
	Timeout         Seconds  `json:"timeout,omitzero" minimum:"0" maximum:"2" doc:"How long a call waits for the server's answer; default: 500ms"`
	Cache           Seconds  `json:"cache,omitzero" minimum:"0" maximum:"2678400" doc:"How long a node reuses an answer before it asks again; default: 3600 s; no caching for a SIP server"`
	Required        bool     `json:"required,omitzero" doc:"Reject the call if the server does not answer. Otherwise the call is routed as dialled"`
	RoutingFrom     string   `json:"routing_from,omitzero" enum:"auto,rn,user,none" doc:"Where the Contact header of a SIP server's redirect has the routing number. The value \"auto\" uses the parameter rn if there is one, and otherwise the user part; default: auto"`
	Signs           bool     `json:"signs,omitzero" doc:"The SIP server is a STIR/SHAKEN signing service. The Identity header of its redirect is added to unsigned calls"`
	BlockCategories []string `json:"block_categories,omitzero" nullable:"false" maxItems:"32" doc:"Reject a call if the HTTP server puts it into one of these categories. If the server returns a bit mask, enter the values of the bits; example: spam,fraud; default: none"`
	Rewrite         string   `json:"rewrite,omitzero" enum:"none,caller,callee,both" doc:"The numbers that the HTTP server may replace, with the fields caller and callee of its answer; default: none"`
}

// Entity implements [Settings].
func (LookupSettings) Entity() string { return "lookup" }

// Lookups returns a page of lookups in the order of their names.
func (c *Client) Lookups(ctx context.Context, q ObjectQuery) (List[Lookup], error) {
	return fetch[Lookup](ctx, c, "/lookups", q.values())
}

// Lookup returns the lookup with the given name.
func (c *Client) Lookup(ctx context.Context, id string) (out Lookup, r Receipt, err error) {
	r, err = c.get(ctx, "/lookups"+path(id), nil, &out)
	return out, r, err
}

// PutLookup creates the lookup with the given name, or replaces all its settings.
func (c *Client) PutLookup(ctx context.Context, id string, s LookupSettings, on ...Condition) (out Lookup, r Receipt, err error) {
	r, err = c.replace(ctx, "/lookups"+path(id), s, &out, on...)
	return out, r, err
}

// PatchLookup changes some settings of the lookup with the given name.
func (c *Client) PatchLookup(ctx context.Context, id string, p Patch, on ...Condition) (out Lookup, r Receipt, err error) {
	r, err = c.patch(ctx, "/lookups"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteLookup removes the lookup with the given name, unless it is in use.
func (c *Client) DeleteLookup(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/lookups", id)
}

// DomainSettings is what operators decide about domains.
type DomainSettings struct {
	Account string `json:"account" maxLength:"64" doc:"Only phones of this account can be in the domain. If the account is a reseller, the phones of its customers can be in the domain too"`
	Note    string `json:"note,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
}

// Entity implements [Settings].
func (DomainSettings) Entity() string { return "domain" }

// Domains returns a page of domains in the order of their names.
func (c *Client) Domains(ctx context.Context, q ObjectQuery) (List[Domain], error) {
	return fetch[Domain](ctx, c, "/domains", q.values())
}

// Domain returns the domain with the given name.
func (c *Client) Domain(ctx context.Context, id string) (out Domain, r Receipt, err error) {
	r, err = c.get(ctx, "/domains"+path(id), nil, &out)
	return out, r, err
}

// PutDomain creates the domain with the given name, or replaces all its settings.
func (c *Client) PutDomain(ctx context.Context, id string, s DomainSettings, on ...Condition) (out Domain, r Receipt, err error) {
	r, err = c.replace(ctx, "/domains"+path(id), s, &out, on...)
	return out, r, err
}

// PatchDomain changes some settings of the domain with the given name.
func (c *Client) PatchDomain(ctx context.Context, id string, p Patch, on ...Condition) (out Domain, r Receipt, err error) {
	r, err = c.patch(ctx, "/domains"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteDomain removes the domain with the given name, unless it is in use.
func (c *Client) DeleteDomain(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/domains", id)
}

// PhoneSettings is what operators decide about phones.
type PhoneSettings struct {
	Account           string         `json:"account" maxLength:"64" doc:"The customer that pays for these calls"`
	RateTable         string         `json:"rate_table,omitzero" maxLength:"64" doc:"Price these calls with this rate table instead of the account's rate table; default: the account's rate table"`
	User              string         `json:"user,omitzero" maxLength:"64" doc:"The user name with which the phone authenticates; example: alice; default: the phone's extension, or else its number"`
	Password          string         `json:"password,omitzero" writeOnly:"true" maxLength:"128" doc:"At least 8 characters. It must not contain the user name or phone number, and cannot be displayed after it is saved"`
	Aliases           []string       `json:"aliases,omitzero" nullable:"false" maxItems:"1000" doc:"Calls to these numbers also ring this phone, and the phone may use them as its caller ID; example: 442079460001,442079460002"`
	Domain            string         `json:"domain,omitzero" maxLength:"64" doc:"The SIP domain in which the phone registers and dials extensions. After a change, set the password again; default: no domain"`
	Extension         string         `json:"extension,omitzero" maxLength:"63" doc:"The short number by which the other phones of the domain call this phone. Other domains may use the same extension; example: 100"`
	Internal          bool           `json:"internal,omitzero" doc:"Let only the phones of the same domain call this phone's number. Anyone can still call its additional numbers (DIDs)"`
	MonthlyFee        billing.Amount `json:"monthly_fee,omitzero" doc:"A fee that is charged to the phone's account at the start of each month; example: 5.00"`
	MonthlyMin        billing.Amount `json:"monthly_min,omitzero" doc:"If the phone's calls cost less than this in a full month, the shortfall is charged at the end of the month; example: 10.00"`
	MonthlyMax        billing.Amount `json:"monthly_max,omitzero" doc:"Reject calls once the phone has spent this much in a month, before tax; example: 100.00; default: no limit"`
	LockIn            bool           `json:"lock_in,omitzero" doc:"Reject all calls to this phone"`
	LockOut           bool           `json:"lock_out,omitzero" doc:"Reject all calls from this phone"`
	MaxIn             uint32         `json:"max_in,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of concurrent calls to this phone; default: no limit"`
	MaxOut            uint32         `json:"max_out,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of concurrent calls from this phone; default: no limit"`
	MaxCalls          uint32         `json:"max_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of incoming and outgoing calls together; default: no limit"`
	MaxContacts       uint8          `json:"max_contacts,omitzero" minimum:"0" maximum:"32" doc:"How many devices may be registered for this phone at the same time; default: 10, or 1 if SS_ENDPOINT_REGISTER_REPLACE is set"`
	TimeRules         []string       `json:"time_rules,omitzero" nullable:"false" maxItems:"8" doc:"Rules that change limits and number rules during certain hours. The first rule whose hours match applies"`
	Routes            []string       `json:"routes,omitzero" nullable:"false" maxItems:"4096" doc:"Send calls only to these routing gateways; default: all gateways"`
	DenyRoutes        bool           `json:"deny_routes,omitzero" doc:"Turn the list of routing gateways and gateway groups into a deny list. Calls may then use every routing gateway except the listed ones"`
	RouteGroups       []string       `json:"route_groups,omitzero" nullable:"false" maxItems:"4096" doc:"Treat all gateways in these groups as if they were in the list of allowed routing gateways"`
	RouteOrder        string         `json:"route_order,omitzero" doc:"The criteria by which routing gateways are sorted, most important first. Choose from \"cost\", \"asr\", \"acd\", \"pdd\", \"load\", \"prefix\", \"priority\" and \"share\". Put \"cost\" first for least-cost routing; example: cost,asr; default: prefix,priority,share (parameter ROUTE_ORDER)"`
	InboundCallerPlan []Transform    `json:"inbound_caller_plan,omitzero" nullable:"false" maxItems:"1024" doc:"Rules that rewrite the caller number in calls to this phone; example: 44:0"`
	InboundCalleePlan []Transform    `json:"inbound_callee_plan,omitzero" nullable:"false" maxItems:"1024" doc:"Rules that rewrite the called number in calls to this phone; example: 44:0"`
	DoNotDisturb      bool           `json:"do_not_disturb,omitzero" doc:"The phone does not ring. Calls are handled as if the phone were busy"`
	ForwardAlways     []string       `json:"forward_always,omitzero" nullable:"false" maxItems:"5" doc:"Forward all calls to these numbers. Enter \"voicemail\" to let the caller leave a message. The phone's account pays for forwarded calls; example: 442079460001,voicemail"`
	ForwardBusy       []string       `json:"forward_busy,omitzero" nullable:"false" maxItems:"5" doc:"Forward calls to these numbers if the phone is busy, declines the call or is set to do not disturb; example: 442079460001,voicemail"`
	ForwardNoAnswer   []string       `json:"forward_no_answer,omitzero" nullable:"false" maxItems:"5" doc:"Forward calls to these numbers if the phone rings and nobody answers; example: 442079460001,voicemail"`
	ForwardOffline    []string       `json:"forward_offline,omitzero" nullable:"false" maxItems:"5" doc:"Forward calls to these numbers if the phone is not registered or cannot be reached; example: 442079460001,voicemail"`
	ForwardAfter      Seconds        `json:"forward_after,omitzero" minimum:"0" maximum:"3162240000" doc:"How long the phone or a forwarding number rings before the call is forwarded to the next number; default: 20s"`
	ForwardScheduled  []string       `json:"forward_scheduled,omitzero" nullable:"false" maxItems:"5" doc:"Forward all calls to these numbers during the forwarding hours; example: 442079460001,voicemail"`
	ForwardHours      string         `json:"forward_hours,omitzero" maxLength:"256" doc:"The hours during which scheduled forwarding applies. Enter days and times, or the name of a period in the calendar; example: mon-fri 08:00-18:00"`
	ForwardCalendar   string         `json:"forward_calendar,omitzero" maxLength:"64" doc:"The calendar that supplies the time zone, holidays and named periods; default: the system time zone, no holidays"`
	VoicemailTo       []string       `json:"voicemail_to,omitzero" nullable:"false" maxItems:"32" doc:"Mail each voice message to these addresses, as a WAV file; example: alice@example.com"`
	VoicemailGreeting string         `json:"voicemail_greeting,omitzero" maxLength:"64" doc:"The name of the sound that callers hear before they leave a message; example: alice; default: the built-in greeting"`
	NoTransfer        bool           `json:"no_transfer,omitzero" doc:"Reject the phone's requests to transfer a call (SIP REFER)"`
	ForwardOrder      string         `json:"forward_order,omitzero" enum:"in-order,random,all" doc:"The order in which the numbers of a forwarding list are called. The value \"all\" rings them together, and the first to answer gets the call. With the values \"random\" and \"all\", voicemail is tried last; default: in-order"`
	Media             string         `json:"media,omitzero" enum:"auto,on,off,must-on" doc:"Whether the switch relays the audio (RTP). The audio bypasses the switch only if both gateways of the call are set to \"off\", or if one is set to \"off\" and the other to \"auto\"; default: auto"`
	RTPSource         string         `json:"rtp_source,omitzero" enum:"auto,strict,any" doc:"The addresses from which the switch accepts this device's RTP. The value \"strict\" accepts only the address in the SDP. The value \"auto\" also accepts a device behind NAT. The value \"any\" accepts the first address that sends RTP; default: auto"`
	NAT               bool           `json:"nat,omitzero" doc:"During a call, send SIP requests to the device's source address instead of the address in its Contact header"`
	Rules             NumberRules    `json:"rules,omitzero" doc:"Rules that filter and rewrite caller and callee numbers"`
	Profile           Profile        `json:"profile,omitzero" doc:"Signalling and media options for the device or network on the other side"`
}

// Entity implements [Settings].
func (PhoneSettings) Entity() string { return "phone" }

// Phones returns a page of phones in the order of their names.
func (c *Client) Phones(ctx context.Context, q ObjectQuery) (List[Phone], error) {
	return fetch[Phone](ctx, c, "/phones", q.values())
}

// Phone returns the phone with the given name.
func (c *Client) Phone(ctx context.Context, id string) (out Phone, r Receipt, err error) {
	r, err = c.get(ctx, "/phones"+path(id), nil, &out)
	return out, r, err
}

// PutPhone creates the phone with the given name, or replaces all its settings.
func (c *Client) PutPhone(ctx context.Context, id string, s PhoneSettings, on ...Condition) (out Phone, r Receipt, err error) {
	r, err = c.replace(ctx, "/phones"+path(id), s, &out, on...)
	return out, r, err
}

// PatchPhone changes some settings of the phone with the given name.
func (c *Client) PatchPhone(ctx context.Context, id string, p Patch, on ...Condition) (out Phone, r Receipt, err error) {
	r, err = c.patch(ctx, "/phones"+path(id), p, &out, on...)
	return out, r, err
}

// DeletePhone removes the phone with the given name, unless it is in use.
func (c *Client) DeletePhone(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/phones", id)
}

// PackageSettings is what operators decide about packages.
type PackageSettings struct {
	Name      string         `json:"name,omitzero" maxLength:"64" doc:"The name of the package that customers see"`
	Currency  string         `json:"currency" maxLength:"64" doc:"Only accounts in this ISO 4217 currency can buy the package; example: USD"`
	Price     billing.Amount `json:"price,omitzero" doc:"The price of one purchase, or the fee for one subscription period; example: 9.90; default: 0"`
	Time      Seconds        `json:"time,omitzero" minimum:"1" maximum:"360000000" doc:"The talk time that one purchase or one period includes"`
	Prefixes  []string       `json:"prefixes,omitzero" nullable:"false" maxItems:"4096" doc:"The talk time can be used for numbers that start with these prefixes; example: 44,49; default: all numbers"`
	Validity  Seconds        `json:"validity,omitzero" minimum:"0" maximum:"3162240000" doc:"Unused talk time expires this long after the purchase; default: no expiry"`
	Priority  int32          `json:"priority,omitzero" minimum:"-2147483648" maximum:"2147483647" doc:"Packages with a lower number are used first. If the numbers are equal, the package that expires first is used, and then the oldest purchase; default: 0"`
	Hours     string         `json:"hours,omitzero" maxLength:"256" doc:"The talk time can be used only during these hours of the week; example: mon-fri 18:00-08:00; sat,sun; default: always"`
	Increment Seconds        `json:"increment,omitzero" minimum:"1" maximum:"3600" doc:"Talk time is deducted from the package in steps of this length. With steps of 60 seconds, every started minute counts in full; default: 1 s"`
	Period    string         `json:"period,omitzero" enum:"once,day,month,year" doc:"How often a subscription is charged and receives new talk time and call credit; default: once"`
	Gift      billing.Amount `json:"gift,omitzero" doc:"Money that the subscriber receives in each period and can spend only on calls. Unused credit expires at the end of the period; example: 5.00"`
	MinSpend  billing.Amount `json:"min_spend,omitzero" doc:"If the calls of a period cost less than this, the shortfall is charged at the end of the period; example: 20.00"`
	RateTable string         `json:"rate_table,omitzero" maxLength:"64" doc:"Subscribers pay the prices in this rate table for the numbers that it covers. Calls to other numbers are priced by the subscriber's usual rate table"`
}

// Entity implements [Settings].
func (PackageSettings) Entity() string { return "package" }

// Packages returns a page of packages in the order of their names.
func (c *Client) Packages(ctx context.Context, q ObjectQuery) (List[Package], error) {
	return fetch[Package](ctx, c, "/packages", q.values())
}

// Package returns the package with the given name.
func (c *Client) Package(ctx context.Context, id string) (out Package, r Receipt, err error) {
	r, err = c.get(ctx, "/packages"+path(id), nil, &out)
	return out, r, err
}

// PutPackage creates the package with the given name, or replaces all its settings.
func (c *Client) PutPackage(ctx context.Context, id string, s PackageSettings, on ...Condition) (out Package, r Receipt, err error) {
	r, err = c.replace(ctx, "/packages"+path(id), s, &out, on...)
	return out, r, err
}

// PatchPackage changes some settings of the package with the given name.
func (c *Client) PatchPackage(ctx context.Context, id string, p Patch, on ...Condition) (out Package, r Receipt, err error) {
	r, err = c.patch(ctx, "/packages"+path(id), p, &out, on...)
	return out, r, err
}

// DeletePackage removes the package with the given name, unless it is in use.
func (c *Client) DeletePackage(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/packages", id)
}

// SubscriptionSettings is what operators decide about subscriptions.
type SubscriptionSettings struct {
	Account  string          `json:"account" maxLength:"64" doc:"The customer that pays for the subscription"`
	Package  string          `json:"package" maxLength:"64" doc:"The package that is renewed each period"`
	Start    Time            `json:"start,omitzero" doc:"The first period starts at this time. A time in the past means now; example: 2030-01-01; default: immediately"`
	Until    Time            `json:"until,omitzero" doc:"No new period starts after this time. A period that is already paid for runs to its end; example: 2030-12-31; default: never"`
	Priority int32           `json:"priority,omitzero" minimum:"-2147483648" maximum:"2147483647" doc:"If a customer has several subscriptions, the one with the lowest priority number is used first for rates, call credit and talk time; default: 0"`
	Discount billing.Percent `json:"discount,omitzero" doc:"Reduces the fee of each period by this percentage; example: 10"`
	Unpaid   string          `json:"unpaid,omitzero" enum:"wait,skip,cancel" doc:"What happens when the account cannot pay for the next period; default: wait"`
}

// Entity implements [Settings].
func (SubscriptionSettings) Entity() string { return "subscription" }

// Subscriptions returns a page of subscriptions in the order of their names.
func (c *Client) Subscriptions(ctx context.Context, q ObjectQuery) (List[Subscription], error) {
	return fetch[Subscription](ctx, c, "/subscriptions", q.values())
}

// Subscription returns the subscription with the given name.
func (c *Client) Subscription(ctx context.Context, id string) (out Subscription, r Receipt, err error) {
	r, err = c.get(ctx, "/subscriptions"+path(id), nil, &out)
	return out, r, err
}

// PutSubscription creates the subscription with the given name, or replaces all its settings.
func (c *Client) PutSubscription(ctx context.Context, id string, s SubscriptionSettings, on ...Condition) (out Subscription, r Receipt, err error) {
	r, err = c.replace(ctx, "/subscriptions"+path(id), s, &out, on...)
	return out, r, err
}

// PatchSubscription changes some settings of the subscription with the given name.
func (c *Client) PatchSubscription(ctx context.Context, id string, p Patch, on ...Condition) (out Subscription, r Receipt, err error) {
	r, err = c.patch(ctx, "/subscriptions"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteSubscription removes the subscription with the given name, unless it is in use.
func (c *Client) DeleteSubscription(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/subscriptions", id)
}

// SinkSettings is what operators decide about sinks.
type SinkSettings struct {
	Type     string   `json:"type" enum:"file,postgres,clickhouse,webhook,radius,nats,otlp,events,hep,audit,s3,history,backup" doc:"The kind of target system. Most types receive CDRs, but these receive other data: \"events\" (events, by webhook), \"audit\" (the audit trail, by webhook), \"otlp\" (call traces), \"hep\" (SIP messages and RTCP), \"s3\" (recordings), \"backup\" (a continuous backup of the cluster) and \"history\" (the sealed history as Parquet files)"`
	URL      string   `json:"url,omitzero" maxLength:"256" doc:"The address of the target system, without a password; example: postgres://db.example.com/billing"`
	Username string   `json:"username,omitzero" maxLength:"64" doc:"The user name for signing in to the target system"`
	Password string   `json:"password,omitzero" writeOnly:"true" maxLength:"128" doc:"The password, token, shared secret or signing key. It cannot be displayed after it is saved"`
	Node     string   `json:"node,omitzero" maxLength:"64" doc:"Send the data only from this node. Required if the sink's type is \"file\": the files are then written on this node; example: n1; default: any node"`
	Paused   bool     `json:"paused,omitzero" doc:"Send nothing for now. CDRs are kept and sent after the pause"`
	Note     string   `json:"note,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
	Table    string   `json:"table,omitzero" maxLength:"48" doc:"The table that receives the CDRs. It is created if it does not exist; example: cdrs; default: tandem_cdr"`
	Subject  string   `json:"subject,omitzero" maxLength:"64" doc:"The JetStream subject under which CDRs are published; example: billing.cdr; default: tandem.cdr"`
	Format   string   `json:"format,omitzero" enum:"csv,jsonl,pipe" doc:"The format of the hourly CDR files; default: csv"`
	Region   string   `json:"region,omitzero" maxLength:"64" doc:"The region of the S3 bucket. Requests are signed for this region; example: eu-central-1; default: us-east-1"`
	KeepDays uint16   `json:"keep_days,omitzero" minimum:"0" maximum:"30" doc:"The number of days that a restore can go back, at most 30. Erased personal data stays in the backup for this long; default: 7"`
	Backfill bool     `json:"backfill,omitzero" doc:"When the sink is created, first send the CDRs that are already stored. If the sink's type is \"audit\", it first sends the last 20,000 changes in the audit trail"`
	Accounts []string `json:"accounts,omitzero" nullable:"false" maxItems:"256" doc:"Send only data about these accounts; default: all accounts"`
	Answered bool     `json:"answered,omitzero" doc:"Do not send the CDRs of unanswered calls"`
	Slow     Seconds  `json:"slow,omitzero" minimum:"0" maximum:"3162240000" doc:"Also trace calls whose post-dial delay is at least this long. Failed calls are always traced; default: 5s"`
	Topics   []string `json:"topics,omitzero" nullable:"false" maxItems:"7" enum:"call,balance,charge,phone,alarm,invoice,did" doc:"Send only events with these topics; default: all topics"`
	View     string   `json:"view,omitzero" enum:"full,customer" doc:"With \"customer\", send only the calls of the chosen customers, and leave empty the columns that a customer must not see, such as the carrier and the cost; default: full"`
}

// Entity implements [Settings].
func (SinkSettings) Entity() string { return "sink" }

// Sinks returns a page of sinks in the order of their names.
func (c *Client) Sinks(ctx context.Context, q ObjectQuery) (List[Sink], error) {
	return fetch[Sink](ctx, c, "/sinks", q.values())
}

// Sink returns the sink with the given name.
func (c *Client) Sink(ctx context.Context, id string) (out Sink, r Receipt, err error) {
	r, err = c.get(ctx, "/sinks"+path(id), nil, &out)
	return out, r, err
}

// PutSink creates the sink with the given name, or replaces all its settings.
func (c *Client) PutSink(ctx context.Context, id string, s SinkSettings, on ...Condition) (out Sink, r Receipt, err error) {
	r, err = c.replace(ctx, "/sinks"+path(id), s, &out, on...)
	return out, r, err
}

// PatchSink changes some settings of the sink with the given name.
func (c *Client) PatchSink(ctx context.Context, id string, p Patch, on ...Condition) (out Sink, r Receipt, err error) {
	r, err = c.patch(ctx, "/sinks"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteSink removes the sink with the given name, unless it is in use.
func (c *Client) DeleteSink(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/sinks", id)
}

// CertificateSettings is what operators decide about certificates.
type CertificateSettings struct {
	Names       []string `json:"names" nullable:"false" maxItems:"50" doc:"The certificate is valid for these names. Each name must resolve to nodes of this cluster, and those nodes need http.acme_listen in their configuration file; example: sip.example.com,console.example.com"`
	AcceptTerms bool     `json:"accept_terms,omitzero" doc:"Agree to the terms of service of the certificate authority. No certificate can be ordered without this"`
	Email       string   `json:"email,omitzero" maxLength:"256" doc:"The certificate authority may send notices to this address; example: noc@example.com"`
	Directory   string   `json:"directory,omitzero" maxLength:"256" doc:"Order the certificate from the ACME server with this directory URL; example: https://acme-staging-v02.api.letsencrypt.org/directory; default: Let's Encrypt"`
	Ecdsa       bool     `json:"ecdsa,omitzero" doc:"Use an ECDSA key instead of an RSA key. TLS handshakes then need less CPU time, but some older devices cannot connect"`
	Only        string   `json:"only,omitzero" enum:"sip,console" doc:"Present the certificate only on the SIP ports, or only on the port of the console and the API; default: both"`
}

// Entity implements [Settings].
func (CertificateSettings) Entity() string { return "certificate" }

// Certificates returns a page of certificates in the order of their names.
func (c *Client) Certificates(ctx context.Context, q ObjectQuery) (List[Certificate], error) {
	return fetch[Certificate](ctx, c, "/certificates", q.values())
}

// Certificate returns the certificate with the given name.
func (c *Client) Certificate(ctx context.Context, id string) (out Certificate, r Receipt, err error) {
	r, err = c.get(ctx, "/certificates"+path(id), nil, &out)
	return out, r, err
}

// PutCertificate creates the certificate with the given name, or replaces all its settings.
func (c *Client) PutCertificate(ctx context.Context, id string, s CertificateSettings, on ...Condition) (out Certificate, r Receipt, err error) {
	r, err = c.replace(ctx, "/certificates"+path(id), s, &out, on...)
	return out, r, err
}

// PatchCertificate changes some settings of the certificate with the given name.
func (c *Client) PatchCertificate(ctx context.Context, id string, p Patch, on ...Condition) (out Certificate, r Receipt, err error) {
	r, err = c.patch(ctx, "/certificates"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteCertificate removes the certificate with the given name, unless it is in use.
func (c *Client) DeleteCertificate(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/certificates", id)
}

// PaymentProviderSettings is what operators decide about payment providers.
type PaymentProviderSettings struct {
	Type          string         `json:"type" enum:"stripe,webhook" doc:"Stripe Checkout, or any other provider that reports payments through a signed webhook"`
	Name          string         `json:"name,omitzero" maxLength:"64" doc:"Customers see this name when they choose how to pay; example: Credit card; default: the provider's ID"`
	Reseller      string         `json:"reseller,omitzero" maxLength:"64" doc:"This reseller receives the money, and only its customers can pay through the provider; default: your own customers pay you"`
	Currencies    []string       `json:"currencies,omitzero" nullable:"false" maxItems:"32" doc:"Offer the provider only to accounts in these currencies; example: EUR,USD; default: all currencies"`
	Minimum       billing.Amount `json:"minimum,omitzero" doc:"Reject top-ups below this amount, in the account's currency. Invoice payments have no minimum; example: 10.00; default: no limit"`
	Maximum       billing.Amount `json:"maximum,omitzero" doc:"Reject top-ups above this amount, in the account's currency. This limits the loss from one payment with a stolen card; example: 500.00; default: no limit"`
	Disabled      bool           `json:"disabled,omitzero" doc:"Stop offering the provider to customers. Payments and refunds that it reports are still booked"`
	WebhookSecret string         `json:"webhook_secret,omitzero" writeOnly:"true" maxLength:"128" doc:"The secret with which the provider signs its notices, at least 16 characters long. It cannot be displayed after it is saved"`
	ApiKey        string         `json:"api_key,omitzero" writeOnly:"true" maxLength:"128" doc:"A secret or restricted Stripe key that may create Checkout Sessions. It cannot be displayed after it is saved"`
	ReturnURL     string         `json:"return_url,omitzero" maxLength:"256" doc:"The public address of the portal. Customers are sent back to it after they have paid; example: https://portal.example.com/"`
	URL           string         `json:"url,omitzero" maxLength:"256" doc:"For a webhook provider, its payment page. Tandem fills in {checkout}, {account}, {amount}, {currency} and {return_url}. For Stripe, leave this empty unless you use a proxy or a test server; example: https://pay.example.com/?order={checkout}&amount={amount}&currency={currency}"`
}

// Entity implements [Settings].
func (PaymentProviderSettings) Entity() string { return "payment provider" }

// PaymentProviders returns a page of payment providers in the order of their names.
func (c *Client) PaymentProviders(ctx context.Context, q ObjectQuery) (List[PaymentProvider], error) {
	return fetch[PaymentProvider](ctx, c, "/payment-providers", q.values())
}

// PaymentProvider returns the payment provider with the given name.
func (c *Client) PaymentProvider(ctx context.Context, id string) (out PaymentProvider, r Receipt, err error) {
	r, err = c.get(ctx, "/payment-providers"+path(id), nil, &out)
	return out, r, err
}

// PutPaymentProvider creates the payment provider with the given name, or replaces all its settings.
func (c *Client) PutPaymentProvider(ctx context.Context, id string, s PaymentProviderSettings, on ...Condition) (out PaymentProvider, r Receipt, err error) {
	r, err = c.replace(ctx, "/payment-providers"+path(id), s, &out, on...)
	return out, r, err
}

// PatchPaymentProvider changes some settings of the payment provider with the given name.
func (c *Client) PatchPaymentProvider(ctx context.Context, id string, p Patch, on ...Condition) (out PaymentProvider, r Receipt, err error) {
	r, err = c.patch(ctx, "/payment-providers"+path(id), p, &out, on...)
	return out, r, err
}

// DeletePaymentProvider removes the payment provider with the given name, unless it is in use.
func (c *Client) DeletePaymentProvider(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/payment-providers", id)
}

// MenuStep is a value of "steps".
type MenuStep struct {
	Name    string  `json:"name" maxLength:"64" doc:"The name by which other steps refer to this step. If this step is named choice, later steps can use {choice} to insert the digits or the HTTP response that it received; example: choice"`
	Action  string  `json:"action" enum:"play,collect,branch,ask,dial,hangup,card,balance,topup,echo" doc:"What the step does"`
	Say     string  `json:"say,omitzero" maxLength:"160" doc:"The prompts or uploaded sounds that the step plays first, separated by spaces; example: welcome enter-number"`
	Value   string  `json:"value,omitzero" maxLength:"256" doc:"The meaning depends on the step's action. For \"branch\", enter which keys lead to which step, such as 1=sales 2=support. For \"ask\", enter the URL to request. For \"dial\", enter the number to call; example: 1=sales 2=support"`
	Next    string  `json:"next,omitzero" maxLength:"64" doc:"The step that follows if this step succeeds. If a \"dial\" step has no next step, the call ends; example: choice; default: the following step"`
	Else    string  `json:"else,omitzero" maxLength:"64" doc:"The step that follows if this step fails or times out. A \"branch\" step also continues there if the caller's input matches none of its choices; example: choice; default: ask again or hang up"`
	Digits  uint8   `json:"digits,omitzero" minimum:"0" maximum:"63" doc:"In a step that collects digits, stop reading keys after this many digits. The caller can finish earlier by pressing #; default: until the # key"`
	Timeout Seconds `json:"timeout,omitzero" minimum:"0" maximum:"600" doc:"How long the step waits for each key press (default 6 s) or for an HTTP response (default 2 s). If the step's action is \"echo\", this is the length of the echo test (default 300 s)"`
	Tries   uint8   `json:"tries,omitzero" minimum:"0" maximum:"20" doc:"How many times a caller may reach this step before the switch hangs up. This prevents endless loops; default: 3"`
	Secret  bool    `json:"secret,omitzero" doc:"Treat the collected digits as a secret, such as a PIN. They do not appear in events, and are erased after the menu's next HTTP request"`
}

// MenuSettings is what operators decide about menus.
type MenuSettings struct {
	Steps   []MenuStep `json:"steps" nullable:"false" maxItems:"64" doc:"The steps of the menu. A call begins at the first step; example: hello|play|welcome,bye|hangup|goodbye"`
	Account string     `json:"account,omitzero" maxLength:"64" doc:"The customer account that pays for calls that the menu places. If the caller has signed in with a calling card, the card pays instead"`
	Memo    string     `json:"memo,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
}

// Entity implements [Settings].
func (MenuSettings) Entity() string { return "menu" }

// Menus returns a page of menus in the order of their names.
func (c *Client) Menus(ctx context.Context, q ObjectQuery) (List[Menu], error) {
	return fetch[Menu](ctx, c, "/menus", q.values())
}

// Menu returns the menu with the given name.
func (c *Client) Menu(ctx context.Context, id string) (out Menu, r Receipt, err error) {
	r, err = c.get(ctx, "/menus"+path(id), nil, &out)
	return out, r, err
}

// PutMenu creates the menu with the given name, or replaces all its settings.
func (c *Client) PutMenu(ctx context.Context, id string, s MenuSettings, on ...Condition) (out Menu, r Receipt, err error) {
	r, err = c.replace(ctx, "/menus"+path(id), s, &out, on...)
	return out, r, err
}

// PatchMenu changes some settings of the menu with the given name.
func (c *Client) PatchMenu(ctx context.Context, id string, p Patch, on ...Condition) (out Menu, r Receipt, err error) {
	r, err = c.patch(ctx, "/menus"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteMenu removes the menu with the given name, unless it is in use.
func (c *Client) DeleteMenu(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/menus", id)
}

// AccessNumberSettings is what operators decide about access numbers.
type AccessNumberSettings struct {
	Service     string `json:"service" enum:"menu,cards,callback,echo" doc:"The service that answers calls to this number: a voice menu, calling cards, a callback or an echo test"`
	Menu        string `json:"menu,omitzero" maxLength:"64" doc:"The voice menu that callers hear. The calling card, callback and echo test services each have a built-in menu, which is used if you leave this empty"`
	Language    string `json:"language,omitzero" maxLength:"64" doc:"Play the prompts that were uploaded for this language; example: de; default: en"`
	Free        bool   `json:"free,omitzero" doc:"Never charge calls to this number. Otherwise a call is charged if the caller's rate table has a rate for the number"`
	ExitPrefix  string `json:"exit_prefix,omitzero" maxLength:"63" doc:"Remove this international prefix from the start of the numbers that the menu dials; example: 00"`
	FirstPayer  string `json:"first_payer,omitzero" maxLength:"64" doc:"In a callback, the customer account that pays for the first call, from the switch to the caller; default: the caller's card or account"`
	SecondPayer string `json:"second_payer,omitzero" maxLength:"64" doc:"In a callback, the switch calls the caller back, and the caller then dials a destination. This customer account pays for the call to that destination; default: the caller's card or account"`
	Memo        string `json:"memo,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
}

// Entity implements [Settings].
func (AccessNumberSettings) Entity() string { return "access number" }

// AccessNumbers returns a page of access numbers in the order of their names.
func (c *Client) AccessNumbers(ctx context.Context, q ObjectQuery) (List[AccessNumber], error) {
	return fetch[AccessNumber](ctx, c, "/access-numbers", q.values())
}

// AccessNumber returns the access number with the given name.
func (c *Client) AccessNumber(ctx context.Context, id string) (out AccessNumber, r Receipt, err error) {
	r, err = c.get(ctx, "/access-numbers"+path(id), nil, &out)
	return out, r, err
}

// PutAccessNumber creates the access number with the given name, or replaces all its settings.
func (c *Client) PutAccessNumber(ctx context.Context, id string, s AccessNumberSettings, on ...Condition) (out AccessNumber, r Receipt, err error) {
	r, err = c.replace(ctx, "/access-numbers"+path(id), s, &out, on...)
	return out, r, err
}

// PatchAccessNumber changes some settings of the access number with the given name.
func (c *Client) PatchAccessNumber(ctx context.Context, id string, p Patch, on ...Condition) (out AccessNumber, r Receipt, err error) {
	r, err = c.patch(ctx, "/access-numbers"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteAccessNumber removes the access number with the given name, unless it is in use.
func (c *Client) DeleteAccessNumber(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/access-numbers", id)
}

// DIDSettings is what operators decide about DIDs.
type DIDSettings struct {
	Last                 string         `json:"last,omitzero" maxLength:"63" doc:"Makes this DID a range that ends at this number. A range is rented and routed as a whole, and its fees are for the whole range; example: 442079460099; default: a single number"`
	Account              string         `json:"account,omitzero" maxLength:"64" doc:"The customer that rents the DID and pays for its incoming calls. Clear this setting to release the DID"`
	ReservedFor          string         `json:"reserved_for,omitzero" maxLength:"64" doc:"Keep the DID for this customer. No other customer can get it"`
	Offered              bool           `json:"offered,omitzero" doc:"Customers may pick the DID in the portal while it is free. This needs a currency"`
	NoRest               bool           `json:"no_rest,omitzero" doc:"Another customer may get the DID as soon as it is released. Otherwise the DID first rests for DID_REST_DAYS"`
	Gone                 bool           `json:"gone,omitzero" doc:"The DID was returned to its supplier or ported away. Its fees stop, and calls to it are routed like calls to any other number"`
	Note                 string         `json:"note,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
	Gateway              string         `json:"gateway,omitzero" maxLength:"64" doc:"Send calls to this routing gateway, such as the customer's PBX. The gateway's account is not paid for these calls"`
	Phone                string         `json:"phone,omitzero" maxLength:"64" doc:"Send calls to this phone of the customer"`
	AccessNumber         string         `json:"access_number,omitzero" maxLength:"64" doc:"Answer calls with the voice menu or service of this access number"`
	Forward              string         `json:"forward,omitzero" maxLength:"63" doc:"Forward calls to this number. The customer also pays for the outgoing call, at its usual rates; example: 447700900123"`
	MaxCalls             uint32         `json:"max_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of concurrent calls to the DID. Further callers get a busy signal; default: no limit"`
	FallbackGateway      string         `json:"fallback_gateway,omitzero" maxLength:"64" doc:"If the target is unreachable, is busy or does not answer, send the call to this routing gateway"`
	FallbackPhone        string         `json:"fallback_phone,omitzero" maxLength:"64" doc:"If the target is unreachable, is busy or does not answer, send the call to this phone of the customer"`
	FallbackAccessNumber string         `json:"fallback_access_number,omitzero" maxLength:"64" doc:"If the target is unreachable, is busy or does not answer, send the call to this access number"`
	FallbackForward      string         `json:"fallback_forward,omitzero" maxLength:"63" doc:"If the target is unreachable, is busy or does not answer, forward the call to this number at the customer's expense; example: 447700900123"`
	FallbackAfter        Seconds        `json:"fallback_after,omitzero" minimum:"0" maximum:"3162240000" doc:"How long the target rings before the call goes to the fallback; default: 20s"`
	RateTable            string         `json:"rate_table,omitzero" maxLength:"64" doc:"The customer pays for incoming calls at the rate that this table has for the DID; default: incoming calls are free"`
	SetupFee             billing.Amount `json:"setup_fee,omitzero" doc:"The customer pays this fee when it gets the DID; example: 5.00"`
	MonthlyFee           billing.Amount `json:"monthly_fee,omitzero" doc:"The customer pays this fee in advance, on the first day of each month; example: 2.50"`
	WholeMonth           bool           `json:"whole_month,omitzero" doc:"Charge the full monthly fee for the first month. Otherwise only the remaining days are charged"`
	Currency             string         `json:"currency,omitzero" maxLength:"64" doc:"The currency of the customer's and the resellers' prices. Only a customer with this currency can get the DID; example: USD; default: the customer's currency"`
	FeesFrom             Time           `json:"fees_from,omitzero" doc:"Book no set-up fees or monthly fees before this time. Use it for DIDs that another system has already billed; example: 2030-01-01; default: immediately"`
	ResellerRateTable    string         `json:"reseller_rate_table,omitzero" maxLength:"64" doc:"If the customer belongs to a reseller, the reseller pays for incoming calls at the rates of this table; default: the customer's rates"`
	ResellerSetupFee     billing.Amount `json:"reseller_setup_fee,omitzero" doc:"If the customer belongs to a reseller, the reseller pays this set-up fee; example: 4.00; default: the customer's fee"`
	ResellerMonthlyFee   billing.Amount `json:"reseller_monthly_fee,omitzero" doc:"If the customer belongs to a reseller, the reseller pays this monthly fee; example: 2.00; default: the customer's fee"`
	Supplier             string         `json:"supplier,omitzero" maxLength:"64" doc:"The carrier from which we rent the DID. The costs below are in its currency"`
	CostRateTable        string         `json:"cost_rate_table,omitzero" maxLength:"64" doc:"We pay the supplier for incoming calls at the rate that this table has for the DID; default: incoming calls cost nothing"`
	SetupCost            billing.Amount `json:"setup_cost,omitzero" doc:"We pay the supplier this fee when the DID is added with that supplier; example: 1.00"`
	MonthlyCost          billing.Amount `json:"monthly_cost,omitzero" doc:"We pay the supplier this fee on the first day of each month, even while no customer rents the DID; example: 0.80"`
	CostWholeMonth       bool           `json:"cost_whole_month,omitzero" doc:"The supplier charges the full monthly fee for the first month. Otherwise it charges only the remaining days"`
}

// Entity implements [Settings].
func (DIDSettings) Entity() string { return "DID" }

// DIDs returns a page of DIDs in the order of their names.
func (c *Client) DIDs(ctx context.Context, q ObjectQuery) (List[DID], error) {
	return fetch[DID](ctx, c, "/dids", q.values())
}

// DID returns the DID with the given name.
func (c *Client) DID(ctx context.Context, id string) (out DID, r Receipt, err error) {
	r, err = c.get(ctx, "/dids"+path(id), nil, &out)
	return out, r, err
}

// PutDID creates the DID with the given name, or replaces all its settings.
func (c *Client) PutDID(ctx context.Context, id string, s DIDSettings, on ...Condition) (out DID, r Receipt, err error) {
	r, err = c.replace(ctx, "/dids"+path(id), s, &out, on...)
	return out, r, err
}

// PatchDID changes some settings of the DID with the given name.
func (c *Client) PatchDID(ctx context.Context, id string, p Patch, on ...Condition) (out DID, r Receipt, err error) {
	r, err = c.patch(ctx, "/dids"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteDID removes the DID with the given name, unless it is in use.
func (c *Client) DeleteDID(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/dids", id)
}

// CardBatchSettings is what operators decide about card batches.
type CardBatchSettings struct {
	Value           billing.Amount `json:"value" doc:"The money on each new card. It cannot be changed after cards have been generated; example: 10.00"`
	Currency        string         `json:"currency" maxLength:"64" doc:"The ISO 4217 currency of the cards. The rate table must use the same currency; example: USD"`
	RateTable       string         `json:"rate_table" maxLength:"64" doc:"The rate table that prices calls made with these cards. A change applies only to cards that have not been used yet"`
	Expiry          Time           `json:"expiry,omitzero" doc:"No card of the batch can be used after this time; example: 2030-01-01; default: never"`
	Validity        Seconds        `json:"validity,omitzero" minimum:"0" maximum:"3162240000" doc:"A card expires this long after its first use; default: no limit"`
	MaxCalls        uint32         `json:"max_calls,omitzero" minimum:"0" maximum:"4294967295" doc:"The highest number of calls that one card may have at the same time; default: no limit"`
	Memo            string         `json:"memo,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
	AllowCallee     []string       `json:"allow_callee,omitzero" nullable:"false" maxItems:"4096" doc:"Accept only calls to numbers that start with one of these prefixes; example: 44,49; default: all numbers"`
	BlockCallee     []string       `json:"block_callee,omitzero" nullable:"false" maxItems:"4096" doc:"Reject calls to numbers that start with one of these prefixes; example: 4470,449"`
	Reach           string         `json:"reach,omitzero" enum:"international,domestic,local,internal" doc:"The farthest destinations that may be called: \"local\", \"domestic\" or \"international\", relative to the home area. The value \"internal\" allows only calls to phones on this switch; default: international"`
	HomeArea        string         `json:"home_area,omitzero" maxLength:"64" doc:"The area that defines which calls are local and which are domestic"`
	DenyTypes       []string       `json:"deny_types,omitzero" nullable:"false" maxItems:"5" enum:"fixed,mobile,toll-free,premium,satellite" doc:"Reject calls to numbers of these types. The numbering plans say which type a number has, and areas override them"`
	CallerWhitelist string         `json:"caller_whitelist,omitzero" maxLength:"64" doc:"Accept only callers that are on this number list"`
	CallerBlacklist string         `json:"caller_blacklist,omitzero" maxLength:"64" doc:"Reject callers that are on this number list"`
	CalleeWhitelist string         `json:"callee_whitelist,omitzero" maxLength:"64" doc:"Accept only calls to numbers on this number list"`
	CalleeBlacklist string         `json:"callee_blacklist,omitzero" maxLength:"64" doc:"Reject calls to numbers on this number list"`
	Routes          []string       `json:"routes,omitzero" nullable:"false" maxItems:"4096" doc:"Send calls only to these routing gateways; default: all gateways"`
	DenyRoutes      bool           `json:"deny_routes,omitzero" doc:"Turn the list of routing gateways and gateway groups into a deny list. Calls may then use every routing gateway except the listed ones"`
	RouteGroups     []string       `json:"route_groups,omitzero" nullable:"false" maxItems:"4096" doc:"Treat all gateways in these groups as if they were in the list of allowed routing gateways"`
}

// Entity implements [Settings].
func (CardBatchSettings) Entity() string { return "card batch" }

// CardBatches returns a page of card batches in the order of their names.
func (c *Client) CardBatches(ctx context.Context, q ObjectQuery) (List[CardBatch], error) {
	return fetch[CardBatch](ctx, c, "/card-batches", q.values())
}

// CardBatch returns the card batch with the given name.
func (c *Client) CardBatch(ctx context.Context, id string) (out CardBatch, r Receipt, err error) {
	r, err = c.get(ctx, "/card-batches"+path(id), nil, &out)
	return out, r, err
}

// PutCardBatch creates the card batch with the given name, or replaces all its settings.
func (c *Client) PutCardBatch(ctx context.Context, id string, s CardBatchSettings, on ...Condition) (out CardBatch, r Receipt, err error) {
	r, err = c.replace(ctx, "/card-batches"+path(id), s, &out, on...)
	return out, r, err
}

// PatchCardBatch changes some settings of the card batch with the given name.
func (c *Client) PatchCardBatch(ctx context.Context, id string, p Patch, on ...Condition) (out CardBatch, r Receipt, err error) {
	r, err = c.patch(ctx, "/card-batches"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteCardBatch removes the card batch with the given name, unless it is in use.
func (c *Client) DeleteCardBatch(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/card-batches", id)
}

// BoundNumberSettings is what operators decide about bound numbers.
type BoundNumberSettings struct {
	Account string `json:"account,omitzero" maxLength:"64" doc:"The customer account that pays for this caller's calls. Leave empty if a card pays"`
	Card    string `json:"card,omitzero" maxLength:"64" doc:"The ID of the active calling card that pays for this caller's calls. Entering a card here counts as its first use, which starts its validity period; example: spring-00017"`
	Memo    string `json:"memo,omitzero" maxLength:"256" doc:"Free text for your own use. It has no effect on calls"`
}

// Entity implements [Settings].
func (BoundNumberSettings) Entity() string { return "bound number" }

// BoundNumbers returns a page of bound numbers in the order of their names.
func (c *Client) BoundNumbers(ctx context.Context, q ObjectQuery) (List[BoundNumber], error) {
	return fetch[BoundNumber](ctx, c, "/bound-numbers", q.values())
}

// BoundNumber returns the bound number with the given name.
func (c *Client) BoundNumber(ctx context.Context, id string) (out BoundNumber, r Receipt, err error) {
	r, err = c.get(ctx, "/bound-numbers"+path(id), nil, &out)
	return out, r, err
}

// PutBoundNumber creates the bound number with the given name, or replaces all its settings.
func (c *Client) PutBoundNumber(ctx context.Context, id string, s BoundNumberSettings, on ...Condition) (out BoundNumber, r Receipt, err error) {
	r, err = c.replace(ctx, "/bound-numbers"+path(id), s, &out, on...)
	return out, r, err
}

// PatchBoundNumber changes some settings of the bound number with the given name.
func (c *Client) PatchBoundNumber(ctx context.Context, id string, p Patch, on ...Condition) (out BoundNumber, r Receipt, err error) {
	r, err = c.patch(ctx, "/bound-numbers"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteBoundNumber removes the bound number with the given name, unless it is in use.
func (c *Client) DeleteBoundNumber(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/bound-numbers", id)
}

// RoleSettings is what operators decide about roles.
type RoleSettings struct {
	Accounts   string `json:"accounts,omitzero" enum:"none,view,edit" doc:"Customers, carriers and resellers, with their balances, credit limits, packages and subscriptions; default: none"`
	Payments   string `json:"payments,omitzero" enum:"none,view,edit" doc:"Payments, adjustments, package purchases and the ledger; default: none"`
	Rates      string `json:"rates,omitzero" enum:"none,view,edit" doc:"Buying and selling rate tables, calendars and exchange rates; default: none"`
	Gateways   string `json:"gateways,omitzero" enum:"none,view,edit" doc:"Gateways, gateway groups and time rules. Editing includes SIP passwords and the account that pays; default: none"`
	Phones     string `json:"phones,omitzero" enum:"none,view,edit" doc:"Phones and their registrations. Editing includes SIP passwords and the account that pays; default: none"`
	Numbers    string `json:"numbers,omitzero" enum:"none,view,edit" doc:"Number lists, number groups, number tables and areas, including emergency numbers; default: none"`
	Fraud      string `json:"fraud,omitzero" enum:"none,view,edit" doc:"The blacklist, fraud rules, fraud incidents and network lists; default: none"`
	Calls      string `json:"calls,omitzero" enum:"none,view,edit" doc:"Live calls, SIP traces and sounds. Placing or transferring a call also needs the right to edit payments; default: none"`
	Cdrs       string `json:"cdrs,omitzero" enum:"none,view" doc:"Searching and exporting CDRs, which include charges and costs; default: none"`
	Reports    string `json:"reports,omitzero" enum:"none,view,edit" doc:"Charts and reports, which include revenue and costs. Editing covers report schedules and letterheads; default: none"`
	Alarms     string `json:"alarms,omitzero" enum:"none,view,edit" doc:"Alarms and alarm rules. Editing includes acknowledging alarms and testing channels; default: none"`
	Parameters string `json:"parameters,omitzero" enum:"none,view,edit" doc:"The parameters that apply to the whole cluster, including how long CDRs are kept; default: none"`
	Nodes      string `json:"nodes,omitzero" enum:"none,view,edit" doc:"The state of the nodes. Editing covers draining a node and changing the leader; default: none"`
	Users      string `json:"users,omitzero" enum:"none,view,edit" doc:"Users and their sessions. Editing is limited to users who have no more rights than this role; default: none"`
	Audit      string `json:"audit,omitzero" enum:"none,view" doc:"The history of changes to everything that this role can view; default: none"`
}

// Entity implements [Settings].
func (RoleSettings) Entity() string { return "role" }

// Roles returns a page of roles in the order of their names.
func (c *Client) Roles(ctx context.Context, q ObjectQuery) (List[Role], error) {
	return fetch[Role](ctx, c, "/roles", q.values())
}

// Role returns the role with the given name.
func (c *Client) Role(ctx context.Context, id string) (out Role, r Receipt, err error) {
	r, err = c.get(ctx, "/roles"+path(id), nil, &out)
	return out, r, err
}

// PutRole creates the role with the given name, or replaces all its settings.
func (c *Client) PutRole(ctx context.Context, id string, s RoleSettings, on ...Condition) (out Role, r Receipt, err error) {
	r, err = c.replace(ctx, "/roles"+path(id), s, &out, on...)
	return out, r, err
}

// PatchRole changes some settings of the role with the given name.
func (c *Client) PatchRole(ctx context.Context, id string, p Patch, on ...Condition) (out Role, r Receipt, err error) {
	r, err = c.patch(ctx, "/roles"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteRole removes the role with the given name, unless it is in use.
func (c *Client) DeleteRole(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/roles", id)
}

// GroupRole is a value of "groups".
type GroupRole struct {
	Group      string `json:"group" maxLength:"256" doc:"The group's name or ID, as the provider sends it; example: noc"`
	Role       string `json:"role" enum:"viewer,auditor,operator,billing,routing,chaos,admin,custom" doc:"The role of the group's members"`
	CustomRole string `json:"custom_role,omitzero" maxLength:"64" doc:"Required if the access role is set to \"custom\""`
}

// IdentityProviderSettings is what operators decide about identity providers.
type IdentityProviderSettings struct {
	Name         string      `json:"name,omitzero" maxLength:"64" doc:"The sign-in screen shows this name on the provider's button; example: Company login; default: the provider's ID"`
	Issuer       string      `json:"issuer" maxLength:"256" doc:"The provider's issuer URL, without /.well-known/openid-configuration; example: https://login.example.com/realms/staff"`
	ClientID     string      `json:"client_id" maxLength:"256" doc:"The ID under which Tandem is registered at the provider; example: tandem"`
	ClientSecret string      `json:"client_secret,omitzero" writeOnly:"true" maxLength:"128" doc:"The secret that the provider has issued for Tandem, if any. It cannot be displayed after it is saved"`
	ConsoleUrls  []string    `json:"console_urls" nullable:"false" maxItems:"16" doc:"The addresses at which your staff open the console. Register exactly these addresses as redirect URIs at the provider; example: https://switch.example.com:8443/"`
	Groups       []GroupRole `json:"groups" nullable:"false" maxItems:"64" doc:"At each sign-in, the user gets the role of the first listed group to which the user belongs. Other people cannot sign in; example: voice-admins:admin,noc:operator"`
	Disabled     bool        `json:"disabled,omitzero" doc:"Sign out the provider's users, and stop offering the provider on the sign-in screen"`
	UserClaim    string      `json:"user_claim,omitzero" maxLength:"256" doc:"The claim that gives a new user's name; example: preferred_username; default: the claim \"email\""`
	GroupsClaim  string      `json:"groups_claim,omitzero" maxLength:"256" doc:"The claim that lists the user's groups. A dot selects a nested claim; example: realm_access.roles; default: the claim \"groups\""`
	Scopes       []string    `json:"scopes,omitzero" nullable:"false" maxItems:"16" doc:"Request these scopes in addition to openid, email and profile. The scope groups is requested if the provider offers it; example: roles; default: none"`
}

// Entity implements [Settings].
func (IdentityProviderSettings) Entity() string { return "identity provider" }

// IdentityProviders returns a page of identity providers in the order of their names.
func (c *Client) IdentityProviders(ctx context.Context, q ObjectQuery) (List[IdentityProvider], error) {
	return fetch[IdentityProvider](ctx, c, "/identity-providers", q.values())
}

// IdentityProvider returns the identity provider with the given name.
func (c *Client) IdentityProvider(ctx context.Context, id string) (out IdentityProvider, r Receipt, err error) {
	r, err = c.get(ctx, "/identity-providers"+path(id), nil, &out)
	return out, r, err
}

// PutIdentityProvider creates the identity provider with the given name, or replaces all its settings.
func (c *Client) PutIdentityProvider(ctx context.Context, id string, s IdentityProviderSettings, on ...Condition) (out IdentityProvider, r Receipt, err error) {
	r, err = c.replace(ctx, "/identity-providers"+path(id), s, &out, on...)
	return out, r, err
}

// PatchIdentityProvider changes some settings of the identity provider with the given name.
func (c *Client) PatchIdentityProvider(ctx context.Context, id string, p Patch, on ...Condition) (out IdentityProvider, r Receipt, err error) {
	r, err = c.patch(ctx, "/identity-providers"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteIdentityProvider removes the identity provider with the given name, unless it is in use.
func (c *Client) DeleteIdentityProvider(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/identity-providers", id)
}

// UserSettings is what operators decide about users.
type UserSettings struct {
	Name             string   `json:"name,omitzero" maxLength:"64" doc:"The name of the person who uses this login"`
	Role             string   `json:"role" enum:"viewer,auditor,operator,billing,routing,chaos,admin,custom,portal,reseller" doc:"The role decides what the user may do. A portal user sees only one account, and a reseller user manages the customers of one reseller"`
	Account          string   `json:"account,omitzero" maxLength:"64" doc:"The customer, carrier or reseller that the user works for. Only for portal users and reseller users"`
	Password         string   `json:"password,omitzero" writeOnly:"true" maxLength:"128" doc:"At least 12 characters. Changing the password ends the user's sessions"`
	Disabled         bool     `json:"disabled,omitzero" doc:"The user cannot sign in"`
	CustomRole       string   `json:"custom_role,omitzero" maxLength:"64" doc:"The custom role that defines what the user can view and edit. Required if the access role is set to \"custom\""`
	Email            string   `json:"email,omitzero" maxLength:"256" doc:"If the user forgets the password, a reset link is sent to this address; example: olga@example.com; default: the user name, if it is an email address"`
	IdentityProvider string   `json:"identity_provider,omitzero" maxLength:"64" doc:"The user signs in through this provider, which also decides the role. Setting it removes the user's password; default: the user signs in with a password"`
	Networks         []string `json:"networks,omitzero" nullable:"false" maxItems:"32" doc:"The user can sign in only from these addresses or networks; example: 203.0.113.0/24; default: any address"`
	IdleLimit        Seconds  `json:"idle_limit,omitzero" minimum:"300" maximum:"2592000" doc:"Sign the user out after this long without a key press or click; default: 30m"`
	SessionLimit     Seconds  `json:"session_limit,omitzero" minimum:"300" maximum:"2592000" doc:"Sign the user out after this long, even if the user is active; default: 12h"`
	MayListen        bool     `json:"may_listen,omitzero" doc:"Allow playing and downloading recordings, and listening to live calls. No role includes this permission. It has no effect for portal users and resellers"`
	HideNumbers      bool     `json:"hide_numbers,omitzero" doc:"Show only the first digits of telephone numbers. This also forbids searching by number, recordings, backups and changes to the configuration, whatever the role"`
	MayCall          bool     `json:"may_call,omitzero" doc:"Allow using the console's phone, and creating short-lived credentials for phones. The calls are charged to the phone's account. No role includes this permission"`
}

// Entity implements [Settings].
func (UserSettings) Entity() string { return "user" }

// Users returns a page of users in the order of their names.
func (c *Client) Users(ctx context.Context, q ObjectQuery) (List[User], error) {
	return fetch[User](ctx, c, "/users", q.values())
}

// User returns the user with the given name.
func (c *Client) User(ctx context.Context, id string) (out User, r Receipt, err error) {
	r, err = c.get(ctx, "/users"+path(id), nil, &out)
	return out, r, err
}

// PutUser creates the user with the given name, or replaces all its settings.
func (c *Client) PutUser(ctx context.Context, id string, s UserSettings, on ...Condition) (out User, r Receipt, err error) {
	r, err = c.replace(ctx, "/users"+path(id), s, &out, on...)
	return out, r, err
}

// PatchUser changes some settings of the user with the given name.
func (c *Client) PatchUser(ctx context.Context, id string, p Patch, on ...Condition) (out User, r Receipt, err error) {
	r, err = c.patch(ctx, "/users"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteUser removes the user with the given name, unless it is in use.
func (c *Client) DeleteUser(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/users", id)
}

// LetterheadSettings is what operators decide about letterheads.
type LetterheadSettings struct {
	Name           string   `json:"name" maxLength:"64" doc:"Printed as the sender of statements"`
	Address        string   `json:"address,omitzero" maxLength:"256" doc:"Printed on statements. Separate the lines with semicolons; example: 1 High Street; London"`
	Footer         string   `json:"footer,omitzero" maxLength:"256" doc:"Printed at the bottom of each page, for example your tax number and bank account"`
	Logo           string   `json:"logo,omitzero" maxLength:"131072" doc:"A PNG or JPEG image that is printed on statements. The API takes it in base64"`
	TaxID          string   `json:"tax_id,omitzero" maxLength:"64" doc:"The VAT identification number or other tax number, as printed on invoices; example: DE123456789"`
	PaymentDetails string   `json:"payment_details,omitzero" maxLength:"256" doc:"Printed on invoices that have an amount to pay. Separate the lines with semicolons; example: IBAN DE02 1203 0000 0000 2020 51"`
	InvoicePrefix  string   `json:"invoice_prefix,omitzero" maxLength:"24" doc:"Invoice numbers consist of this prefix and a counter. Each prefix has its own counter, and {year} stands for the year of issue; example: RE-{year}-; default: INV-{year}-"`
	CreditPrefix   string   `json:"credit_prefix,omitzero" maxLength:"24" doc:"The prefix of the numbers of credit notes. If it equals the prefix of invoice numbers, both share one counter; example: GS-{year}-; default: CN-{year}-"`
	Channel        string   `json:"channel,omitzero" maxLength:"64" doc:"Mail invoices, credit notes and reminders through this channel, to the email addresses of each account; default: send no mail"`
	ReminderDays   []uint16 `json:"reminder_days,omitzero" nullable:"false" maxItems:"8" doc:"Mail a reminder when an invoice has been overdue for each of these numbers of days; example: 3,10,20; default: no reminders"`
	TaxCurrency    string   `json:"tax_currency,omitzero" maxLength:"64" doc:"The currency in which you account for tax. An invoice in another currency also shows its tax in this currency, at the exchange rate of its date; example: EUR; default: the currency of each invoice"`
}

// Entity implements [Settings].
func (LetterheadSettings) Entity() string { return "letterhead" }

// Letterheads returns a page of letterheads in the order of their names.
func (c *Client) Letterheads(ctx context.Context, q ObjectQuery) (List[Letterhead], error) {
	return fetch[Letterhead](ctx, c, "/letterheads", q.values())
}

// Letterhead returns the letterhead with the given name.
func (c *Client) Letterhead(ctx context.Context, id string) (out Letterhead, r Receipt, err error) {
	r, err = c.get(ctx, "/letterheads"+path(id), nil, &out)
	return out, r, err
}

// PutLetterhead creates the letterhead with the given name, or replaces all its settings.
func (c *Client) PutLetterhead(ctx context.Context, id string, s LetterheadSettings, on ...Condition) (out Letterhead, r Receipt, err error) {
	r, err = c.replace(ctx, "/letterheads"+path(id), s, &out, on...)
	return out, r, err
}

// PatchLetterhead changes some settings of the letterhead with the given name.
func (c *Client) PatchLetterhead(ctx context.Context, id string, p Patch, on ...Condition) (out Letterhead, r Receipt, err error) {
	r, err = c.patch(ctx, "/letterheads"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteLetterhead removes the letterhead with the given name, unless it is in use.
func (c *Client) DeleteLetterhead(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/letterheads", id)
}

// ReportScheduleSettings is what operators decide about report schedules.
type ReportScheduleSettings struct {
	Report   string   `json:"report" enum:"morning,statement,bill,settlement,balance,profit,traffic,causes,distribution,fraud,top,worst,carrier-prices,illegal,waivers,low-balance,rate-notice,cdrs,audio" doc:"The report that is attached to the mail. \"cdrs\" is a customer's list of calls, without carriers and costs"`
	By       string   `json:"by,omitzero" enum:"customer,carrier,mapping_gateway,gateway,destination,caller_country,callee_country,phone,batch,card,day,hour" doc:"What each row of the report stands for, such as a customer, a carrier or a day; default: the report's usual grouping"`
	Account  string   `json:"account,omitzero" maxLength:"64" doc:"Limit the report to this customer or carrier. If empty, statements and CDRs go to every customer that has an email address; default: all accounts"`
	Format   string   `json:"format,omitzero" enum:"pdf,xlsx,csv" doc:"The format of the attached file; default: pdf, but xlsx for rate notices and csv for CDRs"`
	To       []string `json:"to,omitzero" nullable:"false" maxItems:"32" doc:"The addresses that receive the report. If empty, statements and CDRs go to the email address of their account; example: billing@example.com"`
	Channel  string   `json:"channel" maxLength:"64" doc:"The channel whose mail server sends the report. The CDRs of one account can also go to an SFTP server"`
	Reseller string   `json:"reseller,omitzero" maxLength:"64" doc:"Statements, CDRs, rate notices or low-balance reminders go to the customers of this reseller instead of your own customers; default: your own customers"`
	Every    string   `json:"every" enum:"day,week,month,change,invoice" doc:"Send the report after the end of each day, week or month. Weeks start on Monday. For rate notices, choose \"change\". For CDRs, you can also choose \"invoice\""`
	At       string   `json:"at,omitzero" maxLength:"64" doc:"The report is sent at this time, in the calendar's time zone; example: 07:30; default: 07:00"`
	Calendar string   `json:"calendar,omitzero" maxLength:"64" doc:"The calendar that supplies the time zone and holidays; default: the system time zone, no holidays"`
	Workdays bool     `json:"workdays,omitzero" doc:"Delay a report that is due on a weekend or holiday until the next workday"`
	Paused   bool     `json:"paused,omitzero" doc:"Send no reports. Reports that fall due during the pause are not sent later"`
}

// Entity implements [Settings].
func (ReportScheduleSettings) Entity() string { return "report schedule" }

// ReportSchedules returns a page of report schedules in the order of their names.
func (c *Client) ReportSchedules(ctx context.Context, q ObjectQuery) (List[ReportSchedule], error) {
	return fetch[ReportSchedule](ctx, c, "/report-schedules", q.values())
}

// ReportSchedule returns the report schedule with the given name.
func (c *Client) ReportSchedule(ctx context.Context, id string) (out ReportSchedule, r Receipt, err error) {
	r, err = c.get(ctx, "/report-schedules"+path(id), nil, &out)
	return out, r, err
}

// PutReportSchedule creates the report schedule with the given name, or replaces all its settings.
func (c *Client) PutReportSchedule(ctx context.Context, id string, s ReportScheduleSettings, on ...Condition) (out ReportSchedule, r Receipt, err error) {
	r, err = c.replace(ctx, "/report-schedules"+path(id), s, &out, on...)
	return out, r, err
}

// PatchReportSchedule changes some settings of the report schedule with the given name.
func (c *Client) PatchReportSchedule(ctx context.Context, id string, p Patch, on ...Condition) (out ReportSchedule, r Receipt, err error) {
	r, err = c.patch(ctx, "/report-schedules"+path(id), p, &out, on...)
	return out, r, err
}

// DeleteReportSchedule removes the report schedule with the given name, unless it is in use.
func (c *Client) DeleteReportSchedule(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, "/report-schedules", id)
}
