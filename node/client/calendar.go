package client

// Calendar assigns names to hours of the week in a time zone.
type Calendar struct {
	ID string `json:"id"`
	CalendarSettings
}
