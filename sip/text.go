package sip

// Parse parses one message outside of an endpoint, for tools that examine messages. On success, exactly one of the
// request and the response is set.
func Parse(raw []byte) (*Request, *Response, error) {
	m, err := parse(raw)
	if err != nil {
		return nil, nil, err
	}
	return m.req, m.res, nil
}

// Text returns the request as it would be sent with the given Via value.
func (r *Request) Text(via string) string { return string(r.encode(via)) }

// Text returns the response as it would be sent.
func (r *Response) Text() string { return string(r.encode()) }

// SplitAddress cuts a name-addr or addr-spec into its display name, its URI and its header parameters. Unlike
// [ParseAddress], it accepts a URI of any scheme.
func SplitAddress(value string) (display, uri, params string, ok bool) { return splitAddress(value) }
