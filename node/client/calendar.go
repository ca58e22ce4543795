package client

// Calendar divides the week into named periods, such as peak and off-peak, in a given time zone.
type Calendar struct {
	ID string `json:"id" doc:"ID of the calendar"`
	CalendarSettings
}
