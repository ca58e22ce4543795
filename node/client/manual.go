package client

// ManualPage is a page of the operator's manual.
type ManualPage struct {
	Topic   string `json:"topic" doc:"Name of the page"`
	Section string `json:"section" doc:"Section of the table of contents"`
	Title   string `json:"title" doc:"Title of the page"`
	Excerpt string `json:"excerpt,omitempty" doc:"In search results: the line that matches best"`
	Text    string `json:"text,omitempty" doc:"The page as Markdown; omitted in lists"`
}
