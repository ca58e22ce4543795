package client

import "context"

// SearchHit is one result of [Client.Search].
type SearchHit struct {
	Kind   string `json:"kind" enum:"screen,object,setting,parameter,manual" doc:"What was found"`
	Entity string `json:"entity,omitempty" doc:"Type of the object, or of the objects that have the setting" example:"account"`
	ID     string `json:"id,omitempty" doc:"ID or number of the object, name of the setting or parameter, or topic of the manual page"`
	Title  string `json:"title,omitempty" doc:"Name of the object, or title of the screen, setting, parameter or page"`
	Screen string `json:"screen" doc:"Path of the console's screen. For an object, this is also the path of its collection in the API" example:"/accounts"`
}

// Search finds objects, invoices, screens, settings, system parameters and manual pages, the best match first. The list
// is partial if a type has so many objects that some were searched only by their ID.
func (c *Client) Search(ctx context.Context, text string) (List[SearchHit], error) {
	v := Page{}.values()
	v.set("q", text)
	return fetch[SearchHit](ctx, c, "/search", v)
}
